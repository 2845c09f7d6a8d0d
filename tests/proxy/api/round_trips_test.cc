// A client of the proxy gets a direct client's responses in as few round trips.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "etcd/errors.h"
#include "etcd/history.h"
#include "etcd/history_metadata.h"
#include "proxy/api/watch_sequencer.h"
#include "tests/common/seed.h"
#include "tests/proxy/api/distant_member.h"

namespace gatehouse::proxy::api {
namespace {

struct RoundTrips : testing::DistantMember {
  // Returns the proxied stream.
  Recorder& expect_as_direct(std::string_view path, const std::vector<std::string>& requests,
                             const rpc::CallOptions& options = {}) {
    Recorder& theirs = stream(*direct, path, requests, options);
    EXPECT_EQ(round_trips(theirs, requests.size()), 1U);
    theirs.call.reset();
    Recorder& ours = stream(*proxied, path, requests, options);
    EXPECT_EQ(round_trips(ours, requests.size()), 1U);
    EXPECT_TRUE(ours.messages == theirs.messages);
    return ours;
  }

  // The order of different watchers' events is not defined.
  static std::vector<std::string> outcome(const Recorder& recorder) {
    std::vector<std::string> lines;
    int answers = 0;
    for (const std::string& message : recorder.messages) {
      etcdserverpb::WatchResponse response;
      EXPECT_TRUE(response.ParseFromString(message));
      response.clear_header();
      lines.push_back(response.ShortDebugString());
      if (response.events().empty()) lines.back() += " #" + std::to_string(answers++);
    }
    std::ranges::sort(lines);
    return lines;
  }

