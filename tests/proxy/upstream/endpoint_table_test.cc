#include "proxy/upstream/endpoint_table.h"

#include <gtest/gtest.h>

#include <array>

#include "proxy/upstream/endpoint.h"
#include "tests/proxy/upstream/cluster.h"
#include "tests/proxy/upstream/fake_names.h"

namespace gatehouse::upstream::testing {
namespace {

// Eight loops of one process.
class Loops : public ::testing::Test {
 protected:
  static constexpr uint64_t kIntervalMs = 2000;
  static constexpr const char* kName = "members:1";

  Loops() : options_(cluster_.upstream->options()) {
    cluster_.upstream.reset();
    for (const std::string& member : kMembers) cluster_.cluster_ids[member] = 0xA;
  }

  void start() {
    options_.table = &table_;
    for (auto& loop : loops_) {
      options_.first_loop = &loop == &loops_.front();
      cluster_.connect(options_);
      loop.swap(cluster_.upstream);
    }
    cluster_.rig.sim.advance(2 * kIntervalMs + 500);
  }

  void start_with_name(std::vector<std::string> ips) {
    if (!ips.empty()) dns_.records[kName] = std::move(ips);
    options_.endpoints = {kName};
    options_.name_dialer_for = [this](const std::string&) { return &dns_; };
    start();
  }

  void start_other_cluster(const std::vector<std::string>& members) {
    for (const std::string& member : members) {
      cluster_.start(member);
      cluster_.cluster_ids[member] = 0xB;
    }
  }

  // The fixture's helpers then use that loop. A second call undoes it.
  void swap_in(size_t loop) { loops_.at(loop).swap(cluster_.upstream); }

