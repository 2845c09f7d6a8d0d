// Finds the name that a misspelled word was meant to be.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

namespace gatehouse {

// The number of characters to insert, delete or replace to turn `a` into `b`.
size_t edit_distance(std::string_view a, std::string_view b);

// Whether the names are equal except for case, '-' and '_'.
bool equals_ignoring_separators(std::string_view a, std::string_view b);

// The name that differs least from `word`, ignoring case, '-' and '_'. If none is close, the
// shortest that begins or ends with the word. Otherwise "". Of equally good names, the first.
std::string nearest_name(std::string_view word, std::span<const std::string> names);

// The flag that a command-line argument was probably meant to be, or "". The argument may have a
// value, also after a wrong separator or none: "--user:root" and "--userroot" both give "user".
std::string nearest_flag(std::string_view argument, std::span<const std::string> names);

}  // namespace gatehouse
