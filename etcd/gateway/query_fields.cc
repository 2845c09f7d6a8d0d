#include "etcd/gateway/query_fields.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/prefix.h"
#include "common/codec/base64.h"
#include "common/codec/json_writer.h"
#include "common/codec/proto_fields.h"
#include "common/rpc/typed.h"
#include "common/web/answer.h"
#include "common/web/parameters.h"
#include "etcd/fields.h"
#include "etcd/transcode/json_input.h"
#include "etcd/transcode/json_value.h"
#include "proto/rpc.pb.h"

namespace gatehouse::gateway {
namespace {

using google::protobuf::FieldDescriptor;

// keys_only, keysOnly and etcdctl's keys-only are the same parameter.
std::string normalized_name(std::string_view name) {
  std::string result;
  for (const char c : name) {
    if (c != '_' && c != '-') result += ascii::lower(c);
  }
  return result;
}

const FieldDescriptor* find_scalar(const google::protobuf::Message* type, std::string_view name) {
  for (int i = 0; type != nullptr && i < type->GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* field = type->GetDescriptor()->field(i);
    const bool scalar = !field->is_repeated() && field->message_type() == nullptr;
    if (scalar && normalized_name(field->name()) == name) return field;
  }
  return nullptr;
}

// Null for the other services: passwords and membership changes do not belong in a URL.
const google::protobuf::Message* type_with_parameters(const transcode::Route& route) {
  if (route.path == "/watch") return &etcdserverpb::WatchCreateRequest::default_instance();
  return route.path.starts_with("/kv/") || route.path.starts_with("/lease/") ? route.request
                                                                             : nullptr;
}

// Goes through JSON, so that a parameter is validated exactly like a field in the body.
Status encode_parameter(const FieldDescriptor& field, const std::string& value, std::string& out) {
  codec::JsonWriter json;
  json.begin_object().key(field.name());
  if (field.type() == FieldDescriptor::TYPE_BOOL) {
    const Result<bool> flag = web::parse_flag(field.name(), value);
    if (!flag.ok()) return flag.status();
    json.value(*flag);
  } else {
    json.value(field.type() == FieldDescriptor::TYPE_BYTES ? codec::base64_encode(value) : value);
  }
  const Status status = transcode::append_proto(*field.containing_type(), json.end_object().take(),
                                                out, transcode::BytesAs::kBase64);
  return status.ok() ? status : status.with_context(std::string(field.name()) + "=" + value);
}

bool is_write(const google::protobuf::Message* type) {
  return type == &etcdserverpb::PutRequest::default_instance() ||
         type == &etcdserverpb::DeleteRangeRequest::default_instance() ||
         type == &etcdserverpb::TxnRequest::default_instance() ||
         type == &etcdserverpb::LeaseKeepAliveRequest::default_instance() ||
         type == &etcdserverpb::CompactionRequest::default_instance() ||
         type == &etcdserverpb::LeaseGrantRequest::default_instance() ||
         type == &etcdserverpb::LeaseRevokeRequest::default_instance();
}

bool sets_field(std::string_view message, uint32_t number) {
  for (codec::ProtoFields fields(message); fields.next();) {
    if (fields.number() == number && (!fields.is_bytes() || !fields.bytes().empty())) return true;
  }
  return false;
}

// The transcoder skips unknown fields, as etcd does, so a document that was meant as the value
// would be stored as an empty one. It has validated the values of the known fields.
Status check_body_fields(const google::protobuf::Descriptor& type, std::string_view json) {
  if (json.find_first_not_of(" \t\r\n") == std::string_view::npos) return Status();
  Status unknown;
  const Status parsed =
      transcode::JsonValue::visit_object(json, [&](std::string_view name, const auto&) {
        if (!unknown.ok() || transcode::find_field(type, name) != nullptr) return;
        unknown =
            invalid_argument(std::string(name) + ": not a field of " + std::string(type.name()) +
                             "; to store a document, use PUT /v3/key");
      });
  return parsed.ok() || !unknown.ok() ? unknown
                                      : invalid_argument("the body is not one JSON object");
}

}  // namespace

QueryFields QueryFields::parse(const transcode::Route& route, std::string_view query,
                               const http::Headers& headers) {
  QueryFields fields;
  if (query.empty()) return fields;
  fields.type_ = type_with_parameters(route);
  std::set<std::string> seen;
  for (const auto& [given, value] : web::query_pairs(query)) {
    const std::string name = normalized_name(given);
    if (name.empty()) continue;  // "_" is the usual cache buster
    if (!seen.insert(name).second)
      fields.dropped_ = invalid_argument(std::string(given) + ": repeated parameter");
    if (given == "encoding") continue;
    const std::string_view rest =
        query.substr(static_cast<size_t>(given.data() - query.data()) + given.size());
    const Status status = fields.add(given, value, value.empty() && rest.starts_with('='));
    if (!status.ok()) fields.note_unusable(name, status);
  }
  if (fields.prefix_ && fields.from_key_) {
    fields.note_unusable("prefix", invalid_argument("prefix and from_key exclude each other"));
    fields.prefix_ = fields.from_key_ = false;
  }
  if (fields.dropped_.ok()) fields.dropped_ = web::refuse_preconditions(headers);
  return fields;
}

Status QueryFields::add(std::string_view given, const std::string& value, bool empty_assignment) {
  const std::string name = normalized_name(given);
  const FieldDescriptor* const field = find_scalar(type_, name);
  if (field == nullptr && name != "prefix" && name != "fromkey") {
    dropped_ = invalid_argument(std::string(given) + ": not a parameter of this request");
    return Status();
  }
  // "from_key=$UNSET" must not change what is written.
  const bool is_flag = field == nullptr || field->type() == FieldDescriptor::TYPE_BOOL;
  if (empty_assignment && is_flag && is_write(type_) && name != "prevkv") {
    return invalid_argument(std::string(given) + "=: expected true or false");
  }
  if (field != nullptr) {
    std::string encoded;
    GATEHOUSE_RETURN_IF_ERROR(encode_parameter(*field, value, encoded));
    encoded_ += encoded;
    return Status();
  }
  const Result<bool> flag = web::parse_flag(given, value);
  if (!flag.ok()) return flag.status();
  if (*flag && find_scalar(type_, "rangeend") == nullptr) {
    return invalid_argument(std::string(given) +
                            " applies only to /v3/kv/range, /v3/kv/deleterange and /v3/watch");
  }
  (name == "prefix" ? prefix_ : from_key_) = *flag;
  return Status();
}

void QueryFields::note_unusable(std::string_view name, const Status& why) {
  if (unusable_.ok()) unusable_ = why;
  if (name == "prefix" || name == "fromkey") name = "rangeend";
  const FieldDescriptor* const field = find_scalar(type_, name);
  if (field != nullptr && (is_write(type_) || name == "rangeend" || name.ends_with("revision"))) {
    essential_.emplace(field->number(), why);
  }
}

Status QueryFields::check(std::string_view json, std::string_view message) const {
  constexpr uint32_t kRangeEnd = etcd::fields::DeleteRangeRequest::kRangeEnd;
  const FieldDescriptor* const first =
      type_ != nullptr ? type_->GetDescriptor()->FindFieldByNumber(1) : nullptr;
  const bool complete =
      first != nullptr && !first->is_repeated() ? sets_field(message, 1) : !json.empty();
  const bool range_in_url = type_ == &etcdserverpb::DeleteRangeRequest::default_instance() &&
                            (prefix_ || from_key_ || sets_field(encoded_, kRangeEnd)) &&
                            !sets_field(message, kRangeEnd);
  for (const auto& [number, why] : essential_) {
    if (!sets_field(message, static_cast<uint32_t>(number))) return why;
  }
  if (complete && !range_in_url) return Status();
  GATEHOUSE_RETURN_IF_ERROR(unusable_);
  if (!is_write(type_)) return Status();
  GATEHOUSE_RETURN_IF_ERROR(dropped_);
  if ((prefix_ || from_key_) &&
      (sets_field(encoded_, kRangeEnd) || sets_field(message, kRangeEnd))) {
    return invalid_argument("range_end excludes prefix and from_key");
  }
  return check_body_fields(*type_->GetDescriptor(), json);
}

Status QueryFields::apply(std::string_view json, std::string& request) const {
  const bool has_fields = !encoded_.empty() || prefix_ || from_key_;
  // Without a body, a misspelled parameter may be all that the request has.
  const bool only_dropped = !dropped_.ok() && is_write(type_) && json.empty();
  if (!has_fields && unusable_.ok() && !only_dropped) return Status();
  if (type_ != &etcdserverpb::WatchCreateRequest::default_instance()) {
    GATEHOUSE_RETURN_IF_ERROR(check(json, request));
    return has_fields ? merge(request) : Status();
  }
  etcdserverpb::WatchRequest watch;
  GATEHOUSE_RETURN_IF_ERROR(rpc::parse_message(request, watch));
  if (watch.has_cancel_request() || watch.has_progress_request()) return Status();
  std::string create = rpc::serialize_message(watch.create_request());
  GATEHOUSE_RETURN_IF_ERROR(check(json, create));
  GATEHOUSE_RETURN_IF_ERROR(merge(create));
  GATEHOUSE_RETURN_IF_ERROR(rpc::parse_message(create, *watch.mutable_create_request()));
  request = rpc::serialize_message(watch);
  return Status();
}

Status QueryFields::merge(std::string& message) const {
  const std::unique_ptr<google::protobuf::Message> merged(type_->New());
  GATEHOUSE_RETURN_IF_ERROR(rpc::parse_message(encoded_ + message, *merged));  // the last one wins
  const google::protobuf::Reflection& reflection = *merged->GetReflection();
  const FieldDescriptor* end_field = find_scalar(type_, "rangeend");
  if ((prefix_ || from_key_) && reflection.GetString(*merged, end_field).empty()) {
    const FieldDescriptor* key_field = find_scalar(type_, "key");
    const std::string key = reflection.GetString(*merged, key_field);
    const std::string unbounded(1, '\0');
    reflection.SetString(merged.get(), end_field, prefix_ ? prefix_end(key) : unbounded);
    // A delete without a key remains an error, so that an unset variable cannot empty the store.
    if (key.empty() && type_ != &etcdserverpb::DeleteRangeRequest::default_instance()) {
      reflection.SetString(merged.get(), key_field, unbounded);
    }
  }
  message = rpc::serialize_message(*merged);
  return Status();
}

}  // namespace gatehouse::gateway
