// A text file's bytes as editors save them, made the text that parsers take: UTF-8 with "\n" at the
// ends of lines.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"

namespace gatehouse {

struct PlainText {
  std::string text;
  // The first line, from 1, that was not UTF-8 and was taken for Latin-1; 0: there is none.
  int latin1_line = 0;
};

// Takes UTF-8, UTF-16 and UTF-32 with and without a byte-order mark, and lines that end in "\n",
// "\r\n" or "\r". Nothing else is altered. InvalidArgument, "<line>: …", for control characters:
// no format of text has them, and yaml-cpp would take one of them for the end of the file.
Result<PlainText> plain_text(std::string_view bytes);

}  // namespace gatehouse
