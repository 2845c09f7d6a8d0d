// Reads from automatic mirrors are never older or slower than forwarded ones.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/proxy/api/automatic/fixtures.h"

namespace gatehouse::proxy::api::testing {
namespace {

TEST_F(Automatic, AKeyReadOnceAMinuteIsServedAlsoInAnOutage) {
  member.put("/k", "v");
  for (const char* expected : {"v", "v", "cached v"}) {
    EXPECT_EQ(read("", "/k"), expected);
    rig.sim.advance(60'000);
  }
  EXPECT_EQ(forwarded(mirror::Forwarded::kUnmirrored), 2U);
  rig.network.partition("client", kMember);
  rig.sim.advance(30'000);
  EXPECT_EQ(read("", "/k"), "cached v");
}

TEST_F(ByUse, MembersThatDoNotStreamRangesGetNoStreamsFromThis) {
  etcdserverpb::RangeRequest request;
  request.set_key("/a/k");
  request.set_serializable(true);
  const auto stream = [&] {
    Recorder recorder;
    recorder.call = proxy->target.start("/etcdserverpb.KV/RangeStream", {}, recorder);
    recorder.call->send(request.SerializeAsString());
    recorder.call->half_close();
    rig.sim.run_until_idle();
    return recorder.code();
  };
  for (const auto& [version, with_mirror] :
       {std::pair("3.6.5", StatusCode::kUnimplemented), std::pair("3.7.1", StatusCode::kOk)}) {
    SCOPED_TRACE(version);
    member.version = version;
    rig.sim.advance(2500);  // for the next status probe
    member.put("/a/k", "v");
    EXPECT_EQ(stream(), StatusCode::kUnimplemented);  // this member has none, whatever its version
    read_much("/a/k");
    ASSERT_EQ(mirrored(), Names{"/a/k"});
    EXPECT_EQ(stream(), with_mirror);
    rig.sim.advance(proxy->mirrors.options().idle_ms + 5000);
    ASSERT_EQ(mirrored(), Names{});
  }
}

// What a client has written through the proxy it does not read older, also from a mirror that was
// listed before and became known after it.
TEST_F(ByUse, ANewMirrorIsNotOlderThanWhatWasSeenBefore) {
  member.put("/a/k", "v");
  for (int i = 0; i < kReads; ++i) read("/a/k");
  const int64_t seen = member.put("/elsewhere", "v");
  EXPECT_EQ(read("/other").header().revision(), seen);
  for (int i = 0; i < 200; ++i) {
    ASSERT_GE(read("/a/k").header().revision(), seen);
    rig.sim.advance(10);
  }
  EXPECT_EQ(mirrored(), Names{"/a/k"});
}

TEST_F(HarmlessCache, ARestoreLowersTheTermWhetherOrNotTheKeysDiffer) {
  member.term = 9;
  for (const char* key : {"/k", "/m/k"}) member.put(key, "v");
  attract("/k");
  for (const bool differs : {false, true}) {
    rig.network.reset_all(kMember);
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

TEST_F(HarmlessCache, ALargeMirrorStaysForItsPollerDuringAnOutage) {
  member.put("/d/large", std::string(kHuge, 'v'));
  member.put("/d/small", "v");
  attract("/d/", "/d0");
  rig.hosts.at(kMember)->stop_listening();
  rig.network.reset_all(kMember);
  for (uint64_t ms = 0; ms < 2 * proxy->mirrors.options().idle_ms; ms += 10'000) {
    const Recorder& cached = read("/d/small", "", /*serializable=*/true);
    rig.sim.advance(10'000);
    ASSERT_EQ(value_of(cached), "v");
  }
}

TEST_F(HarmlessCache, AMixtureOfTwoHistoriesIsNotServedInAnOutage) {
  member.put("/w/a", "lost");
  attract("/w/", "/w0");
  member.linearizable_delay_ms = 60'000;  // no proof
  rig.network.reset_all(kMember);
  --member.revision;
  member.put("/w/a", "restored");
  member.put("/w/b", "restored");
  rig.sim.advance(2500);
  ASSERT_EQ(proxy->from_mirrors.reader.find({"/w/a", ""})->store.revision(), member.revision);
  rig.hosts.at(kMember)->stop_listening();
  rig.network.reset_all(kMember);
  rig.sim.advance(5000);
  EXPECT_EQ(proxy->read("/w/", "/w0").status.code(), StatusCode::kUnavailable);
}

TEST_F(HarmlessCache, AWriteElsewhereDoesNotKeepAClientFromReadingInAnOutage) {
  for (const char* key : {"/k", "/m/k"}) member.put(key, "v");
  attract("/k");
  write_through_proxy("/elsewhere");
  rig.hosts.at(kMember)->stop_listening();
  rig.network.reset_all(kMember);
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
  rig.network.set_link("client", kMember, {.delay_ms = kRoundTripMs / 2, .window_bytes = 64 << 10});
  rig.network.reset_all(kMember);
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
  rig.network.reset_all(kMember);
  rig.sim.advance(1000);
  write_through_proxy("/elsewhere");
  EXPECT_LE(wait_ms(read("/k", "", /*serializable=*/true)), one_round_trip_ms);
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
}  // namespace gatehouse::proxy::api::testing
