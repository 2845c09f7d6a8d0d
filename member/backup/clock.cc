#include "member/backup/clock.h"

#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <chrono>
#include <ctime>

#include "common/base/trim.h"

namespace gatehouse::backup {
namespace {

// "2026-03-01T12:00:00"
std::string format_seconds(uint64_t time_ms) {
  const auto seconds = static_cast<time_t>(time_ms / 1000);
  tm parts{};
  gmtime_r(&seconds, &parts);
  char text[64];
  return {text, std::strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &parts)};
}

}  // namespace

uint64_t wall_clock_ms() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<uint64_t>(now / std::chrono::milliseconds(1));
}

std::string format_time(uint64_t time_ms) {
  return format_seconds(time_ms) + "." + std::to_string(1000 + time_ms % 1000).substr(1) + "Z";
}

std::string format_basic_time(uint64_t time_ms) {
  std::string text = format_seconds(time_ms);
  std::erase_if(text, [](char c) { return c == '-' || c == ':'; });
  return text + "Z";
}

std::optional<uint64_t> parse_time(std::string_view text) {
  using google::protobuf::util::TimeUtil;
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
  google::protobuf::Timestamp time;
  if (!TimeUtil::FromString(normal, &time) || time.seconds() < 0) return std::nullopt;
  return static_cast<uint64_t>(TimeUtil::TimestampToMilliseconds(time));
}

}  // namespace gatehouse::backup
