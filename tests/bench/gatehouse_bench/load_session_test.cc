// The load's HTTP/2 client against common/http's server, and against a server that says what it
// should not.
#include "tests/bench/gatehouse_bench/load_session.h"

#include <gtest/gtest.h>

#include <memory>
#include <random>
#include <string>
#include <vector>

#include "common/http/http2.h"
#include "tests/common/http/frames.h"
#include "tests/common/http/recorder.h"
#include "tests/common/http/wire.h"
#include "tests/common/seed.h"

namespace gatehouse::bench {
namespace {

using http::testing::Chunking;
using http::testing::exchange_all;
using http::testing::Served;
using http::testing::take;
using http::testing::TestCall;

http::RequestHead post(std::string path) {
  return http::testing::request_head("POST", std::move(path),
                                     {{"content-type", "application/grpc"}, {"te", "trailers"}});
}

struct Connected {
  explicit Connected(const http::Http2ServerOptions& options = {})
      : server(http::make_http2_server(host, requests, {.address = "memory"}, options)) {
    requests.on_end = [](Served& served) {
      served.stream->send_head(200, {{"content-type", "application/grpc"}});
      served.stream->send_body(served.body);
      served.stream->send_end({{"grpc-status", "0"}});
    };
    run();
  }
  void run(Chunking chunking = Chunking::whole()) {
    ASSERT_TRUE(exchange_all(session, *server, chunking));
  }

