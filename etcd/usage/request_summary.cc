#include "etcd/usage/request_summary.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <utility>

#include "common/base/hex.h"
#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "etcd/rpcs.h"
#include "proto/v3election.pb.h"

namespace gatehouse::usage {
namespace {

using google::protobuf::FieldDescriptor;

// Deeper transactions count as writes, and are logged in part.
constexpr int kMaxSummaryDepth = 32;
// In every request that names a key, a lock or an election, that is the first field.
constexpr uint32_t kKeyField = etcd::fields::RangeRequest::kKey;

// Only these fields are logged, so a field that is added to the API stays out of the log.
constexpr std::string_view kIdArguments[] = {"ID", "lease", "memberID", "targetID"};
constexpr std::string_view kOtherArguments[] = {
    "TTL",      "action", "alarm",    "isLearner", "name",           "no_password", "peerURLs",
    "permType", "prefix", "revision", "role",      "start_revision", "user",        "version"};

Category category_of(const etcd::Rpc& rpc) {
  const etcd::Permission permission = rpc.permission;
  const bool for_users = permission == etcd::Permission::kKeys ||
                         permission == etcd::Permission::kUser ||
                         permission == etcd::Permission::kPublic;
  if (!for_users || rpc.name() == "Authenticate" || rpc.name() == "Alarm") return Category::kAdmin;
  return rpc.repeatable ? Category::kRead : Category::kWrite;
}

MethodInfo::Shape shape_of(const etcd::Rpc& rpc) {
  using Shape = MethodInfo::Shape;
  if (rpc.name() == "Txn") return Shape::kTxn;
  if (rpc.name() == "Watch") return Shape::kWatch;
  if (rpc.name() == "Alarm") return Shape::kAlarm;
  if (rpc.name() == "Authenticate") return Shape::kLogin;
  if (rpc.name() == "Proclaim" || rpc.name() == "Resign") return Shape::kLeaderKey;
  const etcd::Permission permission = rpc.permission;
  const bool keyed = permission == etcd::Permission::kKeys && rpc.keys == etcd::KeysIn::kMessages;
  return keyed ? Shape::kKey : Shape::kNoKey;
}

// Stops at the first write, whose key replaces that of any comparison or read.
void summarize_txn(std::string_view txn, int depth, RequestSummary& summary) {
  using etcd::fields::RequestOp;
  if (depth > kMaxSummaryDepth) summary.category = Category::kWrite;
  codec::ProtoFields parts(txn);
  while (summary.category == Category::kRead && parts.next()) {
    if (!parts.is_bytes()) continue;
    if (parts.number() == etcd::fields::TxnRequest::kCompare) {
      if (summary.key.empty())
        summary.key = bytes_field(parts.bytes(), etcd::fields::Compare::kKey);
      continue;
    }
    for (codec::ProtoFields op(parts.bytes()); op.next();) {
      if (!op.is_bytes()) continue;
      if (op.number() == RequestOp::kRequestTxn) {
        summarize_txn(op.bytes(), depth + 1, summary);
        continue;
      }
      const bool writes = op.number() != RequestOp::kRequestRange;
      if (writes) summary.category = Category::kWrite;
      if (writes || summary.key.empty()) summary.key = bytes_field(op.bytes(), kKeyField);
    }
  }
}

class DetailsReader {
 public:
  DetailsReader(bool txn, RequestDetails& details) : txn_(txn), details_(details) {}

  void read(const google::protobuf::Descriptor& type, std::string_view message,
            const std::string& op, int depth) {
    if (depth > 2 * kMaxSummaryDepth || details_.keys.size() >= RequestDetails::kMaxKeys) {
      details_.truncated = true;
      return;
    }
    RequestDetails::Key key;
    for (codec::ProtoFields fields(message); fields.next();) {
      const FieldDescriptor* field = type.FindFieldByNumber(static_cast<int>(fields.number()));
      if (field == nullptr) continue;
      const bool nested = field->message_type() != nullptr;
      const bool text = field->cpp_type() == FieldDescriptor::CPPTYPE_STRING;
      if (nested || text ? !fields.is_bytes() : !fields.is_varint()) continue;
      if (nested) {
        read(*field->message_type(), fields.bytes(), extend(op, field->name()), depth + 1);
      } else if (field->name() == "key") {
        key.key = bounded(fields.bytes());
      } else if (field->name() == "range_end") {
        key.range_end = bounded(fields.bytes());
      } else if (!txn_) {
        read_argument(*field, fields);
      }
    }
    if (key.key.empty() && key.range_end.empty()) return;
    key.op = op;
    details_.keys.push_back(std::move(key));
  }

