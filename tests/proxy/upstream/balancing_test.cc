// The rules of balancing at work together: members that are slow, that fail, that come back, that
// are near by, that have enough to do.
#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <string>
#include <vector>

#include "proxy/upstream/upstream.h"
#include "tests/proxy/upstream/cluster.h"

namespace gatehouse::upstream {
namespace {

using rpc::testing::Recorder;
using namespace testing;  // NOLINT: the cluster

// A read each millisecond; how many of them failed.
int reads(Cluster& cluster, int count) {
  int failed = 0;
  for (int i = 0; i < count; ++i) {
    failed += cluster.range_once() == StatusCode::kOk ? 0 : 1;
    cluster.rig.sim.advance(1);
  }
  return failed;
}

uint64_t ejections(Cluster& cluster, const std::string& member) {
  return cluster.metrics.ejections.with({member}).value();
}

TEST(Balancing, ASlowMemberGetsFewCallsAndComesBack) {
  Cluster cluster(Balancer::kLeastRequest, kMembers);
  const auto reconnect = [&cluster](uint64_t delay_ms) {
    cluster.rig.network.set_link("client", "m3:1", {.delay_ms = delay_ms});
    cluster.rig.network.reset_all("m3:1");
    cluster.rig.sim.advance(3'000);
  };
  // Of so many reads at m3, one begun each millisecond.
  const auto read = [&cluster](int count) {
    const int before = cluster.started("m3:1");
    std::deque<Recorder> recorders(static_cast<size_t>(count));
    for (Recorder& recorder : recorders) {
      cluster.unary(recorder, kRead);
      cluster.rig.sim.advance(1);
    }
    cluster.rig.sim.advance(1'000);
    for (const Recorder& recorder : recorders) EXPECT_EQ(recorder.status(), "OK");
    return cluster.started("m3:1") - before;
  };
  EXPECT_NEAR(read(3'000), 1'000, 200);
  reconnect(/*delay_ms=*/50);
  EXPECT_LT(read(3'000), 100);
  reconnect(/*delay_ms=*/0);
  cluster.rig.sim.advance(20'000);  // its probes find it well
  EXPECT_NEAR(read(3'000), 1'000, 200);
}

TEST(Balancing, WhatAccompaniesTheCallsStaysWithOneMember) {
  Cluster cluster;
  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(cluster.upstream->preferred_address(), "m1:1");
    reads(cluster, 1);
  }
  cluster.stop("m1:1");
  cluster.rig.sim.advance(10);
  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(cluster.upstream->preferred_address(), "m2:1");
    reads(cluster, 1);
  }
}

TEST(Balancing, AMemberThatFailsItsCallsIsLeftOutForAWhile) {
  Cluster cluster;
  cluster.failing = {"m2:1"};
  EXPECT_EQ(reads(cluster, 300), 5) << "its probes are answered well, so only its calls tell";
  EXPECT_EQ(ejections(cluster, "m2:1"), 1u);
  EXPECT_EQ(cluster.log.count("member fails its calls, the next go to others"), 1u);
  EXPECT_EQ(cluster.log.count("its disk is gone"), 1u);

  cluster.rig.sim.advance(5'000);
  EXPECT_EQ(cluster.log.count("routing requests to the member again"), 1u);
  EXPECT_EQ(reads(cluster, 300), 5);
  EXPECT_EQ(ejections(cluster, "m2:1"), 2u);

  cluster.failing.clear();
  cluster.rig.sim.advance(5'000);
  const int before = cluster.ranges["m2:1"];
  EXPECT_EQ(reads(cluster, 300), 0);
  EXPECT_EQ(cluster.ranges["m2:1"], before) << "it is out for longer the second time";
  cluster.rig.sim.advance(5'000);
  EXPECT_EQ(reads(cluster, 300), 0);
  EXPECT_EQ(cluster.ranges["m2:1"], before + 100);
}

TEST(Balancing, WhereMostFailTheyStayIn) {
  Cluster cluster;
  cluster.failing = {"m1:1", "m2:1", "m3:1"};
  EXPECT_EQ(reads(cluster, 300), 300);
  EXPECT_EQ(ejections(cluster, "m1:1") + ejections(cluster, "m2:1") + ejections(cluster, "m3:1"),
            1u);
  EXPECT_TRUE(cluster.upstream->usable());
}

TEST(Balancing, AMemberThatFailsIsStillBetterThanNone) {
  Cluster cluster;
  cluster.failing = {"m2:1"};
  EXPECT_EQ(reads(cluster, 30), 5);
  cluster.stop("m1:1");
  cluster.stop("m3:1");
  cluster.rig.sim.advance(10);
  cluster.failing.clear();
  EXPECT_EQ(reads(cluster, 30), 0);
}

TEST(Balancing, AMemberThatIsBackStartsSlowly) {
  for (const Balancer balancer : {Balancer::kRoundRobin, Balancer::kLeastRequest}) {
    Cluster cluster(balancer, kMembers, {.slow_start_ms = 10'000});
    EXPECT_EQ(reads(cluster, 300), 0);
    EXPECT_NEAR(cluster.ranges["m1:1"], 100, 30) << "at the proxy's start all are equal";
    cluster.rig.sim.advance(20'000);

    cluster.stop("m1:1");
    cluster.rig.sim.advance(1'000);
    cluster.rig.hosts.at("m1:1")->listen();
    cluster.rig.sim.advance(1'100);
    const auto part = [&cluster] {
      const int before = cluster.ranges["m1:1"];
      EXPECT_EQ(reads(cluster, 900), 0);
      return cluster.ranges["m1:1"] - before;
    };
    const int first = part();
    EXPECT_GT(first, 10);
    EXPECT_LT(first, 120);
    cluster.rig.sim.advance(10'000);
    EXPECT_NEAR(part(), 300, 60);
  }
}

TEST(Balancing, WatchesOfOtherMembersDoNotAllGoToTheOneThatIsBack) {
  Cluster cluster(Balancer::kLeastRequest, {"m2:1", "m3:1"}, {.slow_start_ms = 10'000});
  std::deque<Recorder> watches(60);
  const auto watch = [&](size_t from, size_t to) {
    for (size_t i = from; i < to; ++i) cluster.begin(watches[i], kStream, "/test.Echo/Hang");
    cluster.rig.sim.run_until_idle();
  };
  watch(0, 30);
  cluster.rig.sim.advance(20'000);
  cluster.start("m1:1");
  cluster.rig.sim.advance(1'500);
  watch(30, 60);
  EXPECT_GT(cluster.started("m1:1"), 0);
  EXPECT_LT(cluster.started("m1:1"), 15);
}

TEST(Balancing, APreferredMemberGetsAllButWhatTheLeaderCarriesOut) {
  Options options;
  options.places.set("http://m2:1", {});
  Cluster cluster(Balancer::kLeastRequest, kMembers, options);
  EXPECT_EQ(reads(cluster, 30), 0);
  EXPECT_EQ(cluster.ranges["m2:1"], 30);
  for (int i = 0; i < 20; ++i) ASSERT_EQ(cluster.put_once(), StatusCode::kOk);
  EXPECT_EQ(cluster.puts["m1:1"], 20);

  cluster.stop("m2:1");
  cluster.rig.sim.advance(10);
  EXPECT_EQ(reads(cluster, 30), 0);
  EXPECT_EQ(cluster.ranges["m1:1"] + cluster.ranges["m3:1"], 30);
  cluster.rig.hosts.at("m2:1")->listen();
  cluster.rig.sim.advance(2'500);
  EXPECT_EQ(reads(cluster, 30), 0);
  EXPECT_EQ(cluster.ranges["m2:1"], 60);
}

TEST(Balancing, AHeavyClientsCallsBeyondTheLimitAreRefusedAtOnce) {
  Options options;
  options.max_calls = 2;
  Cluster cluster(Balancer::kLeastRequest, kMembers, options);
  std::array<Recorder, 6> calls;
  for (Recorder& call : calls) cluster.begin_put(call, "heavy");

  Recorder refused;
  cluster.begin_put(refused, "heavy");
  EXPECT_EQ(refused.status(),
            "ResourceExhausted: gatehouse-proxy: too many requests: every member has the 2 under "
            "way that --max-requests-per-member allows");
  EXPECT_EQ(refused.result->executed, rpc::Executed::kNo);

  Recorder light;
  cluster.begin_put(light, "light");
  light.call->half_close();
  EXPECT_EQ(cluster.range_once(), StatusCode::kOk) << "the proxy's own calls pass";
  EXPECT_EQ(light.status(), "OK");
  Recorder watch;
  cluster.begin(watch, kStream, "/test.Echo/Chat");
  watch.call->send("x");
  cluster.rig.sim.run_until_idle();
  EXPECT_EQ(watch.messages.size(), 1u) << "a watch is no call";

  calls[0].call.reset();
  cluster.begin_put(calls[0], "heavy");  // one that is given up makes room
  for (Recorder& call : calls) call.call->half_close();
  cluster.rig.sim.run_until_idle();
  for (const Recorder& call : calls) EXPECT_EQ(call.status(), "OK");
  for (const std::string& member : kMembers) EXPECT_GE(cluster.puts[member], 2) << member;
  EXPECT_EQ(cluster.metrics.requests_refused.value(), 1u);
}

}  // namespace
}  // namespace gatehouse::upstream
