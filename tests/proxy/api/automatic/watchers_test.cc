// Watchers of automatic mirrors get the events, progress and errors that a member would send.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "common/base/prefix.h"
#include "tests/proxy/api/automatic/fixtures.h"
#include "tests/proxy/api/watch_client.h"

namespace gatehouse::proxy::api::testing {
namespace {

TEST_F(BorrowingForWatches, FilteredWatchersStayAtTheMember) {
  enable_authentication();
  member.put("/app/k", "v");
  WatchClient client(rig, *proxy, as("alice"));
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("/app/k");
  request.mutable_create_request()->add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
  for (int i = 0; i < 3; ++i) client.send(request);
  rig.sim.advance(3000);
  EXPECT_EQ(proxy->metrics.made.with({"watchers"}).value(), 0U);
  EXPECT_EQ(third_read("bob", "/app/k"), "cached v");
  rig.sim.advance(3000);
  EXPECT_EQ(proxy->metrics.mirror_watchers.value(), 0);
}

TEST_F(BorrowingForWatches, ALostQuorumEndsOnlyTheWatchesThatRequireALeader) {
  enable_authentication();
  member.put("/app/k", "v");
  WatchClient lenient(rig, *proxy, as("alice"));
  WatchClient strict(rig, *proxy, {.metadata = {{"token", "bob"}, {"hasleader", "true"}}});
  for (WatchClient* client : {&lenient, &strict}) client->create("/app/k");
  rig.sim.advance(10'000);
  ASSERT_EQ(proxy->metrics.mirror_watchers.value(), 2);
  grants.clear();
  member.lose_leader();
  rig.sim.advance(7000);
  EXPECT_EQ(strict.recorder.status(), "Unavailable: etcdserver: no leader");
  const int64_t revision = member.put("/app/k", "new");
  rig.sim.advance(10);
  EXPECT_EQ(lenient.told(), "0@" + std::to_string(revision) + " ");
}

TEST_F(BorrowingForWatches, WatchersAreCoalescedAgainAfterTheWatchBreaks) {
  enable_authentication();
  std::vector<std::unique_ptr<WatchClient>> clients;
  for (const char* token : {"alice", "bob", "bob", "alice"}) {
    clients.push_back(std::make_unique<WatchClient>(rig, *proxy, as(token)));
    clients.back()->create("/app/k");
  }
  std::string expected;
  for (int i = 0; i < 3; ++i) {
    rig.sim.advance(400'000);
    EXPECT_EQ(member.watchers(), 1U) << i;
    for (const auto& client : clients) EXPECT_EQ(client->told(), expected);
    rig.network.reset_all(kMember);
    expected += "0@" + std::to_string(member.put("/app/k", "v")) + " ";
  }
}

TEST_F(ByUse, ManyWatchersOfAKeyBecomeOneAtTheMember) {
  std::vector<std::unique_ptr<WatchClient>> clients;
  for (int i = 0; i < 6; ++i) {
    clients.push_back(std::make_unique<WatchClient>(rig, *proxy));
    clients.back()->create("/w/k");
    clients.back()->create("/w/k", 5);
  }
  EXPECT_EQ(member.watchers(), 3U);  // the first two, and the mirror's
  rig.sim.advance(mirror::Keeper::kLookMs + 10);
  EXPECT_EQ(mirrored(), Names{"/w/k"});
  // Existing watchers have moved without an event, and new ones begin on the mirror.
  WatchClient late(rig, *proxy);
  late.create("/w/k");
  EXPECT_EQ(member.watchers(), 1U);
  std::string expected;
  for (int i = 0; i < 4; ++i) {
    const std::string revision = std::to_string(member.put("/w/k", std::to_string(i)));
    rig.sim.advance(10);
    expected += "0@" + revision + " 5@" + revision + " ";
    EXPECT_EQ(member.watchers(), 1u) << i;
    for (const auto& client : clients) EXPECT_EQ(client->told(), expected);
  }
  EXPECT_EQ(late.told().size(), expected.size() / 2);

  // And back, when there is no mirror any more; what happens meanwhile is told, too.
  proxy->keeper.reset();
  const auto list = proxy->mirrors.list();
  const std::string meanwhile = std::to_string(member.put("/w/k", "unseen"));
  (*list->begin())->set_condition({}, rig.sim.now_ms());
  proxy->mirrors.remove(**list->begin());
  rig.sim.run_until_idle();
  EXPECT_EQ(member.watchers(), 13u);
  const std::string last = std::to_string(member.put("/w/k", "last"));
  rig.sim.advance(10);
  for (const std::string& revision : {meanwhile, last}) {
    expected += "0@" + revision + " 5@" + revision + " ";
  }
  for (const auto& client : clients) {
    // The two watchers of a stream catch up one after the other.
    EXPECT_EQ(client->told().size(), expected.size());
    for (const char* id : {"0@", "5@"}) {
      const std::string told = client->told();
      EXPECT_LT(told.find(id + meanwhile), told.find(id + last));
    }
  }
}

TEST_F(ByUse, AnIdThatIsTakenIsRefusedWhoeverFeedsIt) {
  WatchClient client(rig, *proxy);
  client.create("/w/k", 7);
  member.put("/elsewhere", "v");
  client.create("/other", 7);
  const std::vector<etcdserverpb::WatchResponse> responses = client.responses();
  ASSERT_EQ(responses.size(), 2u);
  EXPECT_EQ(responses[0].watch_id(), 7);
  EXPECT_TRUE(responses[1].created() && responses[1].canceled());
  EXPECT_EQ(responses[1].watch_id(), -1);
  EXPECT_EQ(responses[1].header().revision(), member.revision);
  EXPECT_NE(responses[1].cancel_reason().find("duplicate"), std::string::npos);
  member.put("/w/k", "v");
  member.put("/other", "v");
  rig.sim.advance(10);
  EXPECT_EQ(client.responses().size(), 3u);
}

TEST_F(HarmlessCache, WatchersContinueAndReadsAreForwardedAfterAReset) {
  const std::vector<Recorder*> watchers{&watcher("/w/", "/w0", leader),
                                        &watcher("/w/", "/w0", leader)};
  for (int i = 0; i < 2000; ++i) member.put("/w/" + std::to_string(i % 20), std::string(4000, 'v'));
  rig.sim.advance(3000);
  ASSERT_EQ(proxy->metrics.mirror_watchers.value(), 2);
  rig.network.reset_all(kMember);
  for (int i = 0; i < 30; ++i) {
    const size_t before = watchers[0]->messages.size();
    member.put("/w/0", std::to_string(i));
    // The first event also waits for the new connection.
    EXPECT_LE(wait_ms(*watchers[0], before + 1), (i == 0 ? 8 : 2) * kRoundTripMs) << i;
    const Recorder& fresh = read("/w/0", "", /*serializable=*/true);
    EXPECT_LE(wait_ms(fresh), one_round_trip_ms) << i;
    EXPECT_EQ(value_of(fresh), std::to_string(i));
  }
  EXPECT_EQ(proxy->metrics.mirror_watchers.value(), 2);
  EXPECT_EQ(proxy->metrics.histories_lost.value(), 0U);
  EXPECT_LT(wait_ms(read("/w/0", "", /*serializable=*/true)), kRoundTripMs / 2);
}

TEST_F(HarmlessCache, ARestoreCancelsWatchersThatHaveContinued) {
  member.put("/w/k", "lost");
  watcher("/w/k");
  const Recorder& second = watcher("/w/k");
  rig.network.reset_all(kMember);
  --member.revision;
  member.put("/w/k", "restored");
  rig.sim.advance(8000);
  etcdserverpb::WatchResponse last;
  ASSERT_TRUE(last.ParseFromString(second.messages.back()));
  EXPECT_GT(last.compact_revision(), 0);
  const Recorder& after = read("/w/k", "", /*serializable=*/true);
  round_trips(after, 1);
  EXPECT_EQ(value_of(after), "restored");
}

TEST_F(HarmlessCache, OldValuesAreKeptOnlyForWatchersThatNeedThem) {
  const std::vector<Recorder*> watchers{&watcher("/k"), &watcher("/k")};
  for (int i = 0; i < 200; ++i) {
    member.put("/k", std::string(100'000, 'v'));
    rig.sim.advance(i < 150 ? 50 : 0);  // it ends with a burst that exceeds the spare window
  }
  rig.sim.advance(3000);
  EXPECT_EQ(proxy->metrics.mirror_watchers.value(), 2);
  EXPECT_EQ(proxy->metrics.slow_left.value(), 0U);
  EXPECT_EQ(proxy->metrics.events_out.value(), 400U);
  EXPECT_LT(proxy->mirrors.bytes(), 1'300'000U);
}

TEST_F(HarmlessCache, AProgressRequestHoldsNoEventsOfAMirrorThatCannotBeVerified) {
  Recorder& continuing = watcher("/m/", "/m0");
  ASSERT_EQ(proxy->metrics.mirror_watchers.value(), 1);
  member.denies = true;
  rig.sim.advance(3000);
  proxy->mirrors.doubt();  // as after a connection to another member
  const int64_t revision = member.put("/elsewhere", "v");
  continuing.call->send(etcd::encode_progress());
  rig.sim.advance(1000);
  ASSERT_EQ(continuing.messages.size(), 2U);
  EXPECT_EQ(etcd::header_revision(continuing.messages[1]), revision);
  member.put("/m/k", "v");
  EXPECT_EQ(round_trips(continuing, 3), 1U);
}

TEST_F(HarmlessCache, AQuietKeyGetsProgressNotificationsBesideABusyOne) {
  for (const std::string directory : {"/m/", "/w/"}) {
    for (int i = 0; i < 2; ++i) watcher(directory, prefix_end(directory));
    Recorder& quiet = watcher(directory + "quiet");
    ASSERT_EQ(proxy->metrics.member_watchers.value(), directory == "/m/" ? 0 : 1);
    for (size_t interval = 1; interval <= 5; ++interval) {
      member.put(directory + "busy", "v");
      member.notify_idle_watchers();
      rig.sim.advance(1000);
      EXPECT_EQ(quiet.messages.size(), 1 + interval) << directory;
    }
    const size_t with_quiet = member.watchers();
    quiet.call.reset();
    rig.sim.advance(3000);
    EXPECT_EQ(member.watchers(), with_quiet - 1);
  }
}

}  // namespace
}  // namespace gatehouse::proxy::api::testing
