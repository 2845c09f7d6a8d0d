// Watchers that outlast the member that feeds them.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "etcd/client/requests.h"
#include "etcd/history.h"
#include "etcd/history_metadata.h"
#include "proxy/api/resumption.h"
#include "tests/proxy/api/fake_member.h"
#include "tests/proxy/api/small_proxy.h"
#include "tests/proxy/api/watch_client.h"

namespace gatehouse::proxy::api {
namespace {

using testing::FakeMember;
using testing::kMember;
using testing::SmallProxy;
using testing::WatchClient;

struct WatchOfAMember : ::testing::Test {
  WatchOfAMember() {
    member.add_to(rig.host(kMember).server);
    proxy = std::make_unique<SmallProxy>(rig, mirror::MirrorsOptions{});
    rig.sim.advance(10);
  }

  std::string put() { return "0@" + std::to_string(member.put("/k", "v")) + " "; }
  void lose() {
    rig.hosts.at(kMember)->stop_listening();
    rig.network.reset_all(kMember);
    rig.sim.advance(10);
  }

  FakeMember member;
  rpc::testing::Rig rig;
  std::unique_ptr<SmallProxy> proxy;
};

TEST_F(WatchOfAMember, IsToldAllOnceWhenTheMemberComesBack) {
  WatchClient client(rig, *proxy);
  client.create("/k");
  std::string expected;
  for (int i = 0; i < 3; ++i) {
    expected += put();
    rig.sim.advance(10);
    lose();
    expected += put();
    rig.hosts.at(kMember)->listen();
    rig.sim.advance(1'000);
    EXPECT_EQ(client.told(), expected) << i;
  }
  EXPECT_FALSE(client.recorder.finished());
  EXPECT_EQ(member.watchers(), 1u);
}

// Its place is where it was created, not where the next member is when it takes over.
TEST_F(WatchOfAMember, MissesNothingBeforeItsFirstEvent) {
  WatchClient client(rig, *proxy);
  client.create("/k");
  lose();
  const std::string expected = put();
  rig.hosts.at(kMember)->listen();
  rig.sim.advance(1'000);
  EXPECT_EQ(client.told(), expected);
}

TEST_F(WatchOfAMember, ResumesOnlyOnceTheMemberKnowsItsHistory) {
  const auto report = [this](uint64_t id) {
    member.watch_metadata = {{std::string(etcd::kHistoryKey), etcd::encode_history({.id = id})}};
  };
  for (const uint64_t later : {1U, 2U}) {
    report(1);
    WatchClient client(rig, *proxy);
    client.create("/k");
    report(0);
    rig.network.reset_all(kMember);
    put();
    rig.sim.advance(3000);
    EXPECT_EQ(client.responses().size(), 1U);
    report(later);
    rig.sim.advance(1000);
    ASSERT_EQ(client.responses().size(), 2U);
    EXPECT_EQ(client.responses().back().canceled(), later != 1);
  }
}

TEST_F(WatchOfAMember, IsCanceledAsCompactedOnceAReadConfirmsThatRevisionsAreLost) {
  const int64_t restored = member.revision;
  WatchClient early(rig, *proxy);
  early.create("/k");
  put();
  WatchClient listed(rig, *proxy);
  listed.recorder.call->send(client::encode_watch({"/k", ""}, {.start_revision = restored + 2}));
  rig.sim.advance(10);
  lose();
  member.revision = restored;
  member.history.clear();
  member.linearizable_delay_ms = 3000;
  rig.hosts.at(kMember)->listen();
  rig.sim.advance(2000);
  EXPECT_EQ(member.watchers(), 2U);
  rig.sim.advance(3000);
  for (const WatchClient* client : {&early, &listed}) {
    EXPECT_TRUE(client->responses().back().canceled());
    EXPECT_EQ(client->responses().back().compact_revision(), restored + 1);
  }
  EXPECT_EQ(member.watchers(), 0U);
}

TEST_F(WatchOfAMember, ContinuesAtAMemberThatOnlyLags) {
  WatchClient client(rig, *proxy);
  client.create("/k");
  std::string expected = put();
  rig.sim.advance(10);
  lose();
  const int64_t current = member.revision--;
  int checks = 0;
  member.authorize = [&](const rpc::Metadata&, const mirror::KeyRange& range) {
    // The first check is the watcher's. The first read fails, and the second waits for the member.
    if (range.key != "/k" || ++checks == 1) return Status();
    if (checks == 2) return internal_error("not now");
    member.revision = current;
    return Status();
  };
  rig.hosts.at(kMember)->listen();
  rig.sim.advance(5000);
  EXPECT_EQ(checks, 3);
  expected += put();
  rig.sim.advance(10);
  EXPECT_EQ(client.told(), expected);
}

TEST_F(WatchOfAMember, KeepsWaitingForAFutureRevision) {
  WatchClient client(rig, *proxy);
  client.recorder.call->send(client::encode_watch({"/k", ""}, {.start_revision = 100}));
  rig.sim.advance(10);
  lose();
  rig.hosts.at(kMember)->listen();
  rig.sim.advance(5000);
  EXPECT_EQ(client.responses().size(), 1U);
  EXPECT_EQ(member.watchers(), 1U);
}

TEST_F(WatchOfAMember, AnIdleWatcherResumesAtTheCurrentRevision) {
  WatchClient client(rig, *proxy);
  client.create("/k");
  const int64_t revision = member.put("/other", "v");
  rig.sim.advance(20'000);
  EXPECT_EQ(member.progress_requests, 1);  // none while nothing changes
  lose();
  rig.hosts.at(kMember)->listen();
  rig.sim.advance(1'000);
  EXPECT_EQ(member.last_watch_start, revision + 1);

  // The client sees only the progress that it asks for.
  EXPECT_EQ(client.responses().size(), 1u);
  etcdserverpb::WatchRequest request;
  request.mutable_progress_request();
  client.send(request);
  EXPECT_EQ(client.responses().size(), 2u);
}

TEST_F(WatchOfAMember, UnreliableProgressIsNotRequested) {
  member.version = "3.5.12";
  rig.sim.advance(5'000);
  WatchClient client(rig, *proxy);
  client.create("/k");
  member.put("/other", "v");
  rig.sim.advance(20'000);
  EXPECT_EQ(member.progress_requests, 0);
}

TEST_F(WatchOfAMember, HearsOfTheEndWhenNoMemberComes) {
  WatchClient patient(rig, *proxy);
  patient.create("/k");
  WatchClient leaderless(rig, *proxy, {.metadata = {{"hasleader", "true"}}});
  leaderless.create("/k");
  lose();
  rig.sim.advance(Resumption::kLeaderlessMs);
  EXPECT_EQ(leaderless.recorder.status(), "Unavailable: etcdserver: no leader");
  EXPECT_FALSE(patient.recorder.finished());
  rig.sim.advance(Resumption::kPatienceMs);
  EXPECT_EQ(patient.recorder.code(), StatusCode::kUnavailable);
}

}  // namespace
}  // namespace gatehouse::proxy::api
