#include "common/codec/rfc3339.h"

#include <gtest/gtest.h>

namespace gatehouse::codec {
namespace {

using namespace std::chrono_literals;

TEST(Rfc3339, HasAsManyDecimalsAsTheUnit) {
  EXPECT_EQ(format_rfc3339(86'400s), "1970-01-02T00:00:00Z");
  EXPECT_EQ(format_rfc3339(1000ms), "1970-01-01T00:00:01.000Z");
  EXPECT_EQ(format_rfc3339(1'000'020us), "1970-01-01T00:00:01.000020Z");
  EXPECT_EQ(format_rfc3339(-1ns), "1969-12-31T23:59:59.999999999Z");
  EXPECT_EQ(format_rfc3339(253'402'300'799s), "9999-12-31T23:59:59Z");
}

TEST(Rfc3339, IsReadInAnyZone) {
  EXPECT_EQ(parse_rfc3339("1970-01-01T02:00:01.5+02:00"), 1500ms);
  EXPECT_EQ(parse_rfc3339("1970-01-01T00:00:00.000000001-00:30"), 30min + 1ns);
  EXPECT_GT(parse_rfc3339("9999-01-01T00:00:00Z"), parse_rfc3339("2262-01-01T00:00:00Z"));
  for (const char* text : {"", "1970-01-01", "1970-01-01T00:00:00", "1970-02-30T00:00:00Z",
                           "1970-01-01T00:00:00Z ", "0001-01-01T00:00:00Z"}) {
    EXPECT_EQ(parse_rfc3339(text), std::nullopt) << text;
  }
}

}  // namespace
}  // namespace gatehouse::codec