  http::testing::TestHost host;
  http::testing::TestServer requests;
  std::unique_ptr<http::Http2Server> server;
  LoadSession session{host};
};

TEST(LoadSession, HeadsArriveAsGivenAndCostAByteAFieldFromThenOn) {
  Connected pair;
  http::RequestHead with_token = post("/b");
  with_token.headers.add("authorization", std::string(5000, 't'));  // more than the table holds
  const std::vector<http::RequestHead> heads{post("/a"), with_token, post("/a"), with_token,
                                             post("/c"), post("/a"), with_token};
  for (const http::RequestHead& head : heads) {
    TestCall call;
    ASSERT_TRUE(call.start(pair.session, head));
    const std::string bytes = take(pair.session);
    if (pair.requests.served.size() == 2) {
      EXPECT_EQ(bytes.size(), 9u + 6);
    }
    pair.server->feed(bytes);
    pair.run();
    ASSERT_TRUE(call.ended);
    EXPECT_EQ(call.status, 200);
    EXPECT_EQ(call.trailers.get("grpc-status"), "0");
    const http::RequestHead& got = pair.requests.served.back()->request;
    EXPECT_EQ(got.method, "POST");
    EXPECT_EQ(got.path, head.path);
    EXPECT_EQ(got.authority, head.authority);
    EXPECT_EQ(http::testing::text_of(got.headers), http::testing::text_of(head.headers));
  }
}

TEST(LoadSession, BodiesLargerThanAllWindowsInAnyChunking) {
  const uint64_t seed = test_seed();
  SCOPED_TRACE(seed);
  Connected pair({.stream_window_bytes = 70'000, .connection_window_bytes = 100'000});
  const std::string body(3'000'000, 'x');
  std::vector<TestCall> calls(4);
  for (TestCall& call : calls) ASSERT_TRUE(call.start(pair.session, post("/"), body));
  pair.run(Chunking::random(seed | 1));
  for (const TestCall& call : calls) {
    EXPECT_TRUE(call.ended);
    EXPECT_EQ(call.body, body);
  }
  EXPECT_EQ(pair.session.active_streams(), 0u);
}

TEST(LoadSession, OpensNoMoreThanTheServerAllows) {
  Connected pair({.max_concurrent_streams = 2});
  std::vector<TestCall> calls(3);
  EXPECT_TRUE(calls[0].start(pair.session, post("/"), ""));
  EXPECT_TRUE(calls[1].start(pair.session, post("/"), ""));
  EXPECT_FALSE(calls[2].start(pair.session, post("/"), ""));
  pair.run();
  EXPECT_TRUE(calls[2].start(pair.session, post("/"), ""));
}

TEST(LoadSession, AnAnswerBeforeTheRequestWasSentEndsBoth) {
  Connected pair({.stream_window_bytes = 10'000});
  pair.requests.on_head = [](Served& served) {
    served.stream->send_head(200, {{"grpc-status", "8"}});
    served.stream->send_end();
  };
  pair.requests.on_end = nullptr;
  TestCall call;
  ASSERT_TRUE(call.start(pair.session, post("/"), std::string(100'000, 'x')));
  pair.run();
  EXPECT_TRUE(call.ended);
  EXPECT_EQ(call.headers.get("grpc-status"), "8");
  EXPECT_EQ(pair.server->active_streams(), 0u);
}

TEST(LoadSession, CancelledIsForgottenOnBothSides) {
  Connected pair;
  pair.requests.on_end = nullptr;
  TestCall call;
  ASSERT_TRUE(call.start(pair.session, post("/"), "x"));
  pair.run();
  call.stream->cancel();
  pair.run();
  EXPECT_FALSE(call.over());
  ASSERT_TRUE(pair.requests.served[0]->abort.has_value());
  EXPECT_EQ(pair.requests.served[0]->abort->code, http::ErrorCode::kCancel);
}

TEST(LoadSession, ResetsAndLostConnectionsAreTold) {
  Connected pair;
  pair.requests.on_end = [](Served& served) {
    if (served.request.path == "/reset") served.stream->abort(http::ErrorCode::kInternalError);
  };
  TestCall reset;
  TestCall lost;
  ASSERT_TRUE(reset.start(pair.session, post("/reset"), "x"));
  ASSERT_TRUE(lost.start(pair.session, post("/"), "x"));
  pair.run();
  ASSERT_TRUE(reset.abort.has_value());
  EXPECT_TRUE(reset.abort->by_peer_reset);
  EXPECT_FALSE(lost.over());
  pair.session.connection_lost(unavailable("gone"));
  ASSERT_TRUE(lost.abort.has_value());
  EXPECT_EQ(lost.abort->status.message(), "gone");
  EXPECT_TRUE(pair.session.finished());
}

TEST(LoadSession, ADrainedServerLetsTheLastFinish) {
  Connected pair;
  pair.requests.on_end = nullptr;
  TestCall call;
  ASSERT_TRUE(call.start(pair.session, post("/"), "x"));
  pair.run();
  pair.server->drain();
  pair.run();
  EXPECT_FALSE(pair.session.can_open());
  EXPECT_TRUE(pair.session.closing());
  EXPECT_FALSE(pair.session.finished());
  pair.requests.served[0]->stream->send_head(200, {});
  pair.requests.served[0]->stream->send_end();
  pair.run();
  EXPECT_TRUE(call.ended);
  EXPECT_TRUE(pair.session.finished());
}

// What is no HTTP/2 ends the session, whatever it is.
TEST(LoadSession, BrokenFramesEndTheSession) {
  namespace frames = http::testing;
  const std::string bad[] = {
      frames::frame(frames::kData, frames::kPadded, 1, ""),
      frames::frame(frames::kHeaders, frames::kPadded | frames::kEndHeaders, 1, "\x09"),
      frames::frame(frames::kHeaders, frames::kEndHeaders, 1, "\xff\xff\xff\xff\xff\xff"),
      frames::frame(frames::kRstStream, 0, 1, "123"),
      frames::frame(frames::kWindowUpdate, 0, 1, ""),
      frames::frame(frames::kGoaway, 0, 0, "1234567"),
      frames::settings({{1, 0}}),
      frames::goaway(0, 1, "why"),
  };
  for (const std::string& frame : bad) {
    http::testing::TestHost host;
    LoadSession session(host);
    session.feed(frames::settings());
    TestCall call;
    ASSERT_TRUE(call.start(session, post("/"), "x"));
    for (const char byte : frame) session.feed({&byte, 1});
    EXPECT_TRUE(session.finished()) << testing::PrintToString(frame);
    EXPECT_TRUE(call.abort.has_value());
    EXPECT_FALSE(session.can_open());
  }
}

// Heads in pieces, with what a server may add to frames.
TEST(LoadSession, ContinuationPaddingAndPriority) {
  namespace frames = http::testing;
  http::testing::TestHost host;
  LoadSession session(host);
  session.feed(frames::settings());
  TestCall call;
  ASSERT_TRUE(call.start(session, post("/"), ""));
  const std::string block = frames::hpack({{":status", "200"}, {"a", "b"}});
  const uint8_t flags = frames::kPadded | frames::kPriorityFlag;
  session.feed(frames::frame(frames::kHeaders, flags, 1,
                             std::string("\x03", 1) + "12345" + block.substr(0, 4) + "pad"));
  EXPECT_EQ(call.status, 0);
  session.feed(frames::frame(frames::kContinuation, frames::kEndHeaders, 1, block.substr(4)));
  EXPECT_EQ(call.status, 200);
  EXPECT_EQ(call.headers.get("a"), "b");
  session.feed(frames::frame(frames::kData, frames::kPadded | frames::kEndStream, 1,
                             std::string("\x02", 1) + "body" + "12"));
  EXPECT_EQ(call.body, "body");
  EXPECT_TRUE(call.ended);
}

}  // namespace
}  // namespace gatehouse::bench
