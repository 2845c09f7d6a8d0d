#include "proxy/host/registration/handover.h"

#include <iomanip>
#include <sstream>

#include "common/base/ascii.h"

namespace gatehouse::agent {
namespace {

constexpr char kRecordsEntry[] = "lease of records";
constexpr char kStatusesEntry[] = "lease of statuses";
constexpr std::string_view kMarkersEntry = "lease of markers ";  // and their time

Handover::Lease parse_lease(const std::string& text) {
  std::istringstream words(text);
  Handover::Lease lease;
  if (!(words >> lease.id >> lease.ttl_s)) return {};
  for (std::string key, value; words >> std::quoted(key) >> std::quoted(value);) {
    lease.records[key] = value;
  }
  return lease;
}

std::string format_lease(const Handover::Lease& lease) {
  constexpr std::streamoff kMaxBytes = 1 << 20;
  if (lease.id == 0) return "";
  std::ostringstream text;
  text << lease.id << ' ' << lease.ttl_s;
  for (const auto& [key, value] : lease.records) {
    text << ' ' << std::quoted(key) << ' ' << std::quoted(text.tellp() > kMaxBytes ? "" : value);
  }
  return text.str();
}

}  // namespace

Handover Handover::parse(const std::string& state) {
  Handover handover;
  std::istringstream lines(state);
  for (std::string key, text; lines >> std::quoted(key) >> std::quoted(text);) {
    if (key == kRecordsEntry) {
      handover.records = parse_lease(text);
    } else if (key == kStatusesEntry) {
      handover.statuses = parse_lease(text);
    } else if (key.starts_with(kMarkersEntry)) {
      const auto keep_s = ascii::parse_integer<uint32_t>(key.substr(kMarkersEntry.size()));
      if (keep_s) handover.markers[*keep_s] = parse_lease(text);
    } else {
      handover.verdicts[key] = text.empty() ? Status() : unavailable(text);
    }
  }
  return handover;
}

std::string Handover::format() const {
  std::ostringstream lines;
  const auto add = [&lines](const std::string& key, const std::string& text) {
    lines << std::quoted(key) << ' ' << std::quoted(text) << '\n';
  };
  add(kRecordsEntry, format_lease(records));
  add(kStatusesEntry, format_lease(statuses));
  for (const auto& [keep_s, lease] : markers) {
    add(std::string(kMarkersEntry) + std::to_string(keep_s), format_lease(lease));
  }
  for (const auto& [key, verdict] : verdicts) add(key, verdict.message());
  return lines.str();
}

}  // namespace gatehouse::agent
