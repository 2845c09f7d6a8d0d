#include "proxy/waves.h"

#include <gtest/gtest.h>

#include <vector>

namespace gatehouse::proxy {
namespace {

TEST(Waves, AreAsLateAndAsFewAsTheirSizeAllows) {
  struct Case {
    size_t streams;
    size_t loops;
    std::vector<size_t> ended;
  };
  const std::vector<Case> cases = {
      {0, 1, {0, 0, 0, 0}},         {128, 1, {0, 0, 0, 128}},   {129, 1, {0, 0, 65, 64}},
      {300, 1, {0, 100, 100, 100}}, {100, 4, {25, 25, 25, 25}}, {4001, 1, {1001, 1000, 1000, 1000}},
      {2, 1000, {0, 0, 1, 1}},
  };
  for (const Case& each : cases) {
    std::vector<size_t> ended;
    size_t open = each.streams;
    for (size_t later = each.ended.size(); later-- > 0;) {
      ended.push_back(Wave{later, each.loops}.share_of(open));
      open -= ended.back();
    }
    EXPECT_EQ(ended, each.ended) << each.streams << " streams on one of " << each.loops << " loops";
  }
}

}  // namespace
}  // namespace gatehouse::proxy
