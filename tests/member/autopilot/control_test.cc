#include "member/autopilot/control.h"

#include <gtest/gtest.h>

namespace gatehouse::autopilot {
namespace {

TEST(Control, MergesInAnyOrderAndTheLaterEpochWins) {
  Control a = with_replacement({}, 1, "m1", 10);
  a.set_paused(true);
  const Control b = with_replacement({}, 2, "m2", 20);
  const Control both = merged(a, b);
  EXPECT_EQ(both.SerializeAsString(), merged(b, merged(b, a)).SerializeAsString());
  EXPECT_TRUE(both.paused() && includes(both, a) && includes(both, b));
  EXPECT_FALSE(includes(a, b));
  Control resumed;
  resumed.set_epoch(1);
  EXPECT_EQ(merged(both, resumed).SerializeAsString(), resumed.SerializeAsString());
}

TEST(Control, LimitsMembersAndRepetitionsWithinTheWindow) {
  Control control = with_replacement(with_replacement({}, 1, "m1", 10), 2, "m2", 20);
  EXPECT_FALSE(may_replace(control, "m3", 3, 30));
  EXPECT_TRUE(may_replace(control, "m3", 7, 30));
  EXPECT_TRUE(may_replace(control, "m3", 3, 10 + kReplacementWindowMs));
  for (uint64_t id = 3; id <= 5; ++id) {
    EXPECT_TRUE(may_replace(control, "m1", 3, 30));
    control = with_replacement(control, id, "m1", 30);
  }
  EXPECT_FALSE(may_replace(control, "m1", 3, 40));
  control.set_limit_reached(true);
  EXPECT_FALSE(may_replace(control, "m1", 3, 9 * kReplacementWindowMs));
}

TEST(Control, KeepsTheLatestReplacementWhenTheClockGoesBack) {
  Control control;
  for (uint64_t id = 1; id < 50; ++id) {
    control = with_replacement(control, id, "m", 1000 - id);
    EXPECT_TRUE(has_replacement(control, id));
  }
}

TEST(Control, TheFileDetectsEveryChangedOrMissingByte) {
  const std::string file = encode_control(with_replacement({}, 1, "m1", 10));
  ASSERT_TRUE(decode_control(file));
  for (size_t i = 0; i < file.size(); ++i) {
    std::string changed = file;
    changed[i] ^= 1;
    EXPECT_FALSE(decode_control(changed)) << i;
    EXPECT_FALSE(decode_control(file.substr(0, i))) << i;
  }
}

}  // namespace
}  // namespace gatehouse::autopilot
