#include "common/httpio/slow_clients.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <string>

#include "common/base/client_memory.h"
#include "tests/common/httpio/server_support.h"

namespace gatehouse::httpio::testing {
namespace {

class SlowClientsTest : public ::testing::Test {
 protected:
  static constexpr size_t kMiB = size_t{1} << 20;
  static constexpr size_t kStepBytes = size_t{32} * 1024;

  static ServerConnectionOptions options() {
    ServerConnectionOptions options;
    options.stall_timeout = [](std::string_view path) { return path == "/list" ? 1000 : 0; };
    options.is_watch = [](std::string_view path) { return path == "/watch"; };
    return options;
  }

  SlowClientsTest() {
    client_memory::configure({kMiB, 16 * kMiB});
    server_.handler.on_end = [](Served& served) {
      served.stream->send_head(200, {});
      for (size_t sent = 0; sent < 2 * kMiB; sent += kStepBytes) {
        served.stream->send_body(std::string(kStepBytes, 'x'));
      }
      if (served.request.path == "/whole") served.stream->send_end();
    };
  }
  ~SlowClientsTest() override { client_memory::configure({}); }

  TestCall& start_paused(const std::string& path) {
    TestCall& call = calls_.at(started_++);
    call.consume = false;
    EXPECT_TRUE(peer_.get(call, path));
    server_.sim.advance(1);
    return call;
  }

  SimServer server_{options()};
  std::array<TestCall, 64> calls_;
  size_t started_ = 0;
  Http2Peer peer_{server_.sim, server_.connect()};
};

TEST_F(SlowClientsTest, OnlyAStoppedListTimesOut) {
  const TestCall& stopped = start_paused("/list?limit=0");
  const TestCall& slow = start_paused("/list");
  const TestCall& watch = start_paused("/watch");
  for (int i = 0; i < 20; ++i) {
    server_.sim.advance(800);
    EXPECT_EQ(stopped.abort.has_value(), i > 0);
    ASSERT_FALSE(slow.over());
    slow.stream->consumed(kStepBytes);
  }
  EXPECT_FALSE(watch.over());
}

TEST_F(SlowClientsTest, TheLongestIdleMakesRoomAndNeverLooksComplete) {
  const TestCall& oldest = start_paused("/whole");
  server_.sim.advance(60'000);
  EXPECT_FALSE(oldest.over());
  for (int i = 0; i < 4; ++i) start_paused("/whole");
  server_.sim.advance(60'000);
  EXPECT_TRUE(oldest.abort.has_value());
  EXPECT_EQ(server_.handler.alive(), 4U);
  EXPECT_LE(client_memory::held_bytes(), 8 * kMiB);
}

TEST_F(SlowClientsTest, ManyStalledWatchesMakeRoomAtOnceAndInOrder) {
  constexpr size_t kWatches = 60;
  client_memory::configure({kMiB, 128 * kMiB});
  for (size_t i = 0; i < kWatches; ++i) {
    start_paused("/watch");
    server_.sim.advance(10);
  }
  server_.sim.advance(20);
  EXPECT_LE(client_memory::held_bytes(), 96 * kMiB);
  const size_t canceled = kWatches - server_.handler.alive();
  EXPECT_GT(canceled, 0U);
  for (size_t i = 0; i < kWatches; ++i) EXPECT_EQ(calls_.at(i).over(), i < canceled) << i;
}

TEST_F(SlowClientsTest, AWatchersHiccupIsNotBlamedForTheMemoryOfOthers) {
  const client_memory::Hold others(11 * kMiB);
  const TestCall& watch = start_paused("/watch");
  server_.sim.advance(500);
  EXPECT_FALSE(watch.over());
}

TEST_F(SlowClientsTest, AResponseWithoutRoomIsRefused) {
  const client_memory::Hold others(15 * kMiB);
  const TestCall& call = start_paused("/whole");
  RawClient http1(server_.connect());
  http1.stream->write("GET /whole HTTP/1.1\r\nHost: h\r\n\r\n");
  server_.sim.advance(SlowClients::kSweepMs);
  EXPECT_EQ(call.status, 429);
  EXPECT_THAT(call.body, ::testing::HasSubstr("may have been applied"));
  EXPECT_THAT(http1.sink.bytes, ::testing::StartsWith("HTTP/1.1 429"));
  EXPECT_EQ(client_memory::held_bytes(), others.bytes());
}

TEST_F(SlowClientsTest, AStoppedHttp1ReaderLosesItsConnection) {
  RawClient client(server_.connect({.window_bytes = kStepBytes}));
  client.stream->pause_reading();
  client.stream->write("GET /list HTTP/1.1\r\nHost: h\r\n\r\n");
  server_.sim.advance(2000);
  EXPECT_EQ(server_.handler.alive(), 0U);
  server_.sim.advance(options().flush_timeout_ms);
  EXPECT_EQ(client_memory::held_bytes(), 0U);
  client.stream->resume_reading();
  server_.sim.advance(1000);
  EXPECT_TRUE(client.closed());
  EXPECT_FALSE(client.sink.bytes.ends_with("\r\n0\r\n\r\n"));
}

TEST_F(SlowClientsTest, OptionalHoldsShareHalfOfTheBudget) {
  client_memory::OptionalHold half = client_memory::try_hold(kMiB / 2);
  EXPECT_NE(half, nullptr);
  EXPECT_EQ(client_memory::try_hold(1), nullptr);
  half.reset();
  EXPECT_NE(client_memory::try_hold(1), nullptr);
}

}  // namespace
}  // namespace gatehouse::httpio::testing
