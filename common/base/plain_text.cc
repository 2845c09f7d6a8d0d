#include "common/base/plain_text.h"

#include <algorithm>
#include <string_view>

#include "common/base/saved_text.h"
#include "common/base/utf8.h"

namespace gatehouse {

Result<PlainText> plain_text(std::string_view bytes) {
  const std::string utf8 = utf8_of_saved_text(bytes);
  std::string_view rest = utf8;

  PlainText plain;
  plain.text.reserve(rest.size());
  for (int line = 1; !rest.empty(); ++line) {
    const size_t end = std::min(rest.find_first_of("\r\n"), rest.size());
    const std::string_view words = rest.substr(0, end);
    const bool latin1 = !is_utf8(words);
    if (latin1 && plain.latin1_line == 0) plain.latin1_line = line;
    for (const char c : words) {
      const auto byte = static_cast<unsigned char>(c);
      if ((byte < 0x20 && byte != '\t') || byte == 0x7f) {
        return invalid_argument(std::to_string(line) + ": a control character (" +
                                std::to_string(byte) + ")");
      }
      if (latin1) {
        append_utf8(plain.text, byte);
      } else {
        plain.text += c;
      }
    }
    rest.remove_prefix(end);
    if (rest.empty()) break;
    rest.remove_prefix(rest.starts_with("\r\n") ? 2 : 1);
    plain.text += '\n';
  }
  return plain;
}

}  // namespace gatehouse
