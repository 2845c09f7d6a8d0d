#include "member/autopilot/join_policy.h"

#include <gtest/gtest.h>

namespace gatehouse::autopilot {
namespace {

// The founder "a" of the cluster a, b, c. Both peers are silent.
class JoinPolicyTest : public testing::Test {
 protected:
  using Step = JoinStep::Kind;
  using Peer = PeerView::Kind;

  static void run(PeerView& peer, bool knows_a_has_served) {
    peer.kind = Peer::kMember;
    peer.cluster_id = 9;
    peer.managed = true;
    peer.members = {{1, {"a"}}, {2, {"b"}}, {3, {"c"}}};
    if (knows_a_has_served) peer.members[0].client_urls = {"client"};
  }
  Step next() const { return next_step(state_).kind; }

  JoinState state_{.own_urls = {"a"}, .founder = true, .listened = true, .peers = {{"b"}, {"c"}}};
  PeerView& b_ = state_.peers[0];
  PeerView& c_ = state_.peers[1];
};

TEST_F(JoinPolicyTest, FoundsOnlyIfEveryoneIsBlank) {
  b_.kind = Peer::kBlank;
  EXPECT_EQ(next(), Step::kWait);
  c_.kind = Peer::kLost;
  EXPECT_EQ(next(), Step::kWait);
  run(c_, true);
  EXPECT_EQ(next(), Step::kWait);
  c_ = {.url = "c", .kind = Peer::kBlank};
  EXPECT_EQ(next(), Step::kFound);
  state_.listened = false;
  EXPECT_EQ(next(), Step::kWait);
}

TEST_F(JoinPolicyTest, OneOutdatedWitnessDoesNotProveAnIdUnused) {
  run(b_, false);
  EXPECT_EQ(next(), Step::kWait);
  run(c_, true);
  EXPECT_EQ(next(), Step::kWait);
  run(c_, false);
  EXPECT_EQ(next(), Step::kAdopt);
  state_.damaged = true;
  EXPECT_EQ(next(), Step::kWait);
}

TEST_F(JoinPolicyTest, AVoteForFoundersWithoutAMajorityHelpsToFound) {
  const auto helps = [this] { return helps_to_found(state_, next_step(state_)); };
  EXPECT_FALSE(helps());
  b_.kind = c_.kind = Peer::kBlank;
  EXPECT_TRUE(helps());
  run(b_, false);
  state_.initial_cluster_id = b_.cluster_id;
  b_.history.emplace().record.blank = true;
  ASSERT_EQ(next(), Step::kAdopt);
  EXPECT_TRUE(helps());
  b_.confirmed = true;
  EXPECT_FALSE(helps());
  b_.confirmed = b_.history->record.blank = false;
  ASSERT_EQ(next(), Step::kAdopt);
  EXPECT_FALSE(helps());
}

// Otherwise a new cluster of five could stop at two members.
TEST_F(JoinPolicyTest, AFounderWithAnEmptyLogHidesNothing) {
  run(b_, false);
  run(c_, false);
  c_.members.clear();
  EXPECT_EQ(next(), Step::kWait);
  c_.empty_log = true;
  EXPECT_EQ(next(), Step::kAdopt);
}

TEST_F(JoinPolicyTest, ReplacesItsFormerSelf) {
  state_.damaged = true;
  run(b_, true);
  b_.confirmed = true;
  EXPECT_EQ(next(), Step::kReplace);
  state_.replaces = 1;
  b_.members.erase(b_.members.begin());
  EXPECT_EQ(next(), Step::kApply);
  b_.members.push_back({4, {"a"}, true});
  EXPECT_EQ(next(), Step::kAdopt);
}

TEST_F(JoinPolicyTest, ARemovedMemberReturnsOnlyEmptyAndWithJoin) {
  run(b_, true);
  b_.confirmed = true;
  b_.members.erase(b_.members.begin());
  EXPECT_EQ(next(), Step::kGiveUp);
  state_.may_join = true;
  EXPECT_EQ(next(), Step::kApply);
  state_.damaged = true;
  EXPECT_EQ(next(), Step::kGiveUp);
  state_.damaged = false;
  state_.removed = 1;
  EXPECT_EQ(next(), Step::kGiveUp);
}

TEST_F(JoinPolicyTest, AReplacedMemberReturnsIfItsHistoryIsConfirmed) {
  state_.removed = 1;
  state_.intact = true;
  EXPECT_EQ(next(), Step::kWait);
  run(b_, true);
  b_.confirmed = true;
  b_.members.erase(b_.members.begin());
  state_.initial_cluster_id = b_.cluster_id;
  b_.history.emplace().record.history.id = 7;
  EXPECT_EQ(next(), Step::kGiveUp);
  b_.history->record.replaced = {1};
  EXPECT_EQ(next(), Step::kKeepData);
  state_.data.record.history.id = 7;
  EXPECT_EQ(next(), Step::kApply);
}

TEST_F(JoinPolicyTest, KeepsEvenDamagedDataOfAnotherHistory) {
  state_.damaged = true;
  run(b_, true);
  b_.confirmed = true;
  state_.initial_cluster_id = b_.cluster_id;
  b_.history.emplace().record.history.id = 7;
  EXPECT_EQ(next(), Step::kReplace);
  state_.data.record.history.id = 8;
  EXPECT_EQ(next(), Step::kKeepData);
}

TEST_F(JoinPolicyTest, DoesNotJoinAForcedMemberBesideAClusterThatOutlivedIt) {
  state_.may_join = true;
  run(b_, true);
  run(c_, true);
  state_.initial_cluster_id = b_.cluster_id;
  b_.confirmed = true;
  b_.members = {{2, {"b"}}};
  membership::HistoryReport& original = c_.history.emplace();
  original.record.history.id = 7;
  etcd::History& forced = b_.history.emplace().record.history;
  forced = {.id = 8, .origin = etcd::History::Origin::kForced, .ancestors = {{7}}};
  EXPECT_EQ(next(), Step::kApply);
  original.continued_beside = {8};
  EXPECT_EQ(next(), Step::kWait);
  forced = {.id = 9, .origin = etcd::History::Origin::kForced, .ancestors = {{8}, {7}}};
  EXPECT_EQ(next(), Step::kWait);
  c_ = {.url = "c"};
  EXPECT_EQ(next(), Step::kApply);
}

TEST_F(JoinPolicyTest, IgnoresAClusterThatKnowsTheAddressByAnotherName) {
  run(b_, true);
  b_.confirmed = true;
  b_.learned_from = c_.learned_from = b_.cluster_id;
  b_.members[0].name = state_.name = "m1";
  drop_strangers(state_);
  EXPECT_EQ(next(), Step::kReplace);
  state_.name = "other";
  drop_strangers(state_);
  EXPECT_EQ(next(), Step::kFound);
}

TEST_F(JoinPolicyTest, ARestoredClusterWithAnotherTokenStopsASoleFounderButIsNotJoined) {
  run(b_, true);
  b_.confirmed = true;
  b_.learned_from = c_.learned_from = b_.cluster_id;
  b_.members[0].name = state_.name = "m1";
  b_.history.emplace().record.history.origin = etcd::History::Origin::kRestored;
  state_.token = "staging";
  state_.only_founds = true;
  drop_strangers(state_);
  EXPECT_NE(next(), Step::kFound);
  state_.only_founds = false;
  drop_strangers(state_);
  EXPECT_EQ(next(), Step::kFound);
}

TEST_F(JoinPolicyTest, ASoleFounderNeitherJoinsNorFoundsOnceItWasListed) {
  run(b_, false);
  b_.confirmed = true;
  ASSERT_EQ(next(), Step::kAdopt);
  state_.only_founds = true;
  EXPECT_EQ(next(), Step::kWait);
  state_.peers.clear();
  EXPECT_EQ(next(), Step::kFound);
  state_.was_listed = true;
  state_.last_reason = "b lists it";
  EXPECT_EQ(next(), Step::kWait);
  EXPECT_EQ(next_step(state_).reason, "b lists it");
}

TEST_F(JoinPolicyTest, DoesNotChooseBetweenClusters) {
  run(b_, true);
  run(c_, true);
  b_.confirmed = true;
  c_.cluster_id = 8;
  EXPECT_EQ(next(), Step::kWait);
}

}  // namespace
}  // namespace gatehouse::autopilot
