// Requests that switch an HTTP/1 connection to another protocol.
#include <gtest/gtest.h>

#include <string>

#include "tests/common/http/http1_served.h"

namespace gatehouse::http::testing {
namespace {

constexpr std::string_view kUpgrade =
    "GET /chat HTTP/1.1\r\nHost: a\r\nConnection: keep-alive, Upgrade\r\nUpgrade: chat\r\n\r\n";
constexpr std::string_view kSwitched =
    "HTTP/1.1 101 Switching Protocols\r\nUpgrade: chat\r\nConnection: Upgrade\r\n\r\n";

// Goes over to a protocol that sends back what comes.
void chat(TestServer& requests) {
  requests.on_head = [](Served& served) {
    EXPECT_TRUE(served.stream->upgradable());
    served.stream->send_head(101, {{"upgrade", "chat"}, {"connection", "Upgrade"}});
  };
  requests.on_body = [](Served& served) {
    served.stream->send_body(std::exchange(served.body, {}));
  };
  requests.on_end = [](Served&) { ADD_FAILURE() << "a tunnel has no end of its request"; };
}

TEST(Http1Server, AnUpgradeTakenUpIsATunnel) {
  for (uint64_t seed = 0; seed < 12; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Server server;
    chat(server.requests);
    const std::string bytes = std::string(kUpgrade) + "GET / HTTP/1.1\r\n\r\n\xff";
    EXPECT_EQ(seed == 0 ? server.say(bytes) : converse(*server.session, bytes, seed),
              std::string(kSwitched) + "GET / HTTP/1.1\r\n\r\n\xff");
    EXPECT_EQ(server.session->active_streams(), 1u);
    EXPECT_FALSE(server.session->finished());
    server.requests.served[0]->stream->send_body("bye");
    server.requests.served[0]->stream->send_end();
    EXPECT_EQ(take(*server.session), "bye");
    EXPECT_TRUE(server.session->finished());
    EXPECT_TRUE(server.session->why_finished().ok());
    EXPECT_FALSE(server.requests.served[0]->abort);
    EXPECT_EQ(server.requests.served.size(), 1u);
  }
}

TEST(Http1Server, ATunnelIsAbortedWhenThePeerEnds) {
  Server server;
  chat(server.requests);
  server.say(std::string(kUpgrade) + "hello");
  server.session->peer_finished();
  EXPECT_TRUE(server.requests.served[0]->abort);
  EXPECT_TRUE(server.session->finished());
}

TEST(Http1Server, ATunnelHoldsBackWhatIsNotConsumed) {
  Server server({.max_unread_bytes = 10});
  chat(server.requests);
  server.requests.consume = false;
  server.say(std::string(kUpgrade) + "0123456789");
  EXPECT_FALSE(server.session->wants_pause());
  server.say("0");
  EXPECT_TRUE(server.session->wants_pause());
  server.requests.served[0]->stream->consumed(11);
  EXPECT_FALSE(server.session->wants_pause());
}

TEST(Http1Server, WhatCannotGoOver) {
  for (const std::string_view request :
       {"GET / HTTP/1.0\r\nConnection: Upgrade\r\nUpgrade: chat\r\n\r\n",
        "GET / HTTP/1.1\r\nHost: a\r\nUpgrade: chat\r\n\r\n",
        "GET / HTTP/1.1\r\nHost: a\r\nConnection: upgraded, x\r\nUpgrade: chat\r\n\r\n",
        "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\n\r\n",
        "POST / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: chat\r\n"
        "Content-Length: 1\r\n\r\nx"}) {
    Server server;
    server.requests.on_head = [](Served& served) { EXPECT_FALSE(served.stream->upgradable()); };
    EXPECT_EQ(server.say(request).substr(0, 15), "HTTP/1.1 200 OK") << request;
  }
}

}  // namespace
}  // namespace gatehouse::http::testing
