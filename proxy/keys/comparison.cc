#include "proxy/keys/comparison.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/base/check.h"
#include "common/codec/crc32c.h"
#include "common/rpc/too_large.h"
#include "etcd/errors.h"
#include "proxy/keys/denial.h"
#include "proxy/keys/proof.h"

namespace gatehouse::keys {
namespace {

constexpr uint64_t kMaxPartSilenceMs = 10'000;
// Bounds the response if the cluster has many more keys than the copy.
constexpr int64_t kMaxChanges = 2 * etcd::kMaxDigestKeys;

// The most that a response with exactly these pairs can take.
size_t max_response_bytes(const Tree& copy, const KeyRange& part) {
  size_t bytes = 1024;
  copy.visit(part, [&bytes](const Entry& entry) {
    bytes += entry.record().size() + 16;
    return true;
  });
  return bytes;
}

bool same_digest(const Tree& copy, const KeyRange& part, const etcd::Proof& proof) {
  etcd::RangeDigest digest;
  copy.visit(part, [&digest](const Entry& entry) {
    digest.add(codec::crc32c(entry.record()));
    return true;
  });
  return std::cmp_equal(proof.count, copy.count(part)) && proof.digest == digest.value();
}

bool same_values(const Tree& copy, const KeyRange& part, const etcd::Proof& proof) {
  const auto is_in_copy = [&copy](const etcd::Proof::Pair& pair) {
    const Entry* const ours = copy.find(pair.key);
    const EntryRef theirs = EntryRef::parse(pair.record);  // in the same order of fields
    return ours != nullptr && theirs && ours->record() == theirs->record();
  };
  return proof.changed.size() == copy.count(part) && std::ranges::all_of(proof.changed, is_in_copy);
}

}  // namespace

Comparison::Comparison(env::Executor& executor, Owner& owner, Read read, Plan plan)
    : executor_(executor),
      owner_(owner),
      read_(std::move(read)),
      method_(plan.method),
      end_(plan.range.end),
      since_(plan.since),
      copy_(std::move(plan.copy)),
      part_key_(plan.range.key) {
  ask_part();
}

etcd::ProofQuery Comparison::changes_query() const {
  return {.range = part(), .since = since_, .limit = kMaxChanges};
}

void Comparison::ask_part() {
  ++attempts_;
  part_end_ = part_end(copy_.tree, {part_key_, end_});
  rpc::CallOptions options{.max_silence_ms = kMaxPartSilenceMs};
  std::string request;
  switch (method_) {
    case Method::kChanges:
      request = etcd::encode_proof_query(changes_query());
      break;
    case Method::kDigest:
      options.metadata.emplace_back(etcd::kAskDigestKey, "true");
      request = etcd::encode_digest_query(part(), copy_.revision);
      break;
    case Method::kValues:
      options.max_receive_bytes = max_response_bytes(copy_.tree, part());
      request = etcd::encode_values_query(part(), copy_.revision,
                                          static_cast<int64_t>(copy_.tree.count(part())) + 1);
      break;
  }
  call_ = read_(std::move(options), request,
                [this](const rpc::CallResult& result, std::string_view response) {
                  const std::unique_ptr<rpc::ClientCall> ended = std::move(call_);
                  on_response(result.status, response);
                });
}

void Comparison::on_response(const Status& status, std::string_view response) {
  if (!status.ok()) return on_failure(status);
  response_ = response;
  proof_ = etcd::parse_proof(response_);
  if (!proof_) return owner_.on_compared(Outcome::kUndecided);
  if (!owner_.accepts_part(proof_->header)) return owner_.on_compared(Outcome::kDifferent);
  judge_part();
}

void Comparison::on_failure(const Status& why) {
  if (is_denial(why)) return owner_.on_compared(Outcome::kRefused);
  if (etcd::errors::kCompacted.matches(why)) return owner_.on_compared(Outcome::kCompacted);
  if (etcd::errors::kFutureRevision.matches(why) || rpc::is_too_large(why)) {
    return owner_.on_compared(Outcome::kDifferent);
  }
  // On a bad link, a long comparison would never end if each interruption restarted it.
  const bool interrupted =
      why.code() == StatusCode::kUnavailable || why.code() == StatusCode::kDeadlineExceeded;
  if (interrupted && cluster_revision_ != 0 && attempts_ < kMaxPartAttempts) return ask_part();
  owner_.on_compared(Outcome::kUndecided);
}

std::optional<Comparison::Outcome> Comparison::judge_changes(const etcd::Proof& proof) {
  const int64_t revision = proof.header.revision;
  // A revision that has gone back is of another history, which this method cannot compare.
  if (revision < std::max(copy_.revision, since_)) return Outcome::kUndecided;
  std::optional<Version> version = owner_.version_up_to(revision);
  if (!version) return Outcome::kUndecided;
  copy_ = *std::move(version);
  const bool behind = copy_.revision < revision;
  // Without all changes, only the count at the same revision shows anything.
  const bool truncated = std::ssize(proof.changed) >= kMaxChanges;
  if (truncated && behind) return std::nullopt;
  const Finding finding = judge(copy_.tree, copy_.revision, changes_query(), proof, revision);
  if (finding.contradicted) return Outcome::kDifferent;
  const bool same = finding.keys && std::cmp_equal(copy_.tree.count(part()), proof.count);
  if (behind && !same) return std::nullopt;
  return truncated ? Outcome::kUndecided : Outcome::kSame;
}

void Comparison::judge_part() {
  CHECK(proof_.has_value());
  const int64_t revision = proof_->header.revision;
  std::optional<Outcome> outcome = Outcome::kDifferent;
  if (method_ == Method::kChanges) {
    outcome = judge_changes(*proof_);
  } else if ((method_ == Method::kDigest ? same_digest : same_values)(copy_.tree, part(),
                                                                      *proof_)) {
    outcome = Outcome::kSame;
  }
  if (!outcome) return owner_.want(revision);
  proof_.reset();
  timer_.cancel();
  if (cluster_revision_ == 0) {
    cluster_revision_ = revision;
    copy_revision_ = copy_.revision;
  }
  if (outcome != Outcome::kSame || part_end_ == end_) return owner_.on_compared(*outcome);
  part_key_ = part_end_;
  attempts_ = 0;
  silent_ticks_ = 0;
  ask_part();
}

void Comparison::on_advanced(int64_t revision) {
  if (proof_ && revision >= proof_->header.revision) timer_.arm(0);
}

void Comparison::on_tick(bool silence_counts) {
  if (!proof_) return;
  if (!silence_counts) {
    silent_ticks_ = 0;
  } else if (++silent_ticks_ == 1) {
    silent_since_ms_ = executor_.now_ms();
  } else if (silent_ticks_ > kSilentTicks && executor_.now_ms() >= silent_since_ms_ + kSilenceMs) {
    return owner_.on_compared(Outcome::kDifferent);
  }
  timer_.arm(0);
}

}  // namespace gatehouse::keys
