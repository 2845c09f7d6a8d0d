#include "proxy/mirror/prover.h"

#include <algorithm>
#include <utility>

#include "proxy/mirror/verifier.h"

namespace gatehouse::mirror {

Prover::Prover(Mirror& mirror, FeedContext& context, UniqueFunction<void()> on_lost_event)
    : mirror_(mirror),
      context_(context),
      on_lost_event_(std::move(on_lost_event)),
      proven_revision_(mirror.store.revision()),
      proven_store_revision_(proven_revision_) {
  mirror_.want_proof(0);
  rest();
}

void Prover::rest() {
  target_revision_ = 0;
  silent_checks_ = 0;
  attempt_ms_ =
      now_ms() + kMinPeriodMs + context_.upstream.entropy().next() % (kMaxPeriodMs - kMinPeriodMs);
  mirror_.set_proof_due(attempt_ms_);
  if (mirror_.wanted_proof() <= proven_revision_) mirror_.want_proof(0);
}

void Prover::on_watch_created(int64_t revision) {
  if (revision <= mirror_.store.revision()) return;
  check_.reset();  // it does not cover what is to come
  target_revision_ = 0;
  attempt_ms_ =
      std::min(attempt_ms_, now_ms() + reload_delay_ms(context_.upstream.entropy(), mirror_.store));
}

void Prover::on_watch_active() {
  silent_checks_ = 0;
  differs_since_ms_.reset();
}

void Prover::on_checked(int64_t revision, uint64_t max_connection) {
  if (mirror_.wants_proof()) attempt_ms_ = std::min(attempt_ms_, proven_ms_ + kRetryMs);
  if (check_ || now_ms() < attempt_ms_) return;
  if (revision <= proven_revision_ && mirror_.store.revision() == proven_store_revision_) {
    return rest();
  }
  if (!mirror_.verified() || !mirror_.condition().watched()) return on_watch_active();
  ++silent_checks_;
  if (differs_since_ms_) {
    if (silent_checks_ > kSilentChecks && now_ms() >= *differs_since_ms_ + kSilenceMs) report();
    return;
  }
  if (target_revision_ == 0) target_revision_ = revision;
  const int64_t reached = mirror_.store.revision();
  if (reached >= target_revision_) return prove(reached, max_connection);
  const bool will_reach = mirror_.progress_trusted() && mirror_.can_reach();
  if (!will_reach && silent_checks_ > 1) prove(revision, max_connection);
}

void Prover::prove(int64_t revision, uint64_t max_connection) {
  std::optional<Caller> caller = context_.mirrors.likely_lister(mirror_, now_ms());
  if (!caller) return;
  context_.metrics.proofs.add();
  silent_checks_ = 1;
  const Store::Basis basis = mirror_.store.basis(mirror_.range());
  check_.emplace(context_.upstream, mirror_, *std::move(caller),
                 FullCheck::Question{basis.view, revision, basis.complete_to, max_connection},
                 [this, view = basis.view, revision](FullCheck::Outcome outcome) {
                   on_outcome(outcome, *view, revision);
                 });
}

void Prover::on_outcome(FullCheck::Outcome outcome, const View& view, int64_t revision) {
  check_.reset();
  proven_ms_ = now_ms();
  // In another history, the difference is for the verifier to find.
  if (outcome == FullCheck::Outcome::kDifferent && mirror_.verified()) {
    if (revision == view.revision) return report();
    if (silent_checks_ > 0) differs_since_ms_ = now_ms();
    return;
  }
  if (outcome == FullCheck::Outcome::kSame) {
    proven_revision_ = revision;
    proven_store_revision_ = view.revision;
    mirror_.store.note_complete(view, std::nullopt, revision);
    return rest();
  }
  target_revision_ = 0;
  if (outcome == FullCheck::Outcome::kRefused) mirror_.want_proof(0);
  attempt_ms_ = now_ms() + (outcome == FullCheck::Outcome::kRefused ? kMinPeriodMs : kRetryMs);
}

void Prover::report() {
  UniqueFunction<void()> on_lost_event = std::move(on_lost_event_);
  on_lost_event();
}

}  // namespace gatehouse::mirror
