// Automatic mirrors cost a client no round trip, event or answer, and the members few bytes.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "common/base/prefix.h"
#include "etcd/watch_messages.h"
#include "proxy/mirror/history_check.h"
#include "tests/proxy/services/distant_member.h"

namespace gatehouse::services {
namespace {

struct HarmlessCache : testing::DistantMember {
  static constexpr size_t kHuge = 400'000;

  Recorder& read(const std::string& key, const std::string& end, bool serializable,
                 const rpc::CallOptions& options = {}) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    request.set_range_end(end);
    request.set_serializable(serializable);
    return unary(*proxied, client::kRange.path, request.SerializeAsString(), options);
  }
  static std::string value_of(const Recorder& recorder) {
    etcdserverpb::RangeResponse response;
    if (recorder.messages.empty() || !response.ParseFromString(recorder.messages[0])) return "none";
    return response.kvs().empty() ? "absent" : response.kvs(0).value();
  }
  void attract(const std::string& key, const std::string& end = "") {
    for (int i = 0; i < 2; ++i) round_trips(read(key, end, /*serializable=*/true), 1);
    rig.sim.advance(3000);
    ASSERT_EQ(round_trips(read(key, end, /*serializable=*/true), 1), 0U);
  }
  Recorder& watcher(const std::string& key, const std::string& end = "",
                    const rpc::CallOptions& options = {}) {
    Recorder& recorder =
        stream(*proxied, client::kWatch.path,
               {client::encode_watch({key, end}, {.progress_notify = true})}, options);
    rig.sim.advance(3000);
    return recorder;
  }
  void write_through_proxy(const std::string& key) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    round_trips(unary(*proxied, "/etcdserverpb.KV/Put", request.SerializeAsString()), 1);
  }
  // Including the time until the proxy has seen the call.
  uint64_t wait_ms(const Recorder& recorder, size_t responses = 1) {
    const uint64_t began_ms = rig.sim.now_ms();
    round_trips(recorder, responses);
    return rig.sim.now_ms() - began_ms;
  }
  void add_huge_keys(const std::string& directory) {
    for (int i = 0; i < 40; ++i) member.put(directory + std::to_string(i), std::string(kHuge, 'v'));
  }

  const rpc::CallOptions leader{.metadata = {{"hasleader", "true"}}};
  const uint64_t one_round_trip_ms = kRoundTripMs * 13 / 10;
};

