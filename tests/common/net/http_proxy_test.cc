#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "common/loop/socket.h"
#include "common/net/proxy_settings.h"
#include "common/net/tunnel.h"
#include "tests/common/loop/support.h"

namespace gatehouse::net {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

// The proxy's address, "direct" or the error.
std::string way_to(const std::string& address, const ProxySettings& settings, bool https = true) {
  const auto proxy = settings.proxy_for(*parse_address(address), https);
  if (!proxy) return "direct";
  return proxy->ok() ? (*proxy)->address.to_string() : proxy->status().message();
}

TEST(ProxySettings, EachSchemeHasItsOwnVariable) {
  const ProxySettings settings{.https_proxy = "HTTP://secure:3128/", .http_proxy = "plain\r"};
  EXPECT_EQ(way_to("a.test:1", settings), "secure:3128");
  EXPECT_EQ(way_to("a.test:1", settings, /*https=*/false), "plain:80");
  EXPECT_EQ(way_to("a.test:1", {.http_proxy = "plain"}), "direct");
}

TEST(ProxySettings, LocalAddressesAreAlwaysDirect) {
  for (const char* address : {"localhost:1", "127.0.0.2:1", "[::1]:1", ":1", "unix:a",
                              "169.254.0.1:80", "[fd00:ec2::1]:80"}) {
    EXPECT_EQ(way_to(address, {.https_proxy = "p:1"}), "direct") << address;
  }
  EXPECT_EQ(way_to("127.example.test:1", {.https_proxy = "p:1"}), "p:1");
}

TEST(ProxySettings, NoProxyMatchesDomainsAddressesNetworksAndPorts) {
  constexpr std::string_view kList =
      "A.test, .b.test,*.c.test,,d.test:2379,10.1.0.0/17,10.2.0.1,fd80::/16,[fd90::1]:2,1.1.1.1/99";
  for (const char* address : {"a.test:1", "x.A.TEST:1", "x.b.test:1", "x.c.test:1", "d.test:2379",
                              "10.1.127.9:1", "10.2.0.1:1", "[fd80::7]:1", "[fd90:0::1]:2"}) {
    EXPECT_TRUE(matches_no_proxy(kList, *parse_address(address))) << address;
  }
  for (const char* address : {"xa.test:1", "b.test:1", "c.test:1", "d.test:2380", "10.1.128.0:1",
                              "10.2.0.11:1", "[fd90::1]:3", "1.1.1.1:1", "e.test.:1"}) {
    EXPECT_FALSE(matches_no_proxy(kList, *parse_address(address))) << address;
    EXPECT_TRUE(matches_no_proxy("*", *parse_address(address)));
  }
}

TEST(ProxySettings, APasswordIsDecodedAndNeverQuoted) {
  EXPECT_EQ(parse_proxy_url("http://a:b%40@p:1")->authorization, "Basic YTpiQA==");
  for (const char* url : {"socks5://a:secret@p:1", "http://a:secret@p:x", "http://a:secret"}) {
    const std::string error = way_to("a.test:1", {.https_proxy = url});
    EXPECT_THAT(error, HasSubstr("HTTPS_PROXY"));
    EXPECT_THAT(error, Not(HasSubstr("secret")));
  }
}

TEST(ConnectResponse, IsIncompleteGrantedOrRefused) {
  const std::string granted = "HTTP/1.0 200 Connection established\r\nVia: p\r\n\r\n";
  for (size_t i = 0; i < granted.size(); ++i) {
    EXPECT_EQ(*parse_connect_response(granted.substr(0, i)), 0U) << i;
  }
  EXPECT_EQ(*parse_connect_response(granted + "\n\nmore"), granted.size());
  EXPECT_EQ(*parse_connect_response("HTTP/1.1 200\n\nmore"), 14U);
  EXPECT_THAT(parse_connect_response("HTTP/1.1 403 No").status().message(), HasSubstr("403"));
  EXPECT_FALSE(parse_connect_response("SSH-2.0-OpenSSH\r\n").ok());
  EXPECT_FALSE(parse_connect_response("HTTP/1.1 200 " + std::string(100'000, 'x')).ok());
}

TEST(Tunnel, DeliversWhatArrivedWithTheResponse) {
  loop::EventLoop loop;
  std::array<int, 2> fds{};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds.data()), 0);
  const auto proxy = *loop::Socket::adopt(loop, UniqueFd(fds[0]));
  loop::NotingSink at_proxy;
  proxy->start(at_proxy);
  std::optional<Status> opened;
  Tunnel tunnel(loop, *loop::Socket::adopt(loop, UniqueFd(fds[1])),
                *parse_address("[fd80::1]:2379"),
                "Basic YQ==", [&](const Status& status) { opened = status; });
  proxy->write("HTTP/1.1 200 OK\r\n\r\nfirst");
  ASSERT_TRUE(loop::run_until(loop, [&] { return opened && !at_proxy.bytes.empty(); }));
  EXPECT_EQ(at_proxy.bytes,
            "CONNECT [fd80::1]:2379 HTTP/1.1\r\nHost: [fd80::1]:2379\r\n"
            "Proxy-Authorization: Basic YQ==\r\n\r\n");

  proxy->write(" second");
  proxy->finish_writing();
  loop::NotingSink at_client;
  tunnel.start(at_client);
  ASSERT_TRUE(loop::run_until(loop, [&] { return at_client.ended; }));
  EXPECT_EQ(at_client.bytes, "first second");
}

}  // namespace
}  // namespace gatehouse::net
