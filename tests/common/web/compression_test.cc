#include "common/web/compression.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>

#include "common/rpc/gzip.h"
#include "tests/common/rpc/fake_stream.h"
#include "tests/common/sim/executor.h"

namespace gatehouse::web {
namespace {

// Sends `pieces` pieces, as fast as back-pressure allows.
struct PacedBody final : http::StreamHandler {
  PacedBody(http::ServerStream& to, int count, std::string& log)
      : stream(to), pieces(count), sent(log) {
    stream.send_head(200, {});
  }
  void on_body(std::string_view) override {}
  void on_end(const http::Headers&) override { on_writable(); }
  void on_abort(const http::Abort&) override {}
  void on_writable() override {
    for (; pieces > 0 && stream.unsent() <= http::ServerStream::kLowWater; --pieces) {
      const std::string piece(50'000, static_cast<char>(pieces));
      sent += piece;
      stream.send_body(piece);
    }
    if (pieces == 0) stream.send_end();
  }

  http::ServerStream& stream;
  int pieces;
  std::string& sent;
};

class CompressionTest : public ::testing::Test {
 protected:
  void start(int pieces) {
    stream_.head = {"GET", "/", "http", "h", {{"accept-encoding", "gzip"}}};
    handler_ = compressor_.start(stream_, sim_, [&](http::ServerStream& stream) {
      return std::make_unique<PacedBody>(stream, pieces, plain_);
    });
    handler_->on_end({});
  }

  env::SimExecutor sim_;
  Compressor compressor_;
  rpc::testing::FakeServerStream stream_;
  std::string plain_;
  std::unique_ptr<http::StreamHandler> handler_;
};

TEST_F(CompressionTest, ASlowClientPausesTheHandler) {
  stream_.stalled = true;
  start(100);
  sim_.run_until_idle();
  EXPECT_LE(plain_.size(), 150'000u);
  EXPECT_FALSE(stream_.ended);

  stream_.stalled = false;
  stream_.unsent_bytes = 0;
  handler_->on_writable();
  sim_.run_until_idle();
  ASSERT_TRUE(stream_.ended);
  EXPECT_EQ(plain_.size(), 5'000'000u);
  EXPECT_TRUE(*rpc::gzip_decompress(stream_.sent, SIZE_MAX) == plain_);
}

// Otherwise an HTTP/1 client that has closed its direction loses the rest.
TEST_F(CompressionTest, AResponseThatTheHandlerHasEndedIsFinite) {
  start(2);
  ASSERT_FALSE(stream_.ended);
  EXPECT_TRUE(handler_->response_is_finite());
}

TEST_F(CompressionTest, NothingIsSentAfterAnAbort) {
  start(2);
  const std::string before = stream_.sent;
  handler_->on_abort({});
  sim_.run_until_idle();
  EXPECT_EQ(stream_.sent, before);
  EXPECT_FALSE(stream_.ended);
}

TEST_F(CompressionTest, ManyResponsesShareOneSlicePerTurn) {
  struct Client {
    rpc::testing::FakeServerStream stream;
    std::string plain;
    std::unique_ptr<http::StreamHandler> handler;
  };
  std::array<Client, 20> clients;
  for (Client& client : clients) {
    client.stream.from.address = "192.0.2.1:1000";
    client.stream.head = {
        "GET", "/", "http", "h", {{"accept-encoding", "gzip"}, {"user-agent", "node"}}};
    client.handler = compressor_.start(client.stream, sim_, [&](http::ServerStream& stream) {
      return std::make_unique<PacedBody>(stream, 1, client.plain);
    });
    client.handler->on_end({});
  }
  for (size_t i = 8; i < clients.size(); ++i)
    EXPECT_TRUE(clients[i].stream.sent == clients[i].plain) << "the queue is full";
  clients[0].handler.reset();  // its turn passes to the next
  env::Timer other_request(sim_, [&] {
    EXPECT_EQ(std::count_if(clients.begin(), clients.begin() + 8,
                            [](const Client& client) { return !client.stream.sent.empty(); }),
              1);
  });
  other_request.arm(0);
  sim_.run_until_idle();
  for (size_t i = 1; i < 8; ++i) {
    ASSERT_TRUE(clients[i].stream.ended);
    EXPECT_TRUE(*rpc::gzip_decompress(clients[i].stream.sent, SIZE_MAX) == clients[i].plain);
  }
}

TEST(AcceptsGzip, HonorsWeightsAndTheWildcard) {
  const auto accepts = [](const char* value) {
    return accepts_gzip({.headers = {{"accept-encoding", value}}});
  };
  for (const char* value : {"gzip", "br, GZip ; q=0.001", "*", "*;q=0,gzip"}) {
    EXPECT_TRUE(accepts(value)) << value;
  }
  for (const char* value : {"", "identity", "gzip;q=0", "*, gzip; q=0.0", "nogzip"}) {
    EXPECT_FALSE(accepts(value)) << value;
  }
}

}  // namespace
}  // namespace gatehouse::web
