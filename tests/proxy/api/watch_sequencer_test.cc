// Order and progress on streams that mirrors and a member feed.
#include "proxy/api/watch_sequencer.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "tests/proxy/api/fake_member.h"
#include "tests/proxy/api/small_proxy.h"
#include "tests/proxy/api/watch_client.h"

namespace gatehouse::proxy::api {
namespace {

// A watcher's ID is its key. Keys 1 and 2 have a mirror each.
struct MixedStream : ::testing::Test {
  MixedStream() {
    member.add_to(rig.host(testing::kMember).server);
    proxy =
        std::make_unique<testing::SmallProxy>(rig, mirror::MirrorsOptions{.prefixes = {"1", "2"}});
    rig.sim.advance(100);
    client = std::make_unique<testing::WatchClient>(rig, *proxy);
    first_mirror = *proxy->mirrors.list()->begin();
  }

  void watch(const std::vector<int64_t>& ids) {
    for (const int64_t id : ids) client->create(std::to_string(id), id);
    rig.sim.advance(100);
  }
  void put(int64_t id) {
    written[id].push_back(member.put(std::to_string(id), "v"));
    rig.sim.advance(10);
  }
  void request_progress() const {
    etcdserverpb::WatchRequest request;
    request.mutable_progress_request();
    client->send(request);
  }
  void toggle_first_mirror() {
    if (proxy->mirrors.list()->has(*first_mirror)) {
      proxy->mirrors.remove(*first_mirror);
    } else {
      proxy->mirrors.add(first_mirror);
    }
    rig.sim.advance(10);
  }
  size_t forwarded() const { return member.watchers() - 2; }

  // Checks that each notification covers exactly the events before it. Returns the last revision.
  int64_t notified() {
    std::map<int64_t, std::vector<int64_t>> received;
    int64_t revision = 0;
    for (const etcdserverpb::WatchResponse& response : client->responses()) {
      if (response.watch_id() != -1) {
        std::vector<int64_t>& events = received[response.watch_id()];
        for (const auto& event : response.events()) events.push_back(event.kv().mod_revision());
        continue;
      }
      revision = response.header().revision();
      for (const auto& [id, events] : received) {
        std::vector<int64_t> covered = written[id];
        std::erase_if(covered, [revision](int64_t each) { return each > revision; });
        EXPECT_EQ(events, covered) << "watcher " << id << " at " << revision;
      }
    }
    return revision;
  }

