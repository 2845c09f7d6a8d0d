// Large bodies on a link with a long round trip.
#include <gtest/gtest.h>

#include <list>
#include <string>

#include "common/base/client_memory.h"
#include "common/http/http2.h"
#include "tests/common/http/recorder.h"
#include "tests/common/http/wire.h"

namespace gatehouse::http::testing {
namespace {

class Http2Distance : public ::testing::Test {
 protected:
  static constexpr size_t kLarge = 1'000'000;

  Http2Distance() {
    requests_.on_end = [](Served& served) {
      served.stream->send_head(200, {});
      served.stream->give_body(std::string(std::stoul(served.request.path.substr(1)), 'x'));
      served.stream->send_end();
    };
  }
  ~Http2Distance() override { client_memory::configure({}); }

  void connect(uint64_t round_trip_ms) {
    round_trip_ms_ = round_trip_ms;
    for (int i = 0; i < 3; ++i) round_trip();
  }

  void round_trip(size_t budget = SIZE_MAX) {
    host_.now += round_trip_ms_ / 2;
    server_->feed(take(*client_, budget));
    host_.now += round_trip_ms_ / 2;
    client_->feed(take(*server_));
  }

  TestCall& start(size_t request_bytes, size_t response_bytes = 0) {
    calls_.emplace_back().start(*client_,
                                request_head("POST", "/" + std::to_string(response_bytes)),
                                std::string(request_bytes, 'x'));
    return calls_.back();
  }

  int round_trips_for(const TestCall& call, size_t budget = SIZE_MAX) {
    int count = 0;
    for (; !call.over() && count < 1000; ++count) round_trip(budget);
    EXPECT_TRUE(call.ended);
    return count;
  }

  TestHost host_;
  TestServer requests_;
  std::list<TestCall> calls_;
  std::unique_ptr<Http2Server> server_ = make_http2_server(host_, requests_, {.address = "memory"});
  std::unique_ptr<Http2Client> client_ = make_http2_client(host_);
  uint64_t round_trip_ms_ = 0;
};

TEST_F(Http2Distance, LargeRequestsTakeOneRoundTripAfterTheFirst) {
  connect(200);
  EXPECT_EQ(round_trips_for(start(kLarge)), 2);
  for (int i = 0; i < 5; ++i) start(kLarge);
  EXPECT_EQ(round_trips_for(start(kLarge)), 1);
}

TEST_F(Http2Distance, LargeResponsesTakeOneRoundTripAfterTheFirst) {
  connect(200);
  round_trips_for(start(1, kLarge));
  EXPECT_EQ(round_trips_for(start(1, kLarge)), 1);
  EXPECT_EQ(client_memory::optional_bytes(), 0U);
}

TEST_F(Http2Distance, WindowsStayNarrowOnAShortLink) {
  connect(0);
  round_trips_for(start(kLarge));
  EXPECT_GE(round_trips_for(start(kLarge)), 4);
}

TEST_F(Http2Distance, AStalledHandlerCannotExceedTheMemoryAccount) {
  connect(200);
  server_->enforce_client_memory();
  round_trips_for(start(kLarge));
  requests_.consume = false;
  TestCall& stalled = calls_.emplace_back();
  stalled.stream = client_->open(request_head("POST", "/0"), /*end=*/false, stalled);
  stalled.stream->send_body(std::string(3 * kLarge, 'x'));
  const std::string in_flight = take(*client_);
  client_memory::configure({.budget_bytes = kLarge, .max_bytes = 2 * kLarge});
  server_->feed(in_flight);
  round_trip();
  EXPECT_EQ(stalled.status, 429);
  EXPECT_LE(requests_.served.back()->body.size(), 2 * kLarge);
}

TEST_F(Http2Distance, ASmallRequestOvertakesUploadsWhichStayInOrder) {
  constexpr size_t kBytesPerRound = 100'000;
  connect(200);
  for (int i = 0; i < 30; ++i) start(kLarge);
  for (int i = 0; i < 25; ++i) EXPECT_EQ(round_trips_for(start(10), kBytesPerRound), 1);
  EXPECT_TRUE(calls_.front().ended);
  EXPECT_EQ(requests_.served[5]->body.size(), 0U);
  round_trips_for(*std::next(calls_.begin(), 29));
}

TEST_F(Http2Distance, UploadsContinueAfterASmallRequestIsCanceledAtAClosedWindow) {
  connect(0);
  for (int i = 0; i < 8; ++i) start(kLarge);
  const TestCall& last = calls_.back();
  const std::string in_flight = take(*client_);
  const TestCall& small = start(10);
  const std::string head = take(*client_);
  small.stream->cancel();
  server_->feed(in_flight + head);
  round_trips_for(last);
}

}  // namespace
}  // namespace gatehouse::http::testing
