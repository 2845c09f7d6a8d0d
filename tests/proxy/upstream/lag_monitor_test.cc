// Members that answer Status but have fallen behind, and how soon calls leave them.
#include "proxy/upstream/lag_monitor.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <set>
#include <string>

#include "proxy/upstream/endpoint.h"
#include "tests/proxy/upstream/cluster.h"

namespace gatehouse::upstream {
namespace {

using namespace testing;  // NOLINT: the cluster

struct ImpairedMember : ::testing::Test {
  // One on each member.
  void open_streams() {
    for (Recorder& stream : streams) {
      cluster.begin(stream, kStream, "/test.Echo/Chat");
      stream.call->send("first");
    }
    cluster.rig.sim.advance(10);
  }
  void start_slow_writes() {
    for (Recorder& write : writes) cluster.unary(write, kWrite, answering_after(7000));
  }
  void delay(const std::string& member, uint64_t one_way_ms) {
    cluster.rig.network.set_link({.delay_ms = one_way_ms});
    cluster.rig.network.reset_all(member);
    cluster.rig.sim.advance(5000);
  }
  static ptrdiff_t ended(const std::array<Recorder, 3>& calls) {
    return std::count_if(calls.begin(), calls.end(), [](const auto& c) { return c.finished(); });
  }
  int share_of_30_calls(const std::string& member) {
    const int before = cluster.started(member);
    for (int i = 0; i < 30; ++i) EXPECT_EQ(cluster.call_once(kRead), StatusCode::kOk);
    return cluster.started(member) - before;
  }

