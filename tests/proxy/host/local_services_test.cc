// What is declared on a host, and what the cluster has of it.
#include "proxy/host/registration/local_services.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "etcd/services/listing.h"
#include "proxy/host/dns/service.h"
#include "tests/common/sim/executor.h"
#include "tests/common/sim/log_capture.h"
#include "tests/common/sim/memory_network.h"
#include "tests/proxy/host/fake_cluster.h"
#include "tests/proxy/host/fake_commands.h"

namespace gatehouse::agent {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr char kDbKey[] = "/skydns/local/cluster/db/web1";
constexpr char kDbStatusKey[] = "/skydns-status/local/cluster/db/web1";

Declaration service(const std::string& name, uint16_t port) {
  Declaration service;
  service.name = name;
  service.instance = "web1";
  service.port = port;
  return service;
}

class LocalServicesTest : public ::testing::Test {
 protected:
  LocalServicesTest() { start(); }

  void start() {
    services_.emplace(sim_, cluster_.target, *dialer_, commands_,
                      LocalServices::Options{.prefix = "/skydns", .domain = "cluster.local"},
                      metrics_, log_.logger());
    services_->set_host_address("10.0.0.1");
  }
  void listen(uint16_t port) {
    network_.listen("10.0.0.1:" + std::to_string(port), sim_,
                    [](std::unique_ptr<env::ByteStream>) {});
  }
  void end(uint16_t port) { network_.close("10.0.0.1:" + std::to_string(port)); }
  void declare(std::vector<Declaration> services) {
    services_->declare(std::move(services));
    sim_.run_until_idle();
  }
  bool has(const std::string& key) { return cluster_.keys().contains(key); }
  std::string page() const {
    debug::Part part("loop 0");
    services_->describe(part);
    return part.take();
  }

