// OpenApiSchemas: OpenAPI schemas for protobuf messages, in the JSON form of etcd/transcode.
#pragma once

#include <google/protobuf/descriptor.h>

#include <map>
#include <string>
#include <vector>

#include "common/codec/json_writer.h"

namespace gatehouse::gateway {

// Functions that return a string return a schema in JSON, usually a reference to a component.
class OpenApiSchemas {
 public:
  using Properties = std::map<std::string, std::string>;  // name to schema

  static std::string scalar(std::string_view type, std::string_view format = {},
                            std::string_view description = {});
  static std::string quoted_int64();
  static std::string array(std::string_view items);
  // An object with arbitrary keys.
  static std::string map(std::string_view values);

  // Adds a component with this name.
  std::string object(const std::string& name, const Properties& properties,
                     const std::vector<std::string_view>& required = {});
  // Adds the message and all types that it uses.
  std::string message(const google::protobuf::Descriptor& type);
  // One line of a stream of such messages.
  std::string stream_line(const google::protobuf::Descriptor& type);
  // The body of a failed unary call.
  std::string error();
  // The body of a failed stream, which has either form depending on when it fails.
  std::string stream_error();

  // Writes the value of components.schemas.
  void write(codec::JsonWriter& json) const;

 private:
  std::string field(const google::protobuf::FieldDescriptor& descriptor);
  std::string enumeration(const google::protobuf::EnumDescriptor& type);
  std::string stream_status();

  std::map<std::string, const google::protobuf::Descriptor*> messages_;
  std::map<std::string, std::string> components_;
};

}  // namespace gatehouse::gateway
