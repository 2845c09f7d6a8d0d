#include <gtest/gtest.h>

#include <cmath>

#include "common/codec/json_cursor.h"
#include "common/codec/json_string.h"
#include "common/codec/json_writer.h"

namespace gatehouse::codec {
namespace {

TEST(JsonString, EscapesInEachStyle) {
  const auto escaped = [](JsonEscaping style) {
    std::string out;
    append_json_text(out, "a\"\\\n\r\t\x1f\xff|\b\f|<>&|\u2028\u00e9|\x7f", style);
    return out;
  };
  const std::string shared = R"(a\"\\\n\r\t\u001f\ufffd|)";
  EXPECT_EQ(escaped(JsonEscaping::kGo), shared + "\\b\\f|\\u003c\\u003e\\u0026|\\u2028\u00e9|\x7f");
  EXPECT_EQ(escaped(JsonEscaping::kMinimal), shared + "\\u0008\\u000c|<>&|\u2028\u00e9|\x7f");
  EXPECT_EQ(escaped(JsonEscaping::kLog), shared + "\\u0008\\u000c|<>&|\u2028\u00e9|\\u007f");
}

TEST(JsonCursor, FindsASpecialByteAtEveryPositionOfALongString) {
  for (size_t position = 0; position < 100; ++position) {
    const auto text_with = [position](std::string_view special) {
      return std::string(100, '\xe9').insert(position, special).insert(0, "\"") + '"';
    };
    JsonString read;
    const std::string quote = text_with("\"");
    ASSERT_TRUE(JsonCursor(quote).read_string(read));
    EXPECT_EQ(read.raw.size(), position);
    EXPECT_FALSE(read.escaped);

    const std::string escape = text_with("\\\"");
    ASSERT_TRUE(JsonCursor(escape).read_string(read));
    EXPECT_EQ(read.raw.size(), 102U);
    EXPECT_TRUE(read.escaped);

    EXPECT_FALSE(JsonCursor(text_with("\x1f")).read_string(read)) << position;
  }
}

TEST(JsonWriter, WritesEveryKindOfValue) {
  JsonWriter json;
  json.begin_object().field("text", "a").field("on", true).key("list").begin_array();
  json.value(-1).value(UINT64_MAX).value(0.5).value(std::nan("")).null().raw("{}");
  EXPECT_EQ(json.end_array().end_object().take(),
            R"({"text":"a","on":true,"list":[-1,18446744073709551615,0.5,null,null,{}]})");
  EXPECT_EQ(json.begin_array().end_array().take(), "[]");
}

TEST(JsonWriter, AcceptsAnyBytesInKeysAndValues) {
  const std::string bytes("\0\xff", 2);
  EXPECT_EQ(JsonWriter().begin_object().field(bytes, bytes).end_object().take(),
            R"({"\u0000\ufffd":"\u0000\ufffd"})");
}

TEST(JsonWriterDeathTest, RejectsUnbalancedBrackets) {
  EXPECT_DEATH(JsonWriter().begin_object().take(), "CHECK failed");
  EXPECT_DEATH(JsonWriter().begin_object().end_array(), "CHECK failed");
}

}  // namespace
}  // namespace gatehouse::codec
