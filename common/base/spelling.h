// Finds the name that a misspelled word was meant to be.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

namespace gatehouse {

// The number of characters to insert, delete or replace to turn `a` into `b`.
size_t edit_distance(std::string_view a, std::string_view b);

// Whether `word` is `name` except for case, '-', '_' and a typo or two.
bool is_misspelling(std::string_view word, std::string_view name);

// The name that differs least from `word`, ignoring case, '-' and '_'. If none is close, the
// shortest that begins or ends with the word. Otherwise "". Of equally good names, the first.
std::string nearest_name(std::string_view word, std::span<const std::string> names);

}  // namespace gatehouse
