#include "common/web/compression.h"

#include <gtest/gtest.h>

#include <string>

#include "common/rpc/gzip.h"
#include "common/sim/executor.h"
#include "tests/common/rpc/fake_stream.h"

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
    handler_ = start_compressed(stream_, sim_, [&](http::ServerStream& stream) {
      return std::make_unique<PacedBody>(stream, pieces, plain_);
    });
    handler_->on_end({});
  }

  env::SimExecutor sim_;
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
