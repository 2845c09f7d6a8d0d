// The copies that templates are rendered from become right again if their watch loses an event.
#include "proxy/host/catalog/prefix_set.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>

#include "tests/proxy/services/fake_member.h"
#include "tests/proxy/services/small_proxy.h"

namespace gatehouse::templates {
namespace {

struct FollowedPrefix : ::testing::Test {
  static constexpr uint64_t kFiveMinutesMs = 300'000;

  FollowedPrefix() {
    member.add_to(rig.host(services::testing::kMember).server);
    for (const char* key : {"/t/a", "/t/b"}) member.put(key, "first");
    proxy = std::make_unique<services::testing::SmallProxy>(rig, mirror::MirrorsOptions());
    set.emplace(proxy->upstream, PrefixSet::Copies{{"/t/", {}}},
                [this](const PrefixSet::Copies& copies) { values = copies.at("/t/").values; });
    rig.sim.advance(1000);
  }

  services::testing::FakeMember member;
  rpc::testing::Rig rig;
  std::unique_ptr<services::testing::SmallProxy> proxy;
  Input::Values values;
  std::optional<PrefixSet> set;
};

TEST_F(FollowedPrefix, IsRepairedWithinFiveMinutes) {
  member.lose_next_event();
  member.put("/t/a", "lost");
  member.put("/t/b", "second");
  rig.sim.advance(kFiveMinutesMs);
  EXPECT_EQ(values, (Input::Values{{"a", "lost"}, {"b", "second"}}));
  member.lose_next_event();
  member.remove("/t/a");
  rig.sim.advance(kFiveMinutesMs);
  EXPECT_EQ(values, (Input::Values{{"b", "second"}}));
}

TEST_F(FollowedPrefix, IsRepairedAfterALateEventHasOverwrittenAProvenValue) {
  member.feed_delay_ms = 240'000;
  member.put("/t/a", "late");
  member.lose_next_event();
  member.put("/t/a", "first");
  rig.sim.advance(member.feed_delay_ms + 1000);
  ASSERT_EQ(member.proofs, 1);
  ASSERT_EQ(values.at("a"), "late");
  rig.sim.advance(kFiveMinutesMs);
  EXPECT_EQ(values.at("a"), "first");
}

TEST_F(FollowedPrefix, IsProvenOnlyAfterAChangeAndNotListedAgain) {
  rig.sim.advance(2 * kFiveMinutesMs);
  EXPECT_EQ(member.proofs, 0);
  member.put("/t/a", "second");
  rig.sim.advance(2 * kFiveMinutesMs);
  EXPECT_EQ(member.proofs, 1);
  EXPECT_EQ(member.reads, 1);
}

}  // namespace
}  // namespace gatehouse::templates
