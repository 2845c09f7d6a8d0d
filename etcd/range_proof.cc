#include "etcd/range_proof.h"

#include "common/codec/proto_fields.h"
#include "etcd/fields.h"

namespace gatehouse::etcd {
namespace {

constexpr uint32_t kDigestField = 1000;  // of a RangeResponse

std::string encode_range(const KeyRange& range) {
  std::string request;
  codec::append_bytes_field(request, fields::RangeRequest::kKey, range.key);
  if (!range.point())
    codec::append_bytes_field(request, fields::RangeRequest::kRangeEnd, range.end);
  return request;
}

}  // namespace

std::string encode_proof_query(const ProofQuery& query) {
  std::string request = encode_range(query.range);
  codec::append_int64_field(request, fields::RangeRequest::kLimit, query.limit);
  codec::append_bool_field(request, fields::RangeRequest::kKeysOnly, !query.values);
  codec::append_int64_field(request, fields::RangeRequest::kMinModRevision, query.since + 1);
  return request;
}

std::string encode_values_query(const KeyRange& range, int64_t revision, int64_t limit) {
  std::string request = encode_range(range);
  codec::append_int64_field(request, fields::RangeRequest::kLimit, limit);
  codec::append_int64_field(request, fields::RangeRequest::kRevision, revision);
  return request;
}

std::string encode_digest_query(const KeyRange& range, int64_t revision) {
  std::string request = encode_range(range);
  codec::append_int64_field(request, fields::RangeRequest::kRevision, revision);
  codec::append_bool_field(request, fields::RangeRequest::kCountOnly, true);
  return request;
}

void RangeDigest::append_to(std::string& response) const {
  codec::append_tag(response, kDigestField, codec::WireType::kVarint);
  codec::append_varint(response, value_);
}

std::optional<Proof> parse_proof(std::string_view response) {
  Proof proof;
  codec::ProtoFields field(response);
  while (field.next()) {
    if (field.number() == kDigestField) proof.digest = field.uint64();
    if (field.number() == fields::RangeResponse::kCount) proof.count = field.int64();
    if (!field.is_bytes()) continue;
    if (field.number() == fields::RangeResponse::kHeader)
      proof.header = parse_header(field.bytes());
    if (field.number() != fields::RangeResponse::kKvs) continue;
    Proof::Pair& pair = proof.changed.emplace_back();
    pair.record = field.bytes();
    if (!parse_key_value(pair.record, pair) || pair.key.empty()) return std::nullopt;
  }
  if (!field.ok() || proof.count < 0) return std::nullopt;
  return proof;
}

}  // namespace gatehouse::etcd
