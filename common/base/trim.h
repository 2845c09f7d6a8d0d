// Removes leading and trailing characters from text.
#pragma once

#include <string_view>

namespace gatehouse {

// Returns the part of `text` that remains when `characters` are removed from both ends. The default
// is ASCII white space. The result points into `text`.
constexpr std::string_view trim(std::string_view text,
                                std::string_view characters = " \t\n\v\f\r") {
  const size_t first = text.find_first_not_of(characters);
  if (first == std::string_view::npos) return text.substr(text.size());
  return text.substr(first, text.find_last_not_of(characters) - first + 1);
}

}  // namespace gatehouse
