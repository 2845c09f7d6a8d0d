#include "common/loop/dns_client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <resolv.h>

#include <cstdlib>
#include <cstring>

#include "common/loop/name_service.h"
#include "tests/common/loop/fake_nameserver.h"
#include "tests/common/loop/support.h"

namespace gatehouse::loop {
namespace {

using Fake = FakeNameserver;
using ::testing::ElementsAre;
using ::testing::UnorderedElementsAre;

// The C library reads this variable only once.
[[gnu::constructor]] void shorten_resolver_timeout() { setenv("RES_OPTIONS", "timeout:1", 1); }

// Asks only this server. The C library keeps its resolver's settings for each thread.
Result<std::vector<SrvRecord>> srv_at(const Fake& server, const std::string& name) {
  res_init();
  _res.nscount = 1;
  std::memcpy(_res.nsaddr_list, server.address().get(), sizeof(sockaddr_in));
  return look_up_srv(name);
}

std::string loopback_record(size_t number) { return dns_word(0x7f00) + dns_word(number); }

std::string srv_record(const SrvRecord& record) {
  return dns_word(record.priority) + dns_word(record.weight) + dns_word(record.port) +
         dns_name(record.target);
}

// Has m.b.test and its address.
Fake::Reply test_zone(const DnsQuery& query) {
  if (query.name == "7.2.0.192.in-addr.arpa.")
    return {.records = {dns_name("m.b.test"), dns_name("n.b.test")}};
  if (query.name != "m.b.test.") return {Fake::kNxDomain};
  if (query.type != DnsType::kA) return {};
  return {.records = {loopback_record(1)}};
}

Fake::Script many_addresses(size_t count) {
  return [count](const DnsQuery& query) {
    Fake::Reply reply;
    for (size_t i = 1; i <= count && query.type == DnsType::kA; ++i)
      reply.records.push_back(loopback_record(i));
    return reply;
  };
}

template <typename T>
T found_by(const Result<T>& result) {
  EXPECT_TRUE(result.ok()) << result.status().to_string();
  return result.ok() ? *result : T();
}

Result<HostRecords> host_on_a_loop(const std::string& servers, const std::string& host) {
  EventLoop loop;
  Result<HostRecords> result = unavailable("no callback");
  std::unique_ptr<Attempt> attempt;
  const auto done = [&](Result<HostRecords> records) {
    result = std::move(records);
    attempt.reset();
  };
  attempt = look_up_host(loop, host, done, servers);
  EXPECT_TRUE(run_until(loop, [&] { return attempt == nullptr; }));
  return result;
}

void expect_every_lookup_to_succeed(const std::string& servers) {
  EXPECT_THAT(found_by(look_up_names(*SocketAddress::ip("192.0.2.7", 0), servers)),
              UnorderedElementsAre("m.b.test", "n.b.test"));
  EXPECT_THAT(found_by(host_on_a_loop(servers, "m.b.test")).addresses,
              ElementsAre(loopback_record(1)));
}

TEST(DnsClient, AsksTheNextNameserver) {
  const Fake second(test_zone);
  for (const uint16_t flags : {Fake::kServFail, Fake::kRefused, Fake::kSilence}) {
    SCOPED_TRACE(flags);
    const Fake first(flags);
    expect_every_lookup_to_succeed(first.address().to_string() + "," +
                                   second.address().to_string());
  }
}

TEST(DnsClient, TellsADenialFromAFailure) {
  for (const auto& [flags, code] : {std::pair{Fake::kNxDomain, StatusCode::kNotFound},
                                    std::pair{Fake::kNoError, StatusCode::kNotFound},
                                    std::pair{Fake::kServFail, StatusCode::kUnavailable}}) {
    const Fake server(flags);
    EXPECT_EQ(srv_at(server, "s.").status().code(), code);
    EXPECT_EQ(host_on_a_loop(server.address().to_string(), "m").status().code(), code);
  }
}

TEST(DnsClient, LargeRepliesUseTcp) {
  const Fake server(many_addresses(400), /*accepts_tcp=*/true);
  EXPECT_EQ(found_by(host_on_a_loop(server.address().to_string(), "m")).addresses.size(), 400U);
}

TEST(DnsClient, FollowsAnAliasToBothFamiliesWithoutSearchDomains) {
  const std::string ipv6 = std::string(15, '\0') + '\1';
  const Fake server([&ipv6](const DnsQuery& query) -> Fake::Reply {
    if (query.name != "m.") return {.records = {loopback_record(2)}};
    return {.records = {query.type == DnsType::kA ? loopback_record(1) : ipv6}, .alias = "n.test"};
  });
  setenv("LOCALDOMAIN", "a.test", 1);
  const HostRecords host = found_by(host_on_a_loop(server.address().to_string(), "m"));
  unsetenv("LOCALDOMAIN");
  EXPECT_THAT(host.addresses, UnorderedElementsAre(loopback_record(1), ipv6));
  EXPECT_EQ(host.ttl_s, 30U);
}

TEST(DnsClient, OrdersSrvRecordsAndDropsTheRoot) {
  const Fake server([](const DnsQuery& query) -> Fake::Reply {
    if (query.name == "root.") return {.records = {srv_record({})}};
    if (query.name == "malformed.") return {.records = {"\xff\xff\xff"}};
    if (query.name == "empty.") return {};
    return {.records = {srv_record({20, 1, 1, "a"}), srv_record({10, 5, 2, "c"}),
                        srv_record({10, 9, 3, "b"})}};
  });
  EXPECT_EQ(found_by(srv_at(server, "s.")),
            (std::vector<SrvRecord>{{10, 9, 3, "b"}, {10, 5, 2, "c"}, {20, 1, 1, "a"}}));
  EXPECT_EQ(srv_at(server, "root.").status(), not_found("lookup root.: no SRV record"));
  EXPECT_EQ(srv_at(server, "empty.").status(), not_found("lookup empty.: no SRV record"));
  EXPECT_EQ(srv_at(server, "malformed.").status().code(), StatusCode::kUnavailable);
}

TEST(DnsClient, ACanceledLookupDoesNotCallBack) {
  const Fake server(Fake::kSilence);
  EventLoop loop;
  auto attempt = look_up_host(
      loop, "m", [](const Result<HostRecords>&) { FAIL(); }, server.address().to_string());
  ASSERT_TRUE(run_until(loop, [&] { return server.queries() > 0; }));
  attempt.reset();
  int turns = 0;
  ASSERT_TRUE(run_until(loop, [&] { return ++turns > 30; }));
}

TEST(NameService, KnowsTheLoopbackAddress) {
  EXPECT_THAT(found_by(query_addresses("127.1")), ElementsAre("127.0.0.1"));
  EXPECT_THAT(found_by(query_addresses("localhost")), ::testing::Contains("127.0.0.1"));
  EXPECT_THAT(found_by(query_names("127.0.0.1")), ::testing::Contains("localhost"));
}

}  // namespace
}  // namespace gatehouse::loop
