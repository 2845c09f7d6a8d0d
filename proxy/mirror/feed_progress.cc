// The feed's progress requests, by which its mirror reaches a revision that has no event for it.
#include <algorithm>
#include <optional>

#include "proxy/mirror/feed.h"

namespace gatehouse::mirror {

// During an upgrade, ask_version() may have reached a newer member. Those that refuse their status
// to the proxy all have reliable progress.
bool Feed::judge_progress() {
  if (!mirror_.condition().watched()) return false;
  if (const std::optional<upstream::MemberStatus> status = upstream_.status_of(watch_member_)) {
    mirror_.set_version(etcd::version_number(status->version));
  }
  return mirror_.progress_trusted();
}

void Feed::on_progress_answered() {
  mirror_.set_progress_answered(true);
  progress_timer_.arm(kProgressMs);
  open_if_checked();
}

void Feed::ask_progress() {
  // A member ignores the request while the watch catches up. Another server may ignore them all.
  if (!mirror_.progress_answered()) {
    if (progress_timer_.armed() || !judge_progress()) return;
    watch_call_->request_progress();
    progress_timer_.arm(progress_pause_ms_);
    progress_pause_ms_ = std::min(2 * progress_pause_ms_, kLongestProgressPauseMs);
    return;
  }
  const bool wanted = mirror_.wanted() > mirror_.store.revision();
  // Only a progress report shows that a backlog is over.
  const bool useful =
      mirror_.condition().supply == Supply::kBacklog || mirror_.expects_probe(executor_.now_ms());
  const bool due = !progress_timer_.armed() || (wanted && !progress_wanted_);
  if (!(wanted || useful) || !due || !judge_progress()) return;
  progress_wanted_ = wanted;
  watch_call_->request_progress();
  progress_timer_.arm(kProgressMs);
}

}  // namespace gatehouse::mirror
