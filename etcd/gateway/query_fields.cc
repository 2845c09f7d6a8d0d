#include "etcd/gateway/query_fields.h"

#include <algorithm>
#include <memory>

#include "common/base/prefix.h"
#include "common/codec/base64.h"
#include "common/codec/json_writer.h"
#include "common/http/fields.h"
#include "common/rpc/typed.h"
#include "common/web/answer.h"
#include "common/web/parameters.h"
#include "etcd/transcode/json_input.h"
#include "proto/rpc.pb.h"

namespace gatehouse::gateway {
namespace {

using google::protobuf::FieldDescriptor;

// keys_only, keysOnly and etcdctl's keys-only are the same parameter.
std::string normalized_name(std::string_view name) {
  std::string result;
  for (const char c : name) {
    if (c != '_' && c != '-') result += http::lower_case(c);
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
  return status.ok() ? status : status.with_context(field.name() + "=" + value);
}

}  // namespace

Result<QueryFields> QueryFields::parse(const transcode::Route& route, std::string_view query) {
  QueryFields fields;
  fields.type_ = type_with_parameters(route);
  for (const auto& [given, value] : web::query_pairs(query)) {
    if (given == "encoding") continue;
    const std::string name = normalized_name(given);
    if (name == "prefix" || name == "fromkey") {
      const Result<bool> flag = web::parse_flag(given, value);
      if (!flag.ok()) return flag.status();
      if (*flag && find_scalar(fields.type_, "rangeend") == nullptr) {
        return invalid_argument(std::string(given) +
                                " applies only to /v3/kv/range, /v3/kv/deleterange and /v3/watch");
      }
      (name == "prefix" ? fields.prefix_ : fields.from_key_) = *flag;
    } else if (const FieldDescriptor* field = find_scalar(fields.type_, name)) {
      GATEHOUSE_RETURN_IF_ERROR(encode_parameter(*field, value, fields.encoded_));
    }
  }
  if (fields.prefix_ && fields.from_key_) {
    return invalid_argument("prefix and from_key exclude each other");
  }
  return fields;
}

Status QueryFields::apply(std::string& request) const {
  if (encoded_.empty() && !prefix_ && !from_key_) return Status();
  if (type_ != &etcdserverpb::WatchCreateRequest::default_instance()) return merge(request);
  etcdserverpb::WatchRequest watch;
  GATEHOUSE_RETURN_IF_ERROR(rpc::parse_message(request, watch));
  if (watch.has_cancel_request() || watch.has_progress_request()) return Status();
  std::string create = rpc::serialize_message(watch.create_request());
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
