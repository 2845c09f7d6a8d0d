// Loading and comparing a mirror of several pages.
#include "proxy/mirror/listing.h"

#include <gtest/gtest.h>

#include "tests/proxy/api/fake_member.h"
#include "tests/proxy/api/small_proxy.h"

namespace gatehouse::mirror {
namespace {

struct LongListing : ::testing::Test {
  static constexpr int kKeys = 1200;

  LongListing() {
    member.add_to(rig.host(proxy::api::testing::kMember).server);
    for (int i = 0; i < kKeys; ++i) member.put("/" + std::to_string(i), std::string(1000, 'v'));
  }
  void load() {
    proxy.emplace(rig, MirrorsOptions{.prefixes = {"/"}});
    rig.sim.advance(300'000);
  }

  proxy::api::testing::FakeMember member;
  rpc::testing::Rig rig;
  std::optional<proxy::api::testing::SmallProxy> proxy;
};

// Each page takes longer than Listing::kMaxSilenceMs, and the health probes time out behind it.
TEST_F(LongListing, ReadsEachKeyOnceOnASlowLink) {
  rig.network.set_link({.delay_ms = 200, .window_bytes = 4096});
  load();
  EXPECT_EQ(proxy->read("/", "0").response.kvs_size(), kKeys);
  EXPECT_EQ(member.pairs_sent, kKeys);
  rig.network.reset_all(proxy::api::testing::kMember);
  rig.sim.advance(300'000);
  EXPECT_EQ(proxy->metrics.comparisons.value(), 1U);
  EXPECT_EQ(member.pairs_sent, 2 * kKeys);
}

TEST_F(LongListing, KeepsItsPagesWhenOneFails) {
  bool failed = false;
  member.authorize = [&](const rpc::Metadata&, const KeyRange& range) {
    const bool fails = range.key > "/" && !std::exchange(failed, true);
    return fails ? unavailable("etcdserver: leader changed") : Status();
  };
  load();
  EXPECT_TRUE(failed);
  EXPECT_EQ(proxy->read("/", "0").response.kvs_size(), kKeys);
  EXPECT_EQ(member.pairs_sent, kKeys);
}

}  // namespace
}  // namespace gatehouse::mirror