  Cluster cluster;
  std::array<Recorder, 3> streams;
  std::array<Recorder, 3> writes;
};

TEST_F(ImpairedMember, LosesItsSilentStreamsAndIsUsedAgainAfterItHasRecovered) {
  open_streams();
  cluster.failing = {"m2:1"};
  cluster.rig.sim.advance(3500);
  EXPECT_EQ(ended(streams), 1);
  EXPECT_EQ(share_of_30_calls("m2:1"), 0);
  cluster.failing.clear();
  cluster.rig.sim.advance(2500);
  EXPECT_EQ(share_of_30_calls("m2:1"), 0);
  cluster.rig.sim.advance(Health::kRecoveryMs);
  EXPECT_EQ(share_of_30_calls("m2:1"), 10);
}

TEST_F(ImpairedMember, LosesItsStreamsAlsoAfterItHasLeftTheEndpoints) {
  open_streams();
  cluster.upstream->set_endpoints({"m1:1"});
  cluster.rig.sim.advance(5000);
  EXPECT_EQ(ended(streams), 0);
  cluster.failing = {"m2:1"};
  cluster.rig.sim.advance(3500);
  EXPECT_EQ(ended(streams), 1);
}

TEST_F(ImpairedMember, IsNotTestedUntilItsStreamsHaveMissedSomething) {
  for (const std::string& member : kMembers) cluster.status_revisions[member] = 5;
  cluster.rig.sim.advance(2500);
  open_streams();
  cluster.rig.sim.advance(19'600);  // just after a probe
  EXPECT_TRUE(cluster.ranges.empty());
  // The first member answers before the others have shown the new revision.
  cluster.failing = {"m1:1"};
  cluster.status_revisions["m2:1"] = cluster.status_revisions["m3:1"] = 6;
  cluster.rig.sim.advance(3500);
  EXPECT_EQ(ended(streams), 1);
}

TEST_F(ImpairedMember, IsTestedWhenARenewalGetsNoAnswer) {
  for (const std::string& member : kMembers) cluster.status_revisions[member] = 5;
  cluster.rig.sim.advance(2500);
  Recorder& renewals = streams[0];
  cluster.begin(renewals, {.stream = true}, "/etcdserverpb.Lease/LeaseKeepAlive");
  cluster.rig.sim.advance(5000);
  EXPECT_TRUE(cluster.ranges.empty());
  renewals.call->send("");
  cluster.rig.sim.advance(2000);
  EXPECT_FALSE(cluster.ranges.empty());
}

TEST_F(ImpairedMember, IsNotSoughtForeverWhenEveryResponseIsSlow) {
  uint64_t delay_ms = 250;
  for (const std::string& member : kMembers) delay(member, delay_ms += 40);
  open_streams();
  cluster.rig.sim.advance(5000);
  cluster.ranges.clear();
  cluster.rig.sim.advance(60'000);
  EXPECT_LE(cluster.ranges["m1:1"], 60) << "without a pause there would be 100";
  EXPECT_EQ(ended(streams), 0);
}

TEST_F(ImpairedMember, IsNotTrustedJustBecauseItHasReconnected) {
  open_streams();
  cluster.failing = {"m2:1"};
  cluster.rig.sim.advance(3500);
  cluster.failing.clear();
  cluster.rig.network.reset_all("m2:1");
  cluster.rig.sim.advance(1500);
  EXPECT_EQ(share_of_30_calls("m2:1"), 0);
  cluster.rig.sim.advance(Health::kRecoveryMs);
  EXPECT_EQ(share_of_30_calls("m2:1"), 10);
}

TEST_F(ImpairedMember, IsFoundAlthoughStatusIsRefused) {
  cluster.refuses_status = true;
  cluster.failing = {"m2:1"};
  cluster.rig.sim.advance(3500);
  EXPECT_EQ(share_of_30_calls("m2:1"), 0);
}

TEST_F(ImpairedMember, KeepsItsWritesButGetsNoNewOnes) {
  cluster.failing = {"m1:1"};
  start_slow_writes();
  cluster.rig.sim.advance(1500);
  EXPECT_EQ(cluster.put_once(), StatusCode::kOk);
  EXPECT_EQ(cluster.puts["m1:1"], 0);
  cluster.rig.sim.advance(6000);
  for (const Recorder& write : writes) EXPECT_EQ(write.status(), "OK");
  EXPECT_EQ(cluster.started(), 3) << "a write is never sent twice";
}

TEST_F(ImpairedMember, KeepsItsCampaigns) {
  const CallKind kind = {.stream = true, .repeat = Repeat::kNever};
  for (Recorder& call : streams) cluster.begin(call, kind, "/v3electionpb.Election/Campaign");
  cluster.failing = {"m2:1"};
  cluster.rig.sim.advance(60'000);
  EXPECT_EQ(ended(streams), 0);
  EXPECT_EQ(share_of_30_calls("m2:1"), 0);
}

TEST_F(ImpairedMember, KeepsTheWatchesOfLocks) {
  for (Recorder& call : streams) {
    cluster.begin(call, {.stream = true, .repeat = Repeat::kUntilAnswered, .part_of_lock = true},
                  "/test.Echo/Chat");
    call.call->send("first");
  }
  cluster.rig.sim.advance(10);
  cluster.rig.network.partition("client", "m2:1");
  cluster.rig.sim.advance(10'000);
  EXPECT_EQ(ended(streams), 0);
}

TEST_F(ImpairedMember, KeepsItsWritesThroughASilence) {
  start_slow_writes();
  open_streams();
  cluster.rig.network.partition("client", "m2:1");
  cluster.rig.sim.advance(1500);
  EXPECT_EQ(ended(streams), 1);
  EXPECT_EQ(share_of_30_calls("m2:1"), 0);
  cluster.rig.sim.advance(Endpoint::kMaxSilenceMs - 1500);
  cluster.rig.network.heal("client", "m2:1");
  cluster.rig.sim.advance(5000);
  for (const Recorder& write : writes) EXPECT_EQ(write.status(), "OK");
}

TEST_F(ImpairedMember, KeepsItsWritesWhileItsHostAcknowledgesThem) {
  start_slow_writes();
  cluster.rig.network.partition("client", "m2:1");
  for (int i = 0; i < 10; ++i) {
    cluster.dialer.set_acknowledged(true);
    cluster.rig.sim.advance(10'000);
    cluster.dialer.set_acknowledged(false);  // as for a round trip after another call was canceled
    cluster.rig.sim.advance(200);
  }
  EXPECT_EQ(ended(writes), 2);
  cluster.rig.sim.advance(Endpoint::kMaxSilenceMs);
  EXPECT_EQ(ended(writes), 3);
}

TEST_F(ImpairedMember, WithAStalledDiskIsLeftOnceItHasHandedOverLeadership) {
  start_slow_writes();
  open_streams();
  cluster.errors["m1:1"] = "disk stalled: for 1s";
  cluster.rig.sim.advance(1200);
  EXPECT_EQ(ended(streams), 0);
  cluster.leader = 2;
  cluster.rig.sim.advance(2 * LagMonitor::kRoundMs + 10);
  EXPECT_EQ(ended(streams), 1);
  EXPECT_EQ(ended(writes), 0);
}

TEST_F(ImpairedMember, ThatLedKeepsTheWritesThatOthersForwardedToItButNoRenewals) {
  cluster.refuses_status = true;  // so that calls go to all members
  cluster.rig.sim.advance(2500);
  cluster.failing = {kMembers.begin(), kMembers.end()};
  for (Recorder& write : writes) cluster.begin(write, kWrite, "/etcdserverpb.KV/Put");
  for (Recorder& renewals : streams) {
    cluster.begin(renewals, {.stream = true}, "/etcdserverpb.Lease/LeaseKeepAlive");
    renewals.call->send("");
  }
  cluster.rig.sim.advance(1200);
  EXPECT_EQ(ended(streams), 0);
  cluster.failing = {"m1:1"};  // the election is over
  cluster.rig.sim.advance(700);
  EXPECT_EQ(ended(streams), 3);
  EXPECT_EQ(ended(writes), 0);
}

TEST_F(ImpairedMember, KeepsItsCallsWhenAllAreSlow) {
  open_streams();
  start_slow_writes();
  cluster.failing = {kMembers.begin(), kMembers.end()};
  cluster.rig.sim.advance(3000);
  cluster.failing.clear();
  for (const std::string& member : kMembers) cluster.errors[member] = "disk stalled";
  cluster.rig.sim.advance(5000);
  EXPECT_EQ(ended(streams), 0);
  for (const Recorder& write : writes) EXPECT_EQ(write.status(), "OK");
}

TEST_F(ImpairedMember, KeepsAReadThatTheOthersHaveLaggedOnToo) {
  Recorder read;
  cluster.unary(read, kRead, answering_after(7000));
  std::set<std::string> tried;
  for (int turn = 0; turn < 3; ++turn) {
    for (const std::string& member : kMembers) {
      if (cluster.started(member) > 0 && tried.insert(member).second) cluster.failing = {member};
    }
    cluster.rig.sim.advance(2500);
  }
  EXPECT_EQ(tried.size(), 3U);
  EXPECT_FALSE(read.finished());
  cluster.rig.sim.advance(7000);
  EXPECT_EQ(read.status(), "OK");
}

TEST_F(ImpairedMember, IsNotBlamedForAnUploadThatHasJustEnded) {
  open_streams();
  cluster.dialer.set_delivering(true);
  for (Recorder& write : writes) cluster.unary(write, kWrite, answering_after(12'000));
  cluster.rig.sim.advance(8000);  // the rounds have become slow
  cluster.failing = {"m2:1"};     // its next probe is queued behind the last bytes
  const int probes = cluster.ranges["m2:1"];
  for (int ms = 0; ms < 1000 && cluster.ranges["m2:1"] == probes; ++ms) cluster.rig.sim.advance(1);
  cluster.rig.sim.advance(LagMonitor::kLagMs - 50);
  cluster.dialer.set_delivering(false);
  cluster.failing.clear();
  cluster.rig.sim.advance(4000);
  EXPECT_EQ(ended(streams), 0);
}

TEST_F(ImpairedMember, ThatIsCorruptIsNotEvenALastResort) {
  open_streams();
  start_slow_writes();
  for (const std::string& member : kMembers) cluster.errors[member] = "memberID:2  alarm:CORRUPT ";
  cluster.rig.sim.advance(2100);
  EXPECT_EQ(ended(streams), 1);
  EXPECT_EQ(ended(writes), 1);
  EXPECT_EQ(share_of_30_calls("m2:1"), 0);
  cluster.stop("m1:1");
  cluster.stop("m3:1");
  cluster.rig.sim.advance(100);
  EXPECT_EQ(cluster.call_once(kRead), StatusCode::kUnavailable);
}

}  // namespace
}  // namespace gatehouse::upstream
