// On virtual time, with a member that is a function.
#include "proxy/host/dns/lease_times.h"

#include <gtest/gtest.h>

#include <map>

#include "common/rpc/local_target.h"
#include "proto/rpc.pb.h"
#include "tests/common/sim/executor.h"

namespace gatehouse::dns {
namespace {

class LeaseTimesTest : public ::testing::Test {
 protected:
  class Member final : public rpc::ServerHandler {
   public:
    Member(rpc::ServerCall& call, LeaseTimesTest& test) : call_(call), test_(test) {}
    void on_message(std::string_view message) override {
      etcdserverpb::LeaseTimeToLiveRequest request;
      ASSERT_TRUE(request.ParseFromArray(message.data(), static_cast<int>(message.size())));
      ++test_.asked_;
      if (test_.silent_) return;
      if (test_.away_) return call_.finish(unavailable("away"));
      const auto left = test_.left_s_.find(request.id());
      etcdserverpb::LeaseTimeToLiveResponse response;
      response.mutable_header()->set_revision(1);
      response.set_id(request.id());
      response.set_ttl(left == test_.left_s_.end() ? -1 : left->second);
      response.set_grantedttl(60);
      call_.send(response.SerializeAsString());
      call_.finish(Status());
    }
    void on_half_close() override {}
    void on_cancel(const Status&) override {}

   private:
    rpc::ServerCall& call_;
    LeaseTimesTest& test_;
  };

  LeaseTimesTest() {
    server_.add({"etcdserverpb.Lease", "LeaseTimeToLive", rpc::MethodKind::kUnary},
                [this](rpc::ServerCall& call) { return std::make_unique<Member>(call, *this); });
  }

  // Now, and what is known once members have answered.
  uint32_t first(int64_t lease) {
    const uint32_t left = times_.seconds_left(lease);
    executor_.run_until_idle();
    return left;
  }

  env::SimExecutor executor_;
  rpc::Server server_;
  rpc::LocalTarget members_{server_, executor_};
  LeaseTimes times_{executor_, members_};
  std::map<int64_t, int64_t> left_s_;
  int asked_ = 0;
  bool away_ = false;
  bool silent_ = false;
};

TEST_F(LeaseTimesTest, NothingIsKnownBeforeAMemberHasTold) {
  left_s_[7] = 60;
  EXPECT_EQ(first(7), 0U);
  EXPECT_EQ(first(7), 60U);
  executor_.advance(10'500);
  EXPECT_EQ(first(7), 49U);
  EXPECT_EQ(asked_, 1);
}

TEST_F(LeaseTimesTest, WhatIsKeptAliveIsAskedForAnewWhenHalfHasPassed) {
  left_s_[7] = 60;
  first(7);
  executor_.advance(29'999);
  EXPECT_EQ(first(7), 30U);
  EXPECT_EQ(asked_, 1);
  executor_.advance(1);
  EXPECT_EQ(first(7), 30U);
  EXPECT_EQ(asked_, 2);
  EXPECT_EQ(first(7), 60U);
}

TEST_F(LeaseTimesTest, OneThatHasEndedIsAskedForOnceASecond) {
  for (int i = 0; i < 10; ++i) EXPECT_EQ(first(7), 0U);
  EXPECT_EQ(asked_, 1);
  executor_.advance(LeaseTimes::kLeastPauseMs);
  EXPECT_EQ(first(7), 0U);
  EXPECT_EQ(asked_, 2);
}

TEST_F(LeaseTimesTest, WhatWasToldHoldsWhileMembersAreAway) {
  left_s_[7] = 60;
  first(7);
  away_ = true;
  executor_.advance(40'000);
  EXPECT_EQ(first(7), 20U);
  EXPECT_EQ(first(7), 20U);
  EXPECT_EQ(asked_, 2);
  executor_.advance(20'000);
  EXPECT_EQ(first(7), 0U);
  away_ = false;
  executor_.advance(LeaseTimes::kLeastPauseMs);
  first(7);
  EXPECT_EQ(first(7), 60U);
}

TEST_F(LeaseTimesTest, QuestionsAreBoundedAndShared) {
  silent_ = true;
  for (int64_t lease = 1; lease <= 1000; ++lease) {
    first(lease);
    first(lease);
  }
  EXPECT_EQ(asked_, static_cast<int>(LeaseTimes::kMaxCalls));
  EXPECT_EQ(times_.calls(), LeaseTimes::kMaxCalls);
  silent_ = false;
  executor_.advance(LeaseTimes::kCallTimeoutMs);
  EXPECT_EQ(times_.calls(), 0U);
}

TEST_F(LeaseTimesTest, WhatIsRememberedIsBounded) {
  const auto leases = static_cast<int64_t>(LeaseTimes::kMaxLeases);
  for (int64_t lease = 1; lease <= leases + 100; ++lease) {
    left_s_[lease] = 60;
    first(lease);
  }
  int known = 0;
  for (int64_t lease = 1; lease <= leases + 100; ++lease) {
    if (times_.seconds_left(lease) > 0) ++known;
  }
  EXPECT_GT(known, 0);
  EXPECT_LE(known, leases);
  executor_.run_until_idle();
}

}  // namespace
}  // namespace gatehouse::dns
