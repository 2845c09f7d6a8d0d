#include "proxy/queue/demand.h"

#include <algorithm>
#include <array>
#include <functional>

#include "common/base/check.h"
#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "etcd/range_query.h"

namespace gatehouse::queue {
namespace {

namespace fields = etcd::fields;

// About what a revision or a lease takes besides its key and value.
constexpr uint64_t kRecordBytes = 64;

// What the operations of a request add up to.
struct Operations {
  std::string_view key;  // of the first list, or else of the first operation
  bool lists = false;
  bool writes = false;
  bool sorts = false;
  Stored largest_put;

  void add_range(std::string_view message);
  void add_read(std::string_view message, uint32_t key_field, uint32_t end_field);
  void add_write(std::string_view message);
  // These two return the bytes that are stored at most.
  uint64_t add_put(std::string_view message);
  uint64_t add_transaction(std::string_view message, int depth);
};

std::string_view bytes_field(std::string_view message, uint32_t number) {
  for (codec::ProtoFields field(message); field.next();) {
    if (field.number() == number && field.is_bytes()) return field.bytes();
  }
  return {};
}

bool asks_for_keys(std::string_view time_to_live) {
  for (codec::ProtoFields field(time_to_live); field.next();) {
    if (field.number() == fields::LeaseTimeToLiveRequest::kKeys) return field.int64() != 0;
  }
  return false;
}

void Operations::add_read(std::string_view message, uint32_t key_field, uint32_t end_field) {
  if (lists) return;
  lists = !bytes_field(message, end_field).empty();
  if (lists || key.empty()) key = bytes_field(message, key_field);
}

// Locks and elections sort their few keys by creation.
void Operations::add_range(std::string_view message) {
  add_read(message, fields::RangeRequest::kKey, fields::RangeRequest::kRangeEnd);
  if (!lists) return;
  for (codec::ProtoFields field(message); field.next();) {
    if (field.number() != fields::RangeRequest::kSortTarget) continue;
    const auto target = static_cast<etcd::SortTarget>(field.int64());
    sorts = sorts || (target != etcd::SortTarget::kKey && target != etcd::SortTarget::kCreate);
  }
}

void Operations::add_write(std::string_view message) {
  static_assert(uint32_t{fields::PutRequest::kKey} == fields::DeleteRangeRequest::kKey);
  writes = true;
  if (!lists && key.empty()) key = bytes_field(message, fields::PutRequest::kKey);
}

uint64_t Operations::add_put(std::string_view message) {
  add_write(message);
  const uint64_t bytes = message.size() + kRecordBytes;
  if (bytes > largest_put.bytes)
    largest_put = {bytes, bytes_field(message, fields::PutRequest::kKey)};
  return bytes;
}

// NOLINTNEXTLINE(misc-no-recursion): the depth is bounded.
uint64_t Operations::add_transaction(std::string_view message, int depth) {
  constexpr int kMaxDepth = 8;
  if (depth > kMaxDepth) {
    lists = true;  // it may contain anything
    return 0;
  }
  uint64_t on_success = 0;
  uint64_t on_failure = 0;
  for (codec::ProtoFields part(message); part.next();) {
    if (!part.is_bytes()) continue;
    if (part.number() == fields::TxnRequest::kCompare) {
      add_read(part.bytes(), fields::Compare::kKey, fields::Compare::kRangeEnd);
      continue;
    }
    uint64_t& stored = part.number() == fields::TxnRequest::kSuccess ? on_success : on_failure;
    for (codec::ProtoFields operation(part.bytes()); operation.next();) {
      if (!operation.is_bytes()) continue;
      if (operation.number() == fields::RequestOp::kRequestTxn) {
        stored += add_transaction(operation.bytes(), depth + 1);
      } else if (operation.number() == fields::RequestOp::kRequestRange) {
        add_range(operation.bytes());
      } else if (operation.number() == fields::RequestOp::kRequestPut) {
        stored += add_put(operation.bytes());
      } else {
        add_write(operation.bytes());
      }
    }
  }
  return std::max(on_success, on_failure);
}

// Of a call that is neither a put nor a transaction.
Stored stored_by(const etcd::Rpc& rpc, std::string_view request) {
  if (rpc.name() == "LeaseGrant") return {kRecordBytes, {}};
  if (rpc.name() != "Proclaim") return {};
  // The leader is the first field, and the name of its election the first of that.
  return {request.size() + kRecordBytes, bytes_field(bytes_field(request, 1), 1)};
}

}  // namespace

std::string_view name_of(Kind kind) {
  static constexpr std::array<std::string_view, kKindCount> kNames = {"read", "list", "write",
                                                                      "login"};
  return kNames[static_cast<size_t>(kind)];
}

std::string_view directory_of(std::string_view key, size_t depth) {
  size_t end = 0;
  for (size_t i = 1; i < key.size() && depth > 0; ++i) {
    if (key[i - 1] == '/' && key[i] >= '0' && key[i] <= '9') break;
    if (key[i] != '/') continue;
    end = i + 1;
    --depth;
  }
  return key.substr(0, end);
}

Demand demand_of(const etcd::Rpc& rpc, std::string_view request, size_t namespace_bytes) {
  const uint32_t weight = weight_of(request.size());
  const std::hash<std::string_view> hash;
  const auto without_namespace = [namespace_bytes](std::string_view key) {
    return key.substr(std::min(namespace_bytes, key.size()));
  };
  Operations found;
  uint64_t stored_bytes = 0;
  switch (rpc.work) {
    case etcd::Work::kExempt:
      CHECK_MSG(false, "an exempt call is not queued");
      break;
    case etcd::Work::kLogin:
      return {Kind::kLogin, 0, kLoginWeight};
    case etcd::Work::kOtherRead:
      return {Kind::kRead, hash(rpc.path), weight};
    case etcd::Work::kLeaseRead:
      if (!asks_for_keys(request)) return {Kind::kRead, hash(rpc.path), weight};
      [[fallthrough]];
    case etcd::Work::kOtherList:
      return {Kind::kList, hash(rpc.path), kListWeight};
    case etcd::Work::kScan:
      return {Kind::kList, hash(rpc.path), kScanWeight};
    case etcd::Work::kOtherWrite: {
      const Stored stored = stored_by(rpc, request);
      return {Kind::kWrite, hash(rpc.path), weight, {stored.bytes, without_namespace(stored.key)}};
    }
    case etcd::Work::kKeyRead:
      found.add_range(request);
      break;
    case etcd::Work::kKeyWrite:
      if (rpc.path.ends_with("/Put")) {
        stored_bytes = found.add_put(request);
      } else {
        found.add_write(request);
      }
      break;
    case etcd::Work::kTransaction:
      stored_bytes = found.add_transaction(request, 0);
      break;
  }
  const size_t directory = hash(directory_of(without_namespace(found.key), 2));
  const Stored stored = {stored_bytes, without_namespace(found.largest_put.key)};
  // The range of a writing transaction is usually that of a lock, which has a few keys.
  if (found.writes) return {Kind::kWrite, directory, weight, stored};
  if (!found.lists) return {Kind::kRead, directory, weight};
  return {Kind::kList, directory, std::max(weight, found.sorts ? kScanWeight : kListWeight)};
}

}  // namespace gatehouse::queue
