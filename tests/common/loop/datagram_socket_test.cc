#include "common/loop/datagram_socket.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>

#include "tests/common/loop/support.h"

namespace gatehouse::loop {
namespace {

// A client that hears its peer only, as those of DNS do.
class Client {
 public:
  explicit Client(const SocketAddress& server)
      : fd_(socket(server.family(), SOCK_DGRAM | SOCK_CLOEXEC, 0)) {
    CHECK(::connect(fd_.get(), server.get(), server.size()) == 0);
  }
  void send(std::string_view bytes) {
    EXPECT_EQ(::send(fd_.get(), bytes.data(), bytes.size(), 0), static_cast<ssize_t>(bytes.size()))
        << std::strerror(errno);
  }
  // "" while there is nothing.
  std::string receive() {
    char bytes[2000];
    const ssize_t size = recv(fd_.get(), bytes, sizeof(bytes), MSG_DONTWAIT);
    return size < 0 ? std::string() : std::string(bytes, static_cast<size_t>(size));
  }

 private:
  UniqueFd fd_;
};

// Answers with what it was sent.
struct Echo {
  std::unique_ptr<DatagramSocket> socket;
  int datagrams = 0;

  Echo(EventLoop& loop, const SocketAddress& address) {
    auto bound = DatagramSocket::bind(
        loop, address, [this](std::string_view bytes, const DatagramSocket::Route& from) {
          ++datagrams;
          EXPECT_TRUE(socket->send("you said " + std::string(bytes), from));
        });
    EXPECT_TRUE(bound.ok()) << bound.status().to_string();
    socket = *std::move(bound);
    socket->start_reading();
  }
};

std::string ask(EventLoop& loop, Client& client, std::string_view question) {
  client.send(question);
  std::string answer;
  EXPECT_TRUE(run_until(loop, [&] { return !(answer = client.receive()).empty(); }));
  return answer;
}

SocketAddress at(const char* host, const Echo& echo) {
  return *SocketAddress::ip(host, echo.socket->local_address().port());
}

TEST(DatagramSocket, AnswersWhoWrites) {
  EventLoop loop;
  Echo echo(loop, *SocketAddress::ip("127.0.0.1", 0));
  Client one(at("127.0.0.1", echo));
  Client other(at("127.0.0.1", echo));
  EXPECT_EQ(ask(loop, one, "a"), "you said a");
  EXPECT_EQ(ask(loop, other, "b"), "you said b");
  EXPECT_EQ(ask(loop, one, ""), "you said ");
}

// All of 127.0.0.0/8 is this host. An answer from its first address would be a stranger's to who
// wrote to the second.
TEST(DatagramSocket, AnswersFromTheAddressThatWasAsked) {
  EventLoop loop;
  for (const char* wildcard : {"0.0.0.0", "::"}) {
    Echo echo(loop, *SocketAddress::ip(wildcard, 0));
    for (const char* host : {"127.0.0.1", "127.0.0.2"}) {
      Client client(at(host, echo));
      EXPECT_EQ(ask(loop, client, host), std::string("you said ") + host) << wildcard;
    }
  }
  Echo echo(loop, *SocketAddress::ip("::", 0));
  Client client(at("::1", echo));
  EXPECT_EQ(ask(loop, client, "six"), "you said six");
}

TEST(DatagramSocket, TakesABoundedNumberPerTurn) {
  struct Counter final : env::TurnEndHook {
    int in_turn = 0;
    int most = 0;
    void on_turn_end() override {
      most = std::max(most, in_turn);
      in_turn = 0;
    }
  };
  EventLoop loop;
  Counter counter;
  int all = 0;
  auto socket = DatagramSocket::bind(loop, *SocketAddress::ip("127.0.0.1", 0),
                                     [&](std::string_view, const DatagramSocket::Route&) {
                                       ++all;
                                       ++counter.in_turn;
                                       loop.at_turn_end(counter);
                                     });
  ASSERT_TRUE(socket.ok()) << socket.status().to_string();
  Client client((*socket)->local_address());
  constexpr int kSent = 3 * DatagramSocket::kMaxReadsPerTurn / 2;
  for (int i = 0; i < kSent; ++i) client.send("x");
  (*socket)->start_reading();
  ASSERT_TRUE(run_until(loop, [&] { return all == kSent; }));
  EXPECT_EQ(counter.most, DatagramSocket::kMaxReadsPerTurn);
}

TEST(DatagramSocket, OneThatHasGoneHarmsNobody) {
  EventLoop loop;
  Echo echo(loop, *SocketAddress::ip("127.0.0.1", 0));
  Client(at("127.0.0.1", echo)).send("bye");
  Client client(at("127.0.0.1", echo));
  EXPECT_EQ(ask(loop, client, "still there"), "you said still there");
  EXPECT_EQ(echo.datagrams, 2);
}

TEST(DatagramSocket, ErrorsNameTheAddress) {
  EventLoop loop;
  const Echo echo(loop, *SocketAddress::ip("127.0.0.1", 0));
  const SocketAddress taken = echo.socket->local_address();
  const auto second =
      DatagramSocket::bind(loop, taken, [](std::string_view, const DatagramSocket::Route&) {});
  ASSERT_FALSE(second.ok());
  EXPECT_EQ(second.status().message(),
            "listen udp " + taken.to_string() + ": address already in use");
}

}  // namespace
}  // namespace gatehouse::loop
