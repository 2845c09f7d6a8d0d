#include "proxy/mirror/verifier.h"

#include <algorithm>
#include <utility>

#include "etcd/history.h"
#include "proxy/mirror/revision_question.h"

namespace gatehouse::mirror {

namespace {

bool same_pairs(const Tree& ours, const Tree& theirs, const KeyRange& range) {
  bool same = ours.size() == theirs.size();
  ours.visit(range, [&](const Entry& entry) {
    const Entry* const other = theirs.find(entry.key());
    same = same && other != nullptr && other->record() == entry.record();
    return same;
  });
  return same;
}

}  // namespace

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
      compare_timer_(upstream_.executor(), [this] { compare(); }),
      source_timer_(upstream_.executor(), [this] { check_sources(); }) {
  source_timer_.arm(0);
}

void Verifier::verify() {
  if (mirror_.verified() || check_ || awaited_ != Awaited::kNothing || digest_check_ || listing_ ||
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
  digest_check_.emplace(upstream_, mirror_, *std::move(caller), proof_connection_,
                        [this](DigestCheck::Outcome outcome, int64_t revision) {
                          digest_check_.reset();
                          if (outcome == DigestCheck::Outcome::kUnanswered)
                            return retry_timer_.arm(kRetryMs);
                          if (outcome != DigestCheck::Outcome::kSame) return schedule_comparison();
                          mirror_.store.forget_before(revision);
                          succeed();
                        });
}

void Verifier::schedule_comparison() {
  must_compare_ = true;
  awaited_ = Awaited::kNothing;
  check_.reset();
  digest_check_.reset();
  source_call_.reset();
  mirror_.note_quorum(upstream_.executor().now_ms());
  owner_.on_unproven();
  const bool awaited =
      mirror_.automatic() && mirror_.watchers() > 0 && mirror_.condition().stalled();
  compare_timer_.arm(awaited ? 0 : reload_delay_ms(upstream_.entropy(), mirror_.store));
}

void Verifier::compare() {
  std::optional<Caller> caller = context_.mirrors.lister(mirror_, upstream_.executor().now_ms());
  if (!caller) return compare_timer_.arm(kRetryMs);
  context_.metrics.comparisons.add();
  compared_sources_ = {};
  compared_ = mirror_.store.view();
  compared_bytes_ = 0;
  compared_limit_ = mirror_.store.tree_bytes();
  begin_proof();
  Listing::Owner& owner = *this;
  listing_.emplace(mirror_.range(), upstream_, *std::move(caller), owner, compared_->revision);
}

bool Verifier::on_page(std::string_view header, size_t bytes, size_t /*to_come*/) {
  compared_sources_.add_member(etcd::parse_header(header).member_id);
  mirror_.count_received(bytes - std::exchange(compared_bytes_, bytes));
  // Pairs take less room in responses than in the store, so this bounds the memory of a comparison.
  const bool larger = bytes > compared_limit_ + client::Pager::kPageBytes;
  if (!larger && etcd::parse_header(header).cluster_id == cluster_id_) return true;
  listing_.reset();
  owner_.on_unverifiable(true, 0);
  return false;
}

void Verifier::on_listed(Tree keys, int64_t revision, uint64_t /*asked_ms*/) {
  listing_.reset();
  if (!same_pairs(std::exchange(compared_, nullptr)->tree, keys, mirror_.range())) {
    return owner_.on_unverifiable(true, 0);
  }
  // Only this revision is proven. The window of earlier ones may be of another history.
  mirror_.store.forget_before(revision);
  sources_ = compared_sources_;
  must_compare_ = false;
  source_timer_.arm(0);
  succeed();
}

void Verifier::on_list_failed(const Status& why) {
  const bool no_such_revision = why.code() == StatusCode::kOutOfRange;
  const bool compacted = is_compacted(why);
  listing_.reset();
  compared_.reset();
  // The watch takes the store to a revision that can be compared.
  if (compacted && mirror_.condition().watched()) return compare_timer_.arm(kRetryMs);
  if (no_such_revision) return owner_.on_unverifiable(!compacted, 0);
  retry_timer_.arm(kRetryMs);
}

void Verifier::succeed() {
  connection_ = proof_connection_;
  mirror_.set_verified(proof_doubts_);
  owner_.on_verified();
  verify();  // for connections made meanwhile
}

}  // namespace gatehouse::mirror
