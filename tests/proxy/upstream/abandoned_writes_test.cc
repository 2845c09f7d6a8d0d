#include "proxy/upstream/abandoned_writes.h"

#include <gtest/gtest.h>

namespace gatehouse::upstream {
namespace {

TEST(AbandonedWrites, KeepsAClientUntilALaterCallIsAnswered) {
  AbandonedWrites writes;
  writes.add("a", 10);
  writes.add("b", 20);
  EXPECT_FALSE(writes.has("c"));
  writes.on_answer(10);
  EXPECT_TRUE(writes.has("a"));
  writes.on_answer(11);
  writes.on_answer(5);
  EXPECT_FALSE(writes.has("a"));
  EXPECT_TRUE(writes.has("b"));
  writes.on_answer(21);
  EXPECT_TRUE(writes.empty());
}

TEST(AbandonedWrites, StaysSmallWhileEverNewClientsGiveUp) {
  AbandonedWrites writes;
  for (uint64_t now_us = 10; now_us < 1000; ++now_us) {
    writes.add(std::to_string(now_us), now_us);
    writes.on_answer(now_us - 9);
    ASSERT_LE(writes.size(), 21U);
  }
  EXPECT_TRUE(writes.has("990"));
}

}  // namespace
}  // namespace gatehouse::upstream
