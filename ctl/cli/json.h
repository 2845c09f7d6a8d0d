// JSON as etcdctl prints it: Go structs by reflection, not the gateway's mapping. Names of the
// .proto, numbers bare also where they have 64 bits, enums as numbers, bytes as base64, what is
// empty or zero left out.
#pragma once

#include <google/protobuf/message.h>

#include <functional>
#include <string>
#include <string_view>

#include "common/codec/json_writer.h"

namespace gatehouse::ctl {

using codec::JsonWriter;

// `hex_ids`: members, clusters and headers have their ids as hexadecimal strings (member commands
// with --hex).
std::string to_json(const google::protobuf::Message& message, bool hex_ids = false);

// Adds the message's fields to an open object, as Go does for an embedded struct.
void write_fields(JsonWriter& json, const google::protobuf::Message& message, bool hex_ids = false);

// A line on stderr such as etcd's programs log: {"level":"info","msg":"restored snapshot", …}.
void log_line(std::string_view level, std::string_view message,
              const std::function<void(JsonWriter&)>& add_fields);

}  // namespace gatehouse::ctl
