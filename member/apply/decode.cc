#include "member/apply/decode.h"

#include "common/base/check.h"
#include "common/codec/proto_fields.h"
#include "etcd/canonical/stored.h"
#include "proto/raft_internal.pb.h"

namespace gatehouse::apply {

namespace {

bool parse_strictly(const Request& request, google::protobuf::Message& message) {
  return message.ParseFromArray(request.body.data(), static_cast<int>(request.body.size()));
}

// Release ea38c88, which had no users, proposed these kinds without decoding them. What it then
// rejected must stay rejected. Every other entry that a release proposed decodes strictly.
bool may_be_unvalidated(const Request& request) {
  return request.dialect == Dialect::kInherited && request.username.empty() &&
         (request.kind == Kind::kCompaction || request.kind == Kind::kLeaseRevoke ||
          request.kind == Kind::kAlarm);
}

}  // namespace

Dialect dialect_of_cluster(std::string_view version) {
  return version.starts_with("3.6.") ? Dialect::kEtcd36 : Dialect::kEtcd37;
}

bool decode(const Request& request, google::protobuf::Message& message) {
  CHECK(request.kind != Kind::kTxn || message.GetArena() != nullptr);
  if (may_be_unvalidated(request)) return parse_strictly(request, message);
  using canonical::WideTags;
  return canonical::decode_stored(
      request.body, message,
      request.dialect == Dialect::kEtcd36 ? WideTags::kSkip : WideTags::kTruncate);
}

DecodedTxn::DecodedTxn(const Request& request)
    : txn_(etcdserverpb::TxnRequest::default_instance().New(&arena_)),
      ok_(decode(request, *txn_)) {}

bool decodes_strictly(const Request& request) {
  if (request.kind == Kind::kAuthEnable || request.kind == Kind::kAuthDisable) {
    return true;  // the body is never read
  }
  if (request.kind == Kind::kPut || request.kind == Kind::kDeleteRange) {
    codec::ProtoFields fields(request.body);
    while (fields.next()) {
    }
    return fields.ok();
  }
  using Entry = etcdserverpb::InternalRaftRequest;
  const auto* const field = Entry::descriptor()->FindFieldByNumber(static_cast<int>(request.kind));
  CHECK(field != nullptr);
  Entry entry;
  return parse_strictly(request, *Entry::GetReflection()->MutableMessage(&entry, field));
}

}  // namespace gatehouse::apply
