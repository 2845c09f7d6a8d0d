// Whatever is read from a .FILE.origin or .FILE.instances survives being saved again.
#include <cstddef>
#include <cstdint>
#include <string>

#include "common/base/check.h"
#include "proxy/host/templates/last_instances.h"
#include "proxy/host/templates/origin_file.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace gatehouse::templates;
  const Sightings sightings = parse_sightings(std::string(data, data + size));
  CHECK(parse_sightings(format_sightings(sightings)) == sightings);
  const Input::Services services = parse_last_instances(std::string(data, data + size));
  CHECK(parse_last_instances(format_last_instances(services)) == services);
  return 0;
}
