// Endpoints whose addresses lead to another server than before.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>

#include "etcd/history.h"
#include "etcd/history_metadata.h"
#include "proxy/upstream/endpoint.h"
#include "tests/proxy/upstream/cluster.h"
#include "tests/proxy/upstream/fake_names.h"

namespace gatehouse::upstream::testing {
namespace {

struct WrongServer : ::testing::Test {
  using Origin = etcd::History::Origin;
  static constexpr const char* kOther = "x1:1";  // has the member ID of m1
  static constexpr const char* kNobody = "nobody:1";

  WrongServer() {
    cluster.start(kOther);
    for (const std::string& member : kMembers) {
      cluster.cluster_ids[member] = 0xA;
      dns.records[member] = {ip_of(member)};
    }
    dns.records[kOther] = {ip_of(kOther)};
    cluster.cluster_ids[kOther] = 0xB;
  }
  ~WrongServer() override { cluster.upstream.reset(); }

  static std::string ip_of(const std::string& server) {
    return server.substr(0, server.rfind(':'));
  }

  // Without this, all servers behave as etcd.
  void set_histories(Origin others_origin,
                     std::vector<etcd::History::Ancestor> others_ancestors = {}) {
    const auto metadata = [](const etcd::History& history) -> rpc::Metadata {
      return {{std::string(etcd::kHistoryKey), etcd::encode_history(history)},
              {std::string(etcd::kHasLeaderKey), "true"}};
    };
    for (const std::string& member : kMembers) {
      cluster.status_metadata[member] = metadata({1, 0, Origin::kRestored, {{3, 1}}});
    }
    cluster.status_metadata[kOther] = metadata({2, 0, others_origin, std::move(others_ancestors)});
  }

  void start_proxy(const std::vector<std::string>& endpoints = kMembers) {
    Options options = cluster.upstream->options();
    options.endpoints = endpoints;
    options.name_dialer_for = [this](const std::string&) { return &dns; };
    cluster.upstream.reset();
    cluster.connect(options);
    cluster.rig.sim.advance(500);
  }

  // Gives the addresses of m1, m2, ... to these servers. Connections to kOther are not reset.
  void route(const std::vector<std::string>& servers) {
    for (size_t i = 0; i < servers.size(); ++i) {
      dns.owners[ip_of(kMembers[i])] = servers[i];
      cluster.rig.network.reset_all(kMembers[i]);
    }
  }

  // Makes the endpoint m1 a name for these servers, and the other members unreachable.
  void list(const std::vector<std::string>& servers) {
    dns.records["m1:1"].clear();
    for (const std::string& member : kMembers) dns.owners[ip_of(member)] = kNobody;
    for (const std::string& server : servers) {
      dns.records["m1:1"].push_back(ip_of(server));
      dns.owners.erase(ip_of(server));
    }
    for (const std::string& member : kMembers) cluster.rig.network.reset_all(member);
  }

  // Writes for six seconds, and returns the servers that received a write.
  std::string written() {
    cluster.puts.clear();
    for (int i = 0; i < 120; ++i) {
      cluster.put_once();
      cluster.rig.sim.advance(50);
    }
    std::string servers;
    for (const auto& [server, count] : cluster.puts) servers += server.substr(0, 2);
    return servers;
  }

  void expect_to_stay_and_return(const std::vector<std::string>& servers) {
    start_proxy();
    const uint64_t number = cluster.upstream->last_connection();
    route(servers);
    EXPECT_EQ(written(), "");
    EXPECT_EQ(cluster.ranges[kOther], 0);
    EXPECT_EQ(cluster.upstream->last_connection(), number) << "mirrors must not be disturbed";
    route({"m1:1", kNobody, kNobody});
    EXPECT_EQ(written(), "m1");
    EXPECT_EQ(cluster.rig.network.open_connections(kOther), 0U);
  }

  void expect_to_follow(const std::vector<std::string>& servers) {
    start_proxy();
    route(servers);
    EXPECT_EQ(written(), "x1");
  }

  // Nothing is written until the operator lets the proxy choose again.
  void expect_to_follow_on_request() {
    EXPECT_EQ(written(), "");
    cluster.upstream->choose_again();
    EXPECT_EQ(written(), "x1");
  }

