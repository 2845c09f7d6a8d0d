#include "proxy/upstream/shared_probes.h"

#include <gtest/gtest.h>

#include "tests/proxy/upstream/cluster.h"

namespace gatehouse::upstream::testing {
namespace {

// Eight loops of one process.
class SharedProbesTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kIntervalMs = 2000;

  SharedProbesTest() {
    Options options = cluster_.upstream->options();
    options.shared_probes = &probes_;
    cluster_.upstream.reset();
    for (auto& loop : loops_) {
      loop = std::make_unique<Upstream>(
          cluster_.rig.sim, cluster_.rig.entropy,
          [this](const std::string&) -> net::Dialer& { return *cluster_.rig.dialer; }, options,
          cluster_.log.logger(), cluster_.metrics);
    }
    cluster_.rig.sim.advance(2 * kIntervalMs + 500);
  }

  void pass_intervals(uint64_t count) { cluster_.rig.sim.advance(count * kIntervalMs); }

  size_t loops_that_serve() {
    size_t count = 0;
    for (auto& loop : loops_) {
      loop.swap(cluster_.upstream);
      if (cluster_.put_once() == StatusCode::kOk) ++count;
      loop.swap(cluster_.upstream);
    }
    return count;
  }

  SharedProbes probes_;
  Cluster cluster_;
  std::unique_ptr<Upstream> loops_[8];
};

TEST_F(SharedProbesTest, SendsOneProbePerInterval) {
  cluster_.statuses.clear();
  pass_intervals(10);
  for (const std::string& member : kMembers) EXPECT_EQ(cluster_.statuses[member], 10);
}

TEST_F(SharedProbesTest, SharesReadProbesWhenStatusIsRefused) {
  cluster_.refuses_status = true;
  pass_intervals(3);
  cluster_.ranges.clear();
  pass_intervals(10);
  EXPECT_EQ(cluster_.ranges["m1:1"], 10);
}

TEST_F(SharedProbesTest, EveryLoopServesOnceOneHasReconnected) {
  for (const std::string& member : kMembers) cluster_.stop(member);
  pass_intervals(3);
  EXPECT_EQ(loops_that_serve(), 0U);
  cluster_.statuses.clear();
  cluster_.rig.hosts.at("m2:1")->listen();
  for (uint64_t ms = 0; cluster_.statuses.empty(); ++ms) {
    ASSERT_LT(ms, kIntervalMs);
    cluster_.rig.sim.advance(1);
  }
  EXPECT_EQ(loops_that_serve(), std::size(loops_));
}

TEST_F(SharedProbesTest, EveryLoopSeesAnAlarm) {
  cluster_.errors["m1:1"] = "memberID:1 alarm:NOSPACE ";
  pass_intervals(1);
  for (const auto& loop : loops_) EXPECT_TRUE(loop->alarms().no_space);
}

TEST_F(SharedProbesTest, EveryLoopSeesAFailureAndTheRecovery) {
  cluster_.without_leader = "m1:1";
  pass_intervals(1);
  for (const auto& loop : loops_) EXPECT_EQ(loop->preferred_address(), "m2:1");
  cluster_.without_leader.clear();
  pass_intervals(1);
  for (const auto& loop : loops_) EXPECT_EQ(loop->preferred_address(), "m1:1");
}

}  // namespace
}  // namespace gatehouse::upstream::testing
