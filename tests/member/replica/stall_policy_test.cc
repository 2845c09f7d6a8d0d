#include "member/replica/stall_policy.h"

#include <gtest/gtest.h>

#include <vector>

namespace gatehouse::replica {
namespace {

using Ticks = std::vector<uint64_t>;

// One entry is appended at every tick. A sync covers what was there when it began.
uint64_t synced_at(uint64_t tick, uint64_t sync_ticks, uint64_t phase) {
  if (tick < phase + sync_ticks) return 0;
  return tick - (tick - phase) % sync_ticks - sync_ticks;
}

Ticks transfers(uint64_t own_sync, uint64_t others_sync, uint64_t phase, uint64_t ticks) {
  StallPolicy policy(10);
  Ticks when;
  for (uint64_t tick = 1; tick <= ticks; ++tick) {
    if (policy.tick(
            {true, tick, synced_at(tick, own_sync, 0), synced_at(tick, others_sync, phase)})) {
      when.push_back(tick);
    }
  }
  return when;
}

TEST(StallPolicy, HandsOverAfterAnElectionTimeoutAndPausesBetweenAttempts) {
  EXPECT_EQ(transfers(1000, 1, 0, 60), (Ticks{10, 40}));
}

TEST(StallPolicy, PrefersASlowClusterToAHungDisk) {
  EXPECT_FALSE(transfers(1000, 15, 0, 100).empty());
}

TEST(StallPolicy, StaysWhenAllDisksAreEquallySlow) {
  for (uint64_t sync = 1; sync <= 50; ++sync) {
    for (uint64_t phase = 0; phase < sync; ++phase) {
      ASSERT_EQ(transfers(sync, sync, phase, 300), Ticks()) << sync << " ticks, phase " << phase;
    }
  }
}

TEST(StallPolicy, StaysWithoutAQuorumOfOthers) {
  EXPECT_EQ(transfers(1000, 1000, 0, 500), Ticks());
}

TEST(StallPolicy, ADatabaseThatIsOftenSlowGetsMoreTime) {
  StallPolicy policy(10);
  const auto ticks_until_transfer = [&] {
    int ticks = 1;
    while (ticks < 1000 && !policy.tick({.leading = true, .waits_for_database = true})) ++ticks;
    return ticks;
  };
  EXPECT_EQ(ticks_until_transfer(), 10);
  EXPECT_FALSE(policy.tick({}));
  EXPECT_EQ(ticks_until_transfer(), 300);
}

}  // namespace
}  // namespace gatehouse::replica
