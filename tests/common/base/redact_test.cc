#include "common/base/redact.h"

#include <gtest/gtest.h>

#include <initializer_list>
#include <string_view>
#include <utility>

#include "common/base/terminal_text.h"
#include "common/base/utf8.h"

namespace gatehouse {
namespace {

TEST(RedactUrlsIn, HidesEachPasswordAndNothingElse) {
  const std::initializer_list<std::pair<std::string_view, std::string_view>> cases = {
      {R"(value "https://a:secret@h:1": bad: https://a:secret@h:1)",
       R"(value "https://a:***@h:1": bad: https://a:***@h:1)"},
      {"unix:///run/a,https://a:se@c/ret@h", "unix:///run/a,https://a:***@h"},
      {"http://h:1 is not user:bob@example.com", "http://h:1 is not user:bob@example.com"},
      {"https://bob@h:1", "https://bob@h:1"},
      {"://", "://"},
  };
  for (const auto& [text, shown] : cases) EXPECT_EQ(redact_urls_in(std::string(text)), shown);
}

TEST(EscapeForTerminal, EscapesOnlyWhatControlsIt) {
  for (const uint32_t point : {0x0U, 0xdU, 0x1bU, 0x7fU, 0x9bU, 0x61cU, 0x200fU, 0x2028U, 0x202aU,
                               0x202eU, 0x2066U, 0x2069U}) {
    std::string text;
    append_utf8(text, point);
    EXPECT_EQ(escape_for_terminal(text).size(), 4 * text.size()) << point;
  }
  const std::string ordinary = "a\\b\t\n é\u00a0שלום\u200d\u202f😀";
  EXPECT_EQ(escape_for_terminal(ordinary), ordinary);
  EXPECT_EQ(escape_for_terminal("\xe2\x80\\\n", "\\"), "\\xe2\\x80\\x5c\n");
}

}  // namespace
}  // namespace gatehouse
