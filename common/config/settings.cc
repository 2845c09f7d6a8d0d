// Settings: the typed access to what was loaded.
#include <algorithm>

#include "common/base/check.h"
#include "common/base/redact.h"
#include "common/config/config.h"

namespace gatehouse::config {

const Settings::Entry& Settings::find(std::string_view name) const {
  const auto found = std::find_if(entries_.begin(), entries_.end(),
                                  [&](const Entry& entry) { return entry.name == name; });
  CHECK_MSG(found != entries_.end(), name);
  return *found;
}

const std::string& Settings::string(std::string_view name) const {
  const Entry& entry = find(name);
  CHECK_MSG(entry.type == Type::kString || entry.type == Type::kEnum, name);
  return std::get<std::string>(entry.value);
}
bool Settings::boolean(std::string_view name) const {
  const Entry& entry = find(name);
  CHECK_MSG(entry.type == Type::kBool, name);
  return std::get<bool>(entry.value);
}
int64_t Settings::int64(std::string_view name) const {
  const Entry& entry = find(name);
  CHECK_MSG(entry.type == Type::kInt64, name);
  return std::get<int64_t>(entry.value);
}
uint64_t Settings::uint64(std::string_view name) const {
  const Entry& entry = find(name);
  CHECK_MSG(entry.type == Type::kUint64 || entry.type == Type::kBytes, name);
  return std::get<uint64_t>(entry.value);
}
uint32_t Settings::uint32(std::string_view name) const {
  const Entry& entry = find(name);
  CHECK_MSG(entry.type == Type::kUint32, name);
  return static_cast<uint32_t>(std::get<uint64_t>(entry.value));
}
std::chrono::nanoseconds Settings::duration(std::string_view name) const {
  const Entry& entry = find(name);
  CHECK_MSG(entry.type == Type::kDuration, name);
  return std::get<std::chrono::nanoseconds>(entry.value);
}
const std::vector<std::string>& Settings::list(std::string_view name) const {
  const Entry& entry = find(name);
  CHECK_MSG(entry.type == Type::kList, name);
  return std::get<std::vector<std::string>>(entry.value);
}

Source Settings::source(std::string_view name) const { return find(name).source; }
const std::string& Settings::line_of(std::string_view name) const { return find(name).line; }
std::string Settings::first_line() const {
  std::string first;
  // Of one file, so that the shorter number is the smaller one.
  for (const Entry& entry : entries_) {
    if (entry.line.empty()) continue;
    const bool before = std::pair(entry.line.size(), entry.line) < std::pair(first.size(), first);
    if (first.empty() || before) first = entry.line;
  }
  return first;
}

std::vector<std::pair<std::string, std::string>> Settings::effective(bool only_set) const {
  std::vector<std::pair<std::string, std::string>> result;
  for (const Entry& entry : entries_) {
    if (only_set && entry.source == Source::kDefault) continue;
    std::string text = value_text(entry.type, entry.value);
    if (entry.secret && !text.empty()) text = "***";
    text = redact_url_password(std::move(text));
    result.emplace_back(entry.name, std::move(text));
  }
  return result;
}

}  // namespace gatehouse::config
