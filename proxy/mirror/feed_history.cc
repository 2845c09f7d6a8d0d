// What the feed does when its mirror's history is in question, or its watch has lost an event.
#include <chrono>
#include <memory>

#include "proxy/mirror/feed.h"

namespace gatehouse::mirror {

void Feed::on_wake() {
  if (verifier_ && mirror_.verified() && mirror_.contradicted()) on_lost_event();
  release_held();
  if (verifier_) verifier_->verify();
  ask_progress();
}

// Without a history ID, the proxy's account could read a restored cluster's keys for watchers that
// this cluster has not authorized.
bool Feed::resumes_unproven() const {
  return mirror_.automatic() && (proven_history_ != 0 || !signed_in());
}

// The watch may have a backlog of events from the history that is in question.
void Feed::on_unproven() {
  end_watch();
  pause_timer_.cancel();
  resumes_unproven() ? watch() : set(Supply::kList);
}

void Feed::on_verified() {
  const uint64_t id = verifier_->sources().history_id();
  if (id != 0 && id != mirror_.history_id()) {
    mirror_.set_history_id(id);
    mirror_.count_changes(1);  // for the disk
  }
  if (mirror_.verified()) {
    proven_history_ = id;
    if (mirror_.condition().contents == Contents::kMixed) set(Contents::kProven);
  }
  if (watch_call_) return;
  if (mirror_.condition().supply == Supply::kInterrupted) return watch();
  ask_version();
  end_check();
  watch();
  if (watch_call_) check();
}

void Feed::reload(bool replaced) {
  on_unverifiable(replaced, reload_delay_ms(upstream_.entropy(), mirror_.store));
}

void Feed::on_unverifiable(bool replaced, uint64_t delay_ms) {
  if (mirror_.automatic() && !replaced) {
    mirror_.retire(Retired::kHistory);
    return stop();
  }
  end_watch();
  verifier_.reset();
  if (replaced) {
    LOG_WARN(upstream_.logger(),
             "the cluster's history differs from the mirror's, as after a restore; reloading",
             {"prefix", mirror_.log_name()}, {"mirror-revision", mirror_.store.revision()},
             {"delay", std::chrono::milliseconds(delay_ms)});
    metrics_.histories_lost.add();
    ++histories_lost_;
    discard_contents();
  } else {
    LOG_INFO(upstream_.logger(), "the mirror's watch cannot be resumed; reloading",
             {"prefix", mirror_.prefix()}, {"delay", std::chrono::milliseconds(delay_ms)});
    set(Supply::kList);
  }
  pause_timer_.arm(delay_ms);
}

void Feed::on_lost_event() {
  const uint64_t delay_ms = reload_delay_ms(upstream_.entropy(), mirror_.store);
  LOG_ERROR(upstream_.logger(),
            "a member's watch has lost an event; reloading the mirror and canceling its watchers",
            {"prefix", mirror_.log_name()}, {"mirror-revision", mirror_.store.revision()},
            {"delay", std::chrono::milliseconds(delay_ms)});
  metrics_.lost_events.add();
  end_watch();
  verifier_.reset();
  if (mirror_.automatic()) {
    discard_contents();
  } else {
    // Members answer its reads, but the internal mirror is of more use with one stale key than empty.
    mirror_.doubt();
    mirror_.note_quorum(executor_.now_ms());
    set(Supply::kList);
  }
  pause_timer_.arm(delay_ms);
}

void Feed::discard_contents() {
  end_check();
  mirror_.suspect();  // the next list may be made with authentication
  mirror_.doubt();
  set(Condition());
}

// When no list is coming. Otherwise they would wait for ever, or resume in another history.
void Feed::cancel_unverified_watchers() {
  if (mirror_.verified() || mirror_.watchers() == 0) return;
  const std::shared_ptr<const View> view = mirror_.store.view();
  mirror_.store.reset(view->tree, view->revision, /*new_history=*/true);
}

}  // namespace gatehouse::mirror
