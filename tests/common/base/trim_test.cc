#include "common/base/trim.h"

#include <gtest/gtest.h>

namespace gatehouse {

TEST(Trim, RemovesCharactersFromBothEndsOnly) {
  EXPECT_EQ(trim("\t a b\r\n"), "a b");
  EXPECT_EQ(trim(" \ta ", " "), "\ta");
  EXPECT_EQ(trim("  "), "");
  EXPECT_EQ(trim({}), "");
}

}  // namespace gatehouse
