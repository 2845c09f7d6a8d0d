// Endpoints that serve different histories.
#include "proxy/upstream/history_choice.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "etcd/history.h"
#include "etcd/history_metadata.h"
#include "tests/proxy/upstream/cluster.h"

namespace gatehouse::upstream {
namespace {

TEST(Choose, ChangesOnlyWhenNothingSpeaksAgainstIt) {
  constexpr std::array kFlags = {&ChoiceFacts::active,         &ChoiceFacts::first,
                                 &ChoiceFacts::may_yield,      &ChoiceFacts::both_lead,
                                 &ChoiceFacts::outvoted_rival, &ChoiceFacts::unrelated,
                                 &ChoiceFacts::replaces,       &ChoiceFacts::contested,
                                 &ChoiceFacts::lone_force,     &ChoiceFacts::guess_has_served};
  for (unsigned bits = 0; bits < 1U << kFlags.size(); ++bits) {
    ChoiceFacts f;
    for (size_t i = 0; i < kFlags.size(); ++i) f.*kFlags[i] = ((bits >> i) & 1U) != 0;
    const bool keeps_its_own = f.outvoted_rival || f.may_yield || (f.unrelated && !f.replaces);
    const bool doubtful = f.contested || (f.first ? f.lone_force : keeps_its_own);
    const bool strands_clients = !f.first && !doubtful && f.unrelated && f.guess_has_served;
    EXPECT_EQ(choose(f) == Choice::kChange, f.active && !doubtful && !strands_clients) << bits;
    const bool two_leaders = f.may_yield && f.both_lead && !f.outvoted_rival;
    EXPECT_EQ(choose(f) == Choice::kUseNone,
              f.active && (f.first ? doubtful : two_leaders || strands_clients))
        << bits;
  }
}

struct SplitCluster : ::testing::Test {
  static constexpr uint64_t kOlder = 9;
  static constexpr uint64_t kNewer = 8;

  // Each member's history, and whether it has a leader.
  void report(const std::array<uint64_t, 3>& ids,
              const std::array<bool, 3>& led = {true, true, true}) {
    for (size_t i = 0; i < ids.size(); ++i) {
      etcd::History history;
      history.id = ids[i];
      if (ids[i] == kNewer) history.origin = newer_origin;
      if (ids[i] == kNewer && newer_origin != etcd::History::Origin::kFounded) {
        history.ancestors = {{kOlder, 1}};
      }
      cluster.status_metadata[testing::kMembers[i]] = {
          {std::string(etcd::kHistoryKey), etcd::encode_history(history)},
          {std::string(etcd::kHasLeaderKey), led[i] ? "true" : "false"}};
    }
    cluster.rig.sim.advance(2100);
  }

  // The numbers of the members that receive calls.
  std::string used() {
    std::string numbers;
    for (const std::string& member : testing::kMembers) {
      const int before = cluster.started(member);
      for (int i = 0; i < 6; ++i) EXPECT_EQ(cluster.call_once(testing::kRead), StatusCode::kOk);
      if (cluster.started(member) > before) numbers += member[1];
    }
    return numbers;
  }

  void restart_proxy() {
    const Options options = cluster.upstream->options();
    cluster.upstream.reset();
    cluster.connect(options);
  }

