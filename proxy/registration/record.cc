#include "proxy/registration/record.h"

#include <google/protobuf/util/json_util.h>

#include "common/base/saved_text.h"
#include "common/codec/proto_struct.h"
#include "etcd/transcode/envelope.h"

namespace gatehouse::registration {

std::string record_key(std::string_view prefix, std::string_view address) {
  return std::string(prefix) + "/" + std::string(address);
}

std::string record_value(std::string_view address, std::string_view host_name) {
  std::string metadata = "{\"name\":";
  transcode::append_json_string(host_name, metadata);
  metadata += '}';
  std::string out = "{\"Op\":0,\"Addr\":";
  transcode::append_json_string(address, out);
  out += ",\"Metadata\":";
  transcode::append_json_string(metadata, out);
  return out + "}";
}

std::optional<std::string> record_address(std::string_view value) {
  google::protobuf::Struct record;
  const auto parsed =
      google::protobuf::util::JsonStringToMessage(utf8_of_saved_text(value), &record);
  if (!parsed.ok()) return std::nullopt;
  const auto address = record.fields().find("Addr");
  if (address == record.fields().end() || address->second.string_value().empty()) {
    return std::nullopt;
  }
  return address->second.string_value();
}

}  // namespace gatehouse::registration
