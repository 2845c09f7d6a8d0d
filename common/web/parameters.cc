#include "common/web/parameters.h"

#include <algorithm>
#include <string>

#include "common/base/ascii.h"
#include "common/base/trim.h"

namespace gatehouse::web {

Result<bool> parse_flag(std::string_view name, std::string_view value) {
  if (value.empty() || value == "1" || ascii::equals_ignoring_case(value, "true")) return true;
  if (value == "0" || ascii::equals_ignoring_case(value, "false")) return false;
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
