// Concurrent linearizable gets share a call, need no mirror, and get exactly a member's answers.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "etcd/errors.h"
#include "etcd/history_metadata.h"
#include "tests/proxy/api/distant_member.h"

namespace gatehouse::proxy::api {
namespace {

struct SharedGets : testing::DistantMember {
  static constexpr int kKeys = 400;

  SharedGets() { write_all("old"); }

  void move_near() {
    rig.network.set_link("client", testing::kMember, {});
    rig.network.reset_all(testing::kMember);
    rig.sim.advance(5000);
  }
  static std::string key(int number) { return "/d/" + std::to_string(number); }
  void write_all(const std::string& value) {
    for (int i = 0; i < kKeys; ++i) member.put(key(i), value);
  }
  static std::string request_for(const std::string& name) {
    etcdserverpb::RangeRequest request;
    request.set_key(name);
    return request.SerializeAsString();
  }
  Recorder& get_as(const std::string& token, const std::string& name) {
    rpc::CallOptions options;
    if (!token.empty()) options.metadata = {{"token", token}};
    return unary(*proxied, client::kRange.path, request_for(name), options);
  }
  uint64_t upstream_calls() const {
    return proxy->metrics.probes.value() + proxy->metrics.miss.value() +
           proxy->metrics.bypass.value();
  }

