// Makes text from other users safe to show on a terminal.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "common/base/hex.h"
#include "common/base/utf8.h"

namespace gatehouse {

// Takes one character. UTF-8 sorts as its code points do.
inline bool controls_terminal(std::string_view character) {
  const auto within = [character](std::string_view first, std::string_view last) {
    return character >= first && character <= last;
  };
  if (character < " ") return character != "\t" && character != "\n";
  // DEL and the C1 controls, the line and paragraph separators, and Unicode's Bidi_Control.
  // NOLINTBEGIN(misc-misleading-bidirectional)
  return within("\x7f", "\xc2\x9f") ||              // to U+009F
         character == "\xd8\x9c" ||                 // U+061C
         within("\xe2\x80\x8e", "\xe2\x80\x8f") ||  // U+200E, U+200F
         within("\xe2\x80\xa8", "\xe2\x80\xae") ||  // U+2028 to U+202E
         within("\xe2\x81\xa6", "\xe2\x81\xa9");    // U+2066 to U+2069
  // NOLINTEND(misc-misleading-bidirectional)
}

// Replaces with \xNN every byte that is not UTF-8, and every byte of a character that controls the
// terminal or the direction of the text, such as ESC or U+202E. Tabs, line feeds and backslashes
// are escaped only if they are listed in `also`.
inline std::string escape_for_terminal(std::string_view text, std::string_view also = "") {
  std::string escaped;
  escaped.reserve(text.size());
  while (!text.empty()) {
    const size_t length = utf8_character_length(text);
    const std::string_view character = text.substr(0, std::max<size_t>(length, 1));
    if (length == 0 || controls_terminal(character) || also.contains(character)) {
      for (const char byte : character) escaped += hex_escape(byte);
    } else {
      escaped += character;
    }
    text.remove_prefix(character.size());
  }
  return escaped;
}

}  // namespace gatehouse
