#include "proxy/upstream/hand_backs.h"

#include <gtest/gtest.h>

#include <vector>

namespace gatehouse::upstream {
namespace {

constexpr uint64_t kHourMs = 3'600'000;
constexpr uint64_t kGoBackoffMs = 25;

// How many attempts a Go client needs until `end_ms`, if none of its proxies reaches a member.
size_t attempts_until(uint64_t end_ms, size_t endpoints, std::optional<uint64_t> deadline_ms) {
  std::vector<HandBacks> proxies(endpoints);
  size_t attempts = 0;
  for (uint64_t now_ms = 0; now_ms < end_ms && attempts < 1000;) {
    now_ms = proxies[attempts++ % endpoints].due_ms({.deadline_ms = deadline_ms}, now_ms);
    if (attempts % (endpoints / 2 + 1) == 0) now_ms += kGoBackoffMs;
  }
  return attempts;
}

TEST(HandBacks, AGoClientsAttemptsOutlastTheOutage) {
  EXPECT_LE(attempts_until(kHourMs, 1, std::nullopt), 20U);
  EXPECT_LT(attempts_until(24 * kHourMs, 1, std::nullopt), 100U);
  EXPECT_LT(attempts_until(kHourMs, 7, std::nullopt), 100U);
  EXPECT_LT(attempts_until(kHourMs - HandBacks::kMarginMs, 7, kHourMs), 100U);
  for (const size_t endpoints : {1, 2, 3, 5}) {
    EXPECT_LT(attempts_until(kHourMs, endpoints, std::nullopt), 100U) << endpoints;
    for (const uint64_t deadline_ms : {uint64_t{100}, uint64_t{5000}, uint64_t{60'000}, kHourMs}) {
      EXPECT_LT(attempts_until(deadline_ms, endpoints, deadline_ms), 100U) << endpoints;
    }
  }
}

TEST(HandBacks, HoldsOnlyACallThatKeepsComingBack) {
  struct Row {
    const char* what;
    HandBacks::Attempt attempt;
    uint64_t now_ms;
    uint64_t hold_ms;
  };
  // Each follows attempts with fingerprint 1 and a deadline of 10 s, at 0 ms and at 200 ms.
  for (const Row& row : std::initializer_list<Row>{
           {"still new", {1, 10'000}, 225, 0},
           {"the same call", {1, 10'000}, 400, 1200},
           {"without a deadline", {1}, 400, 1200},
           {"near its deadline", {1, 600}, 400, 150},
           {"another request", {2, 10'000}, 400, 0},
           {"a later deadline", {1, 10'400}, 400, 0},
           {"after a pause", {1}, 700, 0},
           {"while connecting", {2, 10'000, true}, 400, HandBacks::kNewMs},
       }) {
    HandBacks calls;
    for (const uint64_t now_ms : {0, 200}) ASSERT_EQ(calls.due_ms({1, 10'000}, now_ms), now_ms);
    EXPECT_EQ(calls.due_ms(row.attempt, row.now_ms), row.now_ms + row.hold_ms) << row.what;
  }
}

TEST(HandBacks, CallsThatCannotBeRememberedWait) {
  HandBacks calls;
  for (size_t i = 1; i <= HandBacks::kMaxCalls; ++i) ASSERT_EQ(calls.due_ms({i}, 0), 0U);
  EXPECT_EQ(calls.due_ms({}, 0), UINT64_MAX);
  EXPECT_EQ(calls.due_ms({.deadline_ms = 8000}, 0), 7000U);
  EXPECT_EQ(calls.due_ms({}, HandBacks::kReturnMs), HandBacks::kReturnMs);
}

}  // namespace
}  // namespace gatehouse::upstream
