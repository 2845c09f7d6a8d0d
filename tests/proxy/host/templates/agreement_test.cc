// DNS, /services and a template have the same instances, while random records come and go.
#include <gtest/gtest.h>

#include <array>
#include <map>
#include <random>
#include <regex>
#include <set>
#include <string>

#include "proxy/host/declarations/record.h"
#include "proxy/host/dns/responder.h"
#include "proxy/host/dns/service_list.h"
#include "proxy/host/templates/input_feed.h"
#include "proxy/host_cluster.h"
#include "proxy/mirrored_records.h"
#include "tests/proxy/api/fake_member.h"
#include "tests/proxy/api/small_proxy.h"
#include "tests/proxy/host/dns/names_for_test.h"
#include "tests/proxy/host/dns/response_text.h"

namespace gatehouse::templates {
namespace {

using Ports = std::set<int>;  // each record has a port of its own

// Some are parts of others, as names or as keys.
constexpr std::array kServices = {"db", "db2", "staging.db", "eu.staging.db", "db.web", "web"};
constexpr std::array kInstances = {"a", "b", "db", "staging", "eu"};
constexpr std::array kHosts = {"10.0.0.1", "10.0.0.2", "fd00::1", "db.example.com"};
constexpr std::array kInvalid = {"", "{", "[]", R"({"port":1})", R"({"host":"h","port":-1})"};

Ports ports_in(const std::string& text, const char* pattern) {
  const std::regex port(pattern);
  Ports ports;
  for (std::sregex_iterator match(text.begin(), text.end(), port), end; match != end; ++match) {
    ports.insert(std::stoi((*match)[1]));
  }
  return ports;
}

class Agreement : public ::testing::TestWithParam<unsigned> {
 protected:
  struct Registered {
    std::string service;
    int port = 0;
    bool tagged = false;
  };

  Agreement() {
    member_.add_to(rig_.host(proxy::api::testing::kMember).server);
    proxy_.emplace(rig_,
                   mirror::MirrorsOptions{.prefixes = {"/skydns/"}, .internal_prefix = "/skydns/"});
    cluster_.emplace(proxy_->upstream, proxy_->metrics.lost_events);
    records_.emplace(rig_.sim, proxy_->mirrors);
    dns_.emplace(rig_.sim, dns::Zones{{*dns::Name::parse("cluster.local")}, "/skydns"}, *records_,
                 *cluster_, proxy_->registry, log::Logger());
    const Declarations declared = {
        {.destination = "named", .services = {kServices.begin(), kServices.end()}},
        {.destination = "all", .services = {"*"}}};
    feed_.emplace(
        *cluster_, limit_,
        InputFeed::Options{.service_prefix = "/skydns", .service_domain = "cluster.local"},
        declared, sources::Sightings(), [this](const Snapshots& snapshots) {
          for (const auto& [name, snapshot] : snapshots) inputs_[name] = snapshot.input();
        });
  }

  template <typename Array>
  std::string pick(const Array& choices) {
    return choices[random_() % choices.size()];
  }

  void change_a_record() {
    agent::Declaration service{.name = pick(kServices), .instance = pick(kInstances)};
    const std::string key = agent::record_key("/skydns", "cluster.local", service);
    registered_.erase(key);
    const auto kind = random_() % 10;
    if (kind < 3) {
      member_.remove(key);
    } else if (kind == 3) {
      member_.put(key, pick(kInvalid));
    } else {
      service.port = ++last_port_;
      service.priority = 10 + random_() % 2;
      if (kind % 2 == 0) service.tags = {"canary"};
      member_.put(key, agent::record_value(service, pick(kHosts)), /*lease=*/7);
      registered_[key] = {service.name, service.port, !service.tags.empty()};
    }
  }

  Ports expected(const std::string& service, bool tagged) const {
    Ports ports;
    for (const auto& [key, each] : registered_) {
      if (each.service == service && (each.tagged || !tagged)) ports.insert(each.port);
    }
    return ports;
  }

  static std::string key_of_name(const std::string& name) {
    const size_t dot = name.find('.');
    if (dot == std::string::npos) return "";
    return agent::record_key("/skydns", "cluster.local",
                             {.name = name.substr(dot + 1), .instance = name.substr(0, dot)});
  }

  Ports in_dns(const std::string& service, bool tagged) {
    const std::string name = (tagged ? "canary._tag." : "") + service + ".cluster.local";
    const std::string response =
        dns_->respond(dns::query_bytes(name, dns::Type::kSrv), dns::Transport::kTcp);
    std::string answers;
    for (const std::string& line : dns::read_response(response).answers) answers += line + '\n';
    Ports ports = ports_in(answers, R"(SRV \d+ \d+ (\d+))");
    // In DNS alone, instances have names too: staging.db may be the instance staging of db.
    const auto namesake = registered_.find(key_of_name(service));
    if (namesake != registered_.end() && expected(service, false).empty()) {
      ports.erase(namesake->second.port);
    }
    return ports;
  }

  Ports in_list(const std::string& service, bool tagged) const {
    dns::ListOptions options{.filter = {.domain = "cluster.local"}};
    EXPECT_TRUE(options.filter.add("service", service).ok());
    EXPECT_TRUE(options.filter.add("tag", tagged ? "canary" : "").ok());
    std::string items;
    for (const auto& [key, pair] : member_.pairs) {
      items += dns::target_item(key.substr(std::size("/skydns") - 1), pair.value(), options);
    }
    return ports_in(items, R"re(:(\d+)"\],"labels")re");
  }

  Ports in_file(const std::string& destination, const std::string& service, bool tagged) const {
    const std::string list = "services." + service + (tagged ? "@canary" : "");
    const Result<Rendering> file =
        render("{{#" + list + "}}{{port}} {{/" + list + "}}", inputs_.at(destination));
    return file.ok() ? ports_in(file->text, R"((\d+))") : Ports{-1};
  }

  std::mt19937 random_{GetParam()};
  uint16_t last_port_ = 1000;
  std::map<std::string, Registered> registered_;  // by key
  proxy::api::testing::FakeMember member_;
  rpc::testing::Rig rig_;
  std::optional<proxy::api::testing::SmallProxy> proxy_;
  std::optional<proxy::HostCluster> cluster_;
  std::optional<proxy::MirroredRecords> records_;
  std::optional<dns::Responder> dns_;
  sources::MemoryLimit limit_{size_t{1} << 20};
  std::map<std::string, Input> inputs_;
  std::optional<InputFeed> feed_;
};

TEST_P(Agreement, OnRandomCatalogs) {
  for (int round = 0; round < 20; ++round) {
    for (auto changes = 1 + random_() % 8; changes > 0; --changes) change_a_record();
    rig_.sim.advance(2000);
    for (const std::string service : kServices) {
      for (const bool tagged : {false, true}) {
        SCOPED_TRACE(service + (tagged ? ", tagged" : "") + ", round " + std::to_string(round));
        const Ports ports = expected(service, tagged);
        ASSERT_EQ(in_dns(service, tagged), ports);
        ASSERT_EQ(in_list(service, tagged), ports);
        ASSERT_EQ(in_file("named", service, tagged), ports);
        ASSERT_EQ(in_file("all", service, tagged), ports);
      }
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, Agreement, ::testing::Range(1U, 11U));

}  // namespace
}  // namespace gatehouse::templates
