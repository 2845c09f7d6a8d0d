#include "member/backup/clock.h"

#include <algorithm>
#include <chrono>
#include <ctime>

#include "common/base/trim.h"
#include "common/codec/rfc3339.h"

namespace gatehouse::backup {

uint64_t wall_clock_ms() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<uint64_t>(now / std::chrono::milliseconds(1));
}

std::string format_time(uint64_t time_ms) {
  return codec::format_rfc3339(std::chrono::milliseconds(time_ms));
}

std::string format_basic_time(uint64_t time_ms) {
  std::string text = codec::format_rfc3339(std::chrono::seconds(time_ms / 1000));
  std::erase_if(text, [](char c) { return c == '-' || c == ':'; });
  return text;
}

std::optional<uint64_t> parse_time(std::string_view text) {
  constexpr size_t kDateLength = 10;
  text = trim(text);
  const size_t zone_start = text.find_first_of("+-ZU", kDateLength);
  if (zone_start == std::string_view::npos) return std::nullopt;
  std::string zone(text.substr(zone_start));
  if (zone == "UTC") zone = "Z";
  if (zone.size() == 3) zone += "00";  // as PostgreSQL prints it
  if (zone.size() == 5 && zone.find(':') == std::string::npos) zone.insert(3, ":");  // `date +%z`
  std::string normal = std::string(trim(text.substr(0, zone_start))) + zone;
  std::replace(normal.begin(), normal.end(), ' ', 'T');
  std::replace(normal.begin(), normal.end(), ',', '.');  // as `date -Ins` prints it
  const std::optional<std::chrono::nanoseconds> time = codec::parse_rfc3339(normal);
  if (!time) return std::nullopt;
  return static_cast<uint64_t>(*time / std::chrono::milliseconds(1));
}

}  // namespace gatehouse::backup
