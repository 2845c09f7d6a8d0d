#include "proxy/usage/history.h"

#include <gtest/gtest.h>

namespace gatehouse::usage {
namespace {

class UsageHistory : public ::testing::Test {
 protected:
  void pass_minutes(uint64_t minutes) {
    for (const uint64_t end_ms = now_ms_ + minutes * 60'000; now_ms_ < end_ms;) {
      history_.update(meter_, now_ms_ += History::kUpdateMs, nullptr);
    }
  }
  gatehousepb::Traffic report(uint64_t window_seconds) {
    gatehousepb::TopRequest request;
    request.set_limit(10);
    request.set_window_seconds(window_seconds);
    request.set_order(gatehousepb::TopRequest::WRITTEN);
    return history_.report(meter_, now_ms_, request, nullptr);
  }
  std::string first_public_prefix() const {
    return history_.public_rankings().at(0).traffic.prefixes(0).name();
  }

  uint64_t now_ms_ = 86'400'000;
  Meter meter_;
  Meter::Shard& shard_ = meter_.add_shard(now_ms_);
  History history_;
};

TEST_F(UsageHistory, KnowsAWriterForTwoHoursAndCountsItOnce) {
  shard_.count(now_ms_, {"10.0.0.1", "", "/jobs/"}, {.requests = 1, .written_bytes = 1000});
  shard_.count(now_ms_, {"10.0.0.2", "", "/busy/"}, {.requests = 50, .written_bytes = 10});
  shard_.add_watch({"10.0.0.2", "", "/busy/"});
  for (const uint64_t minutes : {0, 1, 60, 58}) {
    pass_minutes(minutes);
    const gatehousepb::Traffic traffic = report(7200);
    EXPECT_EQ(traffic.prefixes(0).name(), "/jobs/");
    EXPECT_EQ(traffic.total().written_bytes(), 1010U);
    EXPECT_EQ(traffic.total().watches(), 1U);
  }
  EXPECT_EQ(report(600).total().written_bytes(), 0U);
  EXPECT_EQ(report(7200).window_ms(), 119 * 60'000U);
  pass_minutes(12);
  EXPECT_EQ(report(7200).total().written_bytes(), 0U);
}

TEST_F(UsageHistory, NamesArePublicOnlyWhileAllRequestsAreAnonymous) {
  shard_.count(now_ms_, {"10.0.0.1", "", "/jobs/"}, {.requests = 1, .written_bytes = 1000});
  pass_minutes(1);
  EXPECT_EQ(first_public_prefix(), "/jobs/");
  shard_.count(now_ms_, {"10.0.0.1", "app", "/secret/"}, {.requests = 1, .written_bytes = 5000});
  pass_minutes(1);
  EXPECT_EQ(first_public_prefix(), kOtherRow);
}

}  // namespace
}  // namespace gatehouse::usage
