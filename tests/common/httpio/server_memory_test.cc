#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "common/base/standing_memory.h"
#include "tests/common/httpio/server_support.h"

namespace gatehouse::httpio::testing {
namespace {

using client_memory::fits_below;
using client_memory::Mark;

TEST(StandingMarks, EachKindOfExcessStopsAtItsOwn) {
  const struct {
    client_memory::NewRequest request;
    std::optional<Mark> mark;
  } rows[] = {
      {{.open_requests = 3}, std::nullopt},
      {{.on_temporary_connection = true}, std::nullopt},
      {{.open_requests = 4}, Mark::kMaximum},
      {{.open_requests = 16}, Mark::kManyCalls},
      {{.watch = true, .open_requests = 15}, Mark::kMaximum},
      {{.watch = true, .open_requests = 16}, Mark::kManyWatches},
      {{.watch = true, .on_temporary_connection = true}, Mark::kConnections},
  };
  for (const auto& row : rows) {
    EXPECT_EQ(client_memory::mark_for(row.request), row.mark) << &row - rows;
  }
  EXPECT_EQ(client_memory::mark_for_watcher(512, 127), Mark::kMaximum);
  EXPECT_EQ(client_memory::mark_for_watcher(100'000, 0), Mark::kManyWatches);
  EXPECT_EQ(client_memory::mark_for_watcher(512, 128), Mark::kManyWatches);
}

class ServerMemoryTest : public ::testing::Test {
 protected:
  static constexpr size_t kMaxBytes = size_t{16} << 20;

  static ServerConnectionOptions options() {
    ServerConnectionOptions options;
    options.stall_timeout = [](std::string_view) { return 0; };
    options.is_watch = [](std::string_view path) { return path == "/watch"; };
    options.refuse = [](http::ServerStream& stream, const Status&) {
      static TestServer refuser;
      refuser.on_end = nullptr;
      stream.send_head(429, {});
      stream.send_end();
      return refuser.on_request(stream);
    };
    return options;
  }

  ServerMemoryTest() {
    client_memory::configure({.max_bytes = kMaxBytes});
    server_.handler.on_end = [](Served& served) {
      served.stream->send_head(200, {});
      if (served.request.path == "/health") served.stream->send_end();
    };
  }
  ~ServerMemoryTest() override { client_memory::configure({}); }

  Http2Peer& connect() { return peers_.emplace_back(server_.sim, server_.connect()); }
  // The status of the response. All requests but /health stay open.
  int request(Http2Peer& peer, const std::string& path) {
    EXPECT_TRUE(peer.get(calls_.emplace_back(), path));
    server_.sim.advance(1);
    return calls_.back().status;
  }
  void fill(Http2Peer& peer, const std::string& path) {
    while (request(peer, path) == 200) ASSERT_LT(calls_.size(), 10'000U);
    EXPECT_EQ(calls_.back().status, 429);
  }

  SimServer server_{options()};
  std::deque<TestCall> calls_;
  std::deque<Http2Peer> peers_;
};

TEST_F(ServerMemoryTest, ExcessWatchesLeaveRoomForCallsAndOtherClients) {
  Http2Peer& neighbor = connect();
  fill(neighbor, "/watch");
  EXPECT_EQ(request(neighbor, "/renew"), 200);
  EXPECT_EQ(request(connect(), "/watch"), 200);
}

TEST_F(ServerMemoryTest, ExcessCallsLeaveRoomForExistingClientsAndHealthChecks) {
  Http2Peer& bystander = connect();
  EXPECT_EQ(request(bystander, "/health"), 200);
  fill(connect(), "/lock");
  EXPECT_EQ(request(bystander, "/watch"), 200);
  EXPECT_EQ(request(connect(), "/health"), 200);
}

TEST_F(ServerMemoryTest, IdleConnectionsYieldToNewWatchers) {
  for (int i = 0; i < 1000; ++i) ASSERT_EQ(request(connect(), "/health"), 200);
  ASSERT_FALSE(fits_below(Mark::kConnections));
  for (int i = 0; i < 100; ++i) EXPECT_EQ(request(connect(), "/watch"), 200) << i;
  for (int i = 0; i < 200; ++i) EXPECT_EQ(request(connect(), "/health"), 200);
  for (size_t i = 1000; i < 1100; ++i) EXPECT_FALSE(peers_[i].ended() || peers_[i].broken());
}

TEST_F(ServerMemoryTest, ExcessConnectionsReplaceOnlyEachOther) {
  Http2Peer& bystander = connect();
  EXPECT_EQ(request(bystander, "/renew"), 200);
  while (request(connect(), "/watch") == 200) ASSERT_LT(peers_.size(), 1000U);
  const size_t established = peers_.size() - 1;
  Http2Peer& renewing = connect();
  EXPECT_EQ(request(renewing, "/renew"), 200);
  for (int i = 0; i < 200; ++i) EXPECT_EQ(request(connect(), "/watch"), 429);
  EXPECT_TRUE(fits_below(Mark::kManyCalls));
  EXPECT_LT(server_.open(), established + 50);
  EXPECT_EQ(request(connect(), "/health"), 200);
  EXPECT_EQ(request(renewing, "/health"), 200);
  EXPECT_EQ(request(bystander, "/watch"), 200);
  for (size_t i = 0; i < established; ++i) EXPECT_FALSE(peers_[i].ended() || peers_[i].broken());

  server_.worker->close_all(unavailable("the test is over"));
  server_.sim.advance(1);
  EXPECT_TRUE(fits_below(Mark::kMaximum, kMaxBytes));
}

}  // namespace
}  // namespace gatehouse::httpio::testing
