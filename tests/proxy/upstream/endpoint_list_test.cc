#include "proxy/upstream/endpoint_list.h"

#include <gtest/gtest.h>

#include <array>
#include <string>
#include <vector>

#include "etcd/history_metadata.h"

namespace gatehouse::upstream {
namespace {

using Trust = EndpointList::Trust;

Identity server(uint64_t cluster_id, uint64_t member_id, uint64_t dialed_ms, uint64_t history = 0) {
  Identity identity{.member_id = member_id, .dialed_ms = dialed_ms};
  identity.history.update({{std::string(etcd::kHistoryKey), etcd::encode_history({.id = history})},
                           {std::string(etcd::kHasLeaderKey), "true"}},
                          dialed_ms);
  identity.history.set_cluster_id(cluster_id);
  return identity;
}

struct OneName : ::testing::Test {
  OneName() { list.set_names({"name"}, now_ms); }

  void resolve(Result<std::vector<std::string>> ips) {
    list.on_lookup("name", std::move(ips), now_ms);
    list.settle(now_ms);
  }
  void resolve_to(std::vector<std::string> ips) { resolve(std::move(ips)); }
  void report(const std::string& ip, const Identity& identity) {
    list.on_report({"name", ip}, identity, now_ms);
    list.settle(now_ms);
  }
  std::string counted() const {
    std::string text;
    for (const EndpointList::Row& row : list.find("name")->rows) {
      if (!row.spare) text += row.ip + " ";
    }
    return text;
  }

