#include "member/integrity/policy.h"

#include <gtest/gtest.h>

namespace gatehouse::integrity {
namespace {

TEST(DamagePolicy, LeavesOnlyIfAnIntactLeaderHasAQuorumWithoutIt) {
  EXPECT_TRUE(can_leave({1, 3, {{2, false, 3}, {3, false, 3}}}));
  EXPECT_FALSE(can_leave({1, 1, {}}));
  EXPECT_FALSE(can_leave({1, 2, {{2, false, 2}}}));
  EXPECT_FALSE(can_leave({1, 3, {{3, false, 3}}})) << "one is down";
  EXPECT_FALSE(can_leave({1, 3, {{2, false, 0}, {3, false, 3}}})) << "one is cut off";
  EXPECT_FALSE(can_leave({1, 3, {{2, false, 3}, {3, true, 3}}})) << "the leader is damaged";
}

TEST(DamagePolicy, TwoDamagedMembersDoNotLeaveTogether) {
  EXPECT_TRUE(can_leave({1, 3, {{2, true, 3}, {3, false, 3}}}));
  EXPECT_FALSE(can_leave({2, 3, {{1, true, 3}, {3, false, 3}}}));
  const Voter earlier{.id = 2, .damaged = true, .leader = 3, .leaving = true};
  EXPECT_FALSE(can_leave({1, 3, {earlier, {3, false, 3}}})) << "it last saw member 1 intact";
}

TEST(DamagePolicy, ServesOnlyIfNoOtherVoterIsBetter) {
  EXPECT_TRUE(should_serve({1, 3, {{2, true, 3}, {3, true, 3}}}));
  EXPECT_FALSE(should_serve({1, 3, {{2, true, 3}, {3, true, 3}}, /*stuck=*/true}));
  EXPECT_FALSE(should_serve({1, 3, {{2, true, 3}, {3, false, 3}}}));
  EXPECT_FALSE(should_serve({1, 3, {}}));
}

}  // namespace
}  // namespace gatehouse::integrity