  env::SimExecutor sim_;
  testing::FakeCommands commands_{sim_};
  net::MemoryNetwork network_{1};
  std::unique_ptr<net::Dialer> dialer_ = network_.dialer("here", sim_, 3'600'000);
  testing::FakeCluster cluster_{sim_};
  metrics::Registry registry_;
  const Metrics metrics_{registry_};
  log::Capture log_;
  std::optional<LocalServices> services_;
};

TEST_F(LocalServicesTest, AreWhatDnsReads) {
  listen(5432);
  Declaration db = service("db", 5432);
  db.text = "say \"hi\"";
  db.tags = {"eu"};
  declare({db});
  ASSERT_TRUE(has(kDbKey));
  const std::string value = cluster_.keys().at(kDbKey);
  EXPECT_THAT(value, HasSubstr(R"("tags":["eu"])"));
  const Result<dns::Service> read = dns::parse_service(value);
  ASSERT_TRUE(read.ok()) << read.status().message();
  EXPECT_EQ(read->address, std::string("\x0a\0\0\x01", 4));
  EXPECT_EQ(read->port, 5432);
  EXPECT_EQ(read->ttl_s, 5u);
  EXPECT_EQ(read->text, "say \"hi\"");
}

TEST_F(LocalServicesTest, AreThereWhileTheyAreHealthy) {
  listen(5432);
  declare({service("db", 5432)});
  end(5432);
  sim_.advance(3'999);
  EXPECT_TRUE(has(kDbKey)) << "two failures are none";
  listen(5432);
  sim_.advance(10'000);
  EXPECT_THAT(cluster_.deleted, IsEmpty());

  end(5432);
  sim_.advance(6'000);
  EXPECT_FALSE(has(kDbKey));
  EXPECT_THAT(page(), HasSubstr(R"("state":"unhealthy")"));
  EXPECT_THAT(page(), HasSubstr(R"("last_check":"dial 10.0.0.1:5432: connection refused")"));
  const std::vector<std::string> lines = log_.lines();
  EXPECT_EQ(log_.count("a service of this host is unhealthy"), 1u);
  EXPECT_EQ(log_.count("connection refused"), 1u);
  EXPECT_THAT(
      registry_.serialize(),
      HasSubstr("gatehouse_proxy_service_healthy{service=\"db\",service_instance=\"web1\"} 0\n"));

  listen(5432);
  sim_.advance(4'000);
  EXPECT_TRUE(has(kDbKey));
  EXPECT_THAT(
      registry_.serialize(),
      HasSubstr("gatehouse_proxy_service_healthy{service=\"db\",service_instance=\"web1\"} 1\n"));
  EXPECT_THAT(registry_.serialize(), HasSubstr("gatehouse_proxy_services_registered 1\n"));
}

TEST_F(LocalServicesTest, AreChangedOneByOne) {
  using Change = ServiceChange::Kind;
  const auto change = [this](Change kind, const Declaration& changed) {
    services_->change({kind, changed, "deploying"});
    sim_.advance(100);
  };
  listen(1);
  listen(5432);
  declare({service("a", 1)});
  change(Change::kAdd, service("db", 5432));
  EXPECT_TRUE(has(kDbKey));
  change(Change::kDrain, service("db", 0));
  EXPECT_FALSE(has(kDbKey));
  EXPECT_THAT(cluster_.keys()[kDbStatusKey], HasSubstr("deploying"));
  change(Change::kResume, service("db", 0));
  EXPECT_TRUE(has(kDbKey));
  change(Change::kDrain, service("db", 0));
  change(Change::kRemove, service("db", 0));
  EXPECT_EQ(cluster_.keys().size(), 1U);
  change(Change::kAdd, service("db", 5432));
  EXPECT_TRUE(has(kDbKey)) << "its drain has ended with it";
}

TEST_F(LocalServicesTest, ThatStayDeclaredAreNotTouched) {
  listen(1);
  listen(2);
  declare({service("a", 1), service("b", 2)});
  const int writes = cluster_.writes;
  declare({service("b", 2)});
  EXPECT_FALSE(has("/skydns/local/cluster/a/web1"));
  EXPECT_TRUE(has("/skydns/local/cluster/b/web1"));
  EXPECT_EQ(cluster_.writes, writes + 1);
  EXPECT_THAT(registry_.serialize(), ::testing::Not(HasSubstr("service=\"a\"")));
}

TEST_F(LocalServicesTest, ThatAreDrainedStayOutWhateverTheirHealth) {
  listen(5432);
  declare({service("db", 5432)});
  services_->declare({service("db", 5432)}, {{"web1.db", ""}});
  sim_.run_until_idle();
  EXPECT_FALSE(has(kDbKey));
  end(5432);
  sim_.advance(10'000);
  listen(5432);
  sim_.advance(10'000);
  EXPECT_FALSE(has(kDbKey));
  EXPECT_THAT(page(), HasSubstr(R"("state":"healthy","drained":true)"));
  declare({service("db", 5432)});
  EXPECT_TRUE(has(kDbKey));
}

TEST_F(LocalServicesTest, ThatAreResumedNeedANewCheck) {
  listen(5432);
  services_->declare({service("db", 5432)}, {{"web1.db", ""}});
  sim_.run_until_idle();
  ASSERT_THAT(page(), HasSubstr(R"("state":"healthy")"));
  end(5432);
  declare({service("db", 5432)});
  EXPECT_FALSE(has(kDbKey));
  EXPECT_THAT(cluster_.keys().at(kDbStatusKey), HasSubstr("failing"));
  listen(5432);
  sim_.advance(10'000);
  EXPECT_TRUE(has(kDbKey));
}

TEST_F(LocalServicesTest, ThatAreDrainedJustAfterARestartGoAtOnce) {
  listen(5432);
  declare({service("db", 5432)});
  start();
  cluster_.set_away(true);
  services_->declare({service("db", 5432)}, {{"web1.db", ""}});
  sim_.run_until_idle();
  EXPECT_THAT(page(), HasSubstr(R"("registered":true)"));
  cluster_.set_away(false);
  sim_.advance(LeasedRecords::kRetryMs);
  EXPECT_FALSE(has(kDbKey));
  EXPECT_THAT(page(), HasSubstr(R"("registered":false)"));
}

TEST_F(LocalServicesTest, ThatAreDrainedLeaveTheRecordOfAnotherHost) {
  cluster_.put(kDbKey, R"({"host":"10.0.0.2"})");
  services_->declare({service("db", 5432)}, {{"web1.db", ""}});
  sim_.run_until_idle();
  EXPECT_TRUE(has(kDbKey));
  EXPECT_THAT(page(), HasSubstr(R"("registered":false)"));
}

TEST_F(LocalServicesTest, ThatFailAfterACrashLoseTheRecordOfThePreviousProcess) {
  listen(5432);
  declare({service("db", 5432)});
  end(5432);
  start();
  declare({service("db", 5432)});
  EXPECT_TRUE(has(kDbKey));
  sim_.advance(4'100);
  EXPECT_FALSE(has(kDbKey));
}

TEST_F(LocalServicesTest, MoveWithoutAGap) {
  listen(1);
  listen(2);
  declare({service("a", 1)});
  declare({service("a", 2)});
  EXPECT_THAT(cluster_.keys().at("/skydns/local/cluster/a/web1"), HasSubstr("\"port\":2"));
  EXPECT_THAT(cluster_.deleted, IsEmpty());
}

TEST_F(LocalServicesTest, OutliveAnOutageAndARestart) {
  listen(5432);
  declare({service("db", 5432)});
  cluster_.set_away(true);
  sim_.advance(60'000);
  cluster_.set_away(false);
  sim_.advance(20'000);

  bool done = false;
  services_->withdraw([&] { done = true; });
  sim_.run_until_idle();
  EXPECT_TRUE(done);
  services_.reset();
  sim_.advance(5'000);
  start();
  declare({service("db", 5432)});
  sim_.advance(60'000);
  EXPECT_TRUE(has(kDbKey));
  EXPECT_THAT(cluster_.deleted, IsEmpty());
}

TEST_F(LocalServicesTest, WaitForTheHostsAddress) {
  services_.emplace(sim_, cluster_.target, *dialer_, commands_,
                    LocalServices::Options{.prefix = "/ns/skydns", .domain = "example.com"},
                    metrics_, log_.logger());
  listen(5432);
  declare({service("db", 5432)});
  EXPECT_THAT(cluster_.keys(), IsEmpty());
  services_->set_host_address("10.0.0.1");
  sim_.run_until_idle();
  EXPECT_TRUE(has("/ns/skydns/com/example/db/web1"));
}

TEST_F(LocalServicesTest, OfHostsWithTheSameShortNameAreBothServed) {
  listen(1);
  Declaration fra = service("db", 1);
  fra.owner = "web1.fra";
  Declaration ams = fra;
  ams.owner = "web1.ams";
  LocalServices other(sim_, cluster_.target, *dialer_, commands_,
                      {.prefix = "/skydns", .domain = "cluster.local"}, metrics_, log_.logger());
  other.set_host_address("10.0.0.1");
  declare({fra});
  other.declare({ams});
  sim_.run_until_idle();
  start();  // a restarted proxy takes over its own record
  fra.weight = 2;
  declare({fra});
  EXPECT_THAT(cluster_.keys()[kDbKey], HasSubstr(R"("weight":2,)"));
  EXPECT_THAT(cluster_.keys()[std::string(kDbKey) + "-ams"], HasSubstr("web1.ams"));
  other.declare({ams}, {{"web1.db", ""}});
  sim_.advance(60'000);
  EXPECT_THAT(cluster_.deleted, ::testing::ElementsAre(std::string(kDbKey) + "-ams"));
}

TEST_F(LocalServicesTest, TakeTheirNameWithoutAGapOnceItsHolderHasGone) {
  const std::string displaced = std::string(kDbKey) + "-10-0-0-1";
  cluster_.grant(1, 100);
  cluster_.put(kDbKey, R"({"host":"10.0.0.2"})", /*lease=*/1);
  listen(1);
  declare({service("db", 1)});
  sim_.advance(99'000);
  EXPECT_THAT(cluster_.keys()[kDbKey], HasSubstr("10.0.0.2"));
  EXPECT_THAT(page(), HasSubstr(displaced));
  for (int ms = 0; has(displaced); ms += 1) {
    ASSERT_LT(ms, 17'000);
    sim_.advance(1);
  }
  EXPECT_THAT(cluster_.keys()[kDbKey], HasSubstr("10.0.0.1"));
}

TEST_F(LocalServicesTest, ThatWereOverwrittenAreReportedAndCanBeDrained) {
  listen(1);
  declare({service("db", 1)});
  cluster_.put(kDbKey, "edited by hand");
  sim_.advance(31'000);
  EXPECT_THAT(page(), HasSubstr(R"("registered":false,"error":"another host or client)"));
  services_->declare({service("db", 1)}, {{"web1.db", ""}});
  sim_.run_until_idle();
  EXPECT_FALSE(has(kDbKey));
}

TEST_F(LocalServicesTest, AreNotReportedAsRegisteredWhileTheMembersDenyTheProxy) {
  listen(1);
  declare({service("db", 1)});
  cluster_.denies = true;
  sim_.advance(6000);
  EXPECT_THAT(page(), HasSubstr(R"("registered":false,"error":"the members deny)"));
  cluster_.denies = false;
  sim_.advance(2000);
  EXPECT_THAT(page(), HasSubstr(R"("registered":true)"));
}

TEST_F(LocalServicesTest, PublishAFailureOnceForEachCause) {
  Declaration db = service("db", 1);
  db.checks = {{.kind = CheckOptions::Kind::kHttp, .path = "/"}};
  declare({db});
  sim_.advance(10'000);
  EXPECT_THAT(cluster_.keys()[kDbStatusKey], HasSubstr("connection refused"));
  EXPECT_FALSE(dns::parse_service(cluster_.keys()[kDbStatusKey])->has_host());
  listen(1);  // closes without a response
  sim_.advance(600'000);
  EXPECT_THAT(cluster_.keys().at(kDbStatusKey), ::testing::Not(HasSubstr("connection refused")));
  EXPECT_EQ(cluster_.writes, 2) << "two causes";

  cluster_.end_lease(cluster_.lease_of(kDbStatusKey));  // as by a restore
  services_->on_reconnected();
  sim_.advance(6000);
  EXPECT_TRUE(has(kDbStatusKey));
  declare({});
  EXPECT_THAT(cluster_.keys(), IsEmpty());
}

TEST_F(LocalServicesTest, BackOffWhileTheirStatusIsReadOnly) {
  cluster_.read_only = true;
  declare({service("db", 1)});
  sim_.advance(900'000);
  EXPECT_EQ(cluster_.writes, 6);
  EXPECT_EQ(log_.count("cannot publish"), 1U);
  cluster_.read_only = false;
  sim_.advance(60'000);
  EXPECT_TRUE(has(kDbStatusKey));
}

TEST_F(LocalServicesTest, KeepTheirHealthAcrossAHandOver) {
  std::vector<Declaration> services = {service("db", 1), service("web", 2)};
  for (Declaration& each : services) each.checks.front().interval_ms = 60'000;
  listen(2);
  declare(services);
  sim_.advance(200'000);
  const auto before = cluster_.keys();
  ASSERT_EQ(before.size(), 2U);

  const std::string state = services_->hand_over();
  bool done = false;
  services_->withdraw([&] { done = true; });
  sim_.run_until_idle();
  EXPECT_TRUE(done);
  end(2);  // one failed check must not deregister it
  start();
  services_->take_over(state);
  declare(services);
  sim_.advance(50'000);
  EXPECT_EQ(cluster_.keys(), before);
  EXPECT_THAT(cluster_.deleted, IsEmpty());
}

TEST(ServiceListing, AnInstanceIsLostOnlyIfNoLiveHostHasIt) {
  etcd::ServiceListing listing("/skydns", {.states = {"all"}});
  listing.add("/skydns-hosts/lost/a",
              etcd::host_record_value(
                  {.host_name = "a", .instances = {{"x/1", {}}, {"x/2", {}}, {"x/3", {}}}}));
  listing.add("/skydns-hosts/alive/b", "");
  listing.add("/skydns-hosts/known/b",
              etcd::host_record_value({.host_name = "b", .instances = {{"x/2", {}}}}));
  listing.add("/skydns-hosts/known/c", R"({"retention":1,"instances":{"x/4":{)");
  listing.add("/skydns/x/3", R"({"host":"10.0.0.3"})");
  std::vector<std::string> found;
  for (const auto& [id, each] : listing.instances())
    found.push_back(each.state + '@' + each.host_name);
  EXPECT_THAT(found, ::testing::ElementsAre("lost@a", "unregistered@b", "healthy@"));
}

TEST(ServiceListing, AHostSpeaksOnlyForTheGroupInItsKey) {
  etcd::ServiceListing listing("/skydns", {.states = {"all"}});
  listing.add("/skydns-hosts/groups/web", "api web");
  const etcd::HostRecord host{.host_name = "h",
                              .instances = {{"local/cluster/api/h", {.state = "refused"}},
                                            {"local/cluster/db/h", {}},
                                            {"local/cluster/web/admin/h", {}}},
                              .group = "db"};
  listing.add("/skydns-hosts/known/web:h@1", etcd::host_record_value(host));
  listing.add("/skydns-hosts/known/web:/db:h@1", etcd::host_record_value(host));
  ASSERT_EQ(listing.hosts().size(), 1U);
  EXPECT_EQ(listing.hosts().front().record.group, "web");
  ASSERT_EQ(listing.instances().size(), 1U);
  EXPECT_EQ(listing.instances().begin()->first.service, "admin.web.cluster.local");
}

TEST(ServiceFilter, ReadsEveryServiceThatItMatchesAndNoNeighbor) {
  const auto reads = [](const std::string& wanted, const std::string& key) {
    return std::ranges::count_if(
        etcd::ServiceFilter{.services = {wanted, "admin.web"}}.reads_below("/p/"),
        [&](const auto& read) { return read.key() <= key && key < read.range_end(); });
  };
  for (const char* wanted : {"web", "web.cluster", "web.cluster.local", "cluster", "local"}) {
    for (const std::string path :
         {"local/cluster/web/a", "local/cluster/web/admin/a", "local/cluster/a",
          "com/example/web/a", "org/web/a", "local/cluster/cluster/web/a"}) {
      const etcd::ServiceFilter filter{.services = {wanted}};
      if (!filter.matches(etcd::InstanceId::of_path(path).service, {})) continue;
      EXPECT_EQ(reads(wanted, "/p/" + path), 1) << wanted << ' ' << path;
    }
  }
  EXPECT_EQ(reads("web", "/p/local/cluster/web2/a"), 0);
}

TEST(LiveRecord, IsInvalidBeyondItsLimitsOrWithAPath) {
  std::string tags;
  for (size_t i = 0; i < etcd::LiveRecord::kMaxTags; ++i) tags += R"(,"a")";
  EXPECT_TRUE(dns::parse_service(R"({"tags":[)" + tags.substr(1) + "]}").ok());
  EXPECT_FALSE(dns::parse_service(R"({"tags":["a")" + tags + "]}").ok());
  EXPECT_FALSE(dns::parse_service("{}" + std::string(etcd::LiveRecord::kMaxBytes, ' ')).ok());
  for (const std::string host : {"/run/docker.sock", "unix:/run/a", "abns@a"}) {
    EXPECT_FALSE(dns::parse_service(R"({"host":")" + host + R"("})").ok()) << host;
  }
}

TEST(ServiceListing, ARecordIsHealthyOnlyIfDnsServesIt) {
  std::vector<std::string> hosts = {"a",    "a.", ".",       "..",
                                    "a..b", ".a", "fd00::1", R"(a","ttl":"30s)"};
  for (const size_t bytes : {61, 62, 63, 64}) {
    const std::string label = std::string(63, 'a') + '.';
    hosts.emplace_back(bytes, 'b');
    hosts.push_back(std::string(label).append(label).append(label).append(bytes, 'b'));
  }
  for (const std::string& host : hosts) {
    const std::string record = R"({"host":")" + host + R"("})";
    const Result<dns::Service> served = dns::parse_service(record);
    const auto listed = etcd::parse_live_record(record).value_or(etcd::ServiceInstance());
    EXPECT_EQ(listed.state, served.ok() && served->has_host() ? "healthy" : "failing") << record;
    EXPECT_THAT(listed.reason, HasSubstr(served.status().message()));
  }
}

TEST(ServiceListing, ALiveRecordHidesOnlyTheStatusOfItsOwnHost) {
  etcd::ServiceListing listing("/skydns/", {.services = {"db"}});
  for (const char* owner : {"web1.fra", "web1.ams"}) {
    listing.add(std::string(kDbStatusKey) + '@' + owner,
                etcd::service_status_value({.state = "failing", .reason = owner}));
  }
  listing.add(kDbKey, R"({"Host":"fd00::1","port":"1","owner":"web1.fra"})");
  listing.add("/skydns/local/cluster/eu/db/a", R"({"host":"another service"})");
  listing.add("/skydns/local/cluster/db/b", R"({"host":"truncated")");
  EXPECT_EQ(listing.json(),
            R"({"instances":[{"service":"db.cluster.local","instance":"web1","address":"",)"
            R"("state":"failing","reason":"web1.ams","tags":[]},)"
            R"({"service":"db.cluster.local","instance":"web1","address":"[fd00::1]:1",)"
            R"("state":"healthy","reason":"","tags":[]}]})");
}

}  // namespace
}  // namespace gatehouse::agent