 private:
  std::string extend(const std::string& op, std::string_view field) const {
    constexpr std::string_view kOpPrefix = "request_";
    if (!txn_) return {};
    if (field.starts_with(kOpPrefix)) field.remove_prefix(kOpPrefix.size());
    return (op + (op.empty() ? "" : ".")).append(field);
  }

  std::string bounded(std::string_view bytes) {
    if (bytes.size() > RequestDetails::kMaxKeyBytes) details_.truncated = true;
    return std::string(bytes.substr(0, RequestDetails::kMaxKeyBytes));
  }

  void read_argument(const FieldDescriptor& field, const codec::ProtoFields& value) {
    const std::string_view name = field.name();
    const auto among = [name](const auto& names) {
      return std::find(std::begin(names), std::end(names), name) != std::end(names);
    };
    if (!among(kIdArguments) && !among(kOtherArguments)) return;
    std::string& text = details_.arguments[name];
    if (value.is_bytes()) {
      const bool append = field.is_repeated() && !text.empty();
      text = append ? bounded((text + ',').append(value.bytes())) : bounded(value.bytes());
      return;
    }
    text = among(kIdArguments) ? to_hex(value.uint64()) : std::to_string(value.int64());
    if (field.enum_type() == nullptr) return;
    const auto* known = field.enum_type()->FindValueByNumber(static_cast<int>(value.int64()));
    if (known != nullptr) text = known->name();
  }

  const bool txn_;
  RequestDetails& details_;
};

}  // namespace

MethodInfo::MethodInfo(std::string_view path) : name(path.substr(path.rfind('.') + 1)) {
  std::string full_name(path.substr(1));
  std::replace(full_name.begin(), full_name.end(), '/', '.');
  // Naming a message makes the linker keep the generated descriptors.
  const auto* pool = v3electionpb::LeaderKey::descriptor()->file()->pool();
  if (const auto* method = pool->FindMethodByName(full_name)) {
    request = method->input_type();
    has_header = method->output_type()->FindFieldByName("header") != nullptr;
  }
  const etcd::Rpc* const rpc = etcd::find_rpc(path);
  if (rpc == nullptr) return;
  shape = shape_of(*rpc);
  category = category_of(*rpc);
  grants_lease = rpc->name() == "LeaseGrant";
  streams = rpc->kind != etcd::RpcKind::kUnary;
}

RequestSummary summarize(const MethodInfo& method, std::string_view request) {
  using Shape = MethodInfo::Shape;
  RequestSummary summary{.key = {}, .category = method.category};
  switch (method.shape) {
    case Shape::kKey:
      summary.key = bytes_field(request, kKeyField);
      break;
    case Shape::kLeaderKey:
      summary.key = bytes_field(bytes_field(request, kKeyField), kKeyField);
      break;
    case Shape::kTxn:
      summary.category = Category::kRead;
      summarize_txn(request, 0, summary);
      break;
    case Shape::kWatch:
      for (codec::ProtoFields op(request); op.next();) {
        if (!op.is_bytes() || op.number() > etcd::fields::WatchRequest::kProgressRequest) continue;
        summary.creates_watch = op.number() == etcd::fields::WatchRequest::kCreateRequest;
        summary.key = summary.creates_watch ? bytes_field(op.bytes(), kKeyField) : "";
      }
      break;
    case Shape::kAlarm:
      if (integer_field(request, etcdserverpb::AlarmRequest::kActionFieldNumber) == 0) {
        summary.category = Category::kRead;
      }
      break;
    case Shape::kNoKey:
    case Shape::kLogin:
      break;
  }
  return summary;
}

RequestDetails details_of(const MethodInfo& method, std::string_view request) {
  RequestDetails details;
  DetailsReader reader(method.shape == MethodInfo::Shape::kTxn, details);
  if (method.request != nullptr) reader.read(*method.request, request, "", 0);
  return details;
}

std::string_view bytes_field(std::string_view message, uint32_t number) {
  std::string_view found;
  for (codec::ProtoFields fields(message); fields.next();) {
    if (fields.number() == number && fields.is_bytes()) found = fields.bytes();
  }
  return found;
}

uint64_t integer_field(std::string_view message, uint32_t number) {
  uint64_t found = 0;
  for (codec::ProtoFields fields(message); fields.next();) {
    if (fields.number() == number && fields.is_varint()) found = fields.uint64();
  }
  return found;
}

}  // namespace gatehouse::usage
