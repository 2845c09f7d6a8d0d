// Linearizable reads that are confirmed by proofs: they are right whatever the watch does, take one
// round trip, and cost the member only what has changed.
#include "proxy/api/read_proof.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "common/base/prefix.h"
#include "etcd/errors.h"
#include "tests/proxy/api/distant_member.h"

namespace gatehouse::proxy::api {
namespace {

struct ProvenReads : testing::DistantMember {
  void restart(const std::string& version) {
    calls.clear();
    member.version = version;
    rig.network.reset_all(testing::kMember);
    rig.sim.advance(5000);
  }
  void fill(const std::string& prefix, int keys, size_t bytes = 150) {
    for (int i = 0; i < keys; ++i) member.put(prefix + std::to_string(i), std::string(bytes, 'v'));
    rig.sim.advance(3000);
  }
  static std::string list_of(const std::string& prefix, int64_t revision = 0) {
    etcdserverpb::RangeRequest request = client::prefix_request(prefix);
    request.set_revision(revision);
    return request.SerializeAsString();
  }
  // Expects the member's own answer. Returns the round trips.
  uint64_t read(const std::string& request, const rpc::CallOptions& options = {}) {
    const Recorder& cached = unary(*proxied, client::kRange.path, request, options);
    const uint64_t trips = round_trips(cached, 1);
    const size_t payload_bytes = member.payload_bytes;
    const Recorder& original = unary(*direct, client::kRange.path, request, options);
    round_trips(original, 1);
    member.payload_bytes = payload_bytes;
    EXPECT_EQ(cached.status(), original.status());
    EXPECT_TRUE(cached.messages == original.messages);
    return trips;
  }
  int64_t hits() const { return proxy->metrics.cache_hits.value(); }

