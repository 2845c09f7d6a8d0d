// Large responses share their connection with each other and with small ones.
#include <gtest/gtest.h>

#include <algorithm>
#include <list>
#include <memory>
#include <string>

#include "common/http/http2.h"
#include "tests/common/http/recorder.h"
#include "tests/common/http/wire.h"

namespace gatehouse::http::testing {
namespace {

class Http2Fairness : public ::testing::Test {
 protected:
  static constexpr size_t kLarge = 1'000'000;

  Http2Fairness() {
    requests_.on_end = [](Served& served) {
      served.stream->send_head(200, {});
      served.stream->give_body(std::string(std::stoul(served.request.path.substr(1)), 'x'));
      served.stream->send_end();
    };
    exchange_all(*client_, *server_);
  }

  TestCall& get(size_t bytes) {
    calls_.emplace_back().start(*client_, request_head("GET", "/" + std::to_string(bytes)));
    server_->feed(take(*client_));
    return calls_.back();
  }

  void ping_every(uint64_t ms) {
    for (int i = 0; i < 3; ++i) {
      host_.now += ms;
      client_->send_keepalive_ping();
      exchange_all(*client_, *server_);
    }
  }

  TestHost host_;
  TestServer requests_;
  std::list<TestCall> calls_;
  std::unique_ptr<Http2Server> server_ =
      make_http2_server(host_, requests_, {.address = "memory"}, {.min_ping_interval_ms = 0});
  // Its windows are so wide that only the server's own rules hold a response back.
  std::unique_ptr<Http2Client> client_ = make_http2_client(
      host_, {.stream_window_bytes = 1 << 24, .connection_window_bytes = INT32_MAX});
};

TEST_F(Http2Fairness, LargeBodiesTakeTurnsAndASmallOnePassesThem) {
  for (int i = 0; i < 10; ++i) get(kLarge);
  client_->feed(take(*server_, kLarge));
  for (const TestCall& call : calls_) EXPECT_GT(call.body.size(), kLarge / 20);
  const TestCall& small = get(10);
  client_->feed(take(*server_, kLarge / 5));
  EXPECT_TRUE(small.ended);
}

TEST_F(Http2Fairness, AClientThatOnlySendsKeepalivesIsNotPaced) {
  ping_every(1000);
  get(5 * kLarge);
  EXPECT_GT(take(*server_).size(), 5 * kLarge);
}

TEST_F(Http2Fairness, PacingHoldsBackOnlyLargeBodies) {
  ping_every(1);
  TestCall& canceled = get(5 * kLarge);
  const TestCall& large = get(5 * kLarge);
  std::string in_flight = take(*server_);
  const TestCall& small = get(10);
  in_flight += take(*server_);
  EXPECT_LT(in_flight.size(), 2 * kLarge);
  client_->feed(in_flight);
  EXPECT_TRUE(small.ended);
  canceled.stream->cancel();
  ASSERT_TRUE(exchange_all(*client_, *server_));
  EXPECT_EQ(large.body.size(), 5 * kLarge);
}

TEST_F(Http2Fairness, PacingStarvesNoStream) {
  ping_every(1);
  for (int i = 0; i < 80; ++i) get(2 * kLarge);
  while (std::ranges::none_of(calls_, &TestCall::over)) {
    host_.now += 1000;  // keeps the client's budget for PINGs full
    const std::string bytes = take(*server_);
    ASSERT_FALSE(bytes.empty());
    client_->feed(bytes);
    server_->feed(take(*client_));
  }
  for (const TestCall& call : calls_) EXPECT_GT(call.body.size(), kLarge / 2);
}

}  // namespace
}  // namespace gatehouse::http::testing
