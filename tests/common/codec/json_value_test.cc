#include "common/codec/json_value.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace gatehouse::codec {
namespace {

TEST(JsonValue, KeepsItsDocumentAliveAndItsIntegersExact) {
  const JsonValue inner = (*JsonValue::parse_object(
      R"( {"a":0, "\u0061": {"id": 9223372036854775807, "list": ["x\n", 1.5, null, {}]}} )"))["a"];
  EXPECT_EQ(inner["id"].integer(), INT64_MAX);
  EXPECT_EQ(inner["list"].elements().size(), 4U);
  EXPECT_THAT(inner["list"].texts(), ::testing::ElementsAre("x\n", "1.5"));
  EXPECT_TRUE(inner["id"]["missing"]["deeper"].is_null());
  EXPECT_TRUE(inner.elements().empty());
  EXPECT_EQ(inner.text(), "");
}

TEST(JsonValue, ReadsOnlyUnquotedNumbersInRangeAsNumbers) {
  const auto number = [](const std::string& json) {
    return (*JsonValue::parse_object(R"({"n": )" + json + "}"))["n"].number();
  };
  EXPECT_EQ(number("7"), 7);
  EXPECT_EQ(number("-1.5e3"), -1500);
  for (const char* json : {R"("7")", "null", "true", "false", "[7]", "1e999"}) {
    EXPECT_FALSE(number(json)) << json;
  }
}

TEST(JsonValue, RefusesAnythingButOneObject) {
  for (const char* text : {"", "[]", "{}{}", R"({"a":})", R"({"a":[1,]})", R"({"a":"\u12"})"}) {
    EXPECT_FALSE(JsonValue::parse_object(text).ok()) << text;
  }
  EXPECT_FALSE(JsonValue::parse_object(R"({"a":)" + std::string(100'000, '[')).ok());
}

}  // namespace
}  // namespace gatehouse::codec