  etcd::History::Origin newer_origin = etcd::History::Origin::kRestored;
  testing::Cluster cluster;
};

TEST_F(SplitCluster, CallsAndStreamsLeaveTheMinority) {
  report({kOlder, kOlder, kOlder});
  std::array<testing::Recorder, 3> streams;
  for (testing::Recorder& stream : streams) {
    cluster.begin(stream, testing::kStream, "/test.Echo/Chat");
    stream.call->send("first");
  }
  cluster.rig.sim.advance(10);
  report({kNewer, kOlder, kOlder});
  EXPECT_EQ(std::ranges::count_if(streams, [](const auto& each) { return each.finished(); }), 1);
  EXPECT_EQ(used(), "23");
  report({kNewer, kNewer, kOlder});
  EXPECT_EQ(used(), "12");
  report({kNewer, kNewer, kNewer});
  EXPECT_EQ(used(), "123");
}

TEST_F(SplitCluster, TheOlderWinsATieAndAnUnknownHistoryIsUsed) {
  report({kNewer, kOlder, 0});
  EXPECT_EQ(used(), "23");
}

TEST_F(SplitCluster, ARefusedProbeStillShowsTheHistory) {
  cluster.refuses_status = true;
  report({kNewer, kOlder, kOlder});
  EXPECT_EQ(used(), "23");
}

TEST_F(SplitCluster, AnElectionDoesNotChangeTheHistory) {
  report({kOlder, kOlder, kOlder});
  report({kNewer, kOlder, kOlder}, {true, false, false});
  EXPECT_EQ(used(), "23");
  cluster.rig.sim.advance(ReportedHistory::kElectionGraceMs + 2000);
  EXPECT_EQ(used(), "1");
}

TEST_F(SplitCluster, AbandonedMembersAreNotALastResort) {
  report({kNewer, kOlder, kOlder}, {true, false, false});
  restart_proxy();
  cluster.rig.sim.advance(ReportedHistory::kElectionGraceMs + 2100);
  EXPECT_EQ(used(), "1");
  report({kNewer, kOlder, kOlder}, {false, false, false});
  cluster.rig.sim.advance(2 * ReportedHistory::kElectionGraceMs);
  EXPECT_EQ(used(), "1");
  cluster.stop("m1:1");
  cluster.rig.sim.advance(100);
  EXPECT_EQ(cluster.call_once(testing::kRead), StatusCode::kUnavailable);
}

TEST_F(SplitCluster, AMemberForcedAfterTheLossOfTheMajorityIsUsed) {
  report({kOlder, kOlder, kOlder});
  cluster.stop("m2:1");
  cluster.stop("m3:1");
  report({kNewer, kOlder, kOlder});
  EXPECT_EQ(used(), "1");
}

TEST_F(SplitCluster, AForcedHistoryIsLeftOnlyIfTheOlderOneDoesNotYield) {
  newer_origin = etcd::History::Origin::kForced;
  report({kNewer, 0, 0});
  report({kNewer, kOlder, kOlder});
  EXPECT_EQ(cluster.call_once(testing::kWrite), StatusCode::kUnavailable);
  report({kNewer, kOlder, kOlder}, {true, false, false});
  EXPECT_EQ(used(), "1");
  report({kNewer, kOlder, kOlder});
  cluster.rig.sim.advance(HistoryChoice::kYieldMs + 2000);
  EXPECT_EQ(used(), "23");
}

TEST_F(SplitCluster, TheOlderHistoryDoesNotStandInForAForcedMember) {
  newer_origin = etcd::History::Origin::kForced;
  report({kNewer, 0, 0});
  cluster.stop("m1:1");
  report({kNewer, kOlder, kOlder});
  cluster.rig.sim.advance(2 * HistoryChoice::kYieldMs);
  EXPECT_EQ(cluster.call_once(testing::kRead), StatusCode::kUnavailable);
}

TEST_F(SplitCluster, ARivalDoesNotStandInForTheMajority) {
  report({kOlder, kOlder, kOlder});
  report({kNewer, kOlder, kOlder});
  report({kNewer, kOlder, kOlder}, {true, false, false});
  cluster.rig.sim.advance(2 * ReportedHistory::kElectionGraceMs);
  EXPECT_EQ(used(), "23");
  cluster.stop("m2:1");
  cluster.stop("m3:1");
  cluster.rig.sim.advance(2 * ReportedHistory::kElectionGraceMs);
  EXPECT_EQ(cluster.call_once(testing::kWrite), StatusCode::kUnavailable);
  cluster.rig.network.reset_all("m1:1");
  for (int i = 0; i < 500; ++i) {
    EXPECT_EQ(cluster.call_once(testing::kWrite), StatusCode::kUnavailable);
    cluster.rig.sim.advance(1);
  }
  restart_proxy();
  cluster.rig.sim.advance(10);
  EXPECT_EQ(used(), "1");
}

TEST_F(SplitCluster, ARivalDoesNotStandInForTheOnlyListedMemberOfTheMajority) {
  newer_origin = etcd::History::Origin::kForced;
  cluster.stop("m3:1");
  restart_proxy();
  report({kOlder, kOlder, kOlder});
  report({kNewer, kOlder, kOlder});
  report({kNewer, kOlder, kOlder});
  cluster.stop("m2:1");
  cluster.rig.sim.advance(2 * ReportedHistory::kElectionGraceMs);
  EXPECT_EQ(cluster.call_once(testing::kWrite), StatusCode::kUnavailable);
}

TEST_F(SplitCluster, TheFirstChoiceWaitsForAnElection) {
  report({kNewer, kOlder, kOlder}, {true, false, false});
  restart_proxy();
  cluster.rig.sim.advance(10);
  EXPECT_EQ(cluster.call_once(testing::kWrite), StatusCode::kUnavailable);
  report({kNewer, kOlder, kOlder});
  EXPECT_EQ(used(), "23");
}

TEST_F(SplitCluster, TheFirstChoiceOfALoneForcedMemberWaitsForTheOthers) {
  newer_origin = etcd::History::Origin::kForced;
  report({kNewer, kOlder, kOlder});
  cluster.stop("m2:1");
  cluster.stop("m3:1");
  restart_proxy();
  cluster.rig.sim.advance(3000);
  EXPECT_EQ(cluster.call_once(testing::kWrite), StatusCode::kUnavailable);
  cluster.rig.sim.advance(ReportedHistory::kElectionGraceMs);
  EXPECT_EQ(used(), "1");
}

TEST_F(SplitCluster, CallsBeforeTheFirstReportsGoToTheMajority) {
  report({kNewer, kOlder, kOlder});
  restart_proxy();
  std::array<testing::Recorder, 9> writes;
  for (testing::Recorder& write : writes) {
    cluster.begin(write, testing::kWrite, "/test.Echo/Unary");
    write.call->send("hello");
    write.call->half_close();
  }
  writes[0].call.reset();
  cluster.rig.sim.advance(10);
  for (size_t i = 1; i < writes.size(); ++i) EXPECT_EQ(writes[i].code(), StatusCode::kOk);
  EXPECT_EQ(cluster.started(), 8);
  EXPECT_EQ(cluster.started("m1:1"), 0);
}

}  // namespace
}  // namespace gatehouse::upstream