TEST_F(HarmlessCache, WatchersContinueAndReadsAreForwardedAfterAReset) {
  const std::vector<Recorder*> watchers{&watcher("/w/", "/w0", leader),
                                        &watcher("/w/", "/w0", leader)};
  for (int i = 0; i < 2000; ++i) member.put("/w/" + std::to_string(i % 20), std::string(4000, 'v'));
  rig.sim.advance(3000);
  ASSERT_EQ(proxy->metrics.mirror_watchers.value(), 2);
  rig.network.reset_all(testing::kMember);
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
  rig.network.reset_all(testing::kMember);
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

TEST_F(HarmlessCache, ARestoreLowersTheTermWhetherOrNotTheKeysDiffer) {
  member.term = 9;
  for (const char* key : {"/k", "/m/k"}) member.put(key, "v");
  attract("/k");
  for (const bool differs : {false, true}) {
    rig.network.reset_all(testing::kMember);
    --member.term;
    if (differs) {
      member.revision -= 2;
      for (const char* key : {"/k", "/m/k"}) member.put(key, "restored");
    }
    rig.sim.advance(8000);
    for (const char* key : {"/k", "/m/k"}) {
      const Recorder& cached = read(key, "", /*serializable=*/true);
      ASSERT_EQ(round_trips(cached, 1), 0U);
      EXPECT_EQ(mirror::header_of(cached.messages[0]).raft_term, member.term) << key;
    }
  }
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

TEST_F(HarmlessCache, QuietPrefixesShareOneProgressRequest) {
  for (int i = 0; i < 100; ++i) {
    const std::string prefix = "/w/" + std::to_string(i / 2) + "/";
    watcher(prefix, prefix_end(prefix));
  }
  ASSERT_EQ(proxy->metrics.mirror_watchers.value(), 100);
  const int before = member.progress_requests;
  for (int i = 0; i < 100; ++i) {
    member.put("/elsewhere", "v");
    rig.sim.advance(100);
  }
  EXPECT_LE(member.progress_requests - before, 2 * 10);  // each second, with that of /m/
}

TEST_F(HarmlessCache, APollerDoesNotKeepTheMirrorOfADump) {
  add_huge_keys("/d/");
  member.put("/d/small", "v");
  for (int i = 0; i < 2; ++i) round_trips(read("/d/", "/d0", /*serializable=*/true), 1);
  rig.sim.advance(10'000);
  ASSERT_GT(proxy->mirrors.bytes(), 40 * kHuge);
  for (uint64_t ms = 0; ms < proxy->mirrors.options().idle_ms + 10'000; ms += 1000) {
    read("/d/small", "", /*serializable=*/true);
    rig.sim.advance(1000);
  }
  EXPECT_LT(proxy->mirrors.bytes(), kHuge);
  EXPECT_EQ(round_trips(read("/d/small", "", /*serializable=*/true), 1), 0U);
}

TEST_F(HarmlessCache, ALargeMirrorStaysForItsPollerDuringAnOutage) {
  member.put("/d/large", std::string(kHuge, 'v'));
  member.put("/d/small", "v");
  attract("/d/", "/d0");
  rig.hosts.at(testing::kMember)->stop_listening();
  rig.network.reset_all(testing::kMember);
  for (uint64_t ms = 0; ms < 2 * proxy->mirrors.options().idle_ms; ms += 10'000) {
    const Recorder& cached = read("/d/small", "", /*serializable=*/true);
    rig.sim.advance(10'000);
    ASSERT_EQ(value_of(cached), "v");
  }
}

TEST_F(HarmlessCache, TheLogDoesNotNameTheKeysThatClientsRead) {
  member.put("/secret", "v");
  attract("/secret");
  rig.network.reset_all(testing::kMember);
  rig.sim.advance(proxy->mirrors.options().idle_ms + 2000);
  ASSERT_EQ(proxy->metrics.dropped.with({"idle"}).value(), 1U);
  for (const std::string& line : proxy->log.lines()) {
    EXPECT_TRUE(line.find("/secret") == std::string::npos ||
                line.find("debug") != std::string::npos)
        << line;
  }
}

TEST_F(HarmlessCache, AMixtureOfTwoHistoriesIsNotServedInAnOutage) {
  member.put("/w/a", "lost");
  attract("/w/", "/w0");
  member.linearizable_delay_ms = 60'000;  // no proof
  rig.network.reset_all(testing::kMember);
  --member.revision;
  member.put("/w/a", "restored");
  member.put("/w/b", "restored");
  rig.sim.advance(2500);
  ASSERT_EQ(proxy->from_mirrors.reader.find({"/w/a", ""})->store.revision(), member.revision);
  rig.hosts.at(testing::kMember)->stop_listening();
  rig.network.reset_all(testing::kMember);
  rig.sim.advance(5000);
  EXPECT_EQ(proxy->read("/w/", "/w0").status.code(), StatusCode::kUnavailable);
}

TEST_F(HarmlessCache, AFewKeysDoNotLoadTheirSiblings) {
  add_huge_keys("/");
  for (const char* key : {"/a", "/b", "/c"}) {
    member.put(key, "v");
    attract(key);
    for (int i = 0; i < 3; ++i) watcher(key);
  }
  add_huge_keys("/");
  rig.sim.advance(3000);
  EXPECT_EQ(proxy->metrics.mirror_watchers.value(), 9);
  EXPECT_LT(member.payload_bytes, 1000U);
}

TEST_F(HarmlessCache, AWatchedPrefixIsLoadedOnlyOnceItsEventsHavePaidForIt) {
  add_huge_keys("/w/");
  for (int i = 0; i < 10; ++i) watcher("/w/", "/w0");
  EXPECT_LT(member.payload_bytes, 2 * kHuge);
  EXPECT_EQ(proxy->metrics.mirror_watchers.value(), 0);
  constexpr size_t kEvents = 40;
  for (size_t i = 0; i < kEvents; ++i) {
    member.put("/w/0", std::string(kHuge, 'v'));
    rig.sim.advance(2000);
  }
  EXPECT_EQ(proxy->metrics.mirror_watchers.value(), 10);
  EXPECT_LT(member.payload_bytes, kHuge * kEvents * 10 * 2 / 3);
}

TEST_F(HarmlessCache, ReadingEachKeyOnceLoadsNothing) {
  for (int i = 0; i < 400; ++i) member.put("/d/" + std::to_string(i), std::string(1000, 'v'));
  for (int i = 0; i < 400; ++i) round_trips(read("/d/" + std::to_string(i), "", true), 1);
  rig.sim.advance(3000);
  EXPECT_LT(member.payload_bytes, 420'000U);
}

TEST_F(HarmlessCache, ABusySiblingEndsTheMirrorOfItsDirectory) {
  member.put("/d/k", "v");
  attract("/d/", "/d0");
  for (int i = 0; i < 20; ++i) {
    member.put("/d/sibling", std::string(300'000, 'v'));
    round_trips(read("/d/k", "", /*serializable=*/true), 1);
    rig.sim.advance(500);
  }
  EXPECT_LT(member.payload_bytes, 310'000U);
  EXPECT_LT(wait_ms(read("/d/k", "", /*serializable=*/true)), kRoundTripMs / 2);
}

TEST_F(HarmlessCache, AWriteElsewhereDoesNotKeepAClientFromReadingInAnOutage) {
  for (const char* key : {"/k", "/m/k"}) member.put(key, "v");
  attract("/k");
  write_through_proxy("/elsewhere");
  rig.hosts.at(testing::kMember)->stop_listening();
  rig.network.reset_all(testing::kMember);
  for (int i = 0; i < 40; ++i) {
    for (const char* key : {"/k", "/m/k"}) {
      const Recorder& cached = read(key, "", /*serializable=*/true);
      EXPECT_LT(wait_ms(cached), 500U);
      EXPECT_EQ(value_of(cached), "v");
    }
    rig.sim.advance(500);
  }
}

TEST_F(HarmlessCache, ALinearizableReadTakesOneRoundTripBesideWritesElsewhere) {
  member.put("/large", std::string(100'000, 'v'));
  for (const char* key : {"/small", "/large"}) attract(key);
  env::Timer writer(rig.sim, [&] {
    member.put("/elsewhere", "v");
    writer.arm(7);
  });
  writer.arm(0);
  const auto hits = proxy->metrics.cache_hits.value();
  for (int i = 0; i < 10; ++i) {
    for (const char* key : {"/small", "/large", "/m/k"}) {
      EXPECT_LE(wait_ms(read(key, "", /*serializable=*/false)), one_round_trip_ms) << key;
      rig.sim.advance(130);
    }
  }
  EXPECT_EQ(proxy->metrics.cache_hits.value(), hits + 20);
}

TEST_F(HarmlessCache, NobodyWaitsForTheBacklogOfAnotherMirror) {
  rig.network.set_link("client", testing::kMember,
                       {.delay_ms = kRoundTripMs / 2, .window_bytes = 64 << 10});
  rig.network.reset_all(testing::kMember);
  rig.sim.advance(5000);
  member.put("/k", "v");
  attract("/k");
  const std::vector<Recorder*> watchers{&watcher("/w/", "/w0"), &watcher("/w/", "/w0")};
  const std::vector<Recorder*> others{&watcher("/small"), &watcher("/small")};
  write_through_proxy("/elsewhere");
  add_huge_keys("/w/");
  member.put("/small", "v");
  const Recorder& behind = read("/k", "", /*serializable=*/true);
  round_trips(behind, 1);
  EXPECT_EQ(value_of(behind), "v");
  EXPECT_LE(round_trips(*others[1], 2), 10U);
  EXPECT_LT(watchers[0]->messages.size(), 10U);
  // Nor does a read wait for the events of its own mirror.
  write_through_proxy("/elsewhere");
  EXPECT_LE(round_trips(read("/w/none", "", /*serializable=*/true), 1), 10U);
  EXPECT_LT(watchers[0]->messages.size(), 20U);
  rig.sim.advance(60'000);
  EXPECT_EQ(watchers[0]->messages.size(), 41U);
  EXPECT_LT(wait_ms(read("/k", "", /*serializable=*/true)), kRoundTripMs / 2);
}

TEST_F(HarmlessCache, AReadDoesNotWaitForAFeedThatHasFallenSilent) {
  member.put("/k", "v");
  attract("/k");
  member.feed_delay_ms = 60'000;
  write_through_proxy("/elsewhere");
  EXPECT_LT(wait_ms(read("/k", "", /*serializable=*/true)), 1000U);
}

TEST_F(HarmlessCache, AForwardedReadNeedsNoQuorumWhileItsMirrorIsInDoubt) {
  member.put("/k", "v");
  attract("/k");
  member.linearizable_delay_ms = 60'000;
  rig.network.reset_all(testing::kMember);
  rig.sim.advance(1000);
  write_through_proxy("/elsewhere");
  EXPECT_LE(wait_ms(read("/k", "", /*serializable=*/true)), one_round_trip_ms);
}

TEST_F(HarmlessCache, ALargeValueIsNotKeptForThoseWhoDoNotReadIt) {
  add_huge_keys("/d/");
  etcdserverpb::RangeRequest request;
  request.set_key("/d/0");
  request.set_serializable(true);
  request.set_count_only(true);
  for (int i = 0; i < 2; ++i) {
    round_trips(unary(*proxied, client::kRange.path, request.SerializeAsString()), 1);
    watcher("/d/1");
  }
  EXPECT_EQ(proxy->metrics.dropped.with({"large"}).value(), 2U);
  EXPECT_LT(proxy->mirrors.bytes(), 10'000U);
}

TEST_F(HarmlessCache, AWatcherGetsProgressAfterItsMirrorIsDenied) {
  Recorder& continuing = watcher("/m/", "/m0");
  ASSERT_EQ(proxy->metrics.mirror_watchers.value(), 1);
  member.denies = true;
  rig.sim.advance(3000);
  const int64_t revision = member.put("/elsewhere", "v");
  continuing.call->send(etcd::encode_progress());
  rig.sim.advance(3000);
  ASSERT_EQ(continuing.messages.size(), 2U);
  EXPECT_EQ(etcd::header_revision(continuing.messages[1]), revision);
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

TEST_F(HarmlessCache, AReadIsNotOlderThanAnEventFromAMember) {
  member.put("/d/k", "old");
  attract("/d/k");
  const Recorder& forwarded = watcher("/d/", "/d0");
  member.feed_delay_ms = 30;
  // Only a member can say that authentication is still disabled, and etcd has to be asked.
  member.put("/d/k", "checked");
  round_trips(forwarded, 2);
  const Recorder& checked = read("/d/k", "", /*serializable=*/true);
  EXPECT_LE(wait_ms(checked), member.feed_delay_ms + kRoundTripMs);
  EXPECT_EQ(value_of(checked), "checked");

  for (const auto& mirror : *proxy->mirrors.list()) {
    mirror->store.set_access_version(etcd::access_version(1, /*enabled=*/false));
  }
  member.put("/d/k", "new");
  round_trips(forwarded, 3);
  const Recorder& after = read("/d/k", "", /*serializable=*/true);
  EXPECT_LT(wait_ms(after), kRoundTripMs);
  EXPECT_EQ(value_of(after), "new");
}

TEST_F(HarmlessCache, AReadIsNotOlderThanAnEventFromAnotherMirror) {
  member.put("/m/k", "old");
  for (int i = 0; i < 2; ++i) watcher("/", "0");
  const Recorder& wide = calls.back();
  ASSERT_EQ(proxy->metrics.mirror_watchers.value(), 2);
  member.delay_stream_of("/m/", 80);
  member.put("/m/k", "new");
  round_trips(wide, 2);
  const Recorder& after = read("/m/k", "", /*serializable=*/true);
  round_trips(after, 1);
  EXPECT_EQ(value_of(after), "new");
}

TEST_F(HarmlessCache, AReadOfAnotherKeyIsNotOlderThanAnEvent) {
  member.put("/config", "old");
  attract("/config");
  member.delay_stream_of("/config", 80);
  // The first watcher is forwarded, and the second is fed by a mirror.
  for (const std::string name : {"/forwarded", "/m/version"}) {
    const Recorder& version = watcher(name);
    member.put("/config", name);
    member.put(name, "v");
    round_trips(version, 2);
    const Recorder& after = read("/config", "", /*serializable=*/true);
    round_trips(after, 1);
    EXPECT_EQ(value_of(after), name);
  }
}

TEST_F(HarmlessCache, AReadDoesNotJoinOneThatIsOlderThanAnEvent) {
  member.put("/k", "old");
  const Recorder& forwarded = watcher("/k");
  member.read_delay_ms = kRoundTripMs;
  read("/k", "", /*serializable=*/true);
  rig.sim.advance(kRoundTripMs * 6 / 10);
  member.put("/k", "new");
  round_trips(forwarded, 2);
  const Recorder& after = read("/k", "", /*serializable=*/true);
  round_trips(after, 1);
  EXPECT_EQ(value_of(after), "new");
}

TEST_F(HarmlessCache, AReadThatRequiresALeaderFailsWithoutOne) {
  for (const char* key : {"/k", "/m/k"}) member.put(key, "v");
  attract("/k");
  member.lose_leader();
  rig.sim.advance(4000);
  for (const char* key : {"/k", "/m/k"}) {
    const Recorder& strict = read(key, "", /*serializable=*/true, leader);
    const Recorder& lenient = read(key, "", /*serializable=*/true);
    rig.sim.advance(1000);
    EXPECT_EQ(strict.status(), "Unavailable: etcdserver: no leader");
    EXPECT_EQ(value_of(lenient), "v");
  }
}

}  // namespace
}  // namespace gatehouse::services
