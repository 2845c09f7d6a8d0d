#include "common/web/parameters.h"

#include <algorithm>
#include <charconv>
#include <string>

#include "common/base/trim.h"
#include "common/http/fields.h"

namespace gatehouse::web {

std::optional<int64_t> parse_int64(std::string_view text) {
  int64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

Result<bool> parse_flag(std::string_view name, std::string_view value) {
  if (value.empty() || value == "1" || http::equals_ignoring_case(value, "true")) return true;
  if (value == "0" || http::equals_ignoring_case(value, "false")) return false;
  return invalid_argument(std::string(name) + "=" + std::string(value) +
                          ": expected true, false or no value");
}

std::vector<std::string_view> header_items(const http::Headers& headers, std::string_view name) {
  std::vector<std::string_view> items;
  for (const auto field : headers) {
    if (field.name != name) continue;
    for (size_t begin = 0; begin < field.value.size();) {
      const size_t end = std::min(field.value.find(',', begin), field.value.size());
      const std::string_view item = trim(field.value.substr(begin, end - begin));
      if (!item.empty()) items.push_back(item);
      begin = end + 1;
    }
  }
  return items;
}

}  // namespace gatehouse::web
