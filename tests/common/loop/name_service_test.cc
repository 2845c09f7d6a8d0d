#include "common/loop/name_service.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <map>

#include "tests/common/loop/fake_nameserver.h"
#include "tests/common/loop/support.h"

namespace gatehouse::loop {
namespace {

using Fake = FakeNameserver;
using ::testing::ElementsAre;

std::string loopback_record(size_t number) { return dns_word(0x7f00) + dns_word(number); }

std::string srv_record(const SrvRecord& record) {
  return dns_word(record.priority) + dns_word(record.weight) + dns_word(record.port) +
         dns_name(record.target);
}

// Has m.b.test, its address and its service.
Fake::Reply test_zone(const DnsQuery& query) {
  if (query.name == "1.0.0.127.in-addr.arpa.")
    return {.records = {dns_name("m.b.test"), dns_name("n.b.test")}};
  if (query.name == "_s._tcp.b.test.") return {.records = {srv_record({0, 0, 2380, "m.b.test"})}};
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

// Has `db` and its service in one domain.
Fake::Script zone_of(const std::string& domain, size_t address) {
  return [domain, address](const DnsQuery& query) -> Fake::Reply {
    if (query.name != "db." + domain + ".") return {Fake::kNxDomain};
    if (query.type == DnsType::kSrv) return {.records = {srv_record({0, 0, 2379, domain})}};
    if (query.type != DnsType::kA) return {};
    return {.records = {loopback_record(address)}};
  };
}

// Answers a question only when it is sent for the fifth time.
Fake::Script slow(const Fake::Script& script) {
  return [script,
          seen = std::map<std::pair<std::string, DnsType>, int>()](const DnsQuery& query) mutable {
    return ++seen[{query.name, query.type}] % 5 == 0 ? script(query) : Fake::Reply{Fake::kSilence};
  };
}

Fake::Script ignoring(DnsType type, const Fake::Script& script) {
  return [type, script](const DnsQuery& query) {
    return query.type == type ? Fake::Reply{Fake::kSilence} : script(query);
  };
}

std::string ipv6_loopback_record() { return std::string(15, '\0') + '\1'; }

Fake::Reply both_families(const DnsQuery& query) {
  return {.records = {query.type == DnsType::kA ? loopback_record(1) : ipv6_loopback_record()}};
}

// The timeout is so long that a test which waits for it by mistake does not end.
NameConfig config_with(std::vector<SocketAddress> servers) {
  NameConfig config = NameConfig::parse({.resolv_conf = "search a.test b.test"});
  config.servers = std::move(servers);
  config.retry_ms = 10;
  config.timeout_ms = 3'600'000;
  return config;
}

template <typename T>
T found_by(const Result<T>& result) {
  EXPECT_TRUE(result.ok()) << result.status().to_string();
  return result.ok() ? *result : T();
}

Result<HostRecords> host_on_a_loop(const NameConfig& config, const std::string& host) {
  EventLoop loop;
  Result<HostRecords> result = unavailable("no callback");
  std::unique_ptr<Attempt> attempt;
  const auto done = [&](Result<HostRecords> records) {
    result = std::move(records);
    attempt.reset();
  };
  attempt = look_up_host(loop, host, done, config);
  EXPECT_TRUE(run_until(loop, [&] { return attempt == nullptr; }));
  return result;
}

void expect_every_lookup_to_succeed(const NameConfig& config) {
  EXPECT_THAT(found_by(query_addresses_in(config, "m")), ElementsAre("127.0.0.1"));
  EXPECT_THAT(found_by(query_names_in(config, "127.0.0.1")), ElementsAre("m.b.test", "n.b.test"));
  EXPECT_THAT(found_by(look_up_srv("_s._tcp", config)),
              ElementsAre(SrvRecord{0, 0, 2380, "m.b.test"}));
  EXPECT_THAT(found_by(host_on_a_loop(config, "m.b.test")).addresses,
              ElementsAre(loopback_record(1)));
}

TEST(NameService, AsksTheNextNameserver) {
  const Fake second(test_zone);
  for (const uint16_t flags : {Fake::kReferral, Fake::kFormErr, Fake::kServFail, Fake::kRefused}) {
    SCOPED_TRACE(flags);
    const Fake first(flags);
    expect_every_lookup_to_succeed(config_with({first.address(), second.address()}));
  }
}

TEST(NameService, ASilentNameserverDoesNotDelayTheFirstName) {
  const Fake first(Fake::kSilence);
  const Fake second(test_zone);
  NameConfig config = config_with({first.address(), second.address()});
  config.domains = {"b.test", "a.test"};
  config.ndots = 2;  // for "_s._tcp"
  expect_every_lookup_to_succeed(config);
}

TEST(NameService, WaitsForASlowNameserverWhenTheNextDeniesTheName) {
  const Fake first([](const DnsQuery& query) {
    std::this_thread::sleep_for(std::chrono::milliseconds(15));
    return test_zone(query);
  });
  const Fake second(Fake::kNxDomain);
  expect_every_lookup_to_succeed(config_with({first.address(), second.address()}));
}

TEST(NameService, ALaterNameWaitsForASlowAnswerToAnEarlierOne) {
  const Fake first(slow(zone_of("a.test", 1)));
  const Fake second(zone_of("b.test", 2));
  const NameConfig config = config_with({first.address(), second.address()});
  EXPECT_THAT(found_by(query_addresses_in(config, "db")), ElementsAre("127.0.0.1"));
  EXPECT_THAT(found_by(look_up_srv("db", config)), ElementsAre(SrvRecord{0, 0, 2379, "a.test"}));
}

TEST(NameService, ALaterNameWinsOnceTheEarlierOneIsDeniedOrTimesOut) {
  const Fake denying(slow(zone_of("c.test", 1)));
  const Fake dead(Fake::kSilence);
  const Fake second(zone_of("b.test", 2));
  NameConfig config = config_with({denying.address(), second.address()});
  EXPECT_THAT(found_by(query_addresses_in(config, "db")), ElementsAre("127.0.0.2"));

  config.servers[0] = dead.address();
  config.timeout_ms = 500;
  config.attempts = 1'000'000;  // which do not apply, because the second has answered
  const auto began = std::chrono::steady_clock::now();
  EXPECT_THAT(found_by(query_addresses_in(config, "db")), ElementsAre("127.0.0.2"));
  EXPECT_GE(std::chrono::steady_clock::now() - began, std::chrono::milliseconds(500));
}

TEST(NameService, TheFirstNameserversDenialIsFinal) {
  const Fake first(Fake::kNxDomain);
  const Fake second(test_zone);
  NameConfig config = config_with({first.address(), second.address()});
  config.retry_ms = config.timeout_ms;
  EXPECT_EQ(query_addresses_in(config, "m").status(), not_found("no such host"));
  EXPECT_EQ(second.queries(), 0);
}

TEST(NameService, SearchesPastADomainThatFails) {
  for (const uint16_t flags : {Fake::kServFail, Fake::kRefused, Fake::kReferral, Fake::kSilence}) {
    SCOPED_TRACE(flags);
    const Fake server([flags](const DnsQuery& query) {
      return query.name.ends_with(".a.test.") ? Fake::Reply{flags} : test_zone(query);
    });
    NameConfig config = config_with({server.address()});
    config.timeout_ms = 1'000;
    expect_every_lookup_to_succeed(config);
    EXPECT_EQ(query_addresses_in(config, "x").status().code(), StatusCode::kUnavailable);
  }
}

TEST(NameService, RepeatsAQueryThatIsLostOrFails) {
  for (const uint16_t flags : {Fake::kSilence, Fake::kServFail}) {
    const Fake server([flags, first = true](const DnsQuery& query) mutable {
      return std::exchange(first, false) ? Fake::Reply{flags} : test_zone(query);
    });
    EXPECT_TRUE(look_up_srv("_s._tcp.b.test.", config_with({server.address()})).ok());
  }
}

TEST(NameService, WorksWithoutEdnsAndWithoutAaaa) {
  const Fake server([](const DnsQuery& query) {
    if (query.type == DnsType::kAaaa) return Fake::Reply{Fake::kServFail};
    return query.edns ? Fake::Reply{Fake::kFormErr} : test_zone(query);
  });
  expect_every_lookup_to_succeed(config_with({server.address()}));
}

TEST(NameService, OneFamilyIsEnoughIfTheOtherGetsNoAnswer) {
  const Fake ipv4(ignoring(DnsType::kAaaa, both_families));
  EXPECT_THAT(found_by(query_addresses_in(config_with({ipv4.address()}), "m")),
              ElementsAre("127.0.0.1"));
  const Fake ipv6(ignoring(DnsType::kA, both_families));
  EXPECT_THAT(found_by(host_on_a_loop(config_with({ipv6.address()}), "m")).addresses,
              ElementsAre(ipv6_loopback_record()));
}

TEST(NameService, WaitsForASlowFamilyIfTheOtherHasNoRoute) {
  const Fake server([late = slow(both_families)](const DnsQuery& query) {
    return query.type == DnsType::kA ? late(query) : both_families(query);
  });
  NameConfig config = config_with({server.address()});
  config.other_family_ms = 1;
  config.has_route = [](const std::string& ip) { return ip != "::1"; };
  EXPECT_THAT(found_by(query_addresses_in(config, "m")), ::testing::Contains("127.0.0.1"));
}

TEST(NameService, ALaterNameWaitsForAllAttemptsIfNoNameserverAnswers) {
  const Fake server([late = slow(zone_of("a.test", 1))](const DnsQuery& query) {
    return query.name == "db.a.test." ? late(query) : zone_of("b.test", 2)(query);
  });
  NameConfig config = config_with({server.address()});
  config.timeout_ms = 50;  // the fifth query is sent after 150 ms
  config.attempts = 1000;
  EXPECT_THAT(found_by(query_addresses_in(config, "db")), ElementsAre("127.0.0.1"));
}

TEST(NameService, SearchesPastANonexistentNameWhoseAaaaGetsNoAnswer) {
  const Fake server(ignoring(DnsType::kAaaa, zone_of("b.test", 2)));
  EXPECT_THAT(found_by(query_addresses_in(config_with({server.address()}), "db")),
              ElementsAre("127.0.0.2"));
}

TEST(NameService, ALaterNameWaitsForTheOnlyFamilyOfAnEarlierOne) {
  // Some nameservers say that a name does not exist when it only lacks an AAAA record.
  for (const auto& [type, denial] :
       {std::pair{DnsType::kA, Fake::kNxDomain}, std::pair{DnsType::kAaaa, Fake::kNoError}}) {
    const Fake server(
        [only = type, flags = denial, late = slow(both_families)](const DnsQuery& query) {
          if (query.name != "db.a.test.") return zone_of("b.test", 2)(query);
          return query.type == only ? late(query) : Fake::Reply{flags};
        });
    NameConfig config = config_with({server.address()});
    config.other_family_ms = 1;
    EXPECT_THAT(found_by(query_addresses_in(config, "db")),
                ElementsAre(type == DnsType::kA ? "127.0.0.1" : "::1"));
  }
}

TEST(NameService, UseVcAsksOverTcp) {
  const Fake udp_only(many_addresses(1));
  const Fake tcp(test_zone, /*accepts_tcp=*/true);
  NameConfig config = NameConfig::parse({.resolv_conf = "search b.test\noptions use-vc"});
  config.servers = {udp_only.address(), tcp.address()};
  expect_every_lookup_to_succeed(config);
  EXPECT_EQ(udp_only.queries(), 0);
}

TEST(NameService, LargeRepliesUseEdnsAndThenTcp) {
  const Fake udp(many_addresses(35));
  EXPECT_EQ(found_by(query_addresses_in(config_with({udp.address()}), "m")).size(), 35U);
  const Fake truncating(many_addresses(400));
  const Fake tcp(many_addresses(400), /*accepts_tcp=*/true);
  const NameConfig config = config_with({truncating.address(), tcp.address()});
  EXPECT_EQ(found_by(query_addresses_in(config, "m")).size(), 400U);
  EXPECT_EQ(found_by(host_on_a_loop(config, "m")).addresses.size(), 400U);
}

TEST(NameService, FollowsAnAliasToBothFamilies) {
  const std::string ipv6 = ipv6_loopback_record();
  const Fake server([&ipv6](const DnsQuery& query) -> Fake::Reply {
    if (query.name != "m.") return {.alias = "gone.test"};
    return {.records = {query.type == DnsType::kA ? loopback_record(1) : ipv6}, .alias = "n.test"};
  });
  const NameConfig config = config_with({server.address()});
  const HostRecords host = found_by(host_on_a_loop(config, "m"));
  EXPECT_THAT(host.addresses, ElementsAre(loopback_record(1), ipv6));
  EXPECT_EQ(host.ttl_s, 30U);
  EXPECT_EQ(query_addresses_in(config, "x").status(), not_found("no such host"));
  EXPECT_EQ(look_up_srv("x", config).status().code(), StatusCode::kNotFound);
}

TEST(NameService, ReversesAnIpv6Address) {
  const Fake server(
      [](const DnsQuery& query) { return Fake::Reply{.records = {dns_name(query.name)}}; });
  EXPECT_THAT(
      found_by(query_names_in(config_with({server.address()}), "fd00::1a")),
      ElementsAre("a.1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.d.f.ip6.arpa"));
}

TEST(NameService, ListedAndInvalidNamesNeedNoQuery) {
  const Fake server(test_zone);
  NameConfig config = config_with({server.address()});
  config.hosts = "fe80::1 m\n127.0.0.3 m\n127.0.0.2 m\n127.0.0.3 m\n";
  // A link-local address without a zone has no route.
  EXPECT_THAT(found_by(query_addresses_in(config, "m")),
              ElementsAre("127.0.0.3", "127.0.0.2", "fe80::1"));
  EXPECT_EQ(found_by(host_on_a_loop(config, "m")).addresses.size(), 3U);
  EXPECT_EQ(query_addresses_in(config, "a..b").status(), not_found("no such host"));
  EXPECT_EQ(query_addresses_in(config, std::string(64, 'x')).status(), not_found("no such host"));
  EXPECT_EQ(server.queries(), 0);
}

TEST(NameService, OrdersSrvRecordsAndDropsTheRoot) {
  const Fake server([](const DnsQuery& query) -> Fake::Reply {
    if (query.name == "root.") return {.records = {srv_record({})}};
    if (query.name == "malformed.") return {.records = {"\xff\xff\xff"}};
    if (query.name == "empty.") return {};
    return {.records = {srv_record({20, 1, 1, "a"}), srv_record({10, 5, 2, "c"}),
                        srv_record({10, 9, 3, "b"})}};
  });
  const NameConfig config = config_with({server.address()});
  EXPECT_EQ(found_by(look_up_srv("s.", config)),
            (std::vector<SrvRecord>{{10, 9, 3, "b"}, {10, 5, 2, "c"}, {20, 1, 1, "a"}}));
  EXPECT_EQ(look_up_srv("root.", config).status(), not_found("lookup root.: no SRV record"));
  EXPECT_EQ(look_up_srv("empty.", config).status(), not_found("lookup empty.: no SRV record"));
  EXPECT_EQ(look_up_srv("malformed.", config).status().code(), StatusCode::kUnavailable);
}

TEST(NameService, ADenialAfterSilenceIsNotDefinite) {
  const Fake first(Fake::kSilence);
  const Fake second(Fake::kNxDomain);
  NameConfig config = config_with({first.address(), second.address()});
  config.timeout_ms = 50;
  EXPECT_EQ(look_up_srv("s.", config).status(), unavailable("lookup s.: no answer for s."));
  EXPECT_EQ(host_on_a_loop(config, "m").status().code(), StatusCode::kUnavailable);
}

TEST(NameService, ACanceledLookupDoesNotCallBack) {
  const Fake server(Fake::kSilence);
  EventLoop loop;
  auto attempt = look_up_host(
      loop, "m", [](const Result<HostRecords>&) { FAIL(); }, config_with({server.address()}));
  ASSERT_TRUE(run_until(loop, [&] { return server.queries() > 0; }));
  attempt.reset();
  int turns = 0;
  ASSERT_TRUE(run_until(loop, [&] { return ++turns > 30; }));
}

std::string record_of(const std::string& owner, size_t type, size_t ttl_s,
                      const std::string& data) {
  return dns_name(owner) + dns_word(type) + dns_word(1) + dns_word(ttl_s >> 16) + dns_word(ttl_s) +
         dns_word(data.size()) + data;
}

std::string alias_of(const std::string& owner, const std::string& target, size_t ttl_s = 60) {
  return record_of(owner, 5, ttl_s, dns_name(target));
}

std::string reply_to(const DnsQuery& query, const std::vector<std::string>& records) {
  std::string reply = query.encode().replace(2, 2, dns_word(Fake::kNoError));
  reply.replace(6, 2, dns_word(records.size()));
  for (const std::string& record : records) reply += record;
  return reply;
}

TEST(DnsQuery, FollowsAliasesInAnyOrder) {
  const DnsQuery query{.name = "m.test.", .edns = false};
  std::vector<std::string> records = {alias_of("m.test", "n.test", 30),
                                      alias_of("N.test", "o.test"),
                                      record_of("o.test", 1, 60, loopback_record(1)),
                                      record_of("unrelated.test", 1, 5, loopback_record(2))};
  std::ranges::sort(records);
  do {
    const DnsReply reply = query.decode_reply(reply_to(query, records));
    ASSERT_EQ(reply.records.size(), 1U);
    EXPECT_EQ(reply.records[0].value, "127.0.0.1");
    EXPECT_EQ(reply.records[0].ttl_s, 30U);
  } while (std::ranges::next_permutation(records).found);
}

TEST(DnsQuery, RejectsMalformedAddressReplies) {
  const DnsQuery query{.name = "m.test.", .edns = false};
  const std::string whole = reply_to(
      query, {record_of("n.test", 1, 60, loopback_record(1)), alias_of("m.test", "n.test")});
  for (size_t bytes = query.encode().size(); bytes < whole.size(); ++bytes) {
    EXPECT_EQ(query.decode_reply(whole.substr(0, bytes)).kind, DnsReply::Kind::kFailed) << bytes;
  }
  const std::string cycle =
      reply_to(query, {alias_of("m.test", "n.test"), alias_of("n.test", "m.test")});
  EXPECT_THAT(query.decode_reply(cycle).records, ::testing::IsEmpty());
  const std::string short_address = reply_to(query, {record_of("m.test", 1, 60, "abc")});
  EXPECT_THAT(query.decode_reply(short_address).records, ::testing::IsEmpty());
}

TEST(DnsQuery, IgnoresRepliesToOtherQueries) {
  const DnsQuery query{"m.test.", DnsType::kA, 7};
  const auto kind_of_denial = [&query](const DnsQuery& denied) {
    return query.decode_reply(denied.encode().replace(2, 2, dns_word(Fake::kNxDomain))).kind;
  };
  EXPECT_EQ(kind_of_denial({"M.test.", DnsType::kA, 7}), DnsReply::Kind::kDenied);
  EXPECT_EQ(kind_of_denial({"m.test.", DnsType::kA, 8}), DnsReply::Kind::kUnrelated);
  EXPECT_EQ(kind_of_denial({"n.test.", DnsType::kA, 7}), DnsReply::Kind::kUnrelated);
  EXPECT_EQ(kind_of_denial({"m.test.", DnsType::kAaaa, 7}), DnsReply::Kind::kUnrelated);
  EXPECT_EQ(query.decode_reply(query.encode()).kind, DnsReply::Kind::kUnrelated);
}

}  // namespace
}  // namespace gatehouse::loop
