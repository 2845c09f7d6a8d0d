#include "proxy/mirror/prover.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "etcd/client/methods.h"
#include "proxy/keys/pacing.h"
#include "proxy/mirror/verifier.h"

namespace gatehouse::mirror {

using Outcome = keys::Comparison::Outcome;

keys::Comparison::Read reads_for(Mirror& mirror, upstream::Upstream& upstream, Caller caller,
                                 uint64_t max_connection) {
  return [&mirror, &upstream, caller = std::move(caller), max_connection](
             rpc::CallOptions options, std::string_view request, rpc::UnaryDone done) {
    auto count = [&mirror, done = std::move(done)](const rpc::CallResult& result,
                                                   std::string_view response) mutable {
      mirror.count_received(kCallBytes + response.size());
      done(result, response);
    };
    return caller.call(upstream, client::kRange.path, std::move(options), request, std::move(count),
                       max_connection);
  };
}

Prover::Prover(Mirror& mirror, FeedContext& context, UniqueFunction<void()> on_lost_event)
    : mirror_(mirror),
      context_(context),
      on_lost_event_(std::move(on_lost_event)),
      proven_revision_(mirror.store.revision()),
      proven_store_revision_(proven_revision_) {
  mirror_.drop_wanted_proof();
  rest();
}

void Prover::rest() {
  const uint64_t period_ms = keys::proof_period_ms(mirror_.store.keys());
  due_ms_ = now_ms() + keys::with_jitter(period_ms, context_.upstream.entropy());
  mirror_.set_proof_due(due_ms_);
}

void Prover::on_watch_created(int64_t revision) {
  if (revision <= mirror_.store.revision()) return;
  comparison_.reset();  // it does not cover what is to come
  view_.reset();
  due_ms_ =
      std::min(due_ms_, now_ms() + reload_delay_ms(context_.upstream.entropy(), mirror_.store));
}

void Prover::on_watch_active() {
  if (comparison_) comparison_->on_watch_active();
}

void Prover::on_published() {
  if (comparison_) comparison_->on_advanced(mirror_.store.revision());
}

void Prover::on_checked(int64_t revision, uint64_t max_connection) {
  const bool fed = mirror_.verified() && mirror_.condition().watched();
  if (comparison_) {
    return comparison_->on_tick(fed && !(mirror_.progress_trusted() && mirror_.can_reach()));
  }
  const bool quiet =
      revision <= proven_revision_ && mirror_.store.revision() == proven_store_revision_;
  if (now_ms() >= due_ms_ && quiet) rest();
  const bool wanted = mirror_.wants_proof() && now_ms() >= proven_ms_ + kRetryMs;
  if (fed && (wanted || now_ms() >= due_ms_)) compare(max_connection);
}

void Prover::compare(uint64_t max_connection) {
  std::optional<Caller> caller = context_.mirrors.likely_lister(mirror_, now_ms());
  if (!caller) return;
  context_.metrics.proofs.add();
  std::optional<Mirror::Range> wanted = mirror_.wanted_proof();
  wanted_ = wanted.has_value();
  range_ = wanted && now_ms() < due_ms_ ? *std::move(wanted) : Mirror::Range(mirror_.range());
  Store::Basis basis = mirror_.store.basis(range_.view());
  view_ = std::move(basis.view);
  keys::Comparison::Owner& owner = *this;
  comparison_.emplace(context_.upstream.executor(), owner,
                      reads_for(mirror_, context_.upstream, *std::move(caller), max_connection),
                      keys::Comparison::Plan{.range = range_.view(),
                                             .copy = {view_->tree, view_->revision},
                                             .since = basis.complete_to});
}

std::optional<keys::Version> Prover::version_up_to(int64_t revision) {
  const std::shared_ptr<const View> view = mirror_.store.view_up_to(revision);
  if (view == nullptr || view->load != view_->load) return std::nullopt;
  return keys::Version{view->tree, view->revision};
}

void Prover::on_compared(Outcome outcome) {
  CHECK(comparison_.has_value());
  const int64_t revision = comparison_->cluster_revision();
  const int64_t store_revision = comparison_->copy_revision();
  const std::shared_ptr<const View> view = std::move(view_);
  const bool whole = range_.view().covers(mirror_.range());
  comparison_.reset();
  proven_ms_ = now_ms();
  // In another history, the difference is for the verifier to find.
  if (outcome == Outcome::kDifferent && mirror_.verified()) {
    UniqueFunction<void()> on_lost_event = std::move(on_lost_event_);
    return on_lost_event();
  }
  const bool refused = outcome == Outcome::kRefused;
  if (wanted_ && (outcome == Outcome::kSame || refused)) mirror_.drop_wanted_proof();
  if (outcome != Outcome::kSame) {
    if (now_ms() >= due_ms_) due_ms_ = now_ms() + (refused ? keys::kMinProofPeriodMs : kRetryMs);
    return;
  }
  mirror_.store.note_complete(*view, whole ? std::nullopt : std::optional(range_.view()), revision);
  if (!whole) return;
  proven_revision_ = revision;
  proven_store_revision_ = store_revision;
  rest();
}

}  // namespace gatehouse::mirror
