#include "proxy/advertise/record.h"

#include "common/base/utf8.h"
#include "common/codec/json_value.h"
#include "common/codec/json_writer.h"

namespace gatehouse::advertise {

std::string record_key(std::string_view prefix, std::string_view address) {
  return std::string(prefix) + "/" + std::string(address);
}

std::string record_value(std::string_view address, std::string_view host_name) {
  codec::JsonWriter json(codec::JsonEscaping::kMinimal);
  const std::string metadata = json.begin_object().field("name", host_name).end_object().take();
  json.begin_object().field("Op", 0).field("Addr", address).field("Metadata", metadata);
  return json.end_object().take();
}

std::optional<std::string> record_address(std::string_view value) {
  const auto record = codec::JsonValue::parse_object(std::string(value));
  if (!record.ok()) return std::nullopt;
  const codec::JsonValue address = (*record)["Addr"];
  if (!address.is_string() || address.text().empty() || !is_utf8(address.raw()))
    return std::nullopt;
  return address.text();
}

}  // namespace gatehouse::advertise
