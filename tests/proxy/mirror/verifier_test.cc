// What a mirror does when its connections to the members are replaced.
#include "proxy/mirror/verifier.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

#include "etcd/history.h"
#include "tests/proxy/api/fake_member.h"
#include "tests/proxy/api/small_proxy.h"
#include "tests/proxy/api/watch_client.h"

namespace gatehouse::mirror {
namespace {

using proxy::api::testing::kMember;
using proxy::api::testing::SmallProxy;
using proxy::api::testing::WatchClient;

struct Reconnection : ::testing::Test {
  Reconnection() {
    member.add_to(rig.host(kMember).server);
    rpc::add_unary<etcdserverpb::MemberListRequest, etcdserverpb::MemberListResponse>(
        rig.hosts.at(kMember)->server, "etcdserverpb.Cluster", "MemberList",
        [this](rpc::ServerCall&, const etcdserverpb::MemberListRequest&,
               etcdserverpb::MemberListResponse& response) {
          std::string bytes;
          etcd::append_status_history(bytes, history);
          EXPECT_TRUE(response.ParseFromString(bytes));
          response.mutable_header()->set_member_id(listed_id);
          response.add_members()->set_id(listed_id);
          return Status();
        });
    member.put("/k", "first");
    proxy = std::make_unique<SmallProxy>(rig, MirrorsOptions{.prefixes = {"/"}});
    rig.sim.advance(1000);
  }

  // No connection is lost, and the revision stays.
  void expect_reload_after(const std::function<void()>& change) {
    member.revision = 1;
    member.put("/k", "right");
    rig.sim.advance(2 * Verifier::kSourceCheckMs);
    EXPECT_EQ(proxy->read("/k", "", /*serializable=*/false).response.kvs(0).value(), "first");
    change();
    rig.sim.advance(2 * Verifier::kSourceCheckMs);
    EXPECT_EQ(proxy->read("/k", "", /*serializable=*/false).response.kvs(0).value(), "right");
    EXPECT_EQ(proxy->metrics.histories_lost.value(), 1U);
  }

  etcd::History history{.id = 7};
  uint64_t listed_id = 1;
  proxy::api::testing::FakeMember member;
  rpc::testing::Rig rig;
  std::unique_ptr<SmallProxy> proxy;
};

TEST_F(Reconnection, ListsNothingWhileOneConnectionSurvives) {
  member.add_to(rig.host("m2:1").server);
  proxy->upstream.set_endpoints({kMember, "m2:1"});
  for (const char* restarted : {"m1:1", "m2:1", "m1:1"}) {
    rig.sim.advance(1000);
    rig.network.reset_all(restarted);
  }
  member.put("/k", "second");
  rig.sim.advance(1000);
  EXPECT_EQ(proxy->read("/k", "", /*serializable=*/false).response.kvs(0).value(), "second");
  EXPECT_EQ(member.reads, 1);
}

TEST_F(Reconnection, ListsNothingIfTheHistoryIdIsTheSame) {
  WatchClient client(rig, *proxy);
  client.create("/k");
  rig.network.reset_all(kMember);
  member.put("/k", "second");
  rig.sim.advance(500);
  EXPECT_EQ(client.told(), "0@3 ");
  EXPECT_EQ(member.reads, 1);
}

TEST_F(Reconnection, FindsARevertedVolumeAlthoughTheHistoryIdIsTheSame) {
  WatchClient client(rig, *proxy);
  client.create("/k");
  rig.network.reset_all(kMember);
  member.revision = 1;
  member.put("/k", "reverted");
  for (int i = 0; i < 200; ++i) {
    rig.sim.advance(10);
    ASSERT_EQ(proxy->read("/k", "", /*serializable=*/false).response.kvs(0).value(), "reverted");
  }
  EXPECT_GT(client.responses().back().compact_revision(), 0);
}

TEST_F(Reconnection, KeepsWatchersIfTheContentsAreTheSame) {
  history = {};
  WatchClient client(rig, *proxy);
  client.create("/k");
  rig.network.reset_all(kMember);
  rig.sim.advance(2000);
  member.put("/k", "second");
  rig.sim.advance(10);
  EXPECT_EQ(client.told(), "0@3 ");
  EXPECT_EQ(proxy->metrics.comparisons.value(), 1U);
}

TEST_F(Reconnection, FindsAnotherHistoryAtTheSameRevision) {
  WatchClient client(rig, *proxy);
  client.create("/k");
  rig.network.reset_all(kMember);
  history = {};  // as from etcd
  member.revision = 1;
  member.put("/k", "restored");
  for (int i = 0; i < 200; ++i) {
    rig.sim.advance(10);
    const SmallProxy::Answer answer = proxy->read("/k", "", /*serializable=*/false);
    ASSERT_TRUE(answer.status.ok()) << answer.status.to_string();
    ASSERT_EQ(answer.response.kvs(0).value(), "restored");
  }
  EXPECT_GT(client.responses().back().compact_revision(), 0);
}

TEST_F(Reconnection, ReloadsWhenItsSourceIsReplaced) {
  expect_reload_after([this] { listed_id = 2; });
}

TEST_F(Reconnection, ReloadsWhenTheHistoryIdChanges) {
  expect_reload_after([this] { history.id = 8; });
}

TEST_F(Reconnection, SpreadsTheListsOfManyProxies) {
  std::vector<std::unique_ptr<SmallProxy>> others(49);
  for (auto& other : others) other = std::make_unique<SmallProxy>(rig, proxy->mirrors.options());
  rig.sim.advance(1000);
  history = {};
  rig.network.reset_all(kMember);
  member.reads = 0;
  for (int i = 0; i < 20; ++i) {
    const int before = member.reads;
    rig.sim.advance(100);
    EXPECT_LT(member.reads - before, 15);
  }
  EXPECT_EQ(member.reads, 50);
}

TEST_F(Reconnection, HandsWatchersToAMemberIfTheProxyIsDenied) {
  WatchClient client(rig, *proxy);
  client.create("/k");
  member.denies = true;
  rig.network.reset_all(kMember);
  rig.sim.advance(2000);
  member.put("/k", "second");
  rig.sim.advance(10);
  EXPECT_EQ(client.told(), "0@3 ");
}

TEST_F(Reconnection, AcceptsAWatchFromItsWindowDuringAnOutage) {
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("/k");
  request.mutable_create_request()->set_start_revision(member.put("/k", "second"));
  rig.sim.advance(10);
  rig.hosts.at(kMember)->stop_listening();
  rig.network.reset_all(kMember);
  rig.sim.advance(1000);
  WatchClient client(rig, *proxy);
  client.send(request);
  rig.sim.advance(100);
  ASSERT_EQ(client.responses().size(), 1U);
  EXPECT_TRUE(client.responses().front().created());
  rig.hosts.at(kMember)->listen();  // events wait until a member has allowed the watch
  rig.sim.advance(5000);
  EXPECT_EQ(client.told(), "0@3 ");
}

TEST(HighWater, ForgetsALostRevisionButNotAConcurrentWrite) {
  HighWater written;
  written.note(100);
  written.mark();
  written.note(12);
  EXPECT_TRUE(written.settle(10));
  EXPECT_EQ(written.get(), 12);
}

}  // namespace
}  // namespace gatehouse::mirror
