#include "member/history/vote_policy.h"

#include <gtest/gtest.h>

#include <string_view>

#include "member/autopilot/file_identity.h"

namespace gatehouse::history {
namespace {

using autopilot::ClusterState;
using autopilot::is_same_file;
using autopilot::MemberState;

// One letter per member: intact, copy, silent, or a silent learner. All logs end at 10 in term 3.
ClusterState surveyed(std::string_view kinds) {
  ClusterState state;
  for (const char kind : kinds) {
    MemberState& each = state.members.emplace_back();
    each.member.id = state.members.size();
    each.member.is_learner = kind == 'l';
    if (kind == 's' || kind == 'l') continue;
    each.report.emplace();
    each.report->set_copy(kind == 'c');
    each.report->set_last_term(3);
    each.report->set_last_index(10);
  }
  return state;
}

TEST(VotePolicy, CopiesAndSilentVotersMustNotBeAMajority) {
  for (const char* kinds : {"c", "ccc", "cccl", "cii", "ciis", "ciiis"}) {
    EXPECT_TRUE(assess_voters(surveyed(kinds)).conclusive) << kinds;
  }
  for (const char* kinds : {"cs", "cis", "ccs", "cciis", "ciiss"}) {
    EXPECT_FALSE(assess_voters(surveyed(kinds)).conclusive) << kinds;
  }
}

TEST(VotePolicy, APeerExposesALogThatHasShrunk) {
  ClusterState state = surveyed("iis");
  autopilotpb::Sighting& seen = *state.members[1].report->add_sightings();
  seen.set_id(1);
  seen.set_applied_index(10);
  EXPECT_FALSE(runs_on_copy(state, state.members[0]));
  seen.set_applied_index(11);
  EXPECT_TRUE(runs_on_copy(state, state.members[0]));
  EXPECT_FALSE(runs_on_copy(state, state.members[1]));
}

TEST(VotePolicy, OnlyAnIntactMajorityDisprovesACommit) {
  EXPECT_FALSE(majority_lacks(surveyed("sii"), 3, 10));
  EXPECT_TRUE(majority_lacks(surveyed("sii"), 3, 11));
  EXPECT_TRUE(majority_lacks(surveyed("sii"), 4, 5));
  EXPECT_FALSE(majority_lacks(surveyed("sic"), 3, 11));
}

TEST(FileIdentityTest, TheBirthTimeOutranksTheInode) {
  EXPECT_TRUE(is_same_file({1, 7}, {2, 7}));
  EXPECT_FALSE(is_same_file({1, 7}, {1, 8}));
  EXPECT_TRUE(is_same_file({1, 7}, {1, 0}));
  EXPECT_FALSE(is_same_file({1, 0}, {2, 0}));
}

}  // namespace
}  // namespace gatehouse::history
