#include "etcd/gateway/query_fields.h"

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
#include "etcd/transcode/json_input.h"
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

// Unlike sets_field(), counts an empty string too.
bool has_field(std::string_view message, uint32_t number) {
  for (codec::ProtoFields fields(message); fields.next();) {
    if (fields.number() == number) return true;
  }
  return false;
}

Status start_after(const std::string& last, etcdserverpb::RangeRequest& request) {
  using etcdserverpb::RangeRequest;
  if (request.range_end().empty()) {
    return invalid_argument("after needs prefix, from_key or range_end");
  }
  if (request.sort_target() != RangeRequest::KEY || request.sort_order() == RangeRequest::DESCEND) {
    return invalid_argument("after needs the keys in ascending order; remove the sorting");
  }
  if (last >= request.key()) request.set_key(last + '\0');
  return Status();
}

}  // namespace

QueryFields QueryFields::parse(const transcode::Route& route, std::string_view query,
                               const http::Headers& headers) {
  QueryFields fields;
  fields.refusal_ = web::refuse_preconditions(headers);
  if (query.empty() || !fields.refusal_.ok()) return fields;
  fields.type_ = type_with_parameters(route);
  fields.refusal_ = fields.read(query);
  return fields;
}

Status QueryFields::read(std::string_view query) {
  std::set<std::string> seen;
  for (const auto& [given, value] : web::query_pairs(query)) {
    const std::string name = normalized_name(given);
    if (name.empty()) continue;  // "_" is the usual cache buster
    if (!seen.insert(name).second)
      return invalid_argument(std::string(given) + ": repeated parameter");
    if (given == "encoding") has_encoding_ = true;
    // Clients of etcd's WebSocket gateway may name the method that it uses anyway.
    if (given == "encoding" || (given == "method" && value == "POST")) continue;
    const std::string_view rest =
        query.substr(static_cast<size_t>(given.data() - query.data()) + given.size());
    GATEHOUSE_RETURN_IF_ERROR(add(given, value, value.empty() && rest.starts_with('=')));
    if (first_field_.empty() && (!encoded_.empty() || prefix_ || from_key_ || after_))
      first_field_ = given;
  }
  return prefix_ && from_key_ ? invalid_argument("prefix and from_key exclude each other")
                              : Status();
}

Status QueryFields::add(std::string_view given, const std::string& value, bool empty_assignment) {
  const std::string name = normalized_name(given);
  if (name == "after" && type_ == &etcdserverpb::RangeRequest::default_instance()) {
    after_ = value;
    return Status();
  }
  const FieldDescriptor* const field = find_scalar(type_, name);
  if (field == nullptr && name != "prefix" && name != "fromkey") {
    const bool put_with_ttl =
        name == "ttl" && type_ == &etcdserverpb::PutRequest::default_instance();
    return invalid_argument(std::string(given) + ": not a parameter of this request; " +
                            (put_with_ttl ? "use PUT /v3/key" : "remove it from the URL"));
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

Status QueryFields::check(std::string_view message) const {
  const auto name_of = [this](uint32_t number) {
    return std::string(type_->GetDescriptor()->FindFieldByNumber(static_cast<int>(number))->name());
  };
  for (codec::ProtoFields in_url(encoded_); in_url.next();) {
    if (!has_field(message, in_url.number())) continue;
    return invalid_argument(name_of(in_url.number()) +
                            " is in both the URL and the body; give it once");
  }
  if (is_write(type_) && sets_field(message, 1)) {
    return invalid_argument(first_field_ + ": a write with " + name_of(1) +
                            " in its body takes no fields from the URL; give all fields in the "
                            "body, or " +
                            name_of(1) + " in the URL");
  }
  if (!prefix_ && !from_key_) return Status();
  const auto range_end = static_cast<uint32_t>(find_scalar(type_, "rangeend")->number());
  return sets_field(encoded_, range_end) || sets_field(message, range_end)
             ? invalid_argument("range_end excludes prefix and from_key")
             : Status();
}

Status QueryFields::apply(std::string& request) const {
  if (!refusal_.ok() || first_field_.empty()) return refusal_;
  if (type_ != &etcdserverpb::WatchCreateRequest::default_instance()) {
    GATEHOUSE_RETURN_IF_ERROR(check(request));
    return merge(request);
  }
  etcdserverpb::WatchRequest watch;
  GATEHOUSE_RETURN_IF_ERROR(rpc::parse_message(request, watch));
  if (watch.has_cancel_request() || watch.has_progress_request()) return Status();
  std::string create = rpc::serialize_message(watch.create_request());
  GATEHOUSE_RETURN_IF_ERROR(check(create));
  GATEHOUSE_RETURN_IF_ERROR(merge(create));
  GATEHOUSE_RETURN_IF_ERROR(rpc::parse_message(create, *watch.mutable_create_request()));
  request = rpc::serialize_message(watch);
  return Status();
}

Status QueryFields::merge(std::string& message) const {
  const std::unique_ptr<google::protobuf::Message> merged(type_->New());
  GATEHOUSE_RETURN_IF_ERROR(rpc::parse_message(encoded_ + message, *merged));
  const google::protobuf::Reflection& reflection = *merged->GetReflection();
  const FieldDescriptor* end_field = find_scalar(type_, "rangeend");
  if (prefix_ || from_key_) {
    const FieldDescriptor* key_field = find_scalar(type_, "key");
    const std::string key = reflection.GetString(*merged, key_field);
    const std::string unbounded(1, '\0');
    reflection.SetString(merged.get(), end_field, prefix_ ? prefix_end(key) : unbounded);
    // A delete without a key remains an error, so that an unset variable cannot empty the store.
    if (key.empty() && type_ != &etcdserverpb::DeleteRangeRequest::default_instance()) {
      reflection.SetString(merged.get(), key_field, unbounded);
    }
  }
  if (after_) {
    GATEHOUSE_RETURN_IF_ERROR(
        start_after(*after_, static_cast<etcdserverpb::RangeRequest&>(*merged)));
  }
  message = rpc::serialize_message(*merged);
  return Status();
}

}  // namespace gatehouse::gateway
