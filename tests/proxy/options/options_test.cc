// The proxy's command line: what etcd's proxy takes is taken, what it means, and what is refused.
#include "proxy/options/options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/version.h"
#include "proxy/options/table.h"
#include "tests/proxy/options/options_for_test.h"

namespace gatehouse::proxy {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::AllOf;
using testing::ConfigFile;
using ::testing::Contains;
using ::testing::ElementsAre;
using testing::ending;
using testing::etcd;
using testing::failure;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using testing::options;
using ::testing::Pair;
using testing::parse;
using ::testing::StartsWith;
using testing::Words;

// shared by both command lines: etcd 3.7's defaults.
void expect_defaults(const Options& o) {
  ASSERT_EQ(o.listen_addresses.size(), 1U);
  EXPECT_EQ(o.listen_addresses[0].to_string(), "127.0.0.1:23790");
  EXPECT_EQ(o.listen_addr, "127.0.0.1:23790");
  EXPECT_FALSE(o.metrics_address.has_value());
  EXPECT_EQ(o.advertise_client_url, "127.0.0.1:23790");
  EXPECT_EQ(o.max_concurrent_streams, 4294967295U);
  EXPECT_EQ(o.keepalive_min_time, seconds(5));
  EXPECT_EQ(o.keepalive_interval, hours(2));
  EXPECT_EQ(o.keepalive_timeout, seconds(20));
  EXPECT_FALSE(o.client_tls.has_value());
  EXPECT_FALSE(o.auto_tls);
  EXPECT_EQ(o.self_signed_cert_validity_years, 1U);
  EXPECT_THAT(o.data_dir, ::testing::MatchesRegex("/.*/gatehouse-proxy/23790"));
  EXPECT_THAT(o.endpoints, ElementsAre("127.0.0.1:2379"));
  EXPECT_FALSE(o.endpoints_given);
  EXPECT_EQ(o.endpoints_auto_sync_interval, seconds(0));
  EXPECT_EQ(o.discovery_srv, "");
  EXPECT_EQ(o.discovery_srv_name, "");
  EXPECT_FALSE(o.insecure_discovery);
  EXPECT_EQ(o.dial_keepalive_time, seconds(0));
  EXPECT_EQ(o.dial_keepalive_timeout, seconds(20));
  EXPECT_FALSE(o.permit_without_stream);
  EXPECT_EQ(o.max_send_bytes, 10U << 20);
  EXPECT_EQ(o.max_recv_bytes, 2147483647U);
  EXPECT_EQ(o.member_tls.ca_file, "");
  EXPECT_FALSE(o.member_tls.insecure_skip_verify);
  EXPECT_FALSE(o.tls_unless_stated);
  EXPECT_FALSE(o.log_calls);
  // Ours.
  EXPECT_FALSE(o.enable_v2);
  EXPECT_EQ(o.v2_key_prefix, "/v2");
  EXPECT_EQ(o.max_request_bytes, 10U << 20);
  EXPECT_EQ(o.max_receive_bytes(), (10U << 20) + 524288U);
  EXPECT_EQ(o.drain_timeout, seconds(10));
  EXPECT_EQ(o.health_check_interval, seconds(2));
  EXPECT_EQ(o.connect_timeout, seconds(5));
  EXPECT_EQ(o.threads, 0U);
  EXPECT_EQ(o.balancer, upstream::Balancer::kLeastRequest);
  EXPECT_EQ(o.log.level, log::Level::kInfo);
  EXPECT_EQ(o.log.format, log::Format::kJson);
  EXPECT_THAT(o.log.outputs, ElementsAre("stderr"));
  EXPECT_THAT(o.warnings, IsEmpty());
}

TEST(Options, HaveEtcdsDefaults) {
  expect_defaults(options({}));
  expect_defaults(options(etcd({})));
  // What a default-made Options says is the same.
  const Options made;
  const Options parsed = options({});
  EXPECT_EQ(made.max_request_bytes, parsed.max_request_bytes);
  EXPECT_EQ(made.max_recv_bytes, parsed.max_recv_bytes);
  EXPECT_EQ(made.max_concurrent_streams, parsed.max_concurrent_streams);
  EXPECT_EQ(made.keepalive_interval, parsed.keepalive_interval);
  EXPECT_EQ(made.connect_timeout, parsed.connect_timeout);
  EXPECT_EQ(made.balancer, parsed.balancer);
  EXPECT_EQ(made.slow_start_window, parsed.slow_start_window);
  EXPECT_EQ(made.max_requests_per_member, parsed.max_requests_per_member);
}

TEST(Options, ReverseZonesAreNotTheServicesDomain) {
  EXPECT_EQ(options({"--dns-zones=10.IN-ADDR.arpa.,ip6.arpa,home.arpa"}).services_domain,
            "home.arpa");
  EXPECT_EQ(options({"--dns-zones=in-addr.arpa"}).services_domain, "cluster.local");
}

TEST(Options, OfDns) {
  EXPECT_FALSE(options({"--dns-zones=cluster.local"}).dns_address);
  const Options o = options({"--dns-addr=:1053", "--dns-zones=cluster.local,svc.local."});
  ASSERT_TRUE(o.dns_address);
  EXPECT_EQ(o.dns_address->to_string(), ":1053");
  EXPECT_THAT(o.dns.names,
              ElementsAre(*dns::Name::parse("cluster.local"), *dns::Name::parse("svc.local")));
  EXPECT_EQ(o.dns.prefix, "/skydns");
  EXPECT_EQ(options({"--dns-prefix=/names/"}).dns.prefix, "/names");
  EXPECT_THAT(failure(etcd({"--dns-addr=:1053"})), HasSubstr("--dns-addr needs --dns-zones"));
  EXPECT_THAT(failure(etcd({"--dns-zones=a..b"})),
              HasSubstr("--dns-zones: \"a..b\" is not a valid domain name"));
  for (const char* address : {"unix:/run/dns", "https://127.0.0.1:53", "http://127.0.0.1:53"}) {
    EXPECT_THAT(failure(etcd({std::string("--dns-addr=") + address, "--dns-zones=local"})),
                HasSubstr("DNS takes host:port only"));
  }
  EXPECT_THAT(failure(etcd({"--dns-addr=localhost", "--dns-zones=local"})),
              HasSubstr("missing port"));
}

// Each of the 39 flags of `etcd grpc-proxy start`, with a value that this release takes.
const Words kAllFlagsOfEtcd = {
    "--listen-addr=0.0.0.0:23791",
    "--metrics-addr=http://127.0.0.1:4001",
    "--endpoints=10.0.0.1:2379,https://b:2379",
    "--endpoints-auto-sync-interval=30s",
    "--discovery-srv=example.com",
    "--discovery-srv-name=blue",
    "--insecure-discovery",
    "--dial-keepalive-time=15s",
    "--dial-keepalive-timeout=3s",
    "--permit-without-stream=true",
    "--advertise-client-url=10.0.0.9:23790",
    "--resolver-prefix=",
    "--resolver-ttl=0",
    "--namespace=/team/",
    "--enable-pprof",
    "--data-dir=/var/lib/proxy",
    "--max-send-bytes=1000",
    "--max-recv-bytes=2000",
    "--grpc-keepalive-min-time=1s",
    "--grpc-keepalive-interval=1m",
    "--grpc-keepalive-timeout=1500us",
    "--cert=/c.pem",
    "--key=/k.pem",
    "--cacert=/ca.pem",
    "--insecure-skip-tls-verify",
    "--cert-file=/sc.pem",
    "--key-file=/sk.pem",
    "--trusted-ca-file=/sca.pem",
    "--auto-tls",
    "--client-crl-file=/crl.pem",
    "--listen-cipher-suites=TLS_A,TLS_B",
    "--self-signed-cert-validity=2",
    "--tls-min-version=TLS1.2",
    "--tls-max-version=TLS1.3",
    "--experimental-serializable-ordering=false",
    "--experimental-leasing-prefix=",
    "--experimental-enable-grpc-logging",
    "--debug",
    "--max-concurrent-streams=100",
};

void expect_all_flags(const Options& o) {
  EXPECT_EQ(o.listen_addr, "0.0.0.0:23791");
  EXPECT_EQ(o.listen_addresses.at(0).port, 23791);
  EXPECT_EQ(o.metrics_address->to_string(), "127.0.0.1:4001");
  EXPECT_THAT(o.endpoints, ElementsAre("10.0.0.1:2379", "https://b:2379"));
  EXPECT_TRUE(o.endpoints_given);
  EXPECT_EQ(o.endpoints_auto_sync_interval, seconds(30));
  EXPECT_EQ(o.discovery_srv, "example.com");
  EXPECT_EQ(o.discovery_srv_name, "blue");
  EXPECT_TRUE(o.insecure_discovery);
  EXPECT_EQ(o.dial_keepalive_time, seconds(15));
  EXPECT_EQ(o.dial_keepalive_timeout, seconds(3));
  EXPECT_TRUE(o.permit_without_stream);
  EXPECT_EQ(o.advertise_client_url, "10.0.0.9:23790");
  EXPECT_THAT(o.warnings,
              ::testing::Contains(::testing::HasSubstr("--enable-pprof has no effect")));
  EXPECT_EQ(o.data_dir, "/var/lib/proxy");
  EXPECT_EQ(o.max_send_bytes, 1000U);
  EXPECT_EQ(o.max_recv_bytes, 2000U);
  EXPECT_EQ(o.keepalive_min_time, seconds(1));
  EXPECT_EQ(o.keepalive_interval, seconds(60));
  EXPECT_EQ(o.keepalive_timeout, milliseconds(2));  // rounded up
  EXPECT_EQ(o.member_tls.cert_file, "/c.pem");
  EXPECT_EQ(o.member_tls.key_file, "/k.pem");
  EXPECT_EQ(o.member_tls.ca_file, "/ca.pem");
  EXPECT_TRUE(o.member_tls.insecure_skip_verify);
  EXPECT_TRUE(o.tls_unless_stated);
  ASSERT_TRUE(o.client_tls.has_value());
  EXPECT_EQ(o.client_tls->cert_file, "/sc.pem");
  EXPECT_EQ(o.client_tls->key_file, "/sk.pem");
  EXPECT_EQ(o.client_tls->trusted_ca_file, "/sca.pem");
  EXPECT_EQ(o.client_tls->client_auth, tls::ClientAuth::kRequire);
  EXPECT_EQ(o.client_tls->crl_file, "/crl.pem");
  EXPECT_THAT(o.client_tls->cipher_suites, ElementsAre("TLS_A", "TLS_B"));
  EXPECT_EQ(o.client_tls->min_version, "TLS1.2");
  EXPECT_EQ(o.client_tls->max_version, "TLS1.3");
  EXPECT_FALSE(o.auto_tls);  // files win, as in etcd
  EXPECT_EQ(o.self_signed_cert_validity_years, 2U);
  EXPECT_TRUE(o.log_calls);
  EXPECT_EQ(o.log.level, log::Level::kDebug);
  EXPECT_EQ(o.max_concurrent_streams, 100U);
}

TEST(Options, TakeAllFlagsOfEtcdOnBothCommandLines) {
  ASSERT_EQ(kAllFlagsOfEtcd.size(), 39U);
  expect_all_flags(options(kAllFlagsOfEtcd));
  expect_all_flags(options(etcd(kAllFlagsOfEtcd)));
  Words single_dash;
  for (const std::string& flag : kAllFlagsOfEtcd) single_dash.push_back(flag.substr(1));
  expect_all_flags(options(single_dash));
}

TEST(Options, TakeAllFlagsOfEtcdAsVariablesAndFromAFile) {
  Words variables;
  std::string yaml;
  for (const std::string& flag : kAllFlagsOfEtcd) {
    const size_t equals = std::min(flag.find('='), flag.size());
    const std::string name = flag.substr(2, equals - 2);
    const std::string value = equals == flag.size() ? "true" : flag.substr(equals + 1);
    std::string upper = name;
    for (char& c : upper) c = c == '-' ? '_' : static_cast<char>(toupper(c));
    variables.push_back("GATEHOUSE_PROXY_" + upper + "=" + value);
    yaml.append(name).append(": '").append(value).append("'\n");
  }
  expect_all_flags(options({}, variables));
  const ConfigFile file(yaml);
  expect_all_flags(options({file.flag()}));
  expect_all_flags(options(etcd({file.flag()})));
}

TEST(Options, TakeWhatProcfilesAndHarnessesPass) {
  // etcd's own Procfile, and the form of its e2e suite.
  const Options o = options(
      etcd({"--endpoints=http://127.0.0.1:2379,http://127.0.0.1:22379,http://127.0.0.1:32379",
            "--listen-addr=127.0.0.1:23790", "--advertise-client-url=127.0.0.1:23790",
            "--enable-pprof"}));
  EXPECT_EQ(o.endpoints.size(), 3U);
  const Options separate = options(etcd({"--endpoints", "a:1", "--endpoints", "b:2,c:3"}));
  EXPECT_THAT(separate.endpoints, ElementsAre("a:1", "b:2", "c:3"));
}

TEST(Options, HaveOurOwnFlags) {
  const Options o = options({"--threads=3", "--balancer=round_robin", "--drain-timeout=0",
                             "--max-request-bytes=3MiB", "--health-check-interval=100ms",
                             "--connect-timeout", "250ms", "--log-level=warn",
                             "--log-format=console", "--log-outputs=stdout,/tmp/proxy.log"});
  EXPECT_EQ(o.threads, 3U);
  EXPECT_EQ(o.balancer, upstream::Balancer::kRoundRobin);
  EXPECT_EQ(o.drain_timeout, seconds(0));
  EXPECT_EQ(o.max_request_bytes, 3U * 1024 * 1024);
  EXPECT_EQ(o.max_receive_bytes(), 3U * 1024 * 1024 + 512 * 1024);
  EXPECT_EQ(o.health_check_interval, milliseconds(100));
  EXPECT_EQ(o.connect_timeout, milliseconds(250));
  EXPECT_EQ(o.log.level, log::Level::kWarn);
  EXPECT_EQ(o.log.format, log::Format::kConsole);
  EXPECT_THAT(o.log.outputs, ElementsAre("stdout", "/tmp/proxy.log"));
  EXPECT_EQ(options({"--debug", "--log-level=error"}).log.level, log::Level::kDebug);
}

TEST(Options, SayHowCallsAreSpreadOverTheMembers) {
  const Options o = options({"--endpoints=a:1,b:1,c:1", "--preferred-endpoints=http://b:1",
                             "--max-requests-per-member=100", "--slow-start-window=1m"});
  EXPECT_THAT(o.preferred_endpoints, ElementsAre("http://b:1"));
  EXPECT_EQ(o.max_requests_per_member, 100U);
  EXPECT_EQ(o.slow_start_window, seconds(60));
  EXPECT_EQ(failure({"--endpoints=a:1", "--preferred-endpoints=b:1"}),
            "--preferred-endpoints names b:1, which is not among --endpoints");
  EXPECT_THAT(failure({"--preferred-endpoints=nonsense"}), StartsWith("--preferred-endpoints: "));
  // Whom the cluster or DNS will name is not known yet.
  for (const char* later : {"--endpoints-auto-sync-interval=30s", "--discovery-srv=example.com"}) {
    EXPECT_THAT(options({"--preferred-endpoints=b:1", later}).preferred_endpoints,
                ElementsAre("b:1"));
  }
}

TEST(Options, AUserHasAPasswordThatIsNotShown) {
  const std::vector<Words> forms = {{"--user=root:pa:ss"}, {"--user=root", "--password=pa:ss"}};
  for (const Words& words : forms) {
    const Options o = options(words);
    EXPECT_EQ(o.user, "root");
    EXPECT_EQ(o.password, "pa:ss");
    EXPECT_THAT(o.effective, Contains(Pair("user", "***")));
    for (const auto& [name, value] : o.effective) EXPECT_THAT(value, Not(HasSubstr("pa:ss")));
  }
  EXPECT_EQ(options({}, {"GATEHOUSE_PROXY_USER=root:x"}).password, "x");
  EXPECT_EQ(options({}).user, "");
  EXPECT_EQ(failure({"--user=root"}), "--user needs a password: name:password, or --password");
  EXPECT_EQ(failure({"--user=:secret"}), "--user needs a user name");
  EXPECT_EQ(failure({"--password=secret"}), "--user needs a user name");
}

TEST(Options, APasswordIsNeverTakenAsPartOfTheName) {
  const ConfigFile account("user: new\npassword: other\n");
  const ConfigFile both("user: old:secret\npassword: other\n");
  for (const std::string& error :
       {failure({"--user=old:secret", "--password=other"}), failure({both.flag()}),
        failure({account.flag()}, {"GATEHOUSE_PROXY_USER=old:secret"})}) {
    EXPECT_THAT(error, AllOf(HasSubstr("has the form name:password"), Not(HasSubstr("secret"))));
  }
}

TEST(Options, FlagBeatsEnvironmentBeatsFile) {
  const ConfigFile file("threads: 1\nbalancer: round_robin\nendpoints: [f:1]\n");
  const Words variables = {"GATEHOUSE_PROXY_THREADS=2", "GATEHOUSE_PROXY_ENDPOINTS=e:1",
                           "GATEHOUSE_PROXY_CONFIG_FILE=" + file.path()};
  const Options o = options({"--threads=3"}, variables);
  EXPECT_EQ(o.threads, 3U);
  EXPECT_THAT(o.endpoints, ElementsAre("e:1"));
  EXPECT_EQ(o.balancer, upstream::Balancer::kRoundRobin);
  EXPECT_THAT(o.effective, AllOf(Contains(Pair("threads", "3")), Contains(Pair("endpoints", "e:1")),
                                 Contains(Pair("drain-timeout", "10s"))));
}

TEST(Options, TheSubCommandReadsTheEnvironmentToo) {
  EXPECT_EQ(options(etcd({}), {"GATEHOUSE_PROXY_NAMESPACE=/a/"}).key_namespace, "/a/");
  EXPECT_EQ(options(etcd({"--threads=1"}), {"GATEHOUSE_PROXY_THREADS=2"}).threads, 1U);
}

TEST(Options, KubernetesVariablesOfAServiceOfThatNameAreWarningsOnly) {
  Words variables;
  for (const std::string service : {"", "METRICS_", "DNS_", "LOG_", "SERVICES_"}) {
    for (const char* link : {"PORT", "SERVICE_HOST", "SERVICE_PORT", "SERVICE_PORT_CLIENT",
                             "PORT_2379_TCP", "PORT_2379_TCP_ADDR", "PORT_2379_TCP_PROTO"}) {
      variables.push_back("GATEHOUSE_PROXY_" + service + link + "=x");
    }
  }
  EXPECT_EQ(options({}, variables).warnings.size(), variables.size());
  EXPECT_EQ(options(etcd({}), variables).warnings.size(), variables.size());
}

TEST(Options, ListenOnSeveralAddressesAndUnixSockets) {
  const Options o = options({"--listen-addr=127.0.0.1:1,[::1]:2,unix:///run/p.sock,:0,:0"});
  ASSERT_EQ(o.listen_addresses.size(), 5U);
  EXPECT_EQ(o.listen_addresses[1].host, "::1");
  EXPECT_EQ(o.listen_addresses[2].kind, net::Address::Kind::kUnix);
  EXPECT_EQ(o.listen_addresses[2].path, "/run/p.sock");
  EXPECT_EQ(o.listen_addr, "127.0.0.1:1,[::1]:2,unix:///run/p.sock,:0,:0");
  EXPECT_EQ(failure({"--listen-addr=a:1,a:1"}), "--listen-addr names a:1 twice");
  EXPECT_EQ(failure({"--listen-addr=unix:/a,unix:/a"}), "--listen-addr names unix:/a twice");
  EXPECT_EQ(failure({"--listen-addr="}), "--listen-addr must not be empty");
  EXPECT_EQ(failure({"--listen-addr=localhost"}),
            "--listen-addr: address \"localhost\": missing port; use host:port");
  EXPECT_EQ(failure({"--listen-addr=a:1,,b:2"}), "--listen-addr: address \"\": is empty");
}

TEST(Options, EndpointsMayHaveAnyFormThatEtcdsClientTakes) {
  const Options o =
      options({"--endpoints=a:1,http://b:2,https://c:3,unix:///run/m.sock,[::1]:2379"});
  EXPECT_EQ(o.endpoints.size(), 5U);
  EXPECT_FALSE(o.tls_unless_stated);  // an https:// endpoint needs no file: the system's roots
  EXPECT_EQ(failure({"--endpoints="}), "--endpoints must not be empty");
  EXPECT_EQ(failure({"--endpoints=a:1,a:1"}), "--endpoints names a:1 twice");
  EXPECT_EQ(failure({"--endpoints=ftp://a:1"}),
            "--endpoints: address \"ftp://a:1\": unknown scheme (http, https, unix or unixs)");
  EXPECT_EQ(failure({"--endpoints=:2379"}), "--endpoints: \":2379\" needs a host and a port");
  EXPECT_EQ(failure({"--endpoints=a:0"}), "--endpoints: \"a:0\" needs a host and a port");
}

TEST(Options, TlsFilesOrSkippingVerificationMeanTlsForEndpointsThatDoNotSay) {
  EXPECT_TRUE(options({"--cacert=/ca"}).tls_unless_stated);
  EXPECT_TRUE(options({"--cert=/c", "--key=/k"}).tls_unless_stated);
  EXPECT_TRUE(options({"--insecure-skip-tls-verify"}).tls_unless_stated);
}

TEST(Options, ACertificateAndItsKeyGoTogether) {
  const std::string because = ": a certificate and its key must be set together";
  EXPECT_EQ(failure({"--cert=/c"}), "--cert needs --key" + because);
  EXPECT_EQ(failure({"--key=/k"}), "--key needs --cert" + because);
  EXPECT_EQ(failure({"--cert-file=/c"}), "--cert-file needs --key-file" + because);
  EXPECT_EQ(failure({"--key-file=/k"}), "--key-file needs --cert-file" + because);
  EXPECT_THAT(ending({"--cert=/c"}).text, HasSubstr("\nRun 'gatehouse-proxy --help' for usage.\n"));
}

TEST(Options, ServeWithTlsIfThereIsACertificateOrOneIsToBeMade) {
  const Words files = {"--cert-file=/c", "--key-file=/k"};
  const auto with = [&](Words more) {
    more.insert(more.end(), files.begin(), files.end());
    return more;
  };
  EXPECT_EQ(options(files).client_tls->client_auth, tls::ClientAuth::kNone);
  EXPECT_EQ(options(with({"--trusted-ca-file=/ca"})).client_tls->client_auth,
            tls::ClientAuth::kRequire);
  EXPECT_EQ(options(with({"--trusted-ca-file=/ca", "--client-cert-auth"})).client_tls->client_auth,
            tls::ClientAuth::kRequire);
  const Options contradiction =
      options(with({"--trusted-ca-file=/ca", "--client-cert-auth=false"}));
  EXPECT_EQ(contradiction.client_tls->client_auth, tls::ClientAuth::kRequire);
  EXPECT_THAT(contradiction.warnings,
              ElementsAre("--client-cert-auth=false has no effect with --trusted-ca-file"));

  const Options made_up = options({"--auto-tls"});
  EXPECT_TRUE(made_up.auto_tls);
  EXPECT_EQ(made_up.client_tls->cert_file, "");
  EXPECT_EQ(options({"--auto-tls", "--trusted-ca-file=/ca"}).client_tls->client_auth,
            tls::ClientAuth::kRequire);

  EXPECT_EQ(failure({"--client-cert-auth"}), "--client-cert-auth needs --trusted-ca-file");
  EXPECT_THAT(failure(with({"--client-crl-file=/l"})),
              StartsWith("--client-crl-file needs --trusted-ca-file"));
  EXPECT_THAT(failure({"--trusted-ca-file=/ca"}),
              StartsWith("--trusted-ca-file needs --cert-file and --key-file, or --auto-tls"));
  EXPECT_EQ(failure({"--listen-addr=https://a:1"}),
            "--listen-addr https://a:1 needs --cert-file and --key-file, or --auto-tls");
  EXPECT_EQ(failure({"--metrics-addr=https://a:1"}),
            "--metrics-addr https://a:1 needs --cert-file and --key-file, or --auto-tls");
  EXPECT_TRUE(options(with({"--listen-addr=https://a:1"})).listen_addresses[0].tls());
}

TEST(Options, WhatIsNotSaidFollowsWhatIs) {
  for (const auto& [listens, advertised] : std::vector<std::pair<std::string, std::string>>{
           {"10.0.0.1:7,10.0.0.2:8", "10.0.0.1:7"},
           {":7", "127.0.0.1:7"},
           {"0.0.0.0:7", "127.0.0.1:7"},
           {"[::]:7", "[::1]:7"},
           {"unix:/run/x", "unix:/run/x"},
           {"127.0.0.1:0", ""},
       }) {
    const Options o = options(etcd({"--listen-addr=" + listens}));
    EXPECT_EQ(o.advertise_client_url, advertised);
    EXPECT_THAT(o.effective, Contains(Pair("advertise-client-url", advertised)));
    EXPECT_EQ(
        options({"--listen-addr=" + listens, "--advertise-client-url=x:1"}).advertise_client_url,
        "x:1");
  }
  EXPECT_EQ(options({"--auto-tls", "--listen-addr=:7"}).advertise_client_url,
            "https://127.0.0.1:7");
  EXPECT_EQ(options({"--auto-tls", "--listen-addr=unix:/x"}).advertise_client_url, "unixs:/x");
  EXPECT_THAT(options({"--auto-tls", "--advertise-client-url=x:1"}).warnings,
              Contains(HasSubstr("set it to https://x:1")));
  const std::string anywhere = "--listen-addr=0.0.0.0:7";
  EXPECT_THAT(options({anywhere}).warnings, Contains(HasSubstr("set --advertise-client-url")));
  EXPECT_THAT(options({anywhere, "--advertise-client-url=x:1"}).warnings, IsEmpty());
  EXPECT_THAT(options({"--listen-addr=10.0.0.1:7"}).warnings, IsEmpty());
  EXPECT_EQ(options(etcd({"--max-send-bytes=4194304"})).max_request_bytes, 4194304U);
  EXPECT_EQ(options(etcd({"--max-send-bytes=1000"})).max_request_bytes, 1572864U);
  EXPECT_EQ(options({"--max-send-bytes=10MiB", "--max-request-bytes=3MiB"}).max_request_bytes,
            3U << 20);
  EXPECT_EQ(options({"--max-send-bytes=2147483647"}).max_request_bytes, size_t{1} << 30);
  const ConfigFile file(
      "routes: [{name: a, hosts: [a], endpoints: [e:1], max-send-bytes: 15MiB}]\n");
  EXPECT_EQ(options({file.flag()}).max_request_bytes, 15U << 20);
}

TEST(Options, WordsHaveSeveralSpellings) {
  EXPECT_EQ(options({"--log-level="}).log.level, log::Level::kInfo);
  EXPECT_EQ(options({"--log-level=warning"}).log.level, log::Level::kWarn);
  EXPECT_EQ(options({"--log-level=INFO", "--log-format=JSON"}).log.level, log::Level::kInfo);
  EXPECT_EQ(options({"--tls-min-version=tls1.3", "--cert-file=/c", "--key-file=/k"})
                .client_tls->min_version,
            "TLS1.3");
}

TEST(Options, ACheckListsAllMistakes) {
  const ConfigFile file(
      "endpionts: a\nendpoints: [a:1, b]\nlisten-addr: \"https://:1\"\ncert: /nowhere/c\n"
      "key: /nowhere/k\nroutes:\n- {name: r, hosts: 3, balancer: dice}\n- {name: s, hosts: "
      "\"*\"}\n");
  const config::Exit exit = ending({"--check-config", file.flag(), "--threads=x", "--xyz"});
  EXPECT_EQ(exit.code, 1);
  EXPECT_FALSE(exit.to_stderr);
  const std::string at = file.path() + ":";
  for (const std::string& line : {
           std::string("invalid value \"x\" for flag -threads: parse error"),
           std::string("flag provided but not defined: argument 4"),
           at + "1: endpionts: unknown key; did you mean endpoints?",
           at + "2: --endpoints: address \"b\": missing port; use host:port",
           at + "3: --listen-addr https://:1 needs --cert-file and --key-file, or --auto-tls",
           at + "4: tls: cert_file /nowhere/c: No such file or directory",
           at + "7: routes[0].balancer: invalid value \"dice\": must be one of round_robin, "
                "least_request",
           at + "8: routes[1].hosts: invalid value \"*\": \"*\" must be a host name without a port",
       }) {
    EXPECT_THAT("\n" + exit.text, HasSubstr("\n" + line + "\n"));
  }
  // What follows from another mistake is none.
  EXPECT_THAT(exit.text, Not(HasSubstr("routes[1] needs hosts")));
  EXPECT_THAT(exit.text, Not(HasSubstr("routes[0].endpoints")));
  for (const Words& words : std::vector<Words>{{"--check-config"}, etcd({"--check-config"})}) {
    const config::Exit right = ending(words);
    EXPECT_EQ(right.code, 0);
    EXPECT_EQ(right.text, "the configuration is right\n");
  }
}

TEST(Options, ALeasingPrefixIsTakenAndExplained) {
  const std::string flag = "--experimental-leasing-prefix=/l/";
  EXPECT_THAT(options({flag}).warnings,
              ElementsAre(HasSubstr("by members, or from memory for keys that --mirror names")));
  EXPECT_THAT(options(etcd({flag, "--mirror=/a/"})).warnings,
              ElementsAre(HasSubstr("from memory for mirrored keys, by members for others")));
  EXPECT_THAT(options({"--experimental-leasing-prefix="}).warnings, IsEmpty());
}

TEST(Options, ARegistrationHasPrefixTimeAndAddress) {
  const Options o =
      options({"--resolver-prefix=/r", "--resolver-ttl=60", "--advertise-client-url=a:1"});
  EXPECT_EQ(o.resolver_prefix, "/r");
  EXPECT_EQ(o.resolver_ttl_s, 60);
  EXPECT_THAT(failure({"--resolver-prefix=/r"}), StartsWith("invalid resolver-ttl 0"));
  EXPECT_THAT(failure({"--resolver-ttl=60"}), StartsWith("invalid resolver-prefix \"\""));
  EXPECT_THAT(failure({"--resolver-prefix=/r", "--resolver-ttl=60", "--advertise-client-url="}),
              StartsWith("invalid advertise-client-url \"\""));
}

TEST(Options, RefuseValuesOutOfRange) {
  for (const auto* flag :
       {"--threads=257", "--max-request-bytes=0", "--max-request-bytes=2GiB", "--max-send-bytes=0",
        "--max-recv-bytes=2147483648", "--max-concurrent-streams=0", "--drain-timeout=-1s",
        "--connect-timeout=0", "--health-check-interval=0", "--grpc-keepalive-timeout=0",
        "--self-signed-cert-validity=0", "--balancer=random", "--log-level=loud",
        "--slow-start-window=-1s", "--log-format=xml", "--tls-min-version=TLS1.1",
        "--tls-max-version=SSLv3"}) {
    const config::Exit plain = ending({flag});
    EXPECT_EQ(plain.code, 2) << flag;
    EXPECT_THAT(plain.text, StartsWith("invalid value ")) << flag;
    const config::Exit cobra = ending(etcd({flag}));
    EXPECT_EQ(cobra.code, 1) << flag;
    EXPECT_THAT(cobra.text, StartsWith("Error: invalid argument ")) << flag;
  }
  EXPECT_EQ(failure({"--log-outputs="}), "--log-outputs must not be empty");
  EXPECT_THAT(failure({"--advertise-client-url=nonsense"}), StartsWith("--advertise-client-url: "));
  EXPECT_EQ(options({"--advertise-client-url="}).advertise_client_url, "");
}

TEST(Options, UnknownFlagsEndAsEtcdEnds) {
  const config::Exit plain = ending({"-xyz"});
  EXPECT_EQ(plain.code, 2);
  EXPECT_THAT(plain.text, StartsWith("flag provided but not defined: argument 1\n"));
  EXPECT_THAT(plain.text, HasSubstr("Run 'gatehouse-proxy --help' for usage.\n"));
  const config::Exit cobra = ending(etcd({"--xyz"}));
  EXPECT_EQ(cobra.code, 1);
  EXPECT_THAT(cobra.text, StartsWith("Error: unknown flag: argument 3\n"));
  EXPECT_THAT(cobra.text, HasSubstr("Run 'gatehouse-proxy grpc-proxy start --help' for usage.\n"));
  EXPECT_EQ(failure({"serve"}), "argument 1 is not a valid flag");
}

TEST(Options, PrintTheVersion) {
  const config::Exit exit = ending({"--version"}, {"GATEHOUSE_PROXY_THREADS=nonsense"});
  EXPECT_EQ(exit.code, 0);
  EXPECT_FALSE(exit.to_stderr);
  EXPECT_THAT(exit.text, ::testing::MatchesRegex(
                             "gatehouse-proxy Version: " + std::string(gatehouse::kVersion) +
                             "\nGit SHA: [0-9a-z]+\nCompiler: .+\nOS/Arch: "
                             "[a-z]+/[a-z0-9_]+\nTLS: .+\n"));
  // In the file or the environment it would be an odd wish.
  EXPECT_EQ(options({}, {"GATEHOUSE_PROXY_VERSION=true"}).warnings.size(), 1U);
}

TEST(Options, PrintTheHelp) {
  for (const Words& words : std::vector<Words>{{"--help"}, {"-h"}, {"-help"}}) {
    const config::Exit exit = ending(words);
    EXPECT_EQ(exit.code, 0);
    EXPECT_FALSE(exit.to_stderr);
    EXPECT_THAT(exit.text, AllOf(HasSubstr("  --endpoints list "), HasSubstr("  --version "),
                                 HasSubstr("GATEHOUSE_PROXY_")));
  }
  for (const Words& words : std::vector<Words>{
           {"grpc-proxy"}, {"grpc-proxy", "--help"}, {"grpc-proxy", "-h"}, etcd({"--help"})}) {
    const config::Exit exit = ending(words);
    EXPECT_EQ(exit.code, 0);
    EXPECT_THAT(exit.text, AllOf(HasSubstr("gatehouse-proxy grpc-proxy start [flags]"),
                                 HasSubstr("GATEHOUSE_PROXY_")));
  }
}

// They are read for themselves (local_services), so that one with a mistake ends nothing.
TEST(Options, ServicesOfThisHostMayStandInTheFile) {
  const config::testing::ConfigFile file("services: [{name: a/b}]\ndns-zones: Example.com\n");
  const Options from_file = options({file.flag()});
  EXPECT_THAT(from_file.warnings, IsEmpty());
  EXPECT_EQ(from_file.services_domain, "example.com");
  EXPECT_EQ(options({}).services_domain, "cluster.local");
  EXPECT_THAT(ending({file.flag(), "--check-config"}).text,
              HasSubstr(":1: services[0].name: invalid"));
  EXPECT_THAT(ending({"--services-ttl=1500ms"}).text, HasSubstr("whole seconds from 2s to 3600s"));
  EXPECT_THAT(failure({"--services-address=a:1"}),
              HasSubstr("--services-address: must be an IP address or a host name"));
}

TEST(Options, AreOnThePage) {
  EXPECT_THAT(config::testing::missing_in(GATEHOUSE_OPTIONS_PAGE, "Proxy",
                                          option_schema(CommandLine::kPlain)),
              IsEmpty());
}

TEST(Options, OtherCommandsAreRefused) {
  EXPECT_EQ(failure({"grpc-proxy", "stop"}),
            "Error: unknown command for \"gatehouse-proxy grpc-proxy\": argument 2; use \"start\"");
  EXPECT_EQ(failure({"grpc-proxy", "--endpoints=a:1"}),
            "Error: the command \"start\" is missing: gatehouse-proxy grpc-proxy start [flags]");
}

TEST(Options, FlagsMayStandBeforeTheCommand) {
  for (const Words& words :
       std::vector<Words>{{"grpc-proxy", "--endpoints=a:1", "start"},
                          {"grpc-proxy", "--endpoints", "a:1", "start"},
                          {"grpc-proxy", "--debug", "start", "--endpoints=a:1"},
                          {"grpc-proxy", "start", "--endpoints=a:1"}}) {
    EXPECT_THAT(options(words).endpoints, ElementsAre("a:1"));
  }
}

}  // namespace
}  // namespace gatehouse::proxy
