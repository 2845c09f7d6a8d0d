// A mirror whose watch loses an event is repaired, and no other is disturbed.
#include "proxy/mirror/prover.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "proxy/keys/pacing.h"
#include "tests/proxy/api/fake_member.h"
#include "tests/proxy/api/small_proxy.h"
#include "tests/proxy/api/watch_client.h"

namespace gatehouse::mirror {
namespace {

using proxy::api::testing::kMember;
using proxy::api::testing::SmallProxy;
using proxy::api::testing::WatchClient;

struct LostEvent : ::testing::Test {
  static constexpr uint64_t kFiveMinutesMs = 300'000;

  LostEvent() {
    member.add_to(rig.host(kMember).server);
    for (const char* key : {"/m/a", "/m/b"}) member.put(key, "first");
  }

  void start(const MirrorsOptions& options = {.prefixes = {"/m/"}}) {
    proxy.reset();
    proxy = std::make_unique<SmallProxy>(rig, options);
    rig.sim.advance(1000);
  }
  // The number of keys that a serializable list gets, which has to come from memory.
  int64_t cached_keys() {
    const auto hits = proxy->metrics.cache_hits.value();
    const int64_t count = proxy->read("/m/", "/m0").response.count();
    EXPECT_GT(proxy->metrics.cache_hits.value(), hits);
    return count;
  }
  void lose_deletion(const std::string& key) {
    member.lose_next_event();
    member.remove(key);
  }

