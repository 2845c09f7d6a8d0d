#include "proxy/upstream/outlier.h"

#include <gtest/gtest.h>

#include <utility>

#include "etcd/errors.h"

namespace gatehouse::upstream {
namespace {

using rpc::Executed;

Verdict verdict(StatusCode code, Executed executed, uint64_t took_us = 1'000) {
  return verdict_on({Status(code, ""), {}, executed}, took_us);
}

TEST(Verdict, TellsTheMembersFaultFromTheClients) {
  for (const StatusCode code :
       {StatusCode::kUnavailable, StatusCode::kInternal, StatusCode::kUnknown}) {
    EXPECT_EQ(verdict(code, Executed::kYes), Verdict::kFails);
    EXPECT_EQ(verdict(code, Executed::kMaybe), Verdict::kFails);
    EXPECT_EQ(verdict(code, Executed::kNo), Verdict::kNothing);
  }
  for (const StatusCode code :
       {StatusCode::kOk, StatusCode::kFailedPrecondition, StatusCode::kOutOfRange,
        StatusCode::kResourceExhausted, StatusCode::kUnauthenticated,
        StatusCode::kDeadlineExceeded}) {
    EXPECT_EQ(verdict(code, Executed::kYes), Verdict::kServes) << status_code_name(code);
  }
}

TEST(Verdict, AnOverloadedClusterIsNotTheMembersFault) {
  EXPECT_EQ(verdict_on({etcd::errors::kTooManyRequests.status(), {}, Executed::kYes}, 1'000),
            Verdict::kNothing);
}

TEST(Verdict, SilenceIsAFailureForWhoWaited) {
  EXPECT_EQ(verdict(StatusCode::kDeadlineExceeded, Executed::kMaybe, 5'000'000), Verdict::kFails);
  EXPECT_EQ(verdict(StatusCode::kDeadlineExceeded, Executed::kMaybe, 2'000), Verdict::kNothing);
}

// The time of the failure that made it too many, one each 10 ms from `now_ms` on.
uint64_t fail_until_told(Outlier& outlier, uint64_t now_ms) {
  while (!outlier.on_failed(now_ms)) now_ms += 10;
  return now_ms;
}

TEST(Outlier, FailuresCountInARow) {
  Outlier outlier;
  for (uint64_t now_ms = 1; now_ms <= 100; ++now_ms) {
    EXPECT_FALSE(outlier.on_failed(now_ms)) << now_ms;
    if (now_ms % 4 == 0) outlier.on_served();
  }
  EXPECT_EQ(fail_until_told(outlier, 1'000), 1'000 + 10 * (Outlier::kFailures - 1));
  EXPECT_EQ(outlier.failures_in_a_row(), Outlier::kFailures);
  EXPECT_EQ(fail_until_told(outlier, 2'000), 2'000 + 10 * (Outlier::kFailures - 1))
      << "told again where nothing was done about it";
}

TEST(Outlier, FailuresOfOneTurnAreOne) {
  Outlier outlier;
  for (int i = 0; i < 1'000; ++i) EXPECT_FALSE(outlier.on_failed(7));
  EXPECT_EQ(outlier.failures_in_a_row(), 1u);
}

TEST(Outlier, IsOutForLongerEachTimeUntilItHasServed) {
  Outlier outlier;
  uint64_t now_ms = 0;
  for (const uint64_t expected_ms : {5'000U, 10'000U, 20'000U, 40'000U, 60'000U, 60'000U}) {
    now_ms = fail_until_told(outlier, now_ms);
    EXPECT_EQ(outlier.eject(now_ms), expected_ms);
    EXPECT_EQ(outlier.failures_in_a_row(), 0u);
    now_ms += expected_ms;
  }
  now_ms = fail_until_told(outlier, now_ms + 60'000);
  EXPECT_EQ(outlier.eject(now_ms), 5'000u);
}

TEST(Outlier, MostMembersStayInAndOneAlways) {
  // {members that serve, how many of them may be out}
  for (const auto& [members, most] : {std::pair{1U, 0U}, {2U, 1U}, {3U, 1U}, {4U, 2U}, {5U, 2U}}) {
    size_t in = members;
    size_t out = 0;
    while (Outlier::may_eject(in, out)) {
      --in;
      ++out;
    }
    EXPECT_EQ(out, most) << members;
  }
}

}  // namespace
}  // namespace gatehouse::upstream
