#include "proxy/mirror/digest_check.h"

#include <optional>
#include <string_view>
#include <utility>

#include "common/codec/crc32c.h"
#include "etcd/client/methods.h"
#include "etcd/range_proof.h"
#include "proxy/keys/proof.h"

namespace gatehouse::mirror {
namespace {

DigestCheck::Outcome compare(const Tree& keys, const KeyRange& part, const Status& status,
                             std::string_view response) {
  using Outcome = DigestCheck::Outcome;
  if (status.code() == StatusCode::kOutOfRange || is_denial(status)) return Outcome::kUnconfirmed;
  const std::optional<etcd::Proof> proof = etcd::parse_proof(response);
  if (!status.ok() || !proof) return Outcome::kUnanswered;
  etcd::RangeDigest digest;
  keys.visit(part, [&](const Entry& entry) {
    digest.add(codec::crc32c(entry.record()));
    return true;
  });
  const bool same =
      std::cmp_equal(proof->count, keys.count(part)) && proof->digest == digest.value();
  return same ? Outcome::kSame : Outcome::kUnconfirmed;
}

}  // namespace

DigestCheck::DigestCheck(upstream::Upstream& upstream, Mirror& mirror, Caller caller,
                         uint64_t max_connection, Done done)
    : upstream_(upstream),
      mirror_(mirror),
      caller_(std::move(caller)),
      max_connection_(max_connection),
      view_(mirror.store.view()),
      done_(std::move(done)) {
  ask_part(std::string(mirror.range().key));
}

void DigestCheck::ask_part(const std::string& key) {
  const std::string end = keys::part_end(view_->tree, {key, mirror_.range().end});
  rpc::CallOptions options;
  options.max_silence_ms = kMaxPartSilenceMs;
  options.metadata.emplace_back(etcd::kAskDigestKey, "true");
  call_ = caller_.call(
      upstream_, client::kRange.path, std::move(options),
      etcd::encode_digest_query({key, end}, view_->revision),
      [this, key, end](const rpc::CallResult& result, std::string_view response) {
        const std::unique_ptr<rpc::ClientCall> ended = std::move(call_);
        mirror_.count_received(kCallBytes + response.size());
        const Outcome outcome = compare(view_->tree, {key, end}, result.status, response);
        if (outcome == Outcome::kSame && end != mirror_.range().end) return ask_part(end);
        Done done = std::move(done_);
        done(outcome, view_->revision);
      },
      max_connection_);
}

}  // namespace gatehouse::mirror
