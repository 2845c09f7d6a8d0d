// Makes text from other users safe to show on a terminal.
#pragma once

#include <string>
#include <string_view>

namespace gatehouse {

// Replaces with \xNN every byte that is not UTF-8, and every byte of a character that controls the
// terminal or the direction of the text, such as ESC or U+202E. Tabs, line feeds and backslashes
// are escaped only if they are listed in `also`.
std::string escape_for_terminal(std::string_view text, std::string_view also = "");

}  // namespace gatehouse
