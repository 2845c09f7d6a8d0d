#include "common/base/ascii.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace gatehouse::ascii {
namespace {

TEST(Ascii, OnlyLettersHaveACase) {
  EXPECT_EQ(lower("@AZ[`az{\xc4"), "@az[`az{\xc4");
  EXPECT_EQ(upper("@AZ[`az{\xe4"), "@AZ[`AZ{\xe4");
  EXPECT_TRUE(equals_ignoring_case("Chunked", "chunkeD"));
  EXPECT_FALSE(equals_ignoring_case("chunke", "chunked"));
  EXPECT_FALSE(equals_ignoring_case("[", "{"));
}

TEST(Ascii, AnIntegerIsTheWholeTextAndFitsItsType) {
  EXPECT_EQ(parse_integer<int8_t>("-128"), -128);
  EXPECT_EQ(parse_integer<uint8_t>("fF", 16), 255);
  for (const char* text : {"", "100", "-0", "+1", " 1", "1 ", "0x1", "1g"}) {
    EXPECT_FALSE(parse_integer<uint8_t>(text, 16).has_value()) << text;
  }
}

TEST(Ascii, BooleansAreThoseOfGo) {
  EXPECT_EQ(parse_bool("T"), true);
  EXPECT_EQ(parse_bool("False"), false);
  for (const char* text : {"", "tRUE", "yes"}) EXPECT_FALSE(parse_bool(text).has_value()) << text;
}

}  // namespace
}  // namespace gatehouse::ascii
