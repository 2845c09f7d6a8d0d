// Every value of an accepted document can be read as every type.
#include <cstdint>
#include <string>

#include "common/base/check.h"
#include "common/codec/json_value.h"

namespace {

using gatehouse::codec::JsonValue;

void read_all(const JsonValue& value) {
  CHECK(value.text().size() <= value.raw().size());
  for (const JsonValue& element : value.elements()) read_all(element);
  value.visit_members([](std::string_view, const JsonValue& member) { read_all(member); });
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const auto document = JsonValue::parse_object(std::string(data, data + size));
  if (document.ok()) read_all(*document);
  return 0;
}
