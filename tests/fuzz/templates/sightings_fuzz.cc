// Whatever is read from a .FILE.origin survives being saved again.
#include <cstddef>
#include <cstdint>
#include <string>

#include "common/base/check.h"
#include "proxy/agent/templates/sighting.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace gatehouse::templates;
  const Sightings sightings = parse_sightings(std::string(data, data + size));
  CHECK(parse_sightings(format_sightings(sightings)) == sightings);
  return 0;
}