  void deny(const std::string& key) {
    member.authorize = [key](const rpc::Metadata&, const mirror::KeyRange& range) {
      return range.contains(key) ? etcd::errors::kPermissionDenied.status() : Status();
    };
  }
};

TEST_F(RoundTrips, RenewalsOnOneStream) {
  for (const int count : {1, 1000})
    expect_as_direct(client::kLeaseKeepAlive.path, many(count, renewal));
  EXPECT_EQ(proxy->keep_alives.waiting(), 0U);
  rig.sim.advance(60'000);
  EXPECT_EQ(member.renewed.size(), 2 * 1001U);  // silent clients renew nothing
}

TEST_F(RoundTrips, RestRenewalsDoNotQueueAtAFollower) {
  member.renewal_ms = kRoundTripMs;
  for (int i = 0; i < 300; ++i) unary(proxy->target, client::kLeaseKeepAlive.path, renewal(i));
  EXPECT_EQ(round_trips(calls.back(), 1), 2U);
  for (const Recorder& call : calls) EXPECT_EQ(call.code(), StatusCode::kOk);
}

TEST_F(RoundTrips, TheRenewalsOfOneStreamOverlapAtAFollower) {
  member.renewal_ms = kRoundTripMs;
  const Recorder& ours = stream(*proxied, client::kLeaseKeepAlive.path, many(1000, renewal));
  EXPECT_EQ(round_trips(ours, 1000), 1 + KeepAlives::kRenewalsPerStream);
}

TEST_F(RoundTrips, AGatehouseMemberGetsTheRenewalsOnOneStream) {
  member.status_metadata = {{std::string(etcd::kHistoryKey), etcd::encode_history({.id = 7})},
                            {std::string(etcd::kHasLeaderKey), "true"}};
  rig.sim.advance(5000);
  member.renewal_ms = 10;
  stream(*proxied, client::kLeaseKeepAlive.path, many(1000, renewal));
  rig.sim.advance(kRoundTripMs);
  EXPECT_EQ(member.renewal_streams, 1U);
}

TEST_F(RoundTrips, ExtraRenewalStreamsAreFewAndEndWithTheBurst) {
  member.renewal_ms = 10;
  for (int i = 0; i < 20; ++i) stream(*proxied, client::kLeaseKeepAlive.path, {});
  for (int burst = 0; burst < 2; ++burst) {
    for (const Recorder& each : calls) {
      for (const std::string& request : many(320, renewal)) each.call->send(request);
    }
    rig.sim.advance(kRoundTripMs);
    EXPECT_EQ(member.renewal_streams, 20 + KeepAlives::kMaxExtraStreams);
    rig.sim.advance(5000);
    EXPECT_EQ(member.renewal_streams, 20U);
  }
  for (const Recorder& each : calls) EXPECT_EQ(each.messages.size(), 640U);
}

struct RoundTripsOnASlowLink : RoundTrips {
  RoundTripsOnASlowLink() {
    rig.network.set_link("client", testing::kMember,
                         {.delay_ms = kRoundTripMs / 2, .window_bytes = 8192});
    direct.reset();
    rig.network.reset_all(testing::kMember);
    rig.sim.advance(5000);
  }

  const Recorder& put(size_t bytes) {
    etcdserverpb::PutRequest request;
    request.set_key("/k");
    request.set_value(std::string(bytes, 'v'));
    return unary(*proxied, client::kPut.path, request.SerializeAsString());
  }
};

TEST_F(RoundTripsOnASlowLink, RenewalsAndWritesBypassDownloads) {
  const Recorder& lease = stream(*proxied, client::kLeaseKeepAlive.path, {renewal(1)});
  for (int i = 0; i < 20; ++i) {
    const std::string key = "/" + std::to_string(i) + "/large";
    member.put(key, std::string(100'000, 'v'));
    get(key);
  }
  const Recorder& download = calls.back();
  rig.sim.advance(4000);
  lease.call->send(renewal(1));
  EXPECT_EQ(round_trips(lease, 2), 1U);
  EXPECT_EQ(round_trips(unary(*proxied, "/etcdserverpb.KV/Put", ""), 1), 1U);
  EXPECT_FALSE(download.finished());
  rig.sim.advance(60'000);
  EXPECT_EQ(download.code(), StatusCode::kOk);
  EXPECT_EQ(rig.network.open_connections(testing::kMember), 1U);
  lease.call->send(renewal(1));
  EXPECT_EQ(round_trips(lease, 3), 1U);
}

TEST_F(RoundTripsOnASlowLink, AWriteBypassesAnUpload) {
  const Recorder& upload = put(500'000);
  rig.sim.advance(1000);
  EXPECT_EQ(rig.network.open_connections(testing::kMember), 2U);
  EXPECT_EQ(round_trips(put(10), 1), 1U);
  EXPECT_FALSE(upload.finished());
}

TEST_F(RoundTripsOnASlowLink, AFloodOpensTheSecondConnectionBeforeAnyCallIsLate) {
  for (int i = 0; i < 100; ++i) put(10'000);
  rig.sim.advance(kRoundTripMs);
  EXPECT_EQ(rig.network.open_connections(testing::kMember), 2U);
}

TEST_F(RoundTripsOnASlowLink, AClientsNextDownloadStaysOffTheSecondConnection) {
  member.put("/files/large", std::string(500'000, 'v'));
  for (int i = 0; i < 3; ++i) {
    const Recorder& download = get("/files/large");
    rig.sim.advance(20 * kRoundTripMs);
    EXPECT_EQ(round_trips(put(10), 1), 1U) << i;
    ASSERT_FALSE(download.finished());
    while (!download.finished()) rig.sim.advance(kRoundTripMs);
  }
}

TEST_F(RoundTrips, UnansweredRequestsAreBounded) {
  member.renewal_ms = member.watch_delay_ms = 60'000;
  stream(*proxied, client::kLeaseKeepAlive.path, many(5000, renewal));
  Recorder& watches = stream(*proxied, client::kWatch.path, {watch("first")});
  for (size_t i = 0; i < WatchSequencer::kMaxQueued; ++i) watches.call->send(encode_cancel(7));
  watches.call->send(watch("beyond"));
  rig.sim.advance(1000);
  EXPECT_EQ(proxy->keep_alives.waiting(), KeepAlives::kMaxRenewals);
  EXPECT_EQ(member.watchers(), 2U);  // with the mirror's
}

TEST_F(RoundTrips, CreationsAndCancellations) {
  for (const std::string prefix : {"k", "/m/"}) {
    for (const int count : {1, 1000}) {
      Recorder& ours =
          expect_as_direct(client::kWatch.path,
                           many(count, [&](int i) { return watch(prefix + std::to_string(i)); }));
      for (int i = 0; i < count; ++i) ours.call->send(encode_cancel(i));
      ours.call->send(watch(prefix));
      EXPECT_EQ(round_trips(ours, static_cast<size_t>(2 * count + 1)), 1U);
    }
  }
}

TEST_F(RoundTrips, PipelinedWatchersAreCoalesced) {
  expect_as_direct(client::kWatch.path, many(100, [](int) { return watch("/m/k"); }),
                   {.metadata = {{"token", "t"}}});
  rig.sim.advance(kRoundTripMs);
  EXPECT_EQ(member.watchers(), 1U);
}

TEST_F(RoundTrips, AnIdIsCanceledAndUsedAgain) {
  expect_as_direct(client::kWatch.path, many(1000, [](int i) {
                     return i % 2 == 0 ? watch("/m/k", 5) : encode_cancel(5);
                   }));
}

TEST_F(RoundTrips, ANewWatcherDoesNotWaitForItsMirror) {
  member.feed_delay_ms = 5 * kRoundTripMs;
  member.put("/m/k", "before");
  member.feed_delay_ms = 0;
  const Recorder& ours = expect_as_direct(client::kWatch.path, {watch("/m/k")});
  const int64_t revision = member.put("/m/k", "after");
  rig.sim.advance(2000);
  ASSERT_EQ(ours.messages.size(), 2U);
  EXPECT_EQ(ours.messages[1].find("before"), std::string::npos);
  EXPECT_EQ(visit_events(ours.messages[1], [](std::string_view, int64_t) {}), revision + 1);
}

TEST_F(RoundTrips, ProgressRequests) {
  for (const char* key : {"k", "/m/k"}) {
    Recorder& ours = expect_as_direct(client::kWatch.path, {watch(key)});
    for (int i = 0; i < 1000; ++i) ours.call->send(encode_progress());
    EXPECT_LE(round_trips(ours, 1001), 2U) << key;
  }
}

TEST_F(RoundTrips, AReadDoesNotWaitForAnEarlierOne) {
  for (const char* key : {"k", "/m/k"}) {
    get(key);
    rig.sim.advance(kRoundTripMs / 2 + 10);  // the member has answered it
    member.put(key, "new");
    const Recorder& later = get(key);
    ASSERT_EQ(round_trips(later, 1), 1U) << key;
    EXPECT_NE(later.messages[0].find("new"), std::string::npos);
  }
}

TEST_F(RoundTrips, RandomPipelinesEndAsDirectOnes) {
  const uint32_t seed = test_seed();
  SCOPED_TRACE("GATEHOUSE_SEED=" + std::to_string(seed));
  std::mt19937_64 random(seed);
  const std::vector<std::string> keys{"/m/a", "/m/b", "a", "b", "denied"};
  deny("denied");
  for (int round = 0; round < 40 && !HasFailure(); ++round) {
    Recorder& theirs = stream(*direct, client::kWatch.path, {});
    Recorder& ours = stream(*proxied, client::kWatch.path, {});
    for (int i = 0; i < 40; ++i) {
      const auto id = static_cast<int64_t>(random() % 6);
      const std::string request =
          random() % 3 == 0 ? encode_cancel(id) : watch(keys[random() % keys.size()], id);
      theirs.call->send(request);
      ours.call->send(request);
      if (random() % 3 == 0) rig.sim.advance(random() % (2 * kRoundTripMs));
    }
    rig.sim.advance(1000);
    for (const std::string& key : keys) member.put(key, "v");
    rig.sim.advance(1000);
    EXPECT_EQ(outcome(ours), outcome(theirs));
    calls.clear();
  }
}

TEST_F(RoundTrips, AServerThatIgnoresWatchIds) {
  deny("denied");
  for (const char* last : {"c", "denied"}) {
    const std::vector<std::string> requests{watch("a", 9), watch("b"), watch(last)};
    member.ignores_watch_ids = false;
    const Recorder& theirs = stream(*direct, client::kWatch.path, requests);
    rig.sim.advance(1000);
    member.ignores_watch_ids = true;
    const Recorder& ours = stream(*proxied, client::kWatch.path, requests);
    rig.sim.advance(1000);
    for (const Recorder& each : calls) each.call->send(encode_cancel(0));
    rig.sim.advance(1000);
    for (const char* key : {"a", "b", "c"}) member.put(key, "v");
    rig.sim.advance(1000);
    EXPECT_EQ(outcome(ours), outcome(theirs));

    rig.network.reset_all(testing::kMember);
    rig.sim.advance(5000);
    member.put("a", "resumed");
    rig.sim.advance(1000);
    ASSERT_EQ(ours.messages.size(), theirs.messages.size() + 1);
    EXPECT_EQ(parse_watch_response(ours.messages.back()).watch_id, 9);
    calls.clear();
  }
}

struct FewStreams : testing::DistantMember {
  static httpio::ServerConnectionOptions limited() {
    httpio::ServerConnectionOptions options;
    options.http2.max_concurrent_streams = 10;
    return options;
  }
  FewStreams() : DistantMember(limited()) {}
};

TEST_F(FewStreams, StreamsDoNotStarveCalls) {
  for (int i = 0; i < 150; ++i) stream(*proxied, client::kWatch.path, {watch(std::to_string(i))});
  rig.sim.advance(1000);
  EXPECT_TRUE(calls.back().messages.empty());  // connections are still being opened
  EXPECT_EQ(round_trips(get("k"), 1), 1U);
  rig.sim.advance(10'000);
  for (const Recorder& call : calls) EXPECT_EQ(call.messages.size(), 1U);
  EXPECT_EQ(round_trips(get("k"), 1), 1U);
}

}  // namespace
}  // namespace gatehouse::proxy::api
