#include "etcd/gateway/openapi_schemas.h"

#include "common/base/check.h"

namespace gatehouse::gateway {
namespace {

// Generators turn these into class names, so the package is left out.
template <typename Type>
std::string component_name(const Type& type) {
  std::string name(type.name());
  if (type.containing_type() != nullptr) name.insert(0, type.containing_type()->name());
  return name;
}

std::string reference_to(const std::string& name) {
  codec::JsonWriter json;
  return json.begin_object().field("$ref", "#/components/schemas/" + name).end_object().take();
}

std::string quoted_integer(std::string_view format, std::string_view pattern) {
  codec::JsonWriter json;
  json.begin_object().field("type", "string").field("format", format).field("pattern", pattern);
  return json.end_object().take();
}

}  // namespace

std::string OpenApiSchemas::scalar(std::string_view type, std::string_view format,
                                   std::string_view description) {
  codec::JsonWriter json;
  json.begin_object().field("type", type);
  if (!format.empty()) json.field("format", format);
  if (!description.empty()) json.field("description", description);
  return json.end_object().take();
}

std::string OpenApiSchemas::quoted_int64() {
  return quoted_integer("int64", "^(0|-?[1-9][0-9]{0,18})$");
}

std::string OpenApiSchemas::array(std::string_view items) {
  codec::JsonWriter json;
  return json.begin_object().field("type", "array").key("items").raw(items).end_object().take();
}

std::string OpenApiSchemas::map(std::string_view values) {
  codec::JsonWriter json;
  json.begin_object().field("type", "object").key("additionalProperties").raw(values);
  return json.end_object().take();
}

std::string OpenApiSchemas::message(const google::protobuf::Descriptor& type) {
  const std::string name = component_name(type);
  const auto [known, added] = messages_.emplace(name, &type);
  CHECK_MSG(known->second == &type, "two messages are named " + name);
  if (!added) return reference_to(name);
  Properties properties;
  for (int i = 0; i < type.field_count(); ++i) {
    std::string schema = field(*type.field(i));
    if (type.field(i)->is_repeated()) schema = array(schema);
    properties[std::string(type.field(i)->name())] = schema;
  }
  return object(name, properties);
}

std::string OpenApiSchemas::field(const google::protobuf::FieldDescriptor& descriptor) {
  using Field = google::protobuf::FieldDescriptor;
  switch (descriptor.cpp_type()) {
    case Field::CPPTYPE_MESSAGE:
      return message(*descriptor.message_type());
    case Field::CPPTYPE_ENUM:
      return enumeration(*descriptor.enum_type());
    case Field::CPPTYPE_STRING:
      return scalar("string", descriptor.type() == Field::TYPE_BYTES ? "byte" : "");
    case Field::CPPTYPE_BOOL:
      return scalar("boolean");
    case Field::CPPTYPE_INT32:
      return scalar("integer", "int32");
    case Field::CPPTYPE_UINT32:
      return scalar("integer", "int64");
    case Field::CPPTYPE_INT64:
      return quoted_int64();
    case Field::CPPTYPE_UINT64:
      return quoted_integer("uint64", "^(0|[1-9][0-9]{0,19})$");
    case Field::CPPTYPE_FLOAT:
    case Field::CPPTYPE_DOUBLE:
      break;
  }
  return scalar("number");
}

std::string OpenApiSchemas::enumeration(const google::protobuf::EnumDescriptor& type) {
  codec::JsonWriter json;
  json.begin_object().field("type", "string").key("enum").begin_array();
  for (int i = 0; i < type.value_count(); ++i) json.value(type.value(i)->name());
  json.end_array().end_object();
  // In Go, the values of all named enumerations share one scope. Those for sorting would collide
  // with the values of comparisons and alarms.
  if (component_name(type).starts_with("RangeRequestSort")) return json.take();
  components_[component_name(type)] = json.take();
  return reference_to(component_name(type));
}

std::string OpenApiSchemas::stream_line(const google::protobuf::Descriptor& type) {
  return object(component_name(type) + "Line",
                {{"result", message(type)}, {"error", stream_status()}});
}

std::string OpenApiSchemas::error() {
  return object(
      "Error",
      {{"error", scalar("string")}, {"message", scalar("string")}, {"code", scalar("integer")}});
}

std::string OpenApiSchemas::stream_status() {
  return object("StreamStatus", {{"code", scalar("integer")},
                                 {"message", scalar("string")},
                                 {"grpc_code", scalar("integer")},
                                 {"http_code", scalar("integer")},
                                 {"http_status", scalar("string")}});
}

std::string OpenApiSchemas::stream_error() {
  codec::JsonWriter json;
  json.begin_object().key("anyOf").begin_array();
  json.raw(object("StreamError", {{"error", stream_status()}})).raw(error());
  return json.end_array().end_object().take();
}

std::string OpenApiSchemas::object(const std::string& name, const Properties& properties,
                                   const std::vector<std::string_view>& required) {
  codec::JsonWriter json;
  json.begin_object().field("type", "object").key("properties").begin_object();
  for (const auto& [property, schema] : properties) json.key(property).raw(schema);
  json.end_object();
  if (!required.empty()) {
    json.key("required").begin_array();
    for (const std::string_view property : required) json.value(property);
    json.end_array();
  }
  // oapi-codegen declares a type NAMEResponse of its own for each operation NAME.
  if (name.ends_with("Response")) json.field("x-go-name", name + "Body");
  // As a constraint, a oneof would become a union type in generated clients.
  const auto type = messages_.find(name);
  std::string description;
  for (int i = 0; type != messages_.end() && i < type->second->real_oneof_decl_count(); ++i) {
    const google::protobuf::OneofDescriptor& oneof = *type->second->oneof_decl(i);
    for (int k = 0; k < oneof.field_count(); ++k) {
      description.append(k == 0 ? "At most one of these is set: " : ", ");
      description.append(oneof.field(k)->name());
    }
    description += ".\n";
  }
  if (!description.empty()) json.field("description", description);
  components_[name] = json.end_object().take();
  return reference_to(name);
}

void OpenApiSchemas::write(codec::JsonWriter& json) const {
  json.begin_object();
  for (const auto& [name, schema] : components_) json.key(name).raw(schema);
  json.end_object();
}

}  // namespace gatehouse::gateway
