// The copies that templates are rendered from repair themselves, and stay within their limit.
#include "proxy/host/sources/prefix_set.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "proxy/host/sources/values.h"
#include "proxy/host_cluster.h"
#include "tests/proxy/api/fake_member.h"
#include "tests/proxy/api/small_proxy.h"

namespace gatehouse::sources {
namespace {

struct FollowedPrefix : ::testing::Test {
  static constexpr uint64_t kFiveMinutesMs = 300'000;

  FollowedPrefix() {
    member.add_to(rig.host(proxy::api::testing::kMember).server);
    for (const char* key : {"/t/a", "/t/b"}) member.put(key, "first");
    proxy = std::make_unique<proxy::api::testing::SmallProxy>(rig, mirror::MirrorsOptions());
    cluster.emplace(proxy->upstream, proxy->metrics.lost_events);
    set.emplace(*cluster, limit, PrefixSet::Copies{{"/t/", {}}}, [this](const auto& copies) {
      values = values_of(copies.at("/t/").pairs, "/t/");
      refusal = copies.at("/t/").refusal;
    });
    rig.sim.advance(1000);
  }

  // Each key takes a little more than a tenth of the limit.
  void fill(const std::string& prefix, int keys) {
    for (int i = 0; i < keys; ++i) member.put(prefix + std::to_string(i), std::string(10'000, 'v'));
    rig.sim.advance(10'000);
  }
  void follow_also(const PrefixSet::Copies& wanted) {
    second.emplace(*cluster, limit, wanted, [this](const auto& copies) { others = copies; });
    rig.sim.advance(1000);
  }

  proxy::api::testing::FakeMember member;
  rpc::testing::Rig rig;
  std::unique_ptr<proxy::api::testing::SmallProxy> proxy;
  std::optional<proxy::HostCluster> cluster;
  MemoryLimit limit{100'000};
  Values values;
  Status refusal;
  PrefixSet::Copies others;
  std::optional<PrefixSet> set;
  std::optional<PrefixSet> second;
};

TEST_F(FollowedPrefix, IsRepairedWithinFiveMinutes) {
  member.lose_next_event();
  member.put("/t/a", "lost");
  member.put("/t/b", "second");
  rig.sim.advance(kFiveMinutesMs);
  EXPECT_EQ(values, (Values{{"a", "lost"}, {"b", "second"}}));
  member.lose_next_event();
  member.remove("/t/a");
  rig.sim.advance(kFiveMinutesMs);
  EXPECT_EQ(values, (Values{{"b", "second"}}));
  EXPECT_EQ(proxy->metrics.lost_events.value(), 2U);
}

TEST_F(FollowedPrefix, IsNotListedAgainForEventsThatAreOnTheirWay) {
  follow_also({{"/t/", {}}, {"/u/", {}}});
  const int reads = member.reads;
  for (const uint64_t delay_ms : {0U, 300U}) {
    member.feed_delay_ms = delay_ms;
    member.linearizable_delay_ms = 300 - delay_ms;
    for (uint64_t ms = 0; ms < kFiveMinutesMs; ms += 250) {
      ms % 1000 == 750 ? member.remove("/t/a") : member.put("/t/a", std::to_string(ms));
      rig.sim.advance(250);
    }
  }
  EXPECT_GE(member.proofs, 6);
  EXPECT_EQ(member.reads, reads);
  EXPECT_EQ(proxy->metrics.lost_events.value(), 0U);
}

TEST_F(FollowedPrefix, IsRepairedAfterALateEventHasSpoiledAProvenCopy) {
  member.feed_delay_ms = 240'000;
  member.put("/t/brief", "late");
  member.lose_next_event();
  member.remove("/t/brief");
  rig.sim.advance(member.feed_delay_ms + 1000);
  ASSERT_EQ(member.proofs, 1);
  ASSERT_EQ(values.at("brief"), "late");
  rig.sim.advance(kFiveMinutesMs);
  EXPECT_FALSE(values.contains("brief"));
}

TEST_F(FollowedPrefix, IsProvenOnlyAfterAChangeAndNotListedAgain) {
  rig.sim.advance(2 * kFiveMinutesMs);
  EXPECT_EQ(member.proofs, 0);
  member.put("/t/a", "second");
  rig.sim.advance(2 * kFiveMinutesMs);
  EXPECT_EQ(member.proofs, 1);
  EXPECT_EQ(member.reads, 1);
}

TEST_F(FollowedPrefix, IsRefusedWhileItIsTooLarge) {
  fill("/t/", 20);
  EXPECT_EQ(refusal.code(), StatusCode::kResourceExhausted);
  EXPECT_EQ(values, Values());
  const int requests = member.reads + member.revisions_asked;
  rig.sim.advance(2 * kFiveMinutesMs);
  EXPECT_LE(member.reads + member.revisions_asked - requests, 8);
  for (int i = 1; i < 20; ++i) member.remove("/t/" + std::to_string(i));
  rig.sim.advance(kFiveMinutesMs + 5000);
  EXPECT_TRUE(refusal.ok());
  EXPECT_EQ(values.size(), 3U);
}

TEST_F(FollowedPrefix, IsNotRefusedForItsChanges) {
  for (int i = 0; i < 30; ++i) fill("/t/", 5);
  for (int i = 0; i < 30; ++i) member.put("/t/a", std::string(10'000 + i, 'v'));
  rig.sim.advance(3000);
  EXPECT_TRUE(refusal.ok());
  EXPECT_EQ(values.at("a").size(), 10'029U);
}

TEST_F(FollowedPrefix, MakesRoomForASmallerOneAndDoesNotDisplaceItLater) {
  fill("/t/", 7);
  follow_also({{"/u/", {}}});
  fill("/u/", 4);
  for (int round = 0; round < 3; ++round) {
    EXPECT_FALSE(refusal.ok());
    EXPECT_EQ(others.at("/u/").pairs.size(), 4U);
    rig.sim.advance(kFiveMinutesMs);
  }
  second.reset();
  rig.sim.advance(kFiveMinutesMs + 10'000);
  EXPECT_EQ(values.size(), 9U);
}

TEST_F(FollowedPrefix, FailsAloneWithinItsSet) {
  fill("/large/", 20);
  follow_also({{"/large/", {}}, {"/small/", {}}});
  fill("/small/", 2);
  EXPECT_FALSE(others.at("/large/").refusal.ok());
  EXPECT_EQ(others.at("/small/").pairs.size(), 2U);
  EXPECT_TRUE(refusal.ok());
}

}  // namespace
}  // namespace gatehouse::sources
