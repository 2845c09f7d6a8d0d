// The feed's periodic check: how fresh its mirror is, and whom the mirror may serve.
#include <algorithm>
#include <optional>
#include <utility>

#include "proxy/mirror/feed.h"
#include "proxy/upstream/account.h"

namespace gatehouse::mirror {

void Feed::end_check() {
  check_timer_.cancel();
  question_.reset();
  awaited_check_ = nullptr;
  confirmed_revision_ = 0;
}

RevisionCheck* Feed::shared_check() const {
  if (!guarded_) return &context_.anonymous_check;
  return mirror_.automatic() ? &context_.authenticated_check : nullptr;
}

bool Feed::must_stop() const {
  if (!mirror_.borrowed() || watch_call_ || listing_) return false;
  return mirror_.watchers() > 0 || !mirrors_.lister(mirror_, executor_.now_ms());
}

void Feed::check() {
  if (mirror_.borrowed()) {
    guarded_ = true;
    open_or_deny();
  }
  if (must_stop()) return stop();
  if (can_skip_check()) {
    mirror_.set_rested(executor_.now_ms());
    return check_timer_.arm(kCheckMs);
  }
  RevisionCheck* const shared = shared_check();
  if (shared == nullptr) {
    return ask_revision(++authenticated_checks_ % kAnonymousEvery != 0 ||
                        !needs_anonymous_access());
  }
  std::optional<Caller> caller = guarded_ ? mirrors_.prober(mirror_, executor_.now_ms()) : Caller();
  if (!caller) return check_without_credentials();
  shared->ask(*std::move(caller));
}

// Only an anonymous request shows that authentication is off again. Members count its refusal, and
// etcd can log an error with a stack trace, so it is sent only if the answer matters.
bool Feed::needs_anonymous_access() {
  const MirrorsOptions& options = mirrors_.options();
  return mirror_.had_anonymous_client() ||
         (mirrors_.is_internal(mirror_) ? !options.internal_is_public : options.saved);
}

bool Feed::can_skip_check() {
  const MirrorsOptions& options = mirrors_.options();
  if (!mirrors_.is_internal(mirror_) || !options.internal_is_public || options.max_stale_ms != 0) {
    return false;
  }
  const uint64_t now = executor_.now_ms();
  const uint64_t reads = mirror_.reads();
  if (std::exchange(seen_reads_, reads) != reads || mirror_.watchers() > 0) {
    in_use_until_ms_ = now + options.idle_ms;
  }
  // Without authentication, only the check would show that it has been enabled.
  const bool steady =
      mirror_.condition() == Condition{Contents::kProven, Audience::kGuarded, Supply::kWatch};
  return steady && now >= in_use_until_ms_ &&
         static_cast<int64_t>(now) - mirror_.fresh_ms() < static_cast<int64_t>(kRestingCheckMs);
}

// Keeps the revision current, so that idle watchers do not resume at one that has been compacted.
void Feed::check_without_credentials() {
  check_timer_.arm(kCheckMs - executor_.now_ms() % kCheckMs);  // in step with the other feeds
  if (!judge_progress() || !mirror_.progress_answered()) return;
  const std::optional<upstream::MemberStatus> status = upstream_.status_of(mirror_.member_id());
  const int64_t revision = mirror_.store.revision();
  context_.highest_revision = std::max(context_.highest_revision, revision);
  // Without a status, one feed asks, and the others follow if it has moved on.
  const uint64_t period = executor_.now_ms() / kCheckMs;
  const bool asks_for_all = !status && std::exchange(context_.progress_period, period) != period;
  if (asks_for_all || revision < (status ? status->revision : context_.highest_revision)) {
    watch_call_->request_progress();
  }
}

void Feed::on_asking(const RevisionCheck& check) {
  const bool stopped = mirror_.automatic() && mirror_.unusable();
  if (!listed() || question_ || stopped || &check != shared_check()) return;
  awaited_check_ = &check;
  check_timer_.cancel();
  note_question();
}

void Feed::on_answer(const RevisionCheck& check, const rpc::CallResult& result,
                     std::string_view response) {
  if (awaited_check_ != &check) return;
  awaited_check_ = nullptr;
  on_checked(/*authenticated=*/&check == &context_.authenticated_check, result, response);
}

void Feed::note_question() {
  asked_ms_ = executor_.now_ms();
  asked_suspicions_ = mirror_.suspicions();
  asked_position_ = {mirror_.cluster_id(), mirror_.store.revision()};
  mirror_.mark();
}

void Feed::ask_revision(bool authenticated) {
  awaited_check_ = nullptr;
  note_question();
  Caller caller = mirror_.own_caller();
  caller.own = authenticated;
  question_ = std::make_unique<RevisionQuestion>(
      upstream_, std::move(caller), oldest_shown(),
      [this](int64_t revision) { on_compacted(revision); },
      [this, authenticated](const rpc::CallResult& result, std::string_view response) {
        const std::unique_ptr<RevisionQuestion> done = std::move(question_);
        on_checked(authenticated, result, response);
      });
}

int64_t Feed::oldest_shown() const { return listed() ? mirror_.store.horizon() : 0; }

void Feed::on_check_failed(bool authenticated, const Status& why) {
  const bool denied = is_denial(why);
  const bool has_account = upstream_.options().account != nullptr;
  const bool ask_with_account = denied && !authenticated && has_account && !mirror_.automatic();
  if (denied) mirror_.suspect();
  if (denied && mirror_.automatic()) {
    guarded_ = true;
    if (!has_account) mirror_.own_caller().note_refusal();
  } else if (denied && !ask_with_account) {
    guarded_ = false;
    log_denial(why);
    if (!mirror_.condition().watched()) set(Supply::kRefused);
  }
  open_or_deny();
  if (ask_with_account) return ask_revision(true);
  check_timer_.arm(kCheckMs);
}

void Feed::on_checked(bool authenticated, const rpc::CallResult& result,
                      std::string_view response) {
  if (held_) wake_->ring();
  if (must_stop()) return stop();
  if (!result.status.ok()) return on_check_failed(authenticated, result.status);
  if (mirror_.automatic() && mirror_.version() == 0 && !version_call_) ask_version();
  if (verifier_ && asked_position_.contradicted_by(response)) return reload(/*replaced=*/true);
  check_timer_.arm(kCheckMs);
  const etcd::ResponseHeader header = header_of(response);
  const int64_t revision = header.revision;
  learn(header);
  mirror_.note_quorum(executor_.now_ms());
  mirror_.settle(header);
  guarded_ = authenticated || mirror_.borrowed();
  denial_logged_ = false;
  mirror_.set_round_trip(executor_.now_ms() - asked_ms_);
  if (mirror_.condition().supply == Supply::kRefused) {
    set(verifier_ ? Supply::kInterrupted : Supply::kList);
  }
  clock_.update();
  if (!authenticated) {
    mirror_.clear_suspicions(asked_suspicions_);
    cleared_ms_ = asked_ms_;
    cleared_revision_ = revision;
    mirror_.store.note_anonymous_access(revision, asked_ms_);
  }
  open_or_deny();
  if (mirror_.store.revision() >= revision) {
    mirror_.confirm(revision, asked_ms_);
  } else {
    confirmed_revision_ = revision;
    confirmed_ms_ = asked_ms_;
    // Nobody waits for it, so one request will do. want() would repeat it until it is answered.
    const bool answers = judge_progress() && mirror_.progress_answered();
    answers ? watch_call_->request_progress() : mirror_.want(revision);
  }
  if (verifier_) verifier_->prover().on_checked(revision, verifier_->connection());
}

bool Feed::is_ready_to_open() const {
  if (!mirror_.automatic() || mirror_.condition().audience != Audience::kUnknown) return true;
  if (mirror_.version() == 0) return false;
  return mirror_.can_reach() || !mirror_.progress_trusted() || progress_pause_ms_ >= kCheckMs;
}

void Feed::open_if_checked() {
  if (mirror_.automatic() && (guarded_ || cleared_revision_ != 0)) open_or_deny();
}

void Feed::open_or_deny() {
  if (!listed() || !is_ready_to_open()) return;
  if (!mirror_.borrowed() && !mirror_.suspected()) return set(Audience::kAnyone);
  set(guarded_ ? Audience::kGuarded : Audience::kDenied);
}

void Feed::log_denial(const Status& why) {
  if (std::exchange(denial_logged_, true)) return;
  LOG_WARN(upstream_.logger(),
           "the members do not let the proxy read the range of a mirror: reads of it go to them",
           {"prefix", mirror_.prefix()}, {"error", why.message()},
           {"user", upstream_.options().account ? upstream_.options().account->name() : ""});
}

}  // namespace gatehouse::mirror
