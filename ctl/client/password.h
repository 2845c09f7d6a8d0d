// Passwords that come from files.
#pragma once

#include <string_view>

namespace gatehouse::ctl {

// A line without the UTF-8 byte-order mark and the carriage return that an editor may have added.
inline std::string_view password_in(std::string_view line) {
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  if (line.starts_with(kByteOrderMark)) line.remove_prefix(kByteOrderMark.size());
  while (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

}  // namespace gatehouse::ctl
