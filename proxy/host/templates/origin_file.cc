#include "proxy/host/templates/origin_file.h"

#include <iomanip>
#include <sstream>

#include "common/env/whole_file.h"
#include "proxy/host/templates/destination.h"

namespace gatehouse::templates {

std::string sightings_path(const std::string& destination) {
  return env::hidden_beside(destination, ".origin");
}

Sightings parse_sightings(const std::string& saved) {
  std::istringstream text(saved);
  Sightings sightings;
  std::string prefix;
  sources::Sighting seen;
  while (text >> std::quoted(prefix) >> seen.cluster_id >> seen.history_id >> seen.revision >>
         seen.lost) {
    sightings[prefix] = seen;
  }
  return sightings;
}

std::string format_sightings(const Sightings& sightings) {
  std::ostringstream text;
  for (const auto& [prefix, seen] : sightings) {
    text << std::quoted(prefix) << ' ' << seen.cluster_id << ' ' << seen.history_id << ' '
         << seen.revision << ' ' << seen.lost << '\n';
  }
  return text.str();
}

Sightings load_sightings(const std::string& destination) {
  const Result<std::string> saved = read_private_file(sightings_path(destination));
  return saved.ok() ? parse_sightings(*saved) : Sightings();
}

Status save_sightings(const std::string& destination, const Sightings& sightings) {
  if (sightings.empty()) return env::remove_durably(sightings_path(destination));
  return write_private_file(sightings_path(destination), format_sightings(sightings));
}

}  // namespace gatehouse::templates
