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
  attempt_ms_ =
      now_ms() + kMinPeriodMs + context_.upstream.entropy().next() % (kMaxPeriodMs - kMinPeriodMs);
  mirror_.set_proof_due(attempt_ms_);
  if (mirror_.wanted_proof() <= proven_revision_) mirror_.want_proof(0);
}

void Prover::on_watch_created(int64_t revision) {
  if (revision <= mirror_.store.revision()) return;
  proof_.reset();  // it does not cover what is to come
  attempt_ms_ =
      std::min(attempt_ms_, now_ms() + reload_delay_ms(context_.upstream.entropy(), mirror_.store));
}

void Prover::on_published() {
  if (proof_) proof_->on_published();
}

void Prover::on_checked(int64_t revision, uint64_t max_connection) {
  if (proof_) return await_watch();
  if (mirror_.wants_proof()) attempt_ms_ = std::min(attempt_ms_, proven_ms_ + kRetryMs);
  if (now_ms() < attempt_ms_) return;
  if (revision <= proven_revision_ && mirror_.store.revision() == proven_store_revision_) {
    return rest();
  }
  if (!mirror_.verified() || !mirror_.condition().watched()) return;
  std::optional<Caller> caller = context_.mirrors.likely_lister(mirror_, now_ms());
  if (!caller) return;
  context_.metrics.proofs.add();
  silent_checks_ = 0;
  proof_.emplace(context_.upstream, mirror_, *std::move(caller), max_connection,
                 [this](FullProof::Outcome outcome) { on_outcome(outcome); });
}

void Prover::await_watch() {
  const bool will_reach = mirror_.progress_trusted() && mirror_.can_reach();
  if (!proof_->waits() || will_reach || !mirror_.verified() || !mirror_.condition().watched()) {
    silent_checks_ = 0;
  } else if (++silent_checks_ == 1) {
    silent_since_ms_ = now_ms();
  } else if (silent_checks_ > kSilentChecks && now_ms() >= silent_since_ms_ + kSilenceMs) {
    return report();
  }
  proof_->reconsider();
}

void Prover::on_outcome(FullProof::Outcome outcome) {
  proven_ms_ = now_ms();
  if (outcome == FullProof::Outcome::kSame) {
    proven_revision_ = proof_->revision();
    proven_store_revision_ = proof_->view().revision;
    mirror_.store.note_complete(proof_->view(), std::nullopt, proven_revision_);
    proof_.reset();
    return rest();
  }
  proof_.reset();
  // In another history, the difference is for the verifier to find.
  if (outcome == FullProof::Outcome::kDifferent && mirror_.verified()) return report();
  if (outcome == FullProof::Outcome::kRefused) mirror_.want_proof(0);
  attempt_ms_ = now_ms() + (outcome == FullProof::Outcome::kRefused ? kMinPeriodMs : kRetryMs);
}

void Prover::report() {
  UniqueFunction<void()> on_lost_event = std::move(on_lost_event_);
  on_lost_event();
}

}  // namespace gatehouse::mirror
