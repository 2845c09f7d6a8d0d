// The state that a process hands to its successor in an upgrade. Other releases read and write it.
//
// It has a line for each check, with its key and its failure, both quoted; a passing check has "".
// Each lease has a line of the same form, which older releases take for a check that they do not
// have. Its text is the lease's ID and TTL, and then each key and value, quoted.
#include <iomanip>
#include <sstream>

#include "common/base/ascii.h"
#include "proxy/host/registration/local_services.h"

namespace gatehouse::agent {
namespace {

constexpr char kRecordsEntry[] = "lease of records";
constexpr char kStatusesEntry[] = "lease of statuses";
constexpr std::string_view kMarkersEntry = "lease of markers ";  // and their time

}  // namespace

std::string LocalServices::hand_over() {
  retired_ = true;
  lost_hosts_.reset();
  std::ostringstream lines;
  const auto add = [&lines](const std::string& key, const std::string& text) {
    lines << std::quoted(key) << ' ' << std::quoted(text) << '\n';
  };
  add(kRecordsEntry, records_.hand_over());
  add(kStatusesEntry, statuses_.hand_over());
  for (auto& [keep_s, lease] : markers_) {
    add(std::string(kMarkersEntry) + std::to_string(keep_s), lease.hand_over());
  }
  for (const auto& [key, instance] : instances_) instance.checks->save(inherited_);
  for (const auto& [key, verdict] : inherited_) add(key, verdict.message());
  return lines.str();
}

void LocalServices::take_over(const std::string& state) {
  std::istringstream lines(state);
  for (std::string key, text; lines >> std::quoted(key) >> std::quoted(text);) {
    if (key == kRecordsEntry) {
      records_.adopt(text);
    } else if (key == kStatusesEntry) {
      statuses_.adopt(text);
    } else if (key.starts_with(kMarkersEntry)) {
      const auto keep_s = ascii::parse_integer<uint32_t>(key.substr(kMarkersEntry.size()));
      if (keep_s) marker_lease(*keep_s).adopt(text, options_.lease.ttl_s);
    } else {
      inherited_[key] = text.empty() ? Status() : unavailable(text);
    }
  }
}

std::string LeasedRecords::hand_over() {
  constexpr std::streamoff kMaxSavedBytes = 1 << 20;  // the handover message is bounded
  std::ostringstream saved;
  saved << records_.lease << ' ' << options_.ttl_s;
  for (const auto& [key, known] : records_.known) {
    // No record is empty, so the successor rewrites one whose value is left out.
    const bool omit = known.overwritten || saved.tellp() > kMaxSavedBytes;
    saved << ' ' << std::quoted(key) << ' ' << std::quoted(omit ? "" : known.value.value_or(""));
  }
  if (!std::exchange(retired_, true)) caller_.cancel();
  records_.leftovers.clear();
  return std::exchange(records_.lease, 0) == 0 ? "" : saved.str();
}

void LeasedRecords::adopt(const std::string& saved, int64_t limit_s) {
  std::istringstream words(saved);
  int64_t lease = 0;
  int64_t ttl_s = 0;
  if (!(words >> lease >> ttl_s) || ttl_s != options_.ttl_s) return;
  records_.lease = lease;
  for (std::string key, value; words >> std::quoted(key) >> std::quoted(value);) {
    records_.known[key] = {.value = value.empty() ? std::nullopt : std::optional(value),
                           .adopted = true};
  }
  adopted_until_ms_ = executor_.now_ms() + static_cast<uint64_t>(std::min(ttl_s, limit_s)) * 1000;
  count();
  step();
}

}  // namespace gatehouse::agent