  uint64_t now_ms = 10'000;
  EndpointList list;
};

TEST_F(OneName, StandsForAsManyMembersAsOneFamilyHasAddresses) {
  resolve_to({"::a", "::b", "::c", "a", "b", "c"});
  EXPECT_EQ(counted(), "::a ::b ::c ");
  report("a", server(1, 1, now_ms));
  report("::a", server(1, 1, now_ms));
  report("::b", server(1, 2, now_ms));
  report("b", server(1, 2, now_ms));
  report("c", server(1, 3, now_ms));
  EXPECT_EQ(counted(), "::a ::b c ");
}

TEST_F(OneName, CountsDifferentMembersOfBothFamilies) {
  resolve_to({"::a", "b"});
  report("::a", server(1, 1, now_ms));
  report("b", server(1, 2, now_ms));
  EXPECT_EQ(counted(), "::a b ");
}

TEST_F(OneName, GivesADualStackStrangerOneVote) {
  resolve_to({"::a", "::b", "a", "b"});
  report("a", server(1, 1, now_ms));
  report("b", server(1, 2, now_ms));
  list.on_lost({"name", "b"}, server(1, 2, now_ms), now_ms);
  list.on_lost({"name", "a"}, server(1, 1, now_ms), now_ms);
  report("a", server(2, 1, now_ms + 1));
  report("::a", server(2, 1, now_ms + 1));
  EXPECT_EQ(list.choice().cluster_id(), 1U);
}

TEST_F(OneName, KeepsItsAddressesWhenALongAnswerRotates) {
  std::vector<std::string> ips(100);
  for (size_t i = 0; i < ips.size(); ++i) ips[i] = std::to_string(i);
  resolve_to(ips);
  const std::string first = counted();
  EXPECT_EQ(list.find("name")->rows.size(), EndpointList::kMaxAddressesPerName);
  resolve_to({ips.rbegin(), ips.rend()});
  EXPECT_EQ(counted(), first);
}

TEST_F(OneName, AnAddressKeepsItsClusterWhileAnyLoopIsConnectedToIt) {
  const EndpointId id{"name", "a"};
  resolve_to({"a"});
  std::array<Identity, 3> loops;
  const auto connect = [&](Identity& loop, uint64_t cluster_id) {
    loop = server(cluster_id, 1, ++now_ms);
    loop.reporter = &loop;
    report("a", loop);
  };
  for (Identity& loop : loops) connect(loop, 1);
  for (Identity& loop : loops) {
    EXPECT_EQ(list.choice().cluster_id(), 1U);
    EXPECT_EQ(list.trust(id, server(2, 1, now_ms)), Trust::kContradicted);
    list.on_lost(id, loop, now_ms);
    connect(loop, 2);
  }
  EXPECT_EQ(list.choice().cluster_id(), 1U);
  list.choose_again(now_ms);
  list.settle(now_ms);
  EXPECT_EQ(list.choice().cluster_id(), 2U);
}

TEST_F(OneName, EtcdAndGatehouseOfOneClusterMayShareAnAddress) {
  resolve_to({"a"});
  for (const uint64_t history : {7U, 0U, 7U}) {
    const Identity member = server(1, history, ++now_ms, history);
    EXPECT_NE(list.trust({"name", "a"}, member), Trust::kContradicted);
    report("a", member);
  }
}

TEST_F(OneName, KeepsAFormerAddressOnlyIfItsConnectionIsOlderThanTheLastLookup) {
  resolve_to({"a", "b"});
  report("a", server(1, 1, now_ms));
  now_ms += 5000;
  report("b", server(1, 2, now_ms));
  resolve_to({"c"});
  EXPECT_EQ(counted(), "a c ");
}

TEST_F(OneName, KeepsTheMembersBehindALoadBalancerApart) {
  resolve_to({"a"});
  report("a", server(1, 1, now_ms));
  list.health_of({"name", "a"}, server(1, 1, now_ms), now_ms)->corrupt = true;
  EXPECT_FALSE(list.health_of({"name", "a"}, server(1, 2, now_ms), now_ms)->corrupt);
  EXPECT_TRUE(list.health_of({"name", "a"}, server(1, 1, now_ms), now_ms)->corrupt);
}

TEST(EndpointList, TrustsAnAddressOnlyWithProof) {
  struct Case {
    const char* what;
    uint64_t known_history, cluster_id, history, lookup_age_ms;
    bool certified, lookup_fails;
    Trust trust;
  };
  const std::vector<Case> cases = {
      {"the same history", 7, 1, 7, 5000, false, true, Trust::kAccept},
      {"another history", 7, 1, 8, 1, false, false, Trust::kAwaitLookup},
      {"another history after a lookup", 7, 1, 8, 0, false, false, Trust::kAccept},
      {"another history without DNS", 7, 1, 8, 5000, false, true, Trust::kRefuse},
      {"etcd after a recent lookup", 0, 1, 0, 90, false, false, Trust::kAccept},
      {"etcd after an old lookup", 0, 1, 0, 5000, false, false, Trust::kAwaitLookup},
      {"etcd without DNS", 0, 1, 0, 5000, false, true, Trust::kRefuse},
      {"etcd with a certificate", 0, 1, 0, 5000, true, true, Trust::kAccept},
      {"another etcd with a certificate", 0, 2, 0, 90, true, false, Trust::kAwaitLookup},
  };
  for (const Case& each : cases) {
    EndpointList list;
    list.set_names({"name"}, 1);
    list.on_lookup("name", std::vector<std::string>{"a"}, 1);
    list.on_report({"name", "a"}, server(1, 1, 1, each.known_history), 1);
    list.on_lost({"name", "a"}, server(1, 1, 1, each.known_history), 1);
    if (each.lookup_fails) list.on_lookup("name", unavailable("no answer"), 2);
    list.settle(2);
    Identity found = server(each.cluster_id, 1, 1 + each.lookup_age_ms, each.history);
    found.certified = each.certified;
    EXPECT_EQ(list.trust({"name", "a"}, found), each.trust) << each.what;
  }
}

TEST(Health, IgnoresAFailureThatALaterProbeHasOvertaken) {
  Health health;
  health.on_probe({.sent_ms = 200, .took_us = 1000}, 201);
  health.on_probe({.sent_ms = 100, .trouble = "no answer"}, 2100);
  EXPECT_EQ(health.trouble, "");
  health.on_probe({.sent_ms = 300, .trouble = "no answer"}, 2300);
  EXPECT_EQ(health.trouble, "no answer");
}

TEST(Health, RanksAMemberLowerUntilItHasRecovered) {
  const Link link{.state = rpc::ChannelState::kReady, .admitted = true, .probed = true};
  Health health;
  health.set_impairment(/*is_lagging=*/true, /*is_stalled=*/false, 100);
  EXPECT_EQ(rank_of(link, health, 100), Rank::kImpaired);
  health.set_impairment(/*is_lagging=*/false, /*is_stalled=*/false, 200);
  EXPECT_EQ(rank_of(link, health, 199 + Health::kRecoveryMs), Rank::kRecovering);
  EXPECT_EQ(rank_of(link, health, 200 + Health::kRecoveryMs), Rank::kServing);
}

}  // namespace
}  // namespace gatehouse::upstream
