#include "proxy/mirror/verifier.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "etcd/history.h"

namespace gatehouse::mirror {

uint64_t reload_delay_ms(env::Entropy& entropy, const Store& store) {
  return entropy.next() % std::min<uint64_t>(1000 + store.tree_bytes() / 1024, 15'000);
}

Verifier::Verifier(Mirror& mirror, FeedContext& context, Owner& owner, uint64_t cluster_id,
                   uint64_t connection, Sources sources)
    : mirror_(mirror),
      context_(context),
      upstream_(context.upstream),
      owner_(owner),
      cluster_id_(cluster_id),
      connection_(connection),
      sources_(std::move(sources)),
      retry_timer_(upstream_.executor(), [this] { verify(); }),
      compare_timer_(upstream_.executor(), [this] { compare_values(); }),
      source_timer_(upstream_.executor(), [this] { check_sources(); }) {
  source_timer_.arm(0);
}

void Verifier::verify() {
  if (mirror_.verified() || check_ || awaited_ != Awaited::kNothing || comparison_ ||
      compare_timer_.armed())
    return;
  std::optional<Caller> caller = context_.mirrors.prober(mirror_, upstream_.executor().now_ms());
  if (!caller) return retry_timer_.arm(kRetryMs);
  begin_proof();
  check_.emplace(upstream_, *std::move(caller), position(), connection_,
                 [this](HistoryCheck::Outcome outcome) { on_checked(outcome); });
}

void Verifier::begin_proof() {
  proof_doubts_ = mirror_.doubts();
  proof_connection_ = upstream_.last_connection();
}

void Verifier::on_checked(HistoryCheck::Outcome outcome) {
  check_.reset();
  const bool continuous = outcome == HistoryCheck::Outcome::kContinuous;
  // A corrupt member reports the right history.
  const bool has_id = outcome == HistoryCheck::Outcome::kUnproven && owner_.proven_history() != 0 &&
                      connection_ >= upstream_.first_clean_connection();
  if ((continuous || has_id) && !must_compare_) {
    awaited_ = continuous ? Awaited::kSources : Awaited::kHistory;
    source_call_.reset();  // it began before this proof
    return check_sources();
  }
  if (outcome == HistoryCheck::Outcome::kUnreachable) return retry_timer_.arm(kRetryMs);
  if (outcome != HistoryCheck::Outcome::kReplaced) return schedule_comparison();
  owner_.on_unverifiable(true, reload_delay_ms(upstream_.entropy(), mirror_.store));
}

void Verifier::check_sources() {
  source_timer_.cancel();
  if (must_compare_ || source_call_) return;
  const std::optional<Caller> caller =
      context_.mirrors.prober(mirror_, upstream_.executor().now_ms());
  if (!caller) return source_timer_.arm(kRetryMs);
  source_call_ = context_.sources.ask(
      *caller, [this](const rpc::CallResult& result, std::string_view response) {
        on_sources(result.status, response);
      });
}

void Verifier::on_sources(const Status& status, std::string_view response) {
  source_call_.reset();
  if (status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded) {
    return source_timer_.arm(kRetryMs);
  }
  // If the call is refused, the other checks have to do.
  if (status.ok() && !sources_.confirm(response)) {
    LOG_INFO(upstream_.logger(), "a source of the mirror was replaced; comparing its contents",
             {"prefix", mirror_.log_name()});
    mirror_.doubt();
    return schedule_comparison();
  }
  if (awaited_ == Awaited::kHistory &&
      (!status.ok() ||
       etcd::history_of_status(response).value_or(etcd::History()).id != owner_.proven_history())) {
    return schedule_comparison();
  }
  // All verifiers are due at the same moment, and share the call.
  const uint64_t running_ms = upstream_.executor().now_ms() - context_.started_ms;
  source_timer_.arm(kSourceCheckMs - running_ms % kSourceCheckMs);
  const Awaited awaited = std::exchange(awaited_, Awaited::kNothing);
  if (awaited == Awaited::kNothing) return owner_.on_verified();
  awaited == Awaited::kHistory ? check_digest() : succeed();
}

void Verifier::check_digest() {
  std::optional<Caller> caller = context_.mirrors.lister(mirror_, upstream_.executor().now_ms());
  if (!caller) return schedule_comparison();
  compare(keys::Comparison::Method::kDigest, *std::move(caller));
}

void Verifier::schedule_comparison() {
  must_compare_ = true;
  awaited_ = Awaited::kNothing;
  check_.reset();
  comparison_.reset();
  source_call_.reset();
  mirror_.note_quorum(upstream_.executor().now_ms());
  owner_.on_unproven();
  const bool awaited =
      mirror_.automatic() && mirror_.watchers() > 0 && mirror_.condition().stalled();
  compare_timer_.arm(awaited ? 0 : reload_delay_ms(upstream_.entropy(), mirror_.store));
}

void Verifier::compare_values() {
  std::optional<Caller> caller = context_.mirrors.lister(mirror_, upstream_.executor().now_ms());
  if (!caller) return compare_timer_.arm(kRetryMs);
  context_.metrics.comparisons.add();
  begin_proof();
  compare(keys::Comparison::Method::kValues, *std::move(caller));
}

void Verifier::compare(keys::Comparison::Method method, Caller caller) {
  compared_sources_ = {};
  const std::shared_ptr<const View> view = mirror_.store.view();
  // A watcher that is ahead of the store would skip the events that another history has in between.
  const int64_t revision = std::max(view->revision, mirror_.store.watched_from());
  keys::Comparison::Owner& owner = *this;
  comparison_.emplace(upstream_.executor(), owner,
                      reads_for(mirror_, upstream_, std::move(caller), proof_connection_),
                      keys::Comparison::Plan{method, mirror_.range(), {view->tree, revision}});
}

bool Verifier::accepts_part(const etcd::ResponseHeader& header) {
  compared_sources_.add_member(header.member_id);
  return header.cluster_id == cluster_id_;
}

void Verifier::on_compared(keys::Comparison::Outcome outcome) {
  using enum keys::Comparison::Outcome;
  CHECK(comparison_.has_value());
  const int64_t revision = comparison_->copy_revision();
  comparison_.reset();
  if (outcome == kSame) {
    // Only this revision is proven. The window of earlier ones may be of another history.
    mirror_.store.forget_before(std::min(revision, mirror_.store.revision()));
    if (std::exchange(must_compare_, false)) {
      sources_ = compared_sources_;
      source_timer_.arm(0);
    }
    return succeed();
  }
  if (outcome == kUndecided) return retry_timer_.arm(kRetryMs);
  if (!must_compare_) return schedule_comparison();
  if (outcome == kRefused) return retry_timer_.arm(kRetryMs);
  // The watch takes the store to a revision that can be compared.
  if (outcome == kCompacted && mirror_.condition().watched()) return compare_timer_.arm(kRetryMs);
  owner_.on_unverifiable(/*replaced=*/outcome == kDifferent, 0);
}

void Verifier::succeed() {
  connection_ = proof_connection_;
  mirror_.set_verified(proof_doubts_);
  owner_.on_verified();
  verify();  // for connections made meanwhile
}

}  // namespace gatehouse::mirror
