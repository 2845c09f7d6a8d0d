#include "proxy/limits/client_limits.h"

#include <gtest/gtest.h>

#include <string>

namespace gatehouse::limits {
namespace {

constexpr std::string_view kPut = "/etcdserverpb.KV/Put";

env::PeerInfo from(std::string address) {
  env::PeerInfo peer;
  peer.address = std::move(address);
  return peer;
}

class ClientLimitsTest : public ::testing::Test {
 protected:
  int admitted(ClientLimits& limits, const env::PeerInfo& peer, uint64_t now_us, int requests) {
    int count = 0;
    for (int i = 0; i < requests; ++i) count += limits.admit_request(peer, kPut, now_us);
    return count;
  }
  metrics::Registry registry_;
};

TEST_F(ClientLimitsTest, ConnectionsAreOfAnAddress) {
  ClientLimits limits({.max_connections = 2}, registry_, log::Logger());
  EXPECT_TRUE(limits.admit(from("10.0.0.1:1")));
  EXPECT_TRUE(limits.admit(from("10.0.0.1:2")));
  EXPECT_FALSE(limits.admit(from("10.0.0.1:3")));
  EXPECT_TRUE(limits.admit(from("10.0.0.2:3")));
  EXPECT_TRUE(limits.admit(from("[::1]:3")));
  limits.ended(from("10.0.0.1:1"));
  EXPECT_TRUE(limits.admit(from("10.0.0.1:4")));
  EXPECT_FALSE(limits.admit(from("10.0.0.1:5")));
  EXPECT_NE(registry_.serialize().find("gatehouse_proxy_client_connections_refused_total 2\n"),
            std::string::npos);
}

TEST_F(ClientLimitsTest, UnixSocketsAreNotLimited) {
  ClientLimits limits({.max_connections = 1, .max_requests_per_second = 1}, registry_,
                      log::Logger());
  for (int i = 0; i < 3; ++i) {
    EXPECT_TRUE(limits.admit(from("unix:#1")));
    EXPECT_TRUE(limits.admit(from("unix:/run/a:b")));
    EXPECT_TRUE(limits.admit_request(from("unix:#1"), kPut, 0));
  }
  limits.ended(from("unix:#1"));
}

TEST_F(ClientLimitsTest, ASecondsWorthMayComeAtOnceThenItIsTheRate) {
  ClientLimits limits({.max_requests_per_second = 300}, registry_, log::Logger());
  const env::PeerInfo peer = from("10.0.0.1:1");
  ASSERT_TRUE(limits.admit(peer));
  ASSERT_TRUE(limits.admit(from("10.0.0.2:1")));
  uint64_t now_us = 5'000'000;
  EXPECT_EQ(admitted(limits, peer, now_us, 1000), 300);
  EXPECT_EQ(admitted(limits, from("10.0.0.2:1"), now_us, 1), 1);  // others do not notice
  int later = 0;
  for (int i = 0; i < 1000; ++i) later += admitted(limits, peer, now_us += 10'000, 10);
  EXPECT_NEAR(later, 3000, 1);  // ten seconds
  EXPECT_EQ(admitted(limits, peer, now_us + 60'000'000, 1000), 300);  // rest is not saved up
}

TEST_F(ClientLimitsTest, TheHeaviestApplicationOfAnAddressIsRefusedFirst) {
  struct Neighbor {
    int connections;
    std::string_view path;
  };
  for (const Neighbor& neighbor : {Neighbor{1, kPut}, {4, kPut}, {500, "/v3/kv/put"}}) {
    SCOPED_TRACE(neighbor.connections);
    metrics::Registry registry;
    ClientLimits limits({.max_requests_per_second = 200}, registry, log::Logger());
    const env::PeerInfo bystander = from("10.0.0.1:1");
    ASSERT_TRUE(limits.admit(bystander));
    int passed = 0;
    for (int ms = 0; ms < 10'000; ++ms) {
      const uint64_t now_us = uint64_t{1000} * ms;
      const env::PeerInfo peer = from("10.0.0.1:" + std::to_string(2 + ms % neighbor.connections));
      passed += limits.admit_request(peer, neighbor.path, now_us) ? 1 : 0;
      if (ms % 100 != 0) continue;
      EXPECT_TRUE(limits.admit_request(bystander, kPut, now_us)) << ms;
      ++passed;
    }
    EXPECT_NEAR(passed, 11 * 200, 20);
  }
}

TEST_F(ClientLimitsTest, RenewalsAndHealthChecksAlwaysPass) {
  ClientLimits limits({.max_requests_per_second = 1}, registry_, log::Logger());
  const env::PeerInfo peer = from("10.0.0.1:1");
  ASSERT_TRUE(limits.admit(peer));
  ASSERT_EQ(admitted(limits, peer, 0, 2), 1);
  for (const char* path : {"/etcdserverpb.Lease/LeaseKeepAlive", "/v3/lease/keepalive",
                           "/v3beta/lease/keepalive", "/grpc.health.v1.Health/Check"}) {
    EXPECT_TRUE(limits.admit_request(peer, path, 0)) << path;
  }
  EXPECT_FALSE(limits.admit_request(peer, "/v2/keys/lease/keepalive", 0));
}

// A connection for each request is no way around it.
TEST_F(ClientLimitsTest, WhoComesBackIsKnown) {
  ClientLimits limits({.max_requests_per_second = 2}, registry_, log::Logger());
  const env::PeerInfo peer = from("10.0.0.1:1");
  int admitted_requests = 0;
  for (int i = 0; i < 10; ++i) {
    ASSERT_TRUE(limits.admit(peer));
    admitted_requests += admitted(limits, peer, 1'000'000, 1);
    limits.ended(peer);
  }
  EXPECT_EQ(admitted_requests, 2);
  ASSERT_TRUE(limits.admit(peer));
  EXPECT_EQ(admitted(limits, peer, 3'000'000, 5), 2);
  limits.ended(peer);
}

}  // namespace
}  // namespace gatehouse::limits
