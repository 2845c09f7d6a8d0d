// Linearizable reads use an automatic mirror only where they share a probe, at no extra round trip.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "etcd/errors.h"
#include "proxy/mirror/history_check.h"
#include "tests/proxy/api/distant_member.h"

namespace gatehouse::proxy::api {
namespace {

struct Crowd : testing::DistantMember {
  static constexpr int kKeys = 400;

  Crowd() { write_all("old"); }

  void move_near() {
    rig.network.set_link("client", testing::kMember, {});
    rig.network.reset_all(testing::kMember);
    rig.sim.advance(5000);
  }
  static std::string key(int number) { return "/d/" + std::to_string(number); }
  void write_all(const std::string& value) {
    for (int i = 0; i < kKeys; ++i) member.put(key(i), value);
  }
  Recorder& get_as(const std::string& token, const std::string& name) {
    etcdserverpb::RangeRequest request;
    request.set_key(name);
    rpc::CallOptions options;
    if (!token.empty()) options.metadata = {{"token", token}};
    return unary(*proxied, client::kRange.path, request.SerializeAsString(), options);
  }

  struct Burst {
    uint64_t round_trips = 0;
    int from_memory = 0;
  };
  // Reads `count` keys at once, and expects `value` in each.
  Burst burst(int count, const std::string& value, const std::string& token = "") {
    const auto hits = proxy->metrics.cache_hits.value();
    std::vector<Recorder*> reads;
    reads.reserve(static_cast<size_t>(count));
    for (int i = 0; i < count; ++i) reads.push_back(&get_as(token, key(i)));
    const uint64_t began_ms = rig.sim.now_ms();
    for (const Recorder* read : reads) {
      round_trips(*read, 1);
      etcdserverpb::RangeResponse response;
      EXPECT_TRUE(!read->messages.empty() && response.ParseFromString(read->messages[0]) &&
                  response.kvs_size() == 1 && response.kvs(0).value() == value)
          << read->status();
    }
    const uint64_t took_ms = rig.sim.now_ms() - began_ms;
    rig.sim.advance(500);
    return {(took_ms + kRoundTripMs * 9 / 10) / kRoundTripMs,
            static_cast<int>(proxy->metrics.cache_hits.value() - hits)};
  }
  void attract(const std::string& token = "") {
    for (int i = 0; i < 12; ++i) burst(kKeys, "old", token);
    ASSERT_NE(proxy->from_mirrors.reader.find({key(0), ""}), nullptr);
  }
};

TEST_F(Crowd, SharesAProbeAndSeesEveryWrite) {
  move_near();
  attract();
  member.feed_delay_ms = 2;
  for (const std::string value : {"first", "second"}) {
    write_all(value);
    member.put("/elsewhere", value);
    const int calls_before = member.reads + member.revisions_asked;
    EXPECT_GE(burst(kKeys, value).from_memory, kKeys - 3);
    EXPECT_LT(member.reads + member.revisions_asked - calls_before, kKeys / 20);
  }
}

TEST_F(Crowd, GetsTheTermOfTheLatestElection) {
  move_near();
  attract();
  for (const std::string token : {"", "reader"}) {
    ++member.term;
    calls.clear();
    for (int i = 0; i < 16; ++i) get_as(token, key(i));
    rig.sim.advance(5);
    for (const Recorder& call : calls) {
      EXPECT_EQ(mirror::header_of(call.messages.at(0)).raft_term, member.term) << token;
    }
  }
}

TEST_F(Crowd, DoesNotWaitForASlowFeed) {
  move_near();
  attract();
  member.feed_delay_ms = 200;
  write_all("new");
  const uint64_t probes = proxy->metrics.probes.value();
  for (int round = 0; round < 5; ++round) {
    calls.clear();
    for (int i = 0; i < 16; ++i) get(key(i));
    rig.sim.advance(10);
    for (const Recorder& call : calls) EXPECT_EQ(call.messages.size(), 1U);
  }
  EXPECT_EQ(proxy->metrics.probes.value(), probes + 1);
  rig.sim.advance(500);
  EXPECT_GE(burst(kKeys, "new").from_memory, kKeys - 3);
}

TEST_F(Crowd, ARevisionThatWasCompactedBeforeTheMirrorReachedItIsRefused) {
  move_near();
  attract();
  member.feed_delay_ms = 2;
  etcdserverpb::RangeRequest request;
  request.set_revision(member.put(key(0), "new"));
  member.compacted = member.put(key(0), "newer");
  calls.clear();
  for (int i = 0; i < 16; ++i) {
    request.set_key(key(i));
    unary(*proxied, client::kRange.path, request.SerializeAsString());
  }
  rig.sim.advance(100);
  for (const Recorder& call : calls) {
    EXPECT_EQ(call.status(), "OutOfRange: etcdserver: mvcc: required revision has been compacted");
  }
}

TEST_F(Crowd, ALoneReadIsForwardedAndMakesNoMirror) {
  move_near();
  for (int i = 0; i < 4 * kKeys; ++i) round_trips(get(key(i % kKeys)), 1);
  EXPECT_EQ(proxy->mirrors.list()->size(), 1U);
  attract();
  EXPECT_EQ(burst(1, "old").from_memory, 0);
}

TEST_F(Crowd, IdenticalReadsShareACallWithoutAMirror) {
  move_near();
  member.reads = 0;
  for (int round = 0; round < 300; ++round) {
    for (int i = 0; i < 10; ++i) get(key(0));
    rig.sim.advance(10);
  }
  EXPECT_EQ(proxy->mirrors.list()->size(), 1U);
  EXPECT_LE(member.reads, 2 * 300);
}

TEST_F(Crowd, AtADistanceItTakesOneRoundTripWhateverIsWritten) {
  attract();
  const Burst quiet = burst(kKeys, "old");
  EXPECT_GE(quiet.from_memory, kKeys / 2);
  EXPECT_EQ(quiet.round_trips, 1U);
  EXPECT_EQ(burst(20, "old").from_memory, 0);
  env::Timer writer(rig.sim, [&] {
    member.put("/elsewhere", "v");
    writer.arm(7);
  });
  writer.arm(0);
  member.linearizable_delay_ms = 5;
  burst(1, "old");
  rig.sim.advance(10);
  for (int i = 0; i < 20; ++i) {
    const Burst busy = burst(kKeys, "old");
    EXPECT_GE(busy.from_memory, kKeys / 2);
    EXPECT_EQ(busy.round_trips, 1U);
  }
}

TEST_F(Crowd, AMemberDecidesWhatEachClientMayRead) {
  move_near();
  bool revoked = false;
  member.authorize = [&](const rpc::Metadata& metadata, const mirror::KeyRange&) {
    const std::string_view token = rpc::find(metadata, "token").value_or("");
    if (token.empty()) return etcd::errors::kUserEmpty.status();
    return token == "reader" && !revoked ? Status() : etcd::errors::kPermissionDenied.status();
  };
  attract("reader");
  const int calls_before = member.reads + member.transactions;
  EXPECT_GE(burst(kKeys, "old", "reader").from_memory, kKeys - 3);
  EXPECT_LT(member.reads + member.transactions - calls_before, kKeys / 20);
  for (const std::string token : {"", "stranger", "reader"}) {
    revoked = token == "reader";
    calls.clear();
    for (int i = 0; i < 50; ++i) get_as(token, key(i));
    rig.sim.advance(100);
    for (const Recorder& call : calls) EXPECT_TRUE(call.messages.empty()) << token;
  }
}

TEST_F(Crowd, ReadsWithDifferentTokensShareNothing) {
  move_near();
  attract();
  const auto hits = proxy->metrics.cache_hits.value();
  for (int i = 0; i < 20; ++i) get_as("token-" + std::to_string(i), key(i));
  rig.sim.advance(100);
  EXPECT_EQ(proxy->metrics.cache_hits.value(), hits);
}

}  // namespace
}  // namespace gatehouse::proxy::api