  testing::FakeMember member;
  rpc::testing::Rig rig;
  std::unique_ptr<testing::SmallProxy> proxy;
  std::unique_ptr<testing::WatchClient> client;
  std::shared_ptr<mirror::Mirror> first_mirror;
  std::map<int64_t, std::vector<int64_t>> written;
};

struct MixedStreamUnderWrites : MixedStream {
  void run() {
    const char* const chosen = std::getenv("GATEHOUSE_SEED");
    const uint64_t seed = chosen != nullptr ? std::stoull(chosen) : 1;
    SCOPED_TRACE("GATEHOUSE_SEED=" + std::to_string(seed));
    std::mt19937_64 random(seed);
    for (int round = 0; round < 12 && !HasFailure(); ++round) {
      member.watch_delay_ms = random() % 3 * 150;
      member.feed_delay_ms = random() % 3 * 100;
      const int64_t asked_at = member.revision;
      const bool impatient = random() % 2 == 0;
      const uint64_t move_at = random() % 60;
      for (uint64_t i = 0; i < 200; ++i) {
        if (i == 0 || (impatient && i % 30 == 0)) request_progress();
        if (i == move_at) toggle_first_mirror();
        put(static_cast<int64_t>(random() % 4));
      }
      EXPECT_GE(notified(), asked_at) << "round " << round;
      rig.sim.advance(3000);
    }
    request_progress();
    rig.sim.advance(3000);
    EXPECT_EQ(notified(), member.revision);
  }
};

TEST_F(MixedStreamUnderWrites, TwoMirrorsAndAMember) {
  watch({1, 2, 3});
  run();
}

TEST_F(MixedStreamUnderWrites, TwoMirrors) {
  watch({1, 2});
  run();
}

TEST_F(MixedStreamUnderWrites, OneWatcher) {
  watch({1});
  run();
}

TEST_F(MixedStream, StaysCoalesced) {
  watch({1, 2, 3});
  member.watch_delay_ms = 300;
  request_progress();
  put(1);
  rig.sim.advance(700);
  EXPECT_EQ(notified(), 2);
  EXPECT_EQ(forwarded(), 1U);
}

TEST_F(MixedStream, AMemberThatFallsSilentHoldsEventsOnlyUntilTheRequestExpires) {
  watch({1, 3});
  member.watch_delay_ms = 50;
  request_progress();
  member.watch_delay_ms = 60'000;
  put(1);
  rig.sim.advance(100);
  put(1);
  EXPECT_EQ(client->told(), "1@2 ");
  rig.sim.advance(WatchSequencer::kRequestMs);
  EXPECT_EQ(client->told(), "1@2 1@3 ");

  request_progress();
  put(1);
  EXPECT_EQ(client->told(), "1@2 1@3 1@4 ");
  EXPECT_EQ(notified(), 0);
}

TEST_F(MixedStream, AResumedWatcherGetsProgressWithoutAWrite) {
  watch({3, 4});
  put(3);
  rig.network.reset_all(testing::kMember);
  rig.sim.advance(1000);
  request_progress();
  rig.sim.advance(1000);
  EXPECT_EQ(notified(), 2);
  EXPECT_EQ(forwarded(), 2U);
  put(3);
  EXPECT_EQ(client->told(), "3@2 3@3 ");
}

TEST_F(MixedStream, AWriteBeforeTheReplacementOfAResumedWatcherIsSentOnce) {
  watch({3});
  rig.network.reset_all(testing::kMember);
  rig.sim.advance(1000);
  member.watch_delay_ms = 300;
  put(3);
  request_progress();
  rig.sim.advance(1000);
  EXPECT_EQ(notified(), 2);
  EXPECT_EQ(forwarded(), 1U);
}

TEST_F(MixedStream, AnIdleWatcherMovesToAMirrorWithoutAnyWrite) {
  toggle_first_mirror();
  watch({1});
  EXPECT_EQ(forwarded(), 1U);
  toggle_first_mirror();
  rig.sim.advance(WatchService::kRefreshMs);
  EXPECT_EQ(forwarded(), 0U);
  request_progress();
  EXPECT_EQ(notified(), 1);
}

TEST_F(MixedStream, AnIdleWatcherMovesToAMirrorThatBeginsLater) {
  toggle_first_mirror();
  watch({1});
  put(3);
  first_mirror->store.reset(mirror::Tree(), member.revision);
  toggle_first_mirror();
  rig.sim.advance(10'000);
  EXPECT_EQ(forwarded(), 0U);
  put(1);
  EXPECT_EQ(client->told(), "1@3 ");
}

TEST_F(MixedStream, AStopDoesNotWaitForASilentMember) {
  watch({1, 3});
  member.watch_delay_ms = 60'000;
  put(3);
  proxy->from_mirrors.watch.stop();
  rig.sim.advance(WatchService::kStopMs);
  EXPECT_EQ(client->recorder.code(), StatusCode::kUnavailable);
  // The forwarded watcher has not had its event, so it gets no notification.
  const auto responses = client->responses();
  ASSERT_EQ(responses.size(), 3U);
  EXPECT_EQ(responses[2].watch_id(), 1);
  EXPECT_EQ(responses[2].header().revision(), 2);

  testing::WatchClient late(rig, *proxy);
  rig.sim.advance(10);
  EXPECT_EQ(late.recorder.code(), StatusCode::kUnavailable);
}

}  // namespace
}  // namespace gatehouse::proxy::api
