#include "proxy/mirror/full_check.h"

#include <utility>

#include "common/codec/crc32c.h"
#include "etcd/client/methods.h"
#include "proxy/mirror/proof.h"

namespace gatehouse::mirror {

FullCheck::FullCheck(upstream::Upstream& upstream, Mirror& mirror, Caller caller, Question question,
                     Done done)
    : upstream_(upstream),
      mirror_(mirror),
      caller_(std::move(caller)),
      question_(std::move(question)),
      done_(std::move(done)),
      part_key_(mirror.range().key) {
  ask_part();
}

// The limit bounds the response if the cluster has many more keys.
etcd::ProofQuery FullCheck::proof_query() const {
  return {.range = part(),
          .since = question_.since.value_or(0),
          .revision = question_.revision,
          .limit = part_keys_ + 1};
}

void FullCheck::ask_part() {
  part_end_ = mirror_.range().end;
  part_keys_ = 0;
  part_digest_ = {};
  size_t bytes = 0;
  question_.view->tree.visit({part_key_, mirror_.range().end}, [&](const Entry& entry) {
    if (part_keys_ == etcd::kMaxDigestKeys || bytes >= kPartBytes) {
      part_end_ = entry.key();
      return false;
    }
    ++part_keys_;
    bytes += entry.record().size();
    if (!question_.since) part_digest_.add(codec::crc32c(entry.record()));
    return true;
  });
  const std::string request = question_.since
                                  ? etcd::encode_proof_query(proof_query())
                                  : etcd::encode_digest_query(part(), question_.revision);
  rpc::CallOptions options;
  options.max_silence_ms = kMaxSilenceMs;
  options.max_receive_bytes = SIZE_MAX;
  if (!question_.since) options.metadata.emplace_back(etcd::kAskDigestKey, "true");
  call_ = caller_.call(
      upstream_, client::kRange.path, std::move(options), request,
      [this](const rpc::CallResult& result, std::string_view response) {
        mirror_.count_received(kCallBytes + response.size());
        const Outcome outcome = outcome_of(result.status, response);
        if (outcome == Outcome::kSame && part_end_ != mirror_.range().end) {
          part_key_ = part_end_;
          return ask_part();
        }
        Done done = std::move(done_);
        done(outcome);
      },
      question_.max_connection);
}

FullCheck::Outcome FullCheck::outcome_of(const Status& status, std::string_view response) const {
  if (status.code() == StatusCode::kOutOfRange) return Outcome::kNoRevision;
  if (is_denial(status)) return Outcome::kRefused;
  const std::optional<etcd::Proof> proof = etcd::parse_proof(response);
  if (!status.ok() || !proof) return Outcome::kUnanswered;
  if (proof->count != part_keys_) return Outcome::kDifferent;
  if (!question_.since) {
    if (!proof->digest) return Outcome::kRefused;
    return proof->digest == part_digest_.value() ? Outcome::kSame : Outcome::kDifferent;
  }
  const int64_t revision = question_.revision;
  const Finding finding = judge(question_.view->tree, revision, proof_query(), *proof, revision);
  return finding.contradicted ? Outcome::kDifferent : Outcome::kSame;
}

}  // namespace gatehouse::mirror