  bool exports(const std::string& line) {
    return cluster_.registry.serialize().find(line) != std::string::npos;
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

  EndpointTable table_;
  Cluster cluster_;
  FakeNames dns_{cluster_.rig.sim, cluster_.dialer};
  Options options_;
  std::array<std::unique_ptr<Upstream>, 8> loops_;
};

TEST_F(Loops, SendsOneProbePerInterval) {
  start();
  cluster_.statuses.clear();
  pass_intervals(10);
  for (const std::string& member : kMembers) EXPECT_EQ(cluster_.statuses[member], 10);
}

TEST_F(Loops, SharesReadProbesWhenStatusIsRefused) {
  start();
  cluster_.refuses_status = true;
  pass_intervals(3);
  cluster_.ranges.clear();
  pass_intervals(10);
  EXPECT_EQ(cluster_.ranges["m1:1"], 10);
}

TEST_F(Loops, EveryLoopServesOnceOneHasReconnected) {
  start();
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

TEST_F(Loops, EveryLoopSeesAnAlarm) {
  start();
  cluster_.errors["m1:1"] = "memberID:1 alarm:NOSPACE ";
  pass_intervals(1);
  for (const auto& loop : loops_) EXPECT_TRUE(loop->alarms().no_space);
}

TEST_F(Loops, EveryLoopSeesAFailureAndTheRecovery) {
  start();
  cluster_.without_leader = "m1:1";
  pass_intervals(1);
  for (const auto& loop : loops_) EXPECT_EQ(loop->preferred_address(), "m2:1");
  cluster_.without_leader.clear();
  pass_intervals(1);
  for (const auto& loop : loops_) EXPECT_EQ(loop->preferred_address(), "m1:1");
}

TEST_F(Loops, AMemberThatFailsOneLoopsCallsIsAvoidedByAll) {
  start();
  cluster_.failing = {"m2:1"};
  swap_in(3);
  for (int i = 0; i < 30; ++i) {
    cluster_.range_once();
    cluster_.rig.sim.advance(1);
  }
  swap_in(3);
  swap_in(5);
  for (int i = 0; i < 30; ++i) EXPECT_EQ(cluster_.range_once(), StatusCode::kOk);
  swap_in(5);
  EXPECT_TRUE(exports("upstream_healthy{endpoint=\"m2:1\"} 0"));
  cluster_.rig.sim.advance(Outlier::kFirstEjectionMs);
  EXPECT_TRUE(exports("upstream_healthy{endpoint=\"m2:1\"} 1"));
}

TEST_F(Loops, ShareTheLimitOfCalls) {
  options_.max_calls = 1;
  start();
  std::array<Recorder, 4> calls;
  for (size_t i = 0; i < calls.size(); ++i) {
    swap_in(i % 3);
    cluster_.begin_put(calls.at(i), "client");
    swap_in(i % 3);
  }
  EXPECT_EQ(calls.back().code(), StatusCode::kResourceExhausted);
  for (Recorder& call : calls) call.call->half_close();
  cluster_.rig.sim.run_until_idle();
  for (const std::string& member : kMembers) EXPECT_EQ(cluster_.puts[member], 1);
  EXPECT_EQ(loops_that_serve(), loops_.size());
}

TEST_F(Loops, FollowNewEndpointsTogether) {
  start();
  loops_.front()->set_endpoints({"m3:1"});
  pass_intervals(1);
  EXPECT_EQ(loops_that_serve(), loops_.size());
  EXPECT_EQ(cluster_.puts["m3:1"], std::ssize(loops_));
  EXPECT_EQ(cluster_.rig.network.open_connections("m1:1"), 0U);
}

TEST_F(Loops, UseEachAddressOfANameAfterOneLookup) {
  start_with_name({"m1", "m2", "m3"});
  pass_intervals(10);
  EXPECT_EQ(dns_.lookups, 1);
  cluster_.rig.network.partition("client", "m1:1");
  pass_intervals(2);
  EXPECT_EQ(loops_that_serve(), loops_.size());
  EXPECT_EQ(cluster_.puts["m1:1"], 0);
  EXPECT_EQ(loops_.back()->preferred_ip(kName), "m2");
  EXPECT_EQ(loops_.back()->endpoints(), std::vector<std::string>{kName});
  EXPECT_TRUE(exports("upstream_healthy{endpoint=\"members:1\"} 1"));
}

TEST_F(Loops, ChangeToAnotherClusterOnlyOnceNoneIsConnectedToTheFormer) {
  start_other_cluster({"x1:1"});
  start_with_name({"m1"});
  Recorder stream;
  swap_in(4);
  cluster_.begin(stream, kStream, "/test.Echo/Chat");
  stream.call->send("first");
  swap_in(4);
  pass_intervals(1);
  // As behind a load balancer, only a new connection reaches the other cluster.
  dns_.owners["m1"] = "x1:1";
  cluster_.connect(options_);
  pass_intervals(30);
  Recorder write;
  cluster_.unary(write, kWrite);
  pass_intervals(1);
  EXPECT_NE(write.status().find("leads to several clusters"), std::string::npos) << write.status();
  EXPECT_EQ(loops_that_serve(), loops_.size());
  EXPECT_EQ(cluster_.puts["x1:1"], 0);
  EXPECT_FALSE(stream.finished());
  cluster_.stop("m1:1");
  pass_intervals(1);
  EXPECT_EQ(loops_that_serve(), 0U);
  loops_.front()->choose_again();
  pass_intervals(1);
  EXPECT_EQ(cluster_.put_once(), StatusCode::kOk);
  EXPECT_EQ(loops_that_serve(), loops_.size());
  EXPECT_EQ(cluster_.puts["x1:1"], 1 + std::ssize(loops_));
  EXPECT_EQ(stream.code(), StatusCode::kUnavailable);
  EXPECT_EQ(cluster_.log.count("the history of the cluster has changed"), 1U);
  cluster_.upstream.reset();
}

TEST_F(Loops, FollowDnsToAnotherClusterOnlyOnceTheFormerMembersAreDisconnected) {
  start_other_cluster({"x1:1", "x2:1"});
  start_with_name({"m1", "m2", "m3"});
  dns_.records[kName] = {"x1", "x2", "x3"};
  cluster_.stop("m3:1");
  pass_intervals(5);
  loops_.front()->choose_again();
  loops_that_serve();
  EXPECT_EQ(cluster_.puts["m1:1"], std::ssize(loops_));
  cluster_.stop("m1:1");
  cluster_.stop("m2:1");
  pass_intervals(1);
  EXPECT_EQ(loops_that_serve(), 0U);
  loops_.front()->choose_again();
  pass_intervals(1);
  loops_that_serve();
  EXPECT_EQ(cluster_.puts["x1:1"], std::ssize(loops_));
}

TEST_F(Loops, FindTheNewAddressesOfANameWhenItsMemberFails) {
  start_with_name({"m2"});
  dns_.records[kName] = {"m1", "m2"};
  cluster_.without_leader = "m2:1";
  pass_intervals(1);
  loops_that_serve();
  EXPECT_EQ(cluster_.puts["m1:1"], std::ssize(loops_));
}

TEST_F(Loops, KeepFormerAddressesUntilTheNewOnesServe) {
  start_with_name({"m1", "m2"});
  dns_.records[kName] = {"m4"};
  cluster_.stop("m2:1");
  pass_intervals(3);
  EXPECT_EQ(loops_that_serve(), loops_.size());
  cluster_.cluster_ids["m4:1"] = 0xA;
  cluster_.start("m4:1");
  pass_intervals(1);
  EXPECT_EQ(loops_that_serve(), loops_.size());
  EXPECT_EQ(cluster_.puts["m4:1"], std::ssize(loops_));
  EXPECT_EQ(cluster_.rig.network.open_connections("m1:1"), 0U);
}

TEST_F(Loops, LeaveAClosedAddressOfTheOtherFamilyAlone) {
  start_with_name({"::1", "m1"});
  dns_.dials.clear();
  pass_intervals(10);
  EXPECT_TRUE(dns_.dials.empty());
  EXPECT_EQ(loops_that_serve(), loops_.size());
  EXPECT_EQ(cluster_.log.count("cannot connect"), 0U);
  cluster_.stop("m1:1");
  pass_intervals(1);
  EXPECT_TRUE(exports("upstream_healthy{endpoint=\"members:1\"} 0"));
}

TEST_F(Loops, CountADualStackMemberOnceAndFailOverToItsOtherAddress) {
  dns_.owners = {{"::a", "m1:1"}, {"::b", "m2:1"}};
  start_with_name({"::a", "::b", "m1", "m2"});
  cluster_.statuses.clear();
  pass_intervals(10);
  EXPECT_EQ(cluster_.statuses["m1:1"], 10);
  EXPECT_EQ(cluster_.rig.network.open_connections("m1:1"), loops_.size());
  for (const char* closed : {"::a", "m1"}) {
    dns_.owners = {{"::a", "m1:1"}, {"::b", "m2:1"}};
    dns_.owners[closed] = "nobody:1";
    cluster_.rig.network.reset_all("m1:1");
    pass_intervals(2);
    cluster_.puts.clear();
    loops_that_serve();
    EXPECT_EQ(cluster_.puts["m1:1"], std::ssize(loops_)) << closed;
  }
}

TEST_F(Loops, BackOffWhileANameDoesNotExist) {
  start_with_name({});
  pass_intervals(10);
  dns_.lookups = 0;
  cluster_.rig.sim.advance(10 * NameLookups::kLongestRetryMs);
  EXPECT_EQ(dns_.lookups, 10);
  Recorder call;
  swap_in(2);
  cluster_.unary(call, kRead);
  swap_in(2);
  EXPECT_NE(call.status().find("no such host"), std::string::npos) << call.status();
  dns_.records[kName] = {"m1"};
  cluster_.rig.sim.advance(NameLookups::kLongestRetryMs + 100);
  EXPECT_EQ(loops_that_serve(), loops_.size());
}

TEST_F(Loops, ReconnectPromptlyWhenANameReturnsWithItsMember) {
  start_with_name({"m1"});
  dns_.records.clear();
  cluster_.stop("m1:1");
  cluster_.rig.sim.advance(16'000);
  dns_.records[kName] = {"m2"};
  cluster_.rig.sim.advance(NameLookups::kPauseMs + 100);
  EXPECT_EQ(loops_that_serve(), loops_.size());
}

TEST_F(Loops, TryASpareBeforeACorruptMember) {
  dns_.owners["::2"] = "nobody:1";
  start_with_name({"m1", "::2"});
  cluster_.errors["m1:1"] = "memberID:1 alarm:CORRUPT";
  pass_intervals(1);
  EXPECT_EQ(loops_that_serve(), loops_.size()) << "it is all there is";
  dns_.owners["::2"] = "m2:1";
  pass_intervals(1);
  loops_that_serve();
  EXPECT_EQ(cluster_.puts["m2:1"], std::ssize(loops_));
}

TEST_F(Loops, FindAVoterThatJoinsALearnersName) {
  cluster_.learners = {"m2:1"};
  start_with_name({"m2"});
  dns_.records[kName] = {"m1", "m2"};
  pass_intervals(1);
  EXPECT_EQ(loops_that_serve(), loops_.size());
}

TEST_F(Loops, CallsWaitForASlowFirstLookup) {
  dns_.lookup_ms = 2 * kIntervalMs + 800;
  start_with_name({"m1", "m2", "m3"});
  std::array<Recorder, 50> calls;
  swap_in(1);
  for (Recorder& call : calls) cluster_.unary(call, kWrite);
  swap_in(1);
  cluster_.rig.sim.advance(400);
  for (const Recorder& call : calls) EXPECT_EQ(call.status(), "OK");
}

TEST_F(Loops, RareProbesDoNotDelayTheEscapeOfAStream) {
  options_.probe_interval_ms = 60'000;
  start();
  Recorder stream;
  swap_in(6);
  cluster_.begin(stream, kStream, "/test.Echo/Chat");
  stream.call->send("first");
  swap_in(6);
  pass_intervals(3);
  for (const std::string& member : kMembers) {
    if (cluster_.started(member) == 1) cluster_.rig.network.partition("client", member);
  }
  cluster_.rig.sim.advance(Endpoint::kStreamProbeMs + options_.probe_timeout_ms + 100);
  EXPECT_EQ(stream.code(), StatusCode::kUnavailable);
}

TEST_F(Loops, AnUnansweredReadLeavesADeadConnectionToASoleEndpoint) {
  options_.probe_interval_ms = 60'000;
  options_.endpoints = {"m1:1"};
  start();
  cluster_.rig.network.partition("client", "m1:1");
  Recorder call;
  swap_in(6);
  cluster_.unary(call, kRead);
  swap_in(6);
  cluster_.rig.sim.advance(options_.probe_timeout_ms + 400);
  EXPECT_EQ(call.code(), StatusCode::kUnavailable);
}

TEST_F(Loops, AWriteWaitsForASilentConnectionWhateverTheOutageWait) {
  for (const uint64_t wait_ms : {0U, 3'600'000U}) {
    options_.outage_wait_ms = wait_ms;
    start();
    cluster_.rig.network.partition("client", "m1:1");
    Recorder put;
    swap_in(6);
    cluster_.begin(put, kWrite, "/etcdserverpb.KV/Put");
    swap_in(6);
    cluster_.rig.sim.advance(Endpoint::kMaxSilenceMs);
    EXPECT_FALSE(put.finished()) << put.status();
    cluster_.rig.sim.advance(1000);
    EXPECT_EQ(put.code(), StatusCode::kUnavailable);
    cluster_.rig.network.heal("client", "m1:1");
    pass_intervals(10);
  }
}

TEST_F(Loops, AWriteWaitsAsLongAsNewCallsDoWhileAllMembersAreSilent) {
  options_.outage_wait_ms = 3'600'000;
  start();
  for (const std::string& member : kMembers) cluster_.rig.network.partition("client", member);
  Recorder put;
  swap_in(6);
  cluster_.begin(put, kWrite, "/etcdserverpb.KV/Put");
  swap_in(6);
  cluster_.rig.sim.advance(100'000);
  EXPECT_FALSE(put.finished()) << put.status();
  cluster_.rig.network.heal("client", "m2:1");
  cluster_.rig.sim.advance(2 * Endpoint::kMaxSilenceMs);
  EXPECT_EQ(put.code(), StatusCode::kUnavailable);
}

}  // namespace
}  // namespace gatehouse::upstream::testing
