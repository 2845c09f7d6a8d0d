#include "member/autopilot/sole_founder.h"

#include <gtest/gtest.h>

namespace gatehouse::autopilot {
namespace {

// The founder "m1" at the URL "a" is called by "b", whose cluster has another ID than the flags
// give.
class SoleFounderTest : public testing::Test {
 protected:
  bool founds() const { return next_step_of_sole_founder(state_).kind == JoinStep::Kind::kFound; }

  JoinState state_{.own_urls = {"a"},
                   .listened = true,
                   .peers = {{.url = "b",
                              .kind = PeerView::Kind::kMember,
                              .cluster_id = 9,
                              .members = {{1, {"a"}, false, "m1"}, {2, {"b"}, false, "m2"}},
                              .learned_from = 9}},
                   .name = "m1",
                   .initial_cluster_id = 7};
  membership::Member& entry() { return state_.peers[0].members[0]; }
};

TEST_F(SoleFounderTest, FoundsOnlyAfterListening) {
  state_.peers.clear();
  EXPECT_TRUE(founds());
  state_.listened = false;
  EXPECT_FALSE(founds());
}

TEST_F(SoleFounderTest, IgnoresThePreviousUserOfItsAddress) {
  EXPECT_FALSE(founds());
  entry().name = "";
  EXPECT_FALSE(founds());
  entry().name = "other";
  EXPECT_TRUE(founds());
  state_.initial_cluster_id = 9;
  EXPECT_FALSE(founds());
}

TEST_F(SoleFounderTest, RecognizesAnotherSpellingOfItsAddress) {
  entry().peer_urls = {"alias"};
  EXPECT_TRUE(founds());
  state_.called_as = {1};
  EXPECT_FALSE(founds());
}

TEST_F(SoleFounderTest, NeedsOneListFromEachCallingCluster) {
  entry().name = "other";
  state_.peers.push_back({.url = "c", .learned_from = 9});
  EXPECT_TRUE(founds());
  state_.peers.push_back({.url = "d", .learned_from = 10});
  EXPECT_FALSE(founds());
}

}  // namespace
}  // namespace gatehouse::autopilot