  proxy::api::testing::FakeMember member;
  rpc::testing::Rig rig;
  std::unique_ptr<SmallProxy> proxy;
};

TEST_F(LostEvent, IsRepairedWithinFiveMinutesOnAnyRelease) {
  for (const char* version : {"3.7.1", "3.5.16", "3.4.23"}) {
    SCOPED_TRACE(version);
    member.version = version;
    member.put("/m/a", "first");
    start();
    lose_deletion("/m/a");
    rig.sim.advance(5000);
    ASSERT_EQ(cached_keys(), 2);
    rig.sim.advance(kFiveMinutesMs - 5000);
    EXPECT_EQ(cached_keys(), 1);
    EXPECT_EQ(proxy->metrics.lost_events.value(), 1U);
  }
}

TEST_F(LostEvent, IsRepairedDespiteConstantCompactionAtTheCurrentRevision) {
  for (const char* version : {"3.7.1", "3.4.23"}) {
    SCOPED_TRACE(version);
    member.version = version;
    member.put("/m/a", "first");
    start();
    lose_deletion("/m/a");
    for (uint64_t ms = 0; ms < kFiveMinutesMs; ms += 170) {
      member.compacted = member.put("/elsewhere", "v");
      rig.sim.advance(170);
    }
    EXPECT_EQ(proxy->metrics.lost_events.value(), 1U);
    EXPECT_EQ(cached_keys(), 1);
  }
}

TEST_F(LostEvent, CancelsTheWatchers) {
  start();
  WatchClient client(rig, *proxy);
  client.create("/m/a");
  member.lose_next_event();
  member.put("/m/a", "second");
  rig.sim.advance(kFiveMinutesMs);
  EXPECT_GT(client.responses().back().compact_revision(), 0);
  EXPECT_EQ(proxy->read("/m/a").response.kvs(0).value(), "second");
}

TEST_F(LostEvent, IsFoundInAnyPartOfALargeMirror) {
  for (int i = 0; i < 12'000; ++i) member.put("/m/" + std::to_string(100'000 + i), "");
  start();
  lose_deletion("/m/b");
  rig.sim.advance(kFiveMinutesMs);
  EXPECT_EQ(cached_keys(), 12'001);
  EXPECT_EQ(member.proofs, 2);
}

TEST_F(LostEvent, IsLookedForLessOftenInAHugeMirror) {
  constexpr int kKeys = 120'000;
  for (int i = 0; i < kKeys; ++i) member.put("/m/" + std::to_string(1'000'000 + i), "");
  member.history.clear();
  start();
  member.put("/elsewhere", "v");
  rig.sim.advance(uint64_t{3} * kKeys - 5000);
  EXPECT_EQ(proxy->metrics.proofs.value(), 0U);
  rig.sim.advance(uint64_t{3} * kKeys / 2 + 10'000);
  EXPECT_EQ(proxy->metrics.proofs.value(), 1U);
}

TEST_F(LostEvent, IsRepairedInAnAutomaticMirror) {
  start({.automatic = true});
  for (int i = 0; i < 2; ++i) proxy->read("/m/", "/m0");
  rig.sim.advance(1000);
  lose_deletion("/m/a");
  for (uint64_t ms = 0; ms < kFiveMinutesMs; ms += 10'000) {
    proxy->read("/m/", "/m0");
    rig.sim.advance(10'000);
  }
  EXPECT_EQ(cached_keys(), 1);
}

TEST_F(LostEvent, IsLookedForSoonAfterACatchUp) {
  member.add_to(rig.host("m2:1").server);
  start();
  proxy->upstream.set_endpoints({kMember, "m2:1"});
  rig.sim.advance(3000);
  rig.network.reset_all(kMember);
  lose_deletion("/m/a");
  rig.sim.advance(6000);
  EXPECT_EQ(proxy->metrics.lost_events.value(), 1U);
  EXPECT_EQ(cached_keys(), 1);
}

TEST_F(LostEvent, AReadersProofRevealsItAtOnce) {
  start();
  lose_deletion("/m/a");
  rig.sim.advance(2000);
  EXPECT_EQ(proxy->read("/m/", "/m0", /*serializable=*/false).response.count(), 1);
  EXPECT_EQ(proxy->read("/m/", "/m0").response.count(), 1);
  rig.sim.advance(2000);
  EXPECT_EQ(cached_keys(), 1);
}

TEST_F(LostEvent, AQuietClusterGetsNoProofAndABusyOneFew) {
  start();
  rig.sim.advance(4 * kFiveMinutesMs);
  EXPECT_EQ(member.proofs, 0);
  for (uint64_t ms = 0; ms < 2 * kFiveMinutesMs; ms += 2000) {
    member.put("/m/a", "again");
    rig.sim.advance(2000);
  }
  EXPECT_GE(member.proofs, 2);
  EXPECT_LE(member.proofs, 4);
  EXPECT_EQ(proxy->metrics.lost_events.value(), 0U);
}

TEST_F(LostEvent, IsFoundAfterALateEventHasSpoiledAProvenMirror) {
  member.version = "3.4.23";
  start();
  member.feed_delay_ms = keys::kMinProofPeriodMs * 3 / 2 + keys::Comparison::kSilenceMs;
  member.put("/m/brief", "v");
  lose_deletion("/m/brief");
  rig.sim.advance(member.feed_delay_ms + 1000);
  ASSERT_EQ(member.proofs, 1);
  ASSERT_EQ(cached_keys(), 3);
  member.feed_delay_ms = 0;
  rig.sim.advance(kFiveMinutesMs);
  EXPECT_EQ(cached_keys(), 2);
}

TEST_F(LostEvent, ALateEventIsNone) {
  for (const char* version : {"3.7.1", "3.4.23"}) {
    member.version = version;
    member.feed_delay_ms = 0;
    start();
    member.feed_delay_ms = keys::Comparison::kSilenceMs - 3000;
    for (uint64_t ms = 0; ms < 2 * kFiveMinutesMs; ms += 30'000) {
      member.put("/m/a", "again");
      rig.sim.advance(30'000);
    }
    EXPECT_GT(proxy->metrics.proofs.value(), 0U) << version;
    EXPECT_EQ(proxy->metrics.lost_events.value(), 0U) << version;
  }
}

}  // namespace
}  // namespace gatehouse::mirror
