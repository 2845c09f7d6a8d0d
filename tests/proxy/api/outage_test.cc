// What clients see while no member is reachable.
#include <gtest/gtest.h>

#include <string>

#include "tests/proxy/api/distant_member.h"

namespace gatehouse::proxy::api {
namespace {

struct DuringAnOutage : testing::DistantMember {
  Recorder& put(rpc::CallTarget& target, const rpc::CallOptions& options = {}, size_t bytes = 1) {
    etcdserverpb::PutRequest request;
    request.set_key("k");
    request.set_value(std::string(bytes, 'v'));
    return unary(target, "/etcdserverpb.KV/Put", request.SerializeAsString(), options);
  }
  void stop_member() {
    rig.hosts.at(testing::kMember)->stop_listening();
    rig.network.reset_all(testing::kMember);
    rig.sim.advance(500);
  }
  void start_member() {
    rig.hosts.at(testing::kMember)->listen();
    rig.sim.advance(10'000);
  }

  // `interrupt` and `restore` are five seconds apart.
  void expect_unnoticed(const std::function<void()>& interrupt,
                        const std::function<void()>& restore) {
    const Recorder& forwarded = stream(*proxied, client::kWatch.path, {watch("w")}, leader);
    const Recorder& mirrored = stream(*proxied, client::kWatch.path, {watch("/m/w")}, leader);
    const Recorder& lease = stream(*proxied, client::kLeaseKeepAlive.path, {renewal(1)}, leader);
    rig.sim.advance(1000);
    interrupt();
    const int64_t before = member.revision;
    lease.call->send(renewal(1));
    const Recorder& late = stream(*proxied, client::kWatch.path, {watch("w")}, leader);
    std::vector<const Recorder*> requests;
    for (int i = 0; i < 100; ++i) {
      requests.insert(requests.end(), {&put(*proxied), &get("k"), &get("/m/k")});
      rig.sim.advance(50);
    }
    restore();
    for (const Recorder* each : requests)
      ASSERT_EQ(each->code(), StatusCode::kOk) << each->status();
    EXPECT_EQ(member.revision, before + 100);
    member.put("w", "v");
    member.put("/m/w", "v");
    rig.sim.advance(1000);
    for (const Recorder* each : {&forwarded, &mirrored, &lease, &late}) {
      EXPECT_FALSE(each->finished()) << each->status();
      EXPECT_EQ(each->messages.size(), 2U);
    }
    calls.clear();
  }

  const rpc::CallOptions leader{.metadata = {{"hasleader", "true"}}};
};

TEST_F(DuringAnOutage, NobodyNoticesRestarts) {
  for (int i = 0; i < 2; ++i) expect_unnoticed([&] { stop_member(); }, [&] { start_member(); });
}

TEST_F(DuringAnOutage, NobodyNoticesASilentNetwork) {
  expect_unnoticed([&] { rig.network.partition("client", testing::kMember); },
                   [&] {
                     rig.network.heal("client", testing::kMember);
                     rig.sim.advance(10'000);
                   });
}

TEST_F(DuringAnOutage, AWriteLeavesASilentConnectionInTheEnd) {
  rig.network.partition("client", testing::kMember);
  const Recorder& write = put(*proxied);
  const Recorder& rest = put(proxy->target);
  rig.sim.advance(15'000);
  EXPECT_FALSE(rest.finished());
  EXPECT_FALSE(write.finished());
  rig.sim.advance(3000);
  EXPECT_EQ(rest.code(), StatusCode::kUnavailable);
  EXPECT_EQ(write.code(), StatusCode::kUnavailable);
}

TEST_F(DuringAnOutage, AQuietCallOutlastsSilences) {
  Recorder& lock = calls.emplace_back();
  lock.call =
      proxy->upstream.start("/test.Echo/Hang", {.stream = true}, {.wait_for_ready = true}, lock);
  rig.sim.advance(1000);
  for (int i = 0; i < 2; ++i) {
    rig.network.partition("client", testing::kMember);
    rig.sim.advance(5000);
    rig.network.heal("client", testing::kMember);
    rig.sim.advance(30'000);
    EXPECT_FALSE(lock.finished()) << lock.status();
  }
}

struct GoClientInAnOutage : DuringAnOutage {
  static constexpr char kHandedBack[] = "Unavailable: there is no connection available";

  // Repeats each call as a Go client with one endpoint does, for this long. Returns the last attempts.
  std::vector<Recorder*> repeat_for(uint64_t ms,
                                    const std::vector<std::function<Recorder&()>>& starts) {
    std::vector<Recorder*> last;
    last.reserve(starts.size());
    for (const auto& start : starts) last.push_back(&start());
    std::vector<int> attempts(starts.size(), 1);
    for (uint64_t passed = 0; passed < ms; passed += 25) {
      rig.sim.advance(25);
      for (size_t i = 0; i < starts.size(); ++i) {
        const bool again = last[i]->status() == kHandedBack ||
                           last[i]->status().contains("no member is reachable");
        if (again && attempts[i]++ < 100) last[i] = &starts[i]();
      }
    }
    return last;
  }
  Recorder& go_get(const std::string& key) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    return unary(*proxied, client::kRange.path, request.SerializeAsString(), go);
  }

  const rpc::CallOptions go{.metadata = {{"client-api-version", "3.7"}}};
};

TEST_F(GoClientInAnOutage, ItGetsBackTheStreamsThatRequireALeader) {
  rpc::CallOptions go_with_leader = go;
  go_with_leader.metadata.emplace_back("hasleader", "true");
  const auto open = [this](const rpc::CallOptions& options) {
    return std::vector{&stream(*proxied, client::kLeaseKeepAlive.path, {renewal(1)}, options),
                       &stream(*proxied, client::kWatch.path, {watch("w")}, options),
                       &stream(*proxied, client::kWatch.path, {watch("/m/k")}, options)};
  };
  const std::vector<Recorder*> early = open(go_with_leader);
  rig.sim.advance(1000);
  for (const Recorder* each : early) EXPECT_FALSE(each->finished());
  stop_member();
  early.front()->call->send(renewal(1));
  const std::vector<Recorder*> late = open(go_with_leader);
  const std::vector<Recorder*> without_leader = open(go);
  const std::vector<Recorder*> other_client = open({.metadata = {{"hasleader", "true"}}});
  rig.sim.advance(1000);
  EXPECT_EQ(early[0]->status(), kHandedBack);
  EXPECT_FALSE(early[1]->finished()) << "its watcher must be canceled if a restore follows";
  EXPECT_FALSE(early[2]->finished());
  for (size_t i = 0; i < late.size(); ++i) {
    EXPECT_EQ(late[i]->status(), kHandedBack) << i;
    EXPECT_FALSE(without_leader[i]->finished()) << i;
    EXPECT_FALSE(other_client[i]->finished()) << i;
  }
}

TEST_F(GoClientInAnOutage, ItGetsItsCallsBackAtOnceAndOtherClientsDoNot) {
  stop_member();
  const Recorder& read = go_get("k");
  const Recorder& write = put(*proxied, go);
  const Recorder& login = unary(*proxied, client::kAuthenticate.path, "", go);
  const Recorder& lock = unary(*proxied, "/v3lockpb.Lock/Lock", "", go);
  const Recorder& watcher = stream(*proxied, client::kWatch.path, {watch("w")}, go);
  const Recorder& other_client = put(*proxied);
  rig.sim.advance(10);
  EXPECT_EQ(read.status(),
            "Unavailable: gatehouse-proxy: no member is reachable: dial m1:1: connection refused");
  for (const Recorder* each : {&write, &login, &lock}) EXPECT_EQ(each->status(), kHandedBack);
  rig.sim.advance(5000);
  EXPECT_FALSE(watcher.finished());
  EXPECT_FALSE(other_client.finished());
  proxy->upstream.end_outage_wait();
  rig.sim.advance(10);
  EXPECT_EQ(other_client.code(), StatusCode::kUnavailable);
  start_member();
  EXPECT_EQ(member.revision, 1);
}

TEST_F(GoClientInAnOutage, WithOneProxyItWaitsForTheMember) {
  stop_member();
  const auto write = [&]() -> Recorder& { return put(*proxied, go); };
  const auto read = [&]() -> Recorder& { return go_get("k"); };
  const auto mirrored = [&]() -> Recorder& { return go_get("/m/k"); };
  const std::vector<Recorder*> last = repeat_for(11'000, {write, write, read, read, mirrored});
  EXPECT_LT(calls.size(), 25 * last.size());
  start_member();
  for (const Recorder* each : last) EXPECT_EQ(each->code(), StatusCode::kOk) << each->status();
  EXPECT_EQ(member.revision, 3);
}

TEST_F(GoClientInAnOutage, AWriteThatAMemberMayHaveReceivedIsNotHandedBack) {
  const Recorder& write = put(*proxied, go);
  rig.sim.advance(10);
  stop_member();
  EXPECT_EQ(write.code(), StatusCode::kUnavailable);
  EXPECT_NE(write.status(), kHandedBack);
}

TEST_F(GoClientInAnOutage, AfterTheWaitAWriteMayStillMoveAndThenLearnsTheCause) {
  stop_member();
  rig.sim.advance(20'000);
  const Recorder& last = *repeat_for(500, {[&]() -> Recorder& { return put(*proxied, go); }})[0];
  EXPECT_EQ(calls.front().status(), kHandedBack);
  EXPECT_TRUE(last.status().contains("connection refused")) << last.status();
}

TEST_F(DuringAnOutage, ASlowResumptionNeitherEndsNorMirrorsAWatch) {
  const Recorder& watcher = stream(*proxied, client::kWatch.path, {watch("w")}, leader);
  rig.sim.advance(1000);
  stop_member();
  member.watch_delay_ms = 7000;
  member.put("w", "v");
  start_member();
  rig.sim.advance(5000);
  EXPECT_FALSE(watcher.finished()) << watcher.status();
  EXPECT_EQ(watcher.messages.size(), 2U);
  EXPECT_EQ(proxy->mirrors.list()->size(), 1U);
}

TEST_F(DuringAnOutage, TheWaitCountsFromItsStart) {
  const Recorder& forwarded = stream(*proxied, client::kWatch.path, {watch("w")}, leader);
  const Recorder& mirrored = stream(*proxied, client::kWatch.path, {watch("/m/w")}, leader);
  rig.sim.advance(1000);
  stop_member();
  rig.sim.advance(13'000);
  put(*proxied);
  stream(*proxied, client::kLeaseKeepAlive.path, {renewal(1)});
  rig.sim.advance(1000);
  for (const Recorder& call : calls) EXPECT_FALSE(call.finished());
  rig.sim.advance(1500);
  put(*proxied);
  stream(*proxied, client::kWatch.path, {watch("w")});
  rig.sim.advance(10);
  for (const Recorder& call : calls) EXPECT_EQ(call.code(), StatusCode::kUnavailable);
  EXPECT_EQ(forwarded.status(), "Unavailable: etcdserver: no leader");
  EXPECT_EQ(mirrored.status(), forwarded.status());
}

struct WithoutALeader : DuringAnOutage {
  void open_streams() {
    for (const char* key : {"w", "/m/w"})
      stream(*proxied, client::kWatch.path, {watch(key)}, leader);
    stream(*proxied, client::kLeaseKeepAlive.path, {renewal(1)}, leader);
  }
  void expect_told_within(uint64_t ms) {
    rig.sim.advance(ms);
    for (const Recorder& call : calls) {
      EXPECT_EQ(call.status(), "Unavailable: etcdserver: no leader");
    }
  }
};

TEST_F(WithoutALeader, StreamsThatRequireOneEndWithinAFewRoundTrips) {
  open_streams();
  rig.sim.advance(1000);
  ASSERT_EQ(proxy->metrics.mirror_watchers.value(), 1);
  member.lose_leader();
  expect_told_within(8 * kRoundTripMs);
}

TEST_F(WithoutALeader, NewStreamsThatRequireOneAreRefused) {
  member.lose_leader();
  rig.sim.advance(4000);
  open_streams();
  expect_told_within(8 * kRoundTripMs);
  for (const Recorder& call : calls) EXPECT_TRUE(call.messages.empty());
}

TEST_F(WithoutALeader, AWatchThatRequiresOneDoesNotWaitForAProbe) {
  member.linearizable_delay_ms = 60'000;
  stream(*proxied, client::kWatch.path, {watch("/m/w")}, leader);
  rig.sim.advance(2 * kRoundTripMs);
  member.lose_leader();
  expect_told_within(1500);
}

TEST_F(WithoutALeader, MembersThatReturnFromAnOutageHaveOnlyTheTimeOfAnElection) {
  open_streams();
  rig.sim.advance(1000);
  stop_member();
  member.lose_leader();
  rig.hosts.at(testing::kMember)->listen();
  rig.sim.advance(upstream::Outage::kResumeMs);
  for (const Recorder& call : calls) EXPECT_FALSE(call.finished()) << call.status();
  calls.back().call->send(renewal(1));
  expect_told_within(4000);
}

TEST(Outage, TheFirstConnectionAwaitsNoElection) {
  upstream::Outage outage(/*wait_ms=*/3'600'000);
  outage.set_reachable(false, 1000);
  outage.set_reachable(true, 1010);
  EXPECT_FALSE(outage.awaits_election(1010));
  outage.set_reachable(false, 2000);
  outage.set_reachable(true, 9000);
  EXPECT_TRUE(outage.awaits_election(9000 + upstream::Outage::kResumeMs - 1));
  EXPECT_FALSE(outage.awaits_election(9000 + upstream::Outage::kResumeMs));
  EXPECT_TRUE(outage.keeps_streams(100'000)) << "restarted members may still wait for a quorum";
}

TEST_F(DuringAnOutage, RestAndCachedReadsDoNotWait) {
  stop_member();
  get("k");  // the same read by REST must not share this one's wait
  rig.sim.advance(10);
  EXPECT_NE(proxy->read("k", "", /*serializable=*/false).status.message().find("refused"),
            std::string::npos);
  const Recorder& write = put(proxy->target);
  const Recorder& lease = unary(proxy->target, client::kLeaseKeepAlive.path, renewal(1));
  const Recorder& cached = get("/m/k", /*serializable=*/true);
  rig.sim.advance(10);
  EXPECT_EQ(write.code(), StatusCode::kUnavailable);
  EXPECT_EQ(lease.code(), StatusCode::kUnavailable);
  EXPECT_EQ(cached.code(), StatusCode::kOk);
}

TEST_F(DuringAnOutage, NothingIsSentAfterItsCallerHasLeft) {
  stop_member();
  put(*proxied, {.deadline_ms = rig.sim.now_ms() + 1000});
  Recorder& write = put(*proxied);
  Recorder& lease = stream(*proxied, client::kLeaseKeepAlive.path, {renewal(1)});
  rig.sim.advance(2000);
  EXPECT_EQ(proxy->upstream.calls_held(), 2U);
  write.call.reset();
  lease.call.reset();
  start_member();
  EXPECT_EQ(member.revision, 1);
  EXPECT_TRUE(member.renewed.empty());
}

TEST_F(DuringAnOutage, AWriteInFlightIsNotSentAgain) {
  const Recorder& write = put(*proxied);
  rig.sim.advance(10);
  stop_member();
  start_member();
  EXPECT_EQ(write.code(), StatusCode::kUnavailable);
  EXPECT_LE(member.revision, 2);
}

TEST_F(DuringAnOutage, WaitingCallsAreBounded) {
  constexpr size_t kRoom = size_t{100} * 1024;
  client_memory::configure({.budget_bytes = 2 * kRoom});
  for (const size_t bytes : {size_t{1}, kRoom / 4}) {
    stop_member();
    for (int i = 0; i < 100; ++i) {
      put(*proxied, {}, bytes);
      rig.sim.advance(1);
    }
    const size_t held = proxy->upstream.calls_held();
    EXPECT_GT(held, 0U);
    EXPECT_LE(held, kRoom / (bytes + 2048));
    EXPECT_EQ(calls.back().code(), StatusCode::kUnavailable);
    EXPECT_NE(calls.back().status().find("--response-memory-bytes"), std::string::npos);
    const int64_t before = member.revision;
    start_member();
    EXPECT_EQ(member.revision - before, static_cast<int64_t>(held));
  }
  client_memory::configure({});
}

TEST_F(DuringAnOutage, AFullBudgetRefusesNoCallWhileAConnectionIsBeingMade) {
  client_memory::configure({.budget_bytes = 1});
  rig.network.reset_all(testing::kMember);
  rig.sim.advance(kRoundTripMs);
  ASSERT_FALSE(proxy->upstream.usable());
  const Recorder& write = put(*proxied);
  rig.sim.advance(1000);
  EXPECT_EQ(write.code(), StatusCode::kOk) << write.status();
  client_memory::configure({});
}

}  // namespace
}  // namespace gatehouse::proxy::api