  Cluster cluster;
  FakeNames dns{cluster.rig.sim, cluster.dialer};
};

TEST_F(WrongServer, AnotherEtcdClusterIsNotUsed) {
  expect_to_stay_and_return({kOther, kNobody, kNobody});
}

TEST_F(WrongServer, EtcdDoesNotStandInForGatehouse) {
  set_histories(Origin::kFounded);
  cluster.status_metadata.erase(kOther);
  expect_to_stay_and_return({kOther, kNobody, kNobody});
}

TEST_F(WrongServer, GatehouseDoesNotStandInForEtcd) {
  set_histories(Origin::kFounded);
  for (const std::string& member : kMembers) cluster.status_metadata.erase(member);
  expect_to_stay_and_return({kOther, kOther, kNobody});
}

TEST_F(WrongServer, ARestoreOfOtherDataIsNotUsedDespiteTheSameClusterId) {
  set_histories(Origin::kRestored, {{9, 1}});
  cluster.cluster_ids[kOther] = 0xA;
  expect_to_stay_and_return({kOther, kOther, kNobody});
}

TEST_F(WrongServer, ARestoreOfUnknownDataIsNotUsedAtAMinority) {
  set_histories(Origin::kRestored, {{0, 1}});
  cluster.cluster_ids[kOther] = 0xA;
  expect_to_stay_and_return({kOther, kNobody, kNobody});
}

TEST_F(WrongServer, ARestoreOfUnknownDataIsFollowedAtAMajorityWithTheSameClusterId) {
  set_histories(Origin::kAdopted);
  cluster.cluster_ids[kOther] = 0xA;
  expect_to_follow({kOther, kOther, kNobody});
}

TEST_F(WrongServer, AClusterThatWasTakenOverFromEtcdIsNoRestore) {
  set_histories(Origin::kAdopted);
  expect_to_stay_and_return({kOther, kOther, kOther});
}

TEST_F(WrongServer, AClusterThatServedBesideOursIsNoRestore) {
  set_histories(Origin::kAdopted);
  cluster.cluster_ids[kOther] = 0xA;
  start_proxy();
  route({kOther, kOther});
  EXPECT_EQ(written(), "m3");
  route({kOther, kOther, kNobody});
  EXPECT_EQ(written(), "");
}

TEST_F(WrongServer, EtcdWithAnotherClusterIdIsFollowedOnRequestOnceTheFormerMembersAreGone) {
  start_proxy();
  route({kOther, kOther});
  EXPECT_EQ(written(), "m3");
  cluster.upstream->choose_again();
  EXPECT_EQ(written(), "m3");
  route({kOther, kOther, kNobody});
  expect_to_follow_on_request();
}

TEST_F(WrongServer, ASecondRestoreOfTheSameBackupIsFollowed) {
  set_histories(Origin::kRestored, {{3, 1}});
  expect_to_follow({kOther, kNobody, kNobody});
}

TEST_F(WrongServer, AMemberForcedWithoutItsHistoryIsFollowed) {
  set_histories(Origin::kForced, {{0, 1}});
  cluster.cluster_ids[kOther] = 0xA;
  expect_to_follow({kOther, kNobody, kNobody});
}

TEST_F(WrongServer, AReplacedClusterIsFollowedOnlyOnRequest) {
  set_histories(Origin::kFounded);
  start_proxy();
  route({kOther, kOther, kOther});
  EXPECT_EQ(written(), "");
  Recorder refused;
  cluster.unary(refused, kWrite);
  for (const char* part : {"history 0000000000000001", "history 0000000000000002", "restart"}) {
    EXPECT_NE(refused.status().find(part), std::string::npos) << refused.status();
  }
  expect_to_follow_on_request();
  route({"m1:1", "m2:1", "m3:1"});
  cluster.rig.network.reset_all(kOther);
  EXPECT_EQ(written(), "") << "the request was for one change";
}

TEST_F(WrongServer, ARequestWithoutAnotherClusterIsNotRemembered) {
  start_proxy();
  cluster.upstream->choose_again();
  route({kNobody, kNobody, kNobody});
  EXPECT_EQ(written(), "");
  cluster.upstream->choose_again();
  route({kOther, kOther, kOther});
  EXPECT_EQ(written(), "");
}

TEST_F(WrongServer, ARequestIsEnoughForAMinorityOfTheEndpoints) {
  start_proxy();
  route({kOther, kNobody, kNobody});
  expect_to_follow_on_request();
}

TEST_F(WrongServer, AFoundingIsNotUsedBeforeItHasItsHistory) {
  set_histories(Origin::kFounded);
  cluster.cluster_ids[kOther] = 0xA;
  cluster.status_metadata[kOther].front().second = etcd::encode_history({0, 0, Origin::kFounded});
  expect_to_stay_and_return({kOther, kOther, kOther});
}

TEST_F(WrongServer, NewEndpointsAreFollowed) {
  start_proxy();
  cluster.upstream->set_endpoints({kOther});
  cluster.upstream->choose_again();
  EXPECT_EQ(written(), "x1");
}

TEST_F(WrongServer, EndpointsFromTheMemberListDoNotChangeTheCluster) {
  start_proxy();
  cluster.upstream->set_endpoints({kOther});
  EXPECT_EQ(written(), "");
}

TEST_F(WrongServer, AMajorityCorrectsAChoiceMadeDuringAnOutage) {
  route({kOther, kNobody, kNobody});
  start_proxy();
  route({kOther, "m2:1", "m3:1"});
  cluster.rig.sim.advance(3000);
  EXPECT_EQ(written(), "m2m3");
}

TEST_F(WrongServer, AMajorityDoesNotTakeClientsFromTheClusterThatHasServedThem) {
  for (const bool gatehouse : {false, true}) {
    if (gatehouse) set_histories(Origin::kRestored, {{9, 1}});
    route({"m1:1", kNobody, kNobody});
    cluster.rig.network.reset_all(kOther);
    start_proxy();
    EXPECT_EQ(written(), "m1");
    route({"m1:1", kOther, kOther});
    cluster.rig.sim.advance(3000);
    EXPECT_EQ(cluster.puts[kOther], 0);
    expect_to_follow_on_request();
  }
}

TEST_F(WrongServer, ATieAtTheStartUsesNeitherCluster) {
  route({kOther, "m2:1", kNobody});
  start_proxy();
  EXPECT_EQ(written(), "");
  route({"m1:1"});
  EXPECT_NE(written(), "");
  EXPECT_EQ(cluster.puts[kOther], 0);
}

TEST_F(WrongServer, ARememberedAddressIsUsedOnlyForTheSameHistory) {
  set_histories(Origin::kFounded);
  cluster.cluster_ids[kOther] = 0xA;
  start_proxy({"m1:1"});
  dns.records.erase("m1:1");
  route({kOther});
  EXPECT_EQ(written(), "");
  Recorder refused;
  cluster.unary(refused, kRead);
  EXPECT_NE(refused.status().find("last address now leads to another server"), std::string::npos);
  route({"m1:1"});
  EXPECT_EQ(written(), "m1");
  EXPECT_EQ(cluster.rig.network.open_connections(kOther), 0U);
  route({kOther});
  EXPECT_EQ(written(), "");
  dns.records["m1:1"] = {"m1"};
  cluster.rig.sim.advance(NameLookups::kLongestRetryMs);
  expect_to_follow_on_request();
}

TEST_F(WrongServer, AFormerAddressIsNotUsedWhileASlowLookupRuns) {
  start_proxy({"m1:1"});
  dns.lookup_ms = 3000;
  dns.records["m1:1"] = {"m2"};
  route({kOther});
  EXPECT_EQ(written(), "m2");
}

TEST_F(WrongServer, TheOtherAddressesOfASoleEndpointComeBeforeAnotherCluster) {
  start_proxy({"m1:1"});
  for (int round = 0; round < 12; ++round) {
    list({kOther, "m2:1"});
    EXPECT_EQ(written(), "m2");
  }
  list({kOther});
  expect_to_follow_on_request();
}

TEST_F(WrongServer, UnreachableAddressesOfASoleEndpointOutvoteAnotherCluster) {
  start_proxy({"m1:1"});
  list({kOther, kNobody});
  EXPECT_EQ(written(), "");
  list({kOther, "m2:1"});
  EXPECT_EQ(written(), "m2");
  list({kOther, kNobody});
  EXPECT_EQ(written(), "");
  list({kOther});
  expect_to_follow_on_request();
  list({"m1:1", kNobody});
  cluster.rig.network.reset_all(kOther);
  EXPECT_EQ(written(), "") << "the former cluster is the stranger now";
}

TEST_F(WrongServer, ANewClusterBehindTheNameIsFollowedOnlyOnRequest) {
  set_histories(Origin::kFounded);
  cluster.start("x1b:1");
  cluster.cluster_ids["x1b:1"] = 0xB;
  cluster.status_metadata["x1b:1"] = cluster.status_metadata[kOther];
  start_proxy({"m1:1"});
  dns.records["m1:1"] = {"x1", "x1b", "m1"};
  route({kNobody});
  EXPECT_EQ(written(), "");
  list({kOther, "x1b:1", kNobody});
  expect_to_follow_on_request();
}

TEST_F(WrongServer, ARememberedAddressIsNotUsedForEtcd) {
  cluster.cluster_ids[kOther] = 0xA;
  start_proxy({"m1:1"});
  dns.records.erase("m1:1");
  route({kOther});
  EXPECT_EQ(written(), "");
}

TEST_F(WrongServer, SwappedRememberedAddressesLeadToTheRightMembers) {
  set_histories(Origin::kFounded);
  start_proxy();
  dns.records.clear();
  route({"m2:1", "m1:1"});
  cluster.rig.sim.advance(100);
  EXPECT_EQ(written(), "m1") << "the leader";
}

TEST_F(WrongServer, ASilentConnectionKeepsItsClusterAndServesAgain) {
  start_proxy({"m1:1"});
  dns.owners["m1"] = kOther;
  cluster.rig.network.partition("client", "m1:1");
  Recorder abandoned;
  cluster.unary(abandoned, kWrite, {.deadline_ms = cluster.rig.sim.now_ms() + 1000});
  cluster.rig.sim.advance(10'000);
  EXPECT_GT(cluster.statuses[kOther], 0);
  EXPECT_EQ(cluster.range_once(), StatusCode::kUnavailable);
  cluster.rig.network.heal("client", "m1:1");
  cluster.rig.sim.advance(500);
  EXPECT_EQ(written(), "m1");
  cluster.rig.network.partition("client", "m1:1");
  cluster.rig.sim.advance(Endpoint::kMaxSilenceMs + 5000);
  expect_to_follow_on_request();
}

TEST_F(WrongServer, AdditionalConnectionsAreVerifiedToo) {
  httpio::ServerConnectionOptions narrow;
  narrow.http2.max_concurrent_streams = 2;
  cluster.start("m4:1", narrow);
  cluster.cluster_ids["m4:1"] = 0xA;
  route({"m4:1", kNobody, kNobody});
  start_proxy();
  std::array<Recorder, 7> streams;
  for (Recorder& stream : streams) {
    if (&stream == &streams[3]) route({kOther});
    cluster.begin(stream, kStream, "/test.Echo/Chat");
    stream.call->send("first");
    cluster.rig.sim.advance(10);
  }
  EXPECT_GT(cluster.started("m4:1"), 2);
  EXPECT_GT(cluster.statuses[kOther], 0);
  EXPECT_EQ(cluster.started(kOther), 0);
  cluster.rig.sim.advance(10'000);
  for (const Recorder& stream : streams) EXPECT_FALSE(stream.finished()) << stream.status();
  EXPECT_EQ(cluster.started(kOther), 0);
  route({"m4:1"});
  cluster.rig.sim.advance(10'000);
  EXPECT_EQ(cluster.started("m4:1"), std::ssize(streams));
}

TEST(Kine, IsNamedInsteadOfAMissingLeader) {
  Cluster cluster;
  cluster.start("k0:1");  // its member ID is 0
  cluster.without_leader = "k0:1";
  cluster.upstream->set_endpoints({"k0:1"});
  cluster.rig.sim.advance(3000);
  EXPECT_THAT(cluster.upstream->problems(),
              ::testing::Contains(::testing::HasSubstr("kine is not supported")));
}

}  // namespace
}  // namespace gatehouse::upstream::testing