  struct Burst {
    uint64_t round_trips = 0;
    uint64_t upstream_calls = 0;
  };
  // Reads `count` keys at once, and expects `value` in each.
  Burst burst(int count, const std::string& value, const std::string& token = "") {
    const uint64_t before = upstream_calls();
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
    return {(took_ms + kRoundTripMs * 9 / 10) / kRoundTripMs, upstream_calls() - before};
  }
};

TEST_F(SharedGets, TakeOneRoundTripAndSeeEveryWrite) {
  EXPECT_EQ(burst(20, "old").upstream_calls, 20U) << "the values' size is not known yet";
  for (const std::string value : {"first", "second"}) {
    write_all(value);
    const Burst all = burst(kKeys, value);
    EXPECT_EQ(all.round_trips, 1U);
    EXPECT_LE(all.upstream_calls, 5U);
  }
  EXPECT_EQ(proxy->mirrors.list()->size(), 1U);
}

TEST_F(SharedGets, AreAnsweredByteForByteAsDirectly) {
  burst(1, "old");
  ++member.term;
  std::vector<std::string> requests{request_for(key(1)), request_for(key(1)), request_for("/d/x")};
  etcdserverpb::RangeRequest request;
  request.set_key(key(2));
  request.set_keys_only(true);
  requests.push_back(request.SerializeAsString());
  request.set_count_only(true);
  requests.push_back(request.SerializeAsString());
  std::vector<std::pair<Recorder*, Recorder*>> pairs;
  pairs.reserve(requests.size());
  for (const std::string& each : requests) {
    pairs.emplace_back(&unary(*proxied, client::kRange.path, each),
                       &unary(*direct, client::kRange.path, each));
  }
  rig.sim.advance(1000);
  EXPECT_EQ(proxy->metrics.joined.value(), requests.size());
  for (const auto& [ours, theirs] : pairs) {
    EXPECT_EQ(ours->status(), "OK");
    EXPECT_TRUE(ours->messages == theirs->messages);
  }
}

TEST_F(SharedGets, ALoneOneIsForwardedAsItselfAtOnce) {
  move_near();
  for (const int reads : {1, 1, 16, 1, 16, 2}) {
    calls.clear();
    member.transactions = 0;
    for (int i = 0; i < reads; ++i) unary(proxy->target, client::kRange.path, request_for(key(i)));
    rig.sim.run_until_idle();  // no time passes
    for (const Recorder& call : calls) EXPECT_EQ(call.messages.size(), 1U);
    EXPECT_EQ(member.transactions, reads > 1 ? 1 : 0) << reads;
  }
}

TEST_F(SharedGets, ThatComeBackTurnByTurnShareOneCall) {
  move_near();
  burst(1, "old");
  burst(16, "old");
  calls.clear();
  member.transactions = 0;
  int left = 14;
  env::Timer next_turn(rig.sim, [&] {
    if (left == 1) write_all("new");
    unary(proxy->target, client::kRange.path, request_for(key(left)));
    if (--left > 0) next_turn.arm(0);
  });
  next_turn.arm(0);
  rig.sim.run_until_idle();
  EXPECT_EQ(member.transactions, 1);
  for (const Recorder& call : calls) EXPECT_TRUE(call.messages.at(0).contains("new"));
}

TEST_F(SharedGets, ThatTrickleInShareCallsToo) {
  burst(1, "old");
  const uint64_t before = upstream_calls();
  for (int i = 0; i < kKeys; ++i) {
    get(key(i));
    rig.sim.advance(i % 10 == 0 ? 1 : 0);
  }
  EXPECT_EQ(round_trips(calls.back(), 1), 1U);
  EXPECT_LE(upstream_calls() - before, kKeys / 10U);
}

TEST_F(SharedGets, FitTheMembersLimitOnOperations) {
  member.max_txn_ops = 20;
  for (int round = 0; round < 4; ++round) burst(kKeys, "old");
  const Burst all = burst(kKeys, "old");
  EXPECT_EQ(all.round_trips, 1U);
  EXPECT_LE(all.upstream_calls, kKeys / 10U);
}

TEST_F(SharedGets, DoNotWaitForLargeValuesOnceOneHasBeenSeen) {
  burst(1, "old");
  for (int i = 0; i < 4; ++i) member.put("/d/large" + std::to_string(i), std::string(100'000, 'v'));
  for (int round = 0; round < 100; ++round) {
    calls.clear();
    member.transactions = 0;
    for (int i = 0; i < 4; ++i) get("/d/large" + std::to_string(i));
    burst(4, "old");
    rig.sim.advance(1000);
    for (const Recorder& call : calls) ASSERT_EQ(call.code(), StatusCode::kOk);
    if (proxy->mirrors.list()->size() > 1) break;  // proofs send no values
    EXPECT_EQ(member.transactions, round == 0 ? 1 : 0) << round;
  }
}

TEST_F(SharedGets, AFloodDoesNotAvoidTheQueue) {
  write_all(std::string(4000, 'v'));
  burst(1, std::string(4000, 'v'));
  for (int i = 0; i < kKeys; ++i) get(key(i));
  rig.sim.advance(10'000);
  EXPECT_LE(proxy->metrics.joined.value() * 4000, size_t{2} * 16 * upstream::Questions::kMaxWeight);
  for (const Recorder& call : calls) ASSERT_EQ(call.code(), StatusCode::kOk);
}

TEST_F(SharedGets, AMemberDecidesWhatEachClientMayRead) {
  bool revoked = false;
  member.authorize = [&](const rpc::Metadata& metadata, const mirror::KeyRange& range) {
    const std::string_view token = rpc::find(metadata, "token").value_or("");
    if (token.empty()) return etcd::errors::kUserEmpty.status();
    const bool allowed = token == "reader" && !revoked && range.key != "/d/secret";
    return allowed ? Status() : etcd::errors::kPermissionDenied.status();
  };
  burst(1, "old", "reader");
  EXPECT_LE(burst(kKeys, "old", "reader").upstream_calls, 5U);
  // A refusal costs the other gets a round trip only the first time.
  for (const uint64_t round_trips : {2U, 1U, 1U}) {
    const Recorder& refused = get_as("reader", "/d/secret");
    EXPECT_EQ(burst(10, "old", "reader").round_trips, round_trips);
    EXPECT_EQ(refused.code(), StatusCode::kPermissionDenied);
  }
  rig.sim.advance(GetSizes::kMemoryMs);
  burst(1, "old", "reader");
  for (const std::string token : {"", "stranger", "reader"}) {
    revoked = token == "reader";
    calls.clear();
    for (int i = 0; i < 50; ++i) get_as(token, key(i));
    rig.sim.advance(2000);
    for (const Recorder& call : calls)
      EXPECT_TRUE(call.finished() && call.messages.empty()) << token;
  }
}

TEST_F(SharedGets, NeedTheSameCredentialsAndNothingElseFromTheMember) {
  for (int round = 0; round < 2; ++round) {
    for (int i = 0; i < 20; ++i) {
      get_as("token-" + std::to_string(i), key(i));
      unary(*proxied, client::kRange.path, request_for(key(i)),
            {.metadata = {{std::string(etcd::kAskHistoryKey), "true"}}});
    }
    rig.sim.advance(1000);
  }
  EXPECT_EQ(member.transactions, 0);
}

TEST_F(SharedGets, MayBeAbandonedAtAnyTime) {
  burst(1, "old");
  for (uint64_t ms = 0; ms < 2 * kRoundTripMs; ms += 7) {
    Recorder& leaving = get(key(1));
    const Recorder& staying = get(key(2));
    rig.sim.advance(ms);
    leaving.call.reset();
    EXPECT_LE(round_trips(staying, 1), 1U);
  }
}

}  // namespace
}  // namespace gatehouse::proxy::api
