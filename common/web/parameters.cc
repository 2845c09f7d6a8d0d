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

Status refuse_preconditions(const http::Headers& headers) {
  for (const char* const name : {"if-match", "if-none-match", "if-unmodified-since"}) {
    if (!headers.get(name)) continue;
    return invalid_argument(std::string(name) +
                            " is not supported here; /v3/key takes If-Match and If-None-Match");
  }
  return Status();
}

Status refuse_body(std::string_view body) {
  body = trim(body, " \t\r\n");
  if (body.empty() || body == "{}" || body == "null") return Status();
  return invalid_argument("this request takes no body; put its parameters in the URL");
}

}  // namespace gatehouse::web
