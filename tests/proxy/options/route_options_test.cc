// Routes in the configuration file: what they take from the rest of it, and what is refused.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/proxy/options/options_for_test.h"

namespace gatehouse::proxy {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::Pair;
using testing::ConfigFile;
using testing::failure;
using testing::options;
using testing::Words;

TEST(RouteOptions, RoutesAreAsAllTheRestInWhatTheyDoNotSay) {
  const ConfigFile file(R"(
endpoints: [all:1]
cacert: /ca
mirror: [/m/]
namespace: /all/
routes:
  - name: billing
    hosts: [Billing.Internal., 10.0.0.1]
    namespace: /billing/
  - name: logs
    listen-addr: 127.0.0.1:23791,localhost:0
    endpoints: https://l:1,m:1
    cert: /c
    key: /k
    mirror: "*"
    advertise-client-url: ""
    balancer: round_robin
)");
  const Options o = options({file.flag(), "--mirror=/flag/"});
  ASSERT_EQ(o.routes.size(), 2U);
  const Options::Route& billing = o.routes[0];
  EXPECT_EQ(billing.name, "billing");
  EXPECT_THAT(billing.hosts, ElementsAre("billing.internal", "10.0.0.1"));
  EXPECT_THAT(billing.listen_addresses, IsEmpty());
  EXPECT_EQ(billing.key_namespace, "/billing/");
  EXPECT_THAT(billing.endpoints, ElementsAre("all:1"));
  EXPECT_EQ(billing.member_tls.ca_file, "/ca");
  EXPECT_TRUE(billing.tls_unless_stated);
  EXPECT_THAT(billing.mirror_prefixes, ElementsAre("/flag/"));
  // Whoever asks for the members comes back to the route.
  EXPECT_EQ(billing.advertise_client_url, "billing.internal:23790");

  const Options::Route& logs = o.routes[1];
  EXPECT_THAT(logs.hosts, IsEmpty());
  ASSERT_EQ(logs.listen_addresses.size(), 2U);
  EXPECT_EQ(logs.listen_addresses[0].port, 23791);
  EXPECT_EQ(logs.key_namespace, "/all/");
  EXPECT_THAT(logs.endpoints, ElementsAre("https://l:1", "m:1"));
  EXPECT_EQ(logs.member_tls.cert_file, "/c");
  EXPECT_EQ(logs.member_tls.ca_file, "/ca");
  EXPECT_THAT(logs.mirror_prefixes, ElementsAre(""));
  EXPECT_EQ(logs.advertise_client_url, "");
  EXPECT_EQ(logs.balancer, upstream::Balancer::kRoundRobin);

  EXPECT_EQ(o.balancer, upstream::Balancer::kLeastRequest);
  EXPECT_EQ(o.key_namespace, "/all/");
  EXPECT_THAT(o.effective, AllOf(Contains(Pair("routes.billing.endpoints", "all:1")),
                                 Contains(Pair("routes.billing.namespace", "/billing/")),
                                 Contains(Pair("routes.logs.endpoints", "https://l:1,m:1")),
                                 Not(Contains(Pair("routes.logs.namespace", ::testing::_)))));
}

TEST(RouteOptions, BesideRoutesNothingGoesToMembersThatNobodyNamed) {
  const std::string route = "routes: [{name: a, hosts: [a], endpoints: [a:1]}]\n";
  const ConfigFile alone(route), none("endpoints: []\n" + route);
  for (const ConfigFile* file : {&alone, &none}) {
    const Options o = options({file->flag()});
    EXPECT_TRUE(o.nowhere());
    EXPECT_FALSE(o.routes[0].nowhere());
    EXPECT_THAT(o.effective, Contains(Pair("endpoints", "")));
  }
  EXPECT_THAT(options({alone.flag(), "--endpoints=b:1"}).endpoints, ElementsAre("b:1"));
  EXPECT_EQ(failure({alone.flag(), "--resolver-prefix=/r", "--resolver-ttl=60"}),
            "--resolver-prefix needs --endpoints: the proxy registers in that cluster");

  // A domain that names the program's members does not name those of a route with its own.
  const Options discovered = options({alone.flag(), "--discovery-srv=example.com"});
  EXPECT_FALSE(discovered.nowhere());
  EXPECT_EQ(discovered.routes[0].discovery_srv, "");
  const ConfigFile same("discovery-srv: example.com\nroutes: [{name: a, hosts: [a]}]\n");
  EXPECT_EQ(options({same.flag()}).routes[0].discovery_srv, "example.com");
}

TEST(RouteOptions, TheWayBackToARouteIsItsOwnListenerOrItsName) {
  const auto advertised = [](const std::string& text, const Words& flags = {}) {
    const ConfigFile file("endpoints: [e:1]\nroutes: [{name: a, " + text + "}]\n");
    Words words = flags;
    words.push_back(file.flag());
    return options(words).routes[0].advertise_client_url;
  };
  EXPECT_EQ(advertised("listen-addr: \":7\", hosts: [h]"), "127.0.0.1:7");
  EXPECT_EQ(advertised("listen-addr: \"unix:/s\""), "unix:/s");
  EXPECT_EQ(advertised("hosts: [h, i]", {"--listen-addr=10.0.0.1:9,b:8"}), "h:9");
  EXPECT_EQ(advertised("hosts: [h], advertise-client-url: x:1"), "x:1");
}

TEST(RouteOptions, WrongRoutesAreToldByTheirPlace) {
  const auto wrong = [](const std::string& text, const Words& flags = {}) {
    const ConfigFile file(text);
    Words words = flags;
    words.push_back(file.flag());
    std::string message = failure(words);
    if (message.starts_with(file.path())) message.erase(0, file.path().size());
    return message;
  };
  // As for flags, with another name.
  const std::string a =
      "routes:\n- {name: a, hosts: [a], endpoints: [a:1]}\n- name: b\n  hosts: b\n";
  EXPECT_EQ(wrong(a + "  endpoints: [b:1, b:1]\n"), ":5: routes[1].endpoints names b:1 twice");
  EXPECT_EQ(wrong(a + "  endpoints: b\n"),
            ":5: routes[1].endpoints: address \"b\": missing port; use host:port");
  EXPECT_EQ(wrong(a + "  endpoints: [\"b:0\"]\n"),
            ":5: routes[1].endpoints: \"b:0\" needs a host and a port");
  EXPECT_EQ(wrong(a + "  endpoints: []\n"), ":5: routes[1].endpoints must not be empty");
  EXPECT_EQ(wrong(a), "routes[1].endpoints must not be empty");
  const std::string b = a + "  endpoints: b:1\n";
  EXPECT_EQ(
      wrong(b + "  cert: /c\n"),
      ":6: routes[1].cert needs routes[1].key: a certificate and its key must be set together");
  EXPECT_EQ(wrong(b + "  mirror: [a, a]\n"), ":6: routes[1].mirror names a twice");
  EXPECT_EQ(wrong(b + "  mirror: [a, \"*\"]\n"),
            ":6: routes[1].mirror: * mirrors all keys and cannot be combined with prefixes");
  EXPECT_EQ(wrong(b + "  advertise-client-url: x\n"),
            ":6: routes[1].advertise-client-url: address \"x\": missing port; use host:port");
  EXPECT_EQ(
      wrong(b + "  listen-addr: \"https://b:1\"\n"),
      ":6: routes[1].listen-addr https://b:1 needs --cert-file and --key-file, or --auto-tls");
  EXPECT_EQ(wrong(b + "  balancer: dice\n"),
            ":6: routes[1].balancer: invalid value \"dice\": must be one of round_robin, "
            "least_request");
  EXPECT_EQ(wrong(b + "  max-recv-bytes: 0\n"),
            ":6: routes[1].max-recv-bytes: invalid value \"0\": must be from 1 to 2147483647");

  // What only routes have.
  EXPECT_EQ(wrong("routes: [{hosts: [a]}]\n"), ":1: routes[0] needs a name");
  EXPECT_EQ(wrong("routes: [{name: a b}]\n"),
            ":1: routes[0].name: invalid value \"a b\": must be of letters, digits, '-', '_' and "
            "'.'");
  EXPECT_EQ(wrong("routes: [{name: a}]\n"),
            ":1: routes[0] needs hosts or listen-addr: the route is unreachable");
  for (const std::string host : {"a:1", "http://a", "*.a", "", "::1"}) {
    EXPECT_EQ(wrong("routes: [{name: a, hosts: [\"" + host + "\"]}]\n"),
              ":1: routes[0].hosts: \"" + host + "\" must be a host name without a port");
  }
  EXPECT_EQ(wrong(b + "- {name: b, hosts: c, endpoints: c:1}\n"),
            ":6: routes[2].name names b, as routes[1].name does");
  EXPECT_EQ(wrong(b + "- {name: c, hosts: [c, A.], endpoints: c:1}\n"),
            ":6: routes[2].hosts names A., as routes[0].hosts does");
  EXPECT_EQ(wrong(b + "  listen-addr: 127.0.0.1:23790\n"),
            ":6: routes[1].listen-addr names 127.0.0.1:23790, as --listen-addr does");
  // What is the program's alone, and what nobody knows.
  EXPECT_EQ(wrong(b + "  threads: 1\n"), ":6: routes[1].threads: unknown key");
  EXPECT_EQ(wrong(b + "  namespce: /b/\n"), ":6: routes[1].namespce: unknown key");
}

}  // namespace
}  // namespace gatehouse::proxy