  const rpc::CallOptions token{.metadata = {{"token", "reader"}}};
};

TEST_F(ProvenReads, ARepeatedListCostsWhatHasChangedOnAnyRelease) {
  for (const std::string version : {"3.7.1", "3.5.16", "3.4.23"}) {
    SCOPED_TRACE(version);
    restart(version);
    const std::string prefix = "/" + version + "/";
    fill(prefix, 300);
    member.payload_bytes = 0;
    for (int i = 0; i < 60; ++i) {
      member.put("/elsewhere", "v");
      member.put(prefix + std::to_string(i), std::string(150, 'w'));
      EXPECT_EQ(read(list_of(prefix)), 1U) << i;
      rig.sim.advance(500);
    }
    EXPECT_LT(member.payload_bytes, 60U * 300 * 170 / 10);
  }
}

TEST_F(ProvenReads, ADeletionTakesNoFurtherRoundTrip) {
  fill("/m/", 300);
  const int64_t before = hits();
  for (int i = 0; i < 10; ++i) {
    member.remove("/m/" + std::to_string(i));
    EXPECT_EQ(read(list_of("/m/")), 1U);
  }
  EXPECT_EQ(hits(), before + 10);
}

TEST_F(ProvenReads, ASilentWatchDelaysNoReadOfAChange) {
  fill("/m/", 20);
  member.feed_delay_ms = 60'000;
  member.put("/m/new", "v");
  member.put("/m/1", "changed");
  const int64_t before = hits();
  EXPECT_EQ(read(list_of("/m/")), 1U);
  member.remove("/m/2");
  etcdserverpb::RangeRequest get;
  get.set_key("/m/2");
  EXPECT_EQ(read(get.SerializeAsString()), 1U);
  EXPECT_EQ(hits(), before + 2);
  EXPECT_LE(read(list_of("/m/")), 3U) << "only the member knows which key is gone";
}

TEST_F(ProvenReads, NoLostEventMakesOneWrong) {
  for (const std::string version : {"3.7.1", "3.4.23"}) {
    restart(version);
    fill("/m/", 20);
    for (int i = 0; i < 6; ++i) {
      member.lose_next_event();
      i % 2 == 0 ? member.remove("/m/" + std::to_string(i))
                 : member.put("/m/" + std::to_string(7 * i), "lost");
      for (int again = 0; again < 4; ++again) {
        read(list_of("/m/"));
        rig.sim.advance(1000);
      }
    }
  }
}

TEST_F(ProvenReads, AnInconclusiveProofIsNoReasonToBelieveTheWatch) {
  fill("/m/", 200);
  fill("/m/few/", 20);
  read(list_of("/m/few/"));
  member.lose_next_event();
  member.remove("/m/few/1");
  for (int i = 0; i < 30; ++i) read(list_of("/m/few/"));
}

TEST_F(ProvenReads, OnlyTheFirstListPaysForAnInconclusiveProof) {
  restart("3.4.23");
  fill("/m/", 20);
  read(list_of("/m/"));  // the next proof no longer lists these keys
  member.lose_next_event();
  member.remove("/m/1");
  read(list_of("/m/"));
  for (int i = 0; i < 30; ++i) {
    EXPECT_EQ(read(list_of("/m/")), 1U) << i;
    rig.sim.advance(1000);
  }
  EXPECT_EQ(proxy->metrics.lost_events.value(), 1U);
}

TEST_F(ProvenReads, AProofThatIsTooLargeIsNotRepeated) {
  restart("3.4.23");
  const std::string prefix = "/m/" + std::string(10'000, 'k');
  fill(prefix, 500, 1);
  for (int i = 0; i < 5; ++i) read(list_of("/m/"));
  rig.sim.advance(15'000);
  const int64_t before = hits();
  member.payload_bytes = 0;
  read(list_of("/m/"));
  EXPECT_EQ(hits(), before + 1);
  EXPECT_EQ(member.payload_bytes, 0U);
}

TEST_F(ProvenReads, NoneIsServedBehindEtcdsProxyWhichHidesARestore) {
  member.ignores_watch_ids = true;
  restart("3.4.23");
  fill("/a/", 100);
  const int64_t before = hits();
  member.reads = 0;
  for (int i = 0; i < 20; ++i) {
    for (const char* prefix : {"/m/", "/a/"}) read(list_of(prefix));
    rig.sim.advance(1000);
  }
  EXPECT_EQ(hits(), before);
  EXPECT_LE(member.reads, 2 * 2 * 20 + 1) << "no more than one mirror is loaded in vain";
}

TEST_F(ProvenReads, TheNextSerializableReadDoesNotGoBack) {
  fill("/m/", 2);
  member.feed_delay_ms = 1000;
  member.put("/m/1", "new");
  round_trips(get("/m/1"), 1);
  const Recorder& next = get("/m/1", /*serializable=*/true);
  round_trips(next, 1);
  EXPECT_NE(next.messages.at(0).find("new"), std::string::npos);
}

TEST_F(ProvenReads, ALargeValueIsNotSentAgain) {
  fill("/m/", 2);
  member.payload_bytes = 0;
  member.put("/m/1", std::string(100'000, 'v'));
  rig.sim.advance(1000);
  for (int i = 0; i < 3; ++i) read(list_of("/m/"));
  EXPECT_LT(member.payload_bytes, 101'000U);
}

TEST_F(ProvenReads, TheMemberChecksThePermissionInTheSameCall) {
  fill("/m/", 20);
  member.authorize = [](const rpc::Metadata& metadata, const mirror::KeyRange& range) {
    const bool allowed =
        !rpc::find(metadata, "token") || mirror::KeyRange{"/m/1", "/m/2"}.covers(range);
    return allowed ? Status() : etcd::errors::kPermissionDenied.status();
  };
  const int64_t before = hits();
  EXPECT_EQ(read(list_of("/m/1"), token), 1U);
  read(list_of("/m/"), token);
  EXPECT_EQ(hits(), before + 1);
}

TEST_F(ProvenReads, PagesAndPastRevisionsAreForwardedAndMakeNoMirror) {
  fill("/m/", 300);
  fill("/a/", 300);
  const int64_t revision = member.revision;
  member.put("/m/1", "later");
  for (int i = 0; i < 20; ++i) {
    for (const char* prefix : {"/m/", "/a/"}) {
      etcdserverpb::RangeRequest page = client::prefix_request(prefix);
      page.set_limit(100);
      EXPECT_EQ(read(page.SerializeAsString()), 1U);
      EXPECT_EQ(read(list_of(prefix, revision)), 1U);
    }
  }
  EXPECT_EQ(hits(), 0);
  EXPECT_EQ(proxy->mirrors.list()->size(), 1U);
}

TEST_F(ProvenReads, NoLostEventMakesConcurrentOnesWrong) {
  for (const int keys : {20, 150, 2000}) {
    fill("/m/", keys, 1);
    member.lose_next_event();
    member.put("/m/7", "lost" + std::to_string(keys));
    calls.clear();
    for (int i = 0; i < 64; ++i) get("/m/7");
    for (int i = 0; i < 8; ++i) unary(*proxied, client::kRange.path, list_of("/m/"));
    rig.sim.advance(5000);
    for (const Recorder& call : calls) {
      EXPECT_TRUE(call.messages.at(0).contains("lost" + std::to_string(keys)));
    }
  }
}

TEST_F(ProvenReads, ConcurrentOnesOfASmallMirrorShareOneProof) {
  fill("/m/", 100, 1);
  member.proofs = 0;
  for (int i = 0; i < 100; ++i) get("/m/" + std::to_string(i));
  EXPECT_EQ(round_trips(calls.back(), 1), 1U);
  EXPECT_EQ(hits(), 100);
  EXPECT_LE(member.proofs, upstream::Questions::kFewWaiters + 1);
}

TEST_F(ProvenReads, OnlyTheRangeInDoubtIsProvenAgain) {
  fill("/m/", 25'000, 1);
  fill("/m/few/", 20);
  read(list_of("/m/few/"));
  member.feed_delay_ms = 500;
  member.remove("/m/few/1");
  member.proofs = 0;
  read(list_of("/m/few/"));
  rig.sim.advance(5000);
  EXPECT_EQ(proxy->metrics.proofs.value(), 1U);
  EXPECT_EQ(member.proofs, 2);
  const int64_t before = hits();
  read(list_of("/m/few/"));
  EXPECT_EQ(hits(), before + 1);
}

TEST_F(ProvenReads, ConcurrentGetsShareCallsThatFitTheMembersLimit) {
  restart("3.4.23");
  fill("/m/", 300);
  member.max_txn_ops = 20;
  for (int round = 0; round < 4; ++round) {
    member.transactions = member.reads = 0;
    calls.clear();
    for (int i = 0; i < 300; ++i) get("/m/" + std::to_string(i));
    rig.sim.advance(1000);
    for (const Recorder& call : calls) ASSERT_EQ(call.messages.size(), 1U);
  }
  EXPECT_EQ(member.reads, 0);
  EXPECT_LE(member.transactions, 300 / 10);
}

TEST_F(ProvenReads, AFloodOfSmallListsDoesNotAvoidTheQueue) {
  fill("/m/", 100, 1);
  member.proofs = 0;
  etcdserverpb::RangeRequest request;
  request.set_key("/m/");
  member.put("/m/~", "too many for one proof of the mirror");
  for (int i = 0; i < 2000; ++i) {
    request.set_range_end("/m/z" + std::to_string(i));
    unary(*proxied, client::kRange.path, request.SerializeAsString());
  }
  rig.sim.advance(kRoundTripMs * 9 / 10);
  EXPECT_LE(member.proofs, upstream::Questions::kMaxWeight / 100 + 64);
  rig.sim.advance(10'000);
  for (const Recorder& call : calls) ASSERT_EQ(call.messages.size(), 1U);
}

TEST_F(ProvenReads, ReadersMayLeaveAtAnyTime) {
  fill("/m/", 20);
  member.feed_delay_ms = 60'000;
  member.remove("/m/2");
  for (uint64_t ms = 0; ms < 2 * kRoundTripMs; ms += 7) {
    unary(*proxied, client::kRange.path, list_of("/m/"));
    const Recorder& staying = get("/m/1");
    rig.sim.advance(ms);
    std::prev(calls.end(), 2)->call.reset();
    EXPECT_LE(round_trips(staying, 1), 1U);
  }
}

TEST_F(ProvenReads, AServerThatIgnoresProgressRequestsDelaysNoReadAndGetsFew) {
  member.ignores_progress = true;
  restart("3.7.1");
  fill("/m/", 2000, 1);
  member.progress_requests = 0;
  for (int i = 0; i < 20; ++i) {
    etcdserverpb::PutRequest put;
    put.set_key("/elsewhere");
    round_trips(unary(*proxied, "/etcdserverpb.KV/Put", put.SerializeAsString()), 1);
    EXPECT_EQ(read(list_of("/m/")), 1U);
    EXPECT_EQ(round_trips(get("/m/1", /*serializable=*/true), 1), 1U);
    rig.sim.advance(3000);
  }
  EXPECT_LE(member.progress_requests, 5);
}

}  // namespace
}  // namespace gatehouse::proxy::api
