#include "proxy/key_space/rewrite.h"

#include <optional>
#include <unordered_map>

#include "common/codec/proto_fields.h"
#include "etcd/rpcs.h"
#include "proto/rpc.pb.h"
#include "proto/v3election.pb.h"
#include "proto/v3lock.pb.h"

namespace gatehouse::key_space {

namespace {

using namespace etcdserverpb;

// ---- requests

void change(const KeySpace& keys, RangeRequest& request) {
  keys.add(*request.mutable_key(), *request.mutable_range_end());
}
void change(const KeySpace& keys, PutRequest& request) { keys.add(*request.mutable_key()); }
void change(const KeySpace& keys, DeleteRangeRequest& request) {
  keys.add(*request.mutable_key(), *request.mutable_range_end());
}
void change(const KeySpace& keys, TxnRequest& request);
void change(const KeySpace& keys, RequestOp& op) {
  switch (op.request_case()) {
    case RequestOp::kRequestRange:
      return change(keys, *op.mutable_request_range());
    case RequestOp::kRequestPut:
      return change(keys, *op.mutable_request_put());
    case RequestOp::kRequestDeleteRange:
      return change(keys, *op.mutable_request_delete_range());
    case RequestOp::kRequestTxn:
      return change(keys, *op.mutable_request_txn());
    case RequestOp::REQUEST_NOT_SET:
      return;
  }
}
void change(const KeySpace& keys, TxnRequest& request) {
  for (Compare& compare : *request.mutable_compare()) {
    keys.add(*compare.mutable_key(), *compare.mutable_range_end());
  }
  for (RequestOp& op : *request.mutable_success()) change(keys, op);
  for (RequestOp& op : *request.mutable_failure()) change(keys, op);
}
void change(const KeySpace& keys, WatchRequest& request) {
  if (!request.has_create_request()) return;
  WatchCreateRequest& create = *request.mutable_create_request();
  // A member watches "\0" where there is no key.
  if (create.key().empty()) create.set_key(std::string(1, '\0'));
  keys.add(*create.mutable_key(), *create.mutable_range_end());
}
void change(const KeySpace& keys, v3lockpb::LockRequest& request) {
  keys.add_to_name(*request.mutable_name());
}
void change(const KeySpace& keys, v3lockpb::UnlockRequest& request) {
  keys.add(*request.mutable_key());
}
void add_to_leader(const KeySpace& keys, v3electionpb::LeaderKey& leader) {
  keys.add_to_name(*leader.mutable_name());
  keys.add(*leader.mutable_key());
}
void change(const KeySpace& keys, v3electionpb::CampaignRequest& request) {
  keys.add_to_name(*request.mutable_name());
}
void change(const KeySpace& keys, v3electionpb::LeaderRequest& request) {
  keys.add_to_name(*request.mutable_name());
}
void change(const KeySpace& keys, v3electionpb::ProclaimRequest& request) {
  if (request.has_leader()) add_to_leader(keys, *request.mutable_leader());
}
void change(const KeySpace& keys, v3electionpb::ResignRequest& request) {
  if (request.has_leader()) add_to_leader(keys, *request.mutable_leader());
}
void change(const KeySpace& keys, AuthRoleGrantPermissionRequest& request) {
  if (!request.has_perm()) return;
  keys.add(*request.mutable_perm()->mutable_key(), *request.mutable_perm()->mutable_range_end());
}
void change(const KeySpace& keys, AuthRoleRevokePermissionRequest& request) {
  keys.add(*request.mutable_key(), *request.mutable_range_end());
}

// ---- responses

void change(const KeySpace& keys, mvccpb::KeyValue& pair) { keys.strip(*pair.mutable_key()); }
void change(const KeySpace& keys, RangeResponse& response) {
  for (mvccpb::KeyValue& pair : *response.mutable_kvs()) change(keys, pair);
}
void change(const KeySpace& keys, RangeStreamResponse& response) {
  if (response.has_range_response()) change(keys, *response.mutable_range_response());
}
void change(const KeySpace& keys, PutResponse& response) {
  if (response.has_prev_kv()) change(keys, *response.mutable_prev_kv());
}
void change(const KeySpace& keys, DeleteRangeResponse& response) {
  for (mvccpb::KeyValue& pair : *response.mutable_prev_kvs()) change(keys, pair);
}
void change(const KeySpace& keys, TxnResponse& response) {
  for (ResponseOp& op : *response.mutable_responses()) {
    switch (op.response_case()) {
      case ResponseOp::kResponseRange:
        change(keys, *op.mutable_response_range());
        break;
      case ResponseOp::kResponsePut:
        change(keys, *op.mutable_response_put());
        break;
      case ResponseOp::kResponseDeleteRange:
        change(keys, *op.mutable_response_delete_range());
        break;
      case ResponseOp::kResponseTxn:
        change(keys, *op.mutable_response_txn());
        break;
      case ResponseOp::RESPONSE_NOT_SET:
        break;
    }
  }
}
void change(const KeySpace& keys, WatchResponse& response) {
  for (mvccpb::Event& event : *response.mutable_events()) {
    if (event.has_kv()) change(keys, *event.mutable_kv());
    if (event.has_prev_kv()) change(keys, *event.mutable_prev_kv());
  }
}
// A lease may hold keys of others, too.
void change(const KeySpace& keys, LeaseTimeToLiveResponse& response) {
  google::protobuf::RepeatedPtrField<std::string> own;
  for (std::string& key : *response.mutable_keys()) {
    if (!keys.contains(key)) continue;
    keys.strip(key);
    *own.Add() = std::move(key);
  }
  response.mutable_keys()->Swap(&own);
}
void change(const KeySpace& keys, v3lockpb::LockResponse& response) {
  keys.strip(*response.mutable_key());
}
void change(const KeySpace& keys, v3electionpb::CampaignResponse& response) {
  if (!response.has_leader()) return;
  keys.strip(*response.mutable_leader()->mutable_name());
  keys.strip(*response.mutable_leader()->mutable_key());
}
void change(const KeySpace& keys, v3electionpb::LeaderResponse& response) {
  if (response.has_kv()) change(keys, *response.mutable_kv());
}
// Of a role's permissions those that begin in the namespace.
void change(const KeySpace& keys, AuthRoleGetResponse& response) {
  google::protobuf::RepeatedPtrField<authpb::Permission> own;
  for (authpb::Permission& permission : *response.mutable_perm()) {
    if (!keys.contains(permission.key())) continue;
    keys.strip(*permission.mutable_key());
    keys.strip_end(*permission.mutable_range_end());
    *own.Add() = std::move(permission);
  }
  response.mutable_perm()->Swap(&own);
}

// ---- the table

template <typename Message>
Result<std::string> rewritten(const KeySpace& keys, std::string_view bytes) {
  Message message;
  if (!message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return invalid_argument("not a " + std::string(message.GetTypeName()));
  }
  change(keys, message);
  return message.SerializeAsString();
}

// The content of `message` if it consists of this one field.
std::optional<std::string_view> sole_field(std::string_view message, uint32_t number) {
  codec::ProtoFields fields(message);
  if (!fields.next() || fields.number() != number || !fields.is_bytes()) return std::nullopt;
  const std::string_view content = fields.bytes();
  return content.end() == message.end() ? std::optional(content) : std::nullopt;
}

// A decoded transaction can take forty times its size, so a large one is rewritten one operation at
// a time. Any sequence of its fields is itself a TxnRequest.
Result<std::string> rewritten_txn(const KeySpace& keys, std::string_view txn) {
  constexpr size_t kMaxDecodedBytes = size_t{32} * 1024;
  if (txn.size() <= kMaxDecodedBytes) return rewritten<TxnRequest>(keys, txn);
  std::string out;
  for (codec::ProtoFields fields(txn); fields.next() && fields.is_bytes();) {
    const std::string_view field(txn.begin(), fields.bytes().end());
    txn.remove_prefix(field.size());
    const bool is_operation = fields.number() == TxnRequest::kSuccessFieldNumber ||
                              fields.number() == TxnRequest::kFailureFieldNumber;
    // The canonical encoding bounds the depth.
    const auto nested =
        is_operation ? sole_field(fields.bytes(), RequestOp::kRequestTxnFieldNumber) : std::nullopt;
    const Result<std::string> done =
        nested ? rewritten_txn(keys, *nested) : rewritten<TxnRequest>(keys, field);
    GATEHOUSE_RETURN_IF_ERROR(done.status());
    if (nested) {
      std::string operation;
      codec::append_bytes_field(operation, RequestOp::kRequestTxnFieldNumber, *done);
      codec::append_bytes_field(out, fields.number(), operation);
    } else {
      out += *done;
    }
  }
  const Result<std::string> rest = rewritten<TxnRequest>(keys, txn);
  GATEHOUSE_RETURN_IF_ERROR(rest.status());
  out += *rest;
  return out;
}

template <typename Request, typename Response>
constexpr Rewrite both{rewritten<Request>, rewritten<Response>, false};
template <typename Request>
constexpr Rewrite request_only{rewritten<Request>, nullptr, false};
template <typename Response>
constexpr Rewrite response_only{nullptr, rewritten<Response>, false};
constexpr Rewrite kPasses{};
constexpr Rewrite kRefused{nullptr, nullptr, true};

const std::unordered_map<std::string_view, Rewrite>& table() {
  static const std::unordered_map<std::string_view, Rewrite> rewrites = {
      {"/etcdserverpb.KV/Range", both<RangeRequest, RangeResponse>},
      {"/etcdserverpb.KV/RangeStream", both<RangeRequest, RangeStreamResponse>},
      {"/etcdserverpb.KV/Put", both<PutRequest, PutResponse>},
      {"/etcdserverpb.KV/DeleteRange", both<DeleteRangeRequest, DeleteRangeResponse>},
      {"/etcdserverpb.KV/Txn", {rewritten_txn, rewritten<TxnResponse>, false}},
      {"/etcdserverpb.Watch/Watch", both<WatchRequest, WatchResponse>},
      {"/etcdserverpb.Lease/LeaseTimeToLive", response_only<LeaseTimeToLiveResponse>},
      {"/etcdserverpb.Auth/RoleGet", response_only<AuthRoleGetResponse>},
      {"/etcdserverpb.Auth/RoleGrantPermission", request_only<AuthRoleGrantPermissionRequest>},
      {"/etcdserverpb.Auth/RoleRevokePermission", request_only<AuthRoleRevokePermissionRequest>},
      {"/v3lockpb.Lock/Lock", both<v3lockpb::LockRequest, v3lockpb::LockResponse>},
      {"/v3lockpb.Lock/Unlock", request_only<v3lockpb::UnlockRequest>},
      {"/v3electionpb.Election/Campaign",
       both<v3electionpb::CampaignRequest, v3electionpb::CampaignResponse>},
      {"/v3electionpb.Election/Proclaim", request_only<v3electionpb::ProclaimRequest>},
      {"/v3electionpb.Election/Leader",
       both<v3electionpb::LeaderRequest, v3electionpb::LeaderResponse>},
      {"/v3electionpb.Election/Observe",
       both<v3electionpb::LeaderRequest, v3electionpb::LeaderResponse>},
      {"/v3electionpb.Election/Resign", request_only<v3electionpb::ResignRequest>},
  };
  return rewrites;
}

}  // namespace

Rewrite rewrite_of(std::string_view path) {
  const etcd::Rpc* const rpc = etcd::find_rpc(path);
  if (rpc != nullptr && rpc->keys == etcd::KeysIn::kNone) return kPasses;
  const auto found = table().find(path);
  return found != table().end() ? found->second : kRefused;
}

}  // namespace gatehouse::key_space
