#include "ctl/cli/json.h"

#include <cstdio>

#include "common/base/hex.h"
#include "common/codec/base64.h"
#include "ctl/cli/go_text.h"

namespace gatehouse::ctl {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::OneofDescriptor;
using google::protobuf::Reflection;

bool is_id(const FieldDescriptor& field) {
  return field.name() == "cluster_id" || field.name() == "member_id" || field.name() == "ID";
}

// The i-th of a repeated field, or the field itself.
JsonWriter& write_value(JsonWriter& json, const Message& message, const FieldDescriptor& field,
                        int i, bool hex_ids) {
  const Reflection& reflection = *message.GetReflection();
  const bool many = field.is_repeated();
  std::string scratch;
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_MESSAGE:
      write_fields(json.begin_object(),
                   many ? reflection.GetRepeatedMessage(message, &field, i)
                        : reflection.GetMessage(message, &field),
                   hex_ids);
      return json.end_object();
    case FieldDescriptor::CPPTYPE_STRING: {
      const std::string& text =
          many ? reflection.GetRepeatedStringReference(message, &field, i, &scratch)
               : reflection.GetStringReference(message, &field, &scratch);
      if (field.type() == FieldDescriptor::TYPE_STRING) return json.value(text);
      return json.value(codec::base64_encode(text));
    }
    case FieldDescriptor::CPPTYPE_BOOL:
      return json.value(reflection.GetBool(message, &field));
    case FieldDescriptor::CPPTYPE_ENUM:
      return json.value(reflection.GetEnumValue(message, &field));
    case FieldDescriptor::CPPTYPE_INT32:
      return json.value(reflection.GetInt32(message, &field));
    case FieldDescriptor::CPPTYPE_UINT32:
      return json.value(reflection.GetUInt32(message, &field));
    case FieldDescriptor::CPPTYPE_INT64:
      return json.value(reflection.GetInt64(message, &field));
    case FieldDescriptor::CPPTYPE_UINT64: {
      const uint64_t number = reflection.GetUInt64(message, &field);
      return hex_ids && is_id(field) ? json.value(to_hex(number)) : json.value(number);
    }
    default:  // the contract has no floating point
      return json.null();
  }
}

}  // namespace

void write_fields(JsonWriter& json, const Message& message, bool hex_ids) {
  const Reflection& reflection = *message.GetReflection();
  for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor& field = *message.GetDescriptor()->field(i);
    if (field.is_repeated()) {
      const int count = reflection.FieldSize(message, &field);
      if (count == 0) continue;
      json.key(field.name()).begin_array();
      for (int j = 0; j < count; ++j) write_value(json, message, field, j, hex_ids);
      json.end_array();
    } else if (reflection.HasField(message, &field)) {
      // Go has an interface for the oneof, which becomes an object around its one member.
      const OneofDescriptor* oneof = field.real_containing_oneof();
      if (oneof != nullptr) {
        std::string wrapper(oneof->name());
        wrapper[0] = static_cast<char>(wrapper[0] - 'a' + 'A');
        json.key(wrapper).begin_object();
      }
      write_value(json.key(field.name()), message, field, 0, hex_ids);
      if (oneof != nullptr) json.end_object();
    }
  }
}

std::string to_json(const Message& message, bool hex_ids) {
  JsonWriter json;
  write_fields(json.begin_object(), message, hex_ids);
  return json.end_object().take();
}

void log_line(std::string_view level, std::string_view message,
              const std::function<void(JsonWriter&)>& add_fields) {
  JsonWriter json;
  add_fields(json.begin_object().field("level", level).field("msg", message));
  std::fprintf(stderr, "%s\n", json.end_object().take().c_str());
}

}  // namespace gatehouse::ctl
