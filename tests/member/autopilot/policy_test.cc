#include "member/autopilot/policy.h"

#include <gtest/gtest.h>

namespace gatehouse::autopilot {
namespace {

// Three healthy voters; m1 leads.
class PolicyTest : public testing::Test {
 protected:
  PolicyTest() {
    state_.leader = 1;
    state_.settled_index = 100;
    for (uint64_t id = 1; id <= 3; ++id) add(id);
  }

  MemberState& add(uint64_t id, bool learner = false) {
    const std::string name = "m" + std::to_string(state_.members.size() + 1);
    MemberState& added = state_.members.emplace_back();
    added.member = {id, {"http://" + name}, learner, name, {}};
    added.connected = true;
    added.hash = StoreHash{7, 0, 1};
    autopilotpb::MemberReport& out = added.report.emplace();
    out.set_working(true);
    out.set_applied_index(100);
    out.set_quota_bytes(1000 * kMiB);
    out.set_free_bytes(10'000 * kMiB);
    out.set_reserve_bytes(128 * kMiB);
    out.set_since_defragment_ms(UINT64_MAX);
    resize(state_.members.size(), 10, 10);
    return added;
  }
  MemberState& m(size_t number) { return state_.members[number - 1]; }
  void resize(size_t number, uint64_t size_mib, uint64_t in_use_mib) {
    m(number).report->set_database_bytes(size_mib * kMiB);
    m(number).report->set_in_use_bytes(in_use_mib * kMiB);
  }
  void stop(size_t number) { m(number) = {m(number).member}; }
  void make_etcd(size_t number) {
    m(number).report.reset();
    m(number).unmanaged = true;
  }
  autopilotpb::Candidate& candidate(const std::string& name, uint64_t replaces = 0) {
    autopilotpb::Candidate& added = state_.candidates.emplace_back();
    added.add_peer_urls("http://" + name);
    added.set_replaces(replaces);
    added.set_usable_bytes(2000 * kMiB);
    return added;
  }
  void count_replacement(uint64_t id) {
    state_.control = with_replacement(state_.control, id, "m" + std::to_string(id), 0);
    for (MemberState& each : state_.members) {
      if (each.report) *each.report->mutable_control() = state_.control;
    }
  }
  void fill(size_t number, uint64_t free_mib = 100) {
    m(number).report->set_disk_low(true);
    m(number).report->set_free_bytes(free_mib * kMiB);
  }
  // "remove m3"
  std::string next() const {
    const Action action = decide(state_);
    std::string text(action_name(action.kind));
    for (const MemberState& each : state_.members) {
      if (each.member.id == action.member) text += " " + each.member.name;
    }
    return text;
  }
  bool advises(std::string_view text) const {
    return next() == "wait" && decide(state_).reason.find(text) != std::string::npos;
  }

  ClusterState state_;
};

TEST_F(PolicyTest, ADamagedVoterLeavesOnlyForASuccessor) {
  const auto stays = [this](std::string_view reason) {
    return obstacle_to_rejoin(state_).find(reason) != std::string::npos;
  };
  state_.self = 3;
  EXPECT_EQ(obstacle_to_rejoin(state_), "");
  fill(3);
  EXPECT_TRUE(stays("no room"));
  add(4, /*learner=*/true);
  EXPECT_TRUE(stays("--max-learners"));
  count_replacement(1);
  count_replacement(2);
  EXPECT_TRUE(stays("too many replacements"));
  state_.control.set_paused(true);
  EXPECT_TRUE(stays("paused"));
}

TEST_F(PolicyTest, RemovesOnlyAtTheRequestOfTheProcessAtTheMembersUrl) {
  candidate("m2", 2);  // m2 itself still answers
  stop(3);
  candidate("m1", 3);
  EXPECT_EQ(next(), "none");
  candidate("m3", 3);
  EXPECT_EQ(next(), "count-replacement m3");
  count_replacement(3);
  EXPECT_EQ(next(), "remove m3");
  m(2).report->mutable_control()->Clear();
  EXPECT_TRUE(advises("cannot be recorded"));
  state_.candidates.back().set_usable_bytes(0);
  EXPECT_TRUE(advises("no room"));
}

TEST_F(PolicyTest, TheLimitStopsOnlyReplacementsAndAPauseStillClearsNoSpace) {
  count_replacement(1);
  count_replacement(2);
  stop(3);
  candidate("m3", 3);
  EXPECT_EQ(next(), "stop-replacing m3");
  state_.control.set_limit_reached(true);
  EXPECT_TRUE(advises("too many replacements"));
  state_.nospace = {1};
  EXPECT_EQ(next(), "clear-nospace m1");
  state_.control.set_paused(true);
  EXPECT_EQ(next(), "clear-nospace m1");
  state_.compactable = 5;  // a repair that is due does not hide it
  EXPECT_EQ(next(), "clear-nospace m1");
  fill(1);
  EXPECT_TRUE(advises("paused"));
}

TEST_F(PolicyTest, OnlyAMajorityWithoutRoomRefusesWrites) {
  state_.self = 3;
  EXPECT_EQ(space_role(state_), SpaceRole::kNormal);
  fill(3);
  EXPECT_EQ(space_role(state_), SpaceRole::kStandby);
  fill(2);
  EXPECT_EQ(space_role(state_), SpaceRole::kRefuseWrites);
  stop(2);
  EXPECT_EQ(space_role(state_), SpaceRole::kRefuseWrites);
  m(3).member.is_learner = true;
  EXPECT_EQ(space_role(state_), SpaceRole::kStandby);
}

TEST_F(PolicyTest, StandbyEndsWhenCatchingUpFits) {
  state_.self = 3;
  m(3).report->set_standby(true);
  m(3).report->set_applied_index(1);
  m(3).report->set_free_bytes(300 * kMiB);
  resize(1, 500, 500);
  EXPECT_EQ(space_role(state_), SpaceRole::kStandby);
  EXPECT_TRUE(advises("m3 is low on disk space and on standby"));
  resize(1, 10, 10);
  EXPECT_EQ(space_role(state_), SpaceRole::kNormal);
  fill(3);
  EXPECT_EQ(space_role(state_), SpaceRole::kStandby);
  resize(3, 500, 500);
  EXPECT_EQ(space_role(state_), SpaceRole::kNormal) << "the others have deleted its keys";
}

TEST_F(PolicyTest, AnAbsentMemberKeepsCorruptOnlyIfItMayBeTheCause) {
  state_.hashed = true;
  stop(3);
  state_.corrupt = {2};
  EXPECT_EQ(next(), "clear-corrupt m2");
  state_.corrupt = {1, 2};
  EXPECT_TRUE(advises("every member has been compared"));
}

TEST_F(PolicyTest, NeedsAHealthyMajority) {
  stop(3);
  candidate("m3", 3);
  add(4, /*learner=*/true);
  m(2).report->set_applied_index(99);
  EXPECT_TRUE(advises("no healthy majority"));
  m(2).report->set_applied_index(100);
  m(2).report->set_working(false);
  EXPECT_TRUE(advises("no healthy majority"));
  m(2).report->set_working(true);
  state_.leader = 0;
  EXPECT_TRUE(advises("recovery.md#lost-majority"));
}

TEST_F(PolicyTest, AddsAndPromotesOneLearnerAtATime) {
  state_.max_learners = 3;
  candidate("m4");
  candidate("m5");
  EXPECT_EQ(next(), "add-learner");
  add(promotable_id(4), /*learner=*/true).report->set_applied_index(99);
  EXPECT_EQ(next(), "none");
  m(4).report->set_applied_index(100);
  EXPECT_EQ(next(), "promote m4");
  m(4).member.is_learner = false;
  EXPECT_EQ(decide(state_).candidate, 1u);
}

TEST_F(PolicyTest, LeavesAnOperatorsLearnerAlone) {
  add(4, /*learner=*/true);
  EXPECT_EQ(next(), "none");
  candidate("m5");
  EXPECT_TRUE(advises("--max-learners"));
  state_.nospace = {1};
  EXPECT_EQ(next(), "clear-nospace m1");
}

TEST_F(PolicyTest, SkipsACandidateWithoutRoom) {
  candidate("m4").set_usable_bytes(kMiB);
  EXPECT_TRUE(advises("no room"));
  candidate("m5");
  EXPECT_EQ(decide(state_).candidate, 1u);
}

TEST_F(PolicyTest, ACopyOfTheLeaderDoesNotOutvoteAnotherMember) {
  state_.corrupt = {2};
  state_.hashed = true;
  EXPECT_EQ(next(), "clear-corrupt m2");
  m(2).hash->hash = 2;
  EXPECT_TRUE(advises("either side may be corrupt"));
}

TEST_F(PolicyTest, TheHashVoteDecidesWhoIsCorrupt) {
  state_.corrupt = {2, 3};
  candidate("m4");
  EXPECT_EQ(next(), "compare-hashes");
  state_.hashed = true;
  m(1).hash->hash = 2;
  m(1).report->set_verified(true);
  m(2).report->set_verified(true);
  EXPECT_TRUE(advises("nobody is replaced"));
  m(1).report->set_verified(false);
  count_replacement(1);
  EXPECT_EQ(next(), "replace m1");
  make_etcd(1);
  EXPECT_TRUE(advises("member remove"));
  m(2).hash->hash = 3;
  EXPECT_TRUE(advises("no majority has the same data"));
}

TEST_F(PolicyTest, ALaggingMemberIsNeitherCorruptNorCleared) {
  state_.corrupt = {3};
  state_.hashed = true;
  EXPECT_EQ(next(), "clear-corrupt m3");
  m(3).report->set_applied_index(50);
  m(3).hash->revision = 5;
  EXPECT_TRUE(advises("every member has been compared"));
  state_.members.pop_back();
  EXPECT_EQ(next(), "clear-corrupt");
}

TEST_F(PolicyTest, DefragmentsOneAtATimeAndTheLeaderLast) {
  resize(1, 200, 50);
  resize(3, 200, 50);
  EXPECT_EQ(next(), "defragment m3");
  m(3).report->set_defragmenting(true);
  EXPECT_EQ(next(), "none");
  m(3).report->set_defragmenting(false);
  m(3).report->set_since_defragment_ms(0);
  EXPECT_EQ(next(), "defragment m1");
  stop(2);
  EXPECT_EQ(next(), "none");
}

TEST_F(PolicyTest, DefragmentsOnlyIfItPaysAndFits) {
  resize(1, 99, 1);
  resize(2, 500, 300);
  EXPECT_EQ(next(), "none");
  resize(3, 850, 600);
  EXPECT_EQ(next(), "defragment m3");
  m(3).report->set_free_bytes(700 * kMiB);
  EXPECT_EQ(next(), "none");
}

TEST_F(PolicyTest, ResolvesNoSpaceWithinTheRetention) {
  state_.compactable = 50;
  EXPECT_EQ(next(), "none");
  state_.nospace = {1};
  resize(2, 1000, 990);
  EXPECT_EQ(next(), "compact");
  state_.compactable = 0;
  EXPECT_TRUE(advises("--quota-backend-bytes"));
  resize(2, 1000, 800);
  EXPECT_EQ(next(), "defragment m2");
  resize(2, 800, 800);
  m(3).report->set_disk_low(true);
  EXPECT_EQ(next(), "clear-nospace m1");
  m(2).report->set_disk_low(true);
  EXPECT_TRUE(advises("m2 is low on disk"));
  m(2).report->set_disk_low(false);
  m(3).report->set_disk_low(false);
  EXPECT_EQ(next(), "clear-nospace m1");
  make_etcd(1);
  EXPECT_TRUE(advises("alarm disarm"));
}

TEST_F(PolicyTest, AFollowerCoordinatesOnlyForALeaderWithoutAutopilot) {
  EXPECT_EQ(coordinator(state_), &m(1));
  m(1).report.reset();
  EXPECT_EQ(coordinator(state_), &m(1));
  make_etcd(1);
  EXPECT_EQ(coordinator(state_), &m(2));
  stop(2);
  EXPECT_EQ(coordinator(state_), &m(3));
}

}  // namespace
}  // namespace gatehouse::autopilot
