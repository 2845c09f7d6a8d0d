#include "common/base/saved_text.h"

#include <cstdint>
#include <cwchar>
#include <locale>
#include <optional>

namespace gatehouse {
namespace {

std::optional<std::string> utf8_of_utf16(std::string_view bytes, bool big_endian) {
  std::u16string wide;
  for (; bytes.size() >= 2; bytes.remove_prefix(2)) {
    wide += static_cast<char16_t>(static_cast<uint8_t>(bytes[big_endian ? 0 : 1]) << 8 |
                                  static_cast<uint8_t>(bytes[big_endian ? 1 : 0]));
  }
  // The static programs cannot load the modules of iconv().
  using Converter = std::codecvt<char16_t, char8_t, std::mbstate_t>;
  std::u8string text(3 * wide.size(), u8'\0');
  std::mbstate_t state{};
  const char16_t* const end = wide.data() + wide.size();
  const char16_t* read = nullptr;
  char8_t* written = nullptr;
  std::use_facet<Converter>(std::locale::classic())
      .out(state, wide.data(), end, read, text.data(), text.data() + text.size(), written);
  if (read != end || !bytes.empty()) return std::nullopt;
  return std::string(text.data(), written);
}

}  // namespace

Result<std::string> decode_saved_text(std::string_view bytes) {
  const bool big_endian = bytes.starts_with("\xfe\xff") || bytes.starts_with('\0');
  const bool wide = big_endian || bytes.starts_with("\xff\xfe") || bytes.find('\0') == 1;
  std::optional<std::string> text = wide ? utf8_of_utf16(bytes, big_endian) : std::string(bytes);
  if (!text || text->find('\0') != std::string::npos) {
    return invalid_argument("not text in UTF-8 or UTF-16; save it as UTF-8");
  }
  if (text->starts_with("\xef\xbb\xbf")) text->erase(0, 3);
  return *std::move(text);
}

std::string with_unix_line_ends(std::string_view text) {
  std::string result;
  char before = '\0';
  for (const char c : text) {
    if (c != '\n' || before != '\r') result += c == '\r' ? '\n' : c;
    before = c;
  }
  return result;
}

}  // namespace gatehouse
