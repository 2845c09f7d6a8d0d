#include "proxy/queue/limit.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <utility>

namespace gatehouse::queue {
namespace {

constexpr uint64_t kMs = 1000;

Limit::Answer under_load(uint64_t latency_us) {
  return {.weight = 100, .latency_us = latency_us, .calls_remain = true, .calls_wait = true};
}

// Its target is 50 ms.
Limit without_credit() {
  Limit limit(Limit::kOfReads);
  limit.on_answer({.weight = 0, .latency_us = kMs, .alone = true}, 0);
  limit.end_credit();
  return limit;
}

TEST(Limit, TheAllowedDelayIsThreeTimesTheBaseWithinBounds) {
  for (const auto& [base_ms, allowed_ms] :
       {std::pair(0U, 50U), {16, 50}, {20, 60}, {200, 600}, {5000, 600}}) {
    EXPECT_EQ(Limit::kOfReads.delay_us(base_ms * kMs), allowed_ms * kMs) << base_ms;
  }
}

TEST(Limit, OnlyTheFirstAnswerAndThoseThatWereAloneSetTheBase) {
  Limit limit(Limit::kOfReads);
  limit.set_round_trip(100 * kMs);
  limit.on_answer(under_load(130 * kMs), 0);
  limit.on_answer(under_load(900 * kMs), 0);
  EXPECT_EQ(limit.target_us(), 190 * kMs);
  limit.on_answer({.latency_us = 200 * kMs, .alone = true}, 0);
  EXPECT_EQ(limit.target_us(), 400 * kMs);
}

TEST(Limit, ItIsTheWorkOfTheLastTAndLateWorkCountsForLess) {
  Limit limit = without_credit();
  limit.on_answer(under_load(40 * kMs), 100 * kMs);
  limit.on_answer(under_load(200 * kMs), 120 * kMs);
  EXPECT_EQ(limit.get(130 * kMs), 125U);
  EXPECT_EQ(limit.get(160 * kMs), 25U);
  EXPECT_EQ(limit.get(180 * kMs), 0U);
}

TEST(Limit, TheCreditReturnsWhenNothingWaitsAndTheAnswerIsPromptOrTheLast) {
  struct Case {
    uint64_t latency_us;
    bool calls_remain;
    bool calls_wait;
    bool has_credit;
  };
  for (const Case& each : {Case{kMs, true, false, true},
                           {kMs, true, true, false},
                           {90 * kMs, true, false, false},
                           {90 * kMs, false, false, true},
                           {90 * kMs, false, true, false}}) {
    Limit limit = without_credit();
    limit.on_answer({.latency_us = each.latency_us,
                     .calls_remain = each.calls_remain,
                     .calls_wait = each.calls_wait},
                    0);
    EXPECT_EQ(limit.get(0) == Limit::kCredit, each.has_credit)
        << each.latency_us << each.calls_remain << each.calls_wait;
  }
}

TEST(Limit, TheCreditGrowsWithTheQuickAnswersOfABurstButNotWithThoseOfOtherCalls) {
  Limit limit(Limit::kOfReads);
  Limit::Answer answer = under_load(kMs);
  limit.on_answer(answer, 0);
  EXPECT_EQ(limit.get(0), Limit::kCredit);
  answer.like_waiting = true;
  limit.on_answer(answer, 0);
  EXPECT_EQ(limit.get(0), 64U * 200);
  limit.on_answer(under_load(100 * kMs), 0);
  EXPECT_EQ(limit.get(0), 250U);
}

}  // namespace
}  // namespace gatehouse::queue
