#include "ctl/doctor/survey.h"

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <future>
#include <iterator>
#include <map>
#include <set>
#include <thread>

#include "common/base/check.h"
#include "common/base/hex.h"
#include "common/codec/json_value.h"
#include "common/net/address.h"
#include "ctl/cli/go_text.h"
#include "ctl/client/http_get.h"
#include "ctl/client/rpc.h"
#include "ctl/doctor/diagnosis.h"
#include "ctl/doctor/in_parallel.h"
#include "etcd/history.h"
#include "etcd/releases.h"
#include "etcd/transcode/transcoder.h"
#include "etcd/ui/members.h"
#include "etcd/usage/quota_lines.h"
#include "etcd/usage/report.h"

namespace gatehouse::ctl {
namespace {

constexpr std::chrono::seconds kCatchUpTime{1};
constexpr std::chrono::milliseconds kHandshakeTime{250};

struct EndpointProbe {
  std::string endpoint;
  Status error;
  std::shared_ptr<Client> client;
  etcdserverpb::StatusResponse status;
  bool proxy = false;
  MetricsPage metrics;  // of a proxy: its own
  std::optional<Survey::Proxy> readiness;  // of a proxy
  bool joining = false;
  std::vector<etcd::Condition> conditions;
};

bool same_address(const std::string& a, const std::string& b) {
  const Result<net::Address> first = net::parse_address(a);
  const Result<net::Address> second = net::parse_address(b);
  return first.ok() && second.ok() ? first->to_string() == second->to_string() : a == b;
}

std::string url_of(const std::string& endpoint, const Credentials& tls) {
  const Result<net::Address> address = net::parse_address(endpoint);
  if (!address.ok() || address->kind != net::Address::Kind::kTcp) return endpoint;
  return (takes_tls(endpoint, tls) ? "https://" : "http://") + address->to_string();
}

// The first line of a probe's answer, if that is 503.
std::optional<std::string> reason_not_ready(const std::string& endpoint, const Credentials& tls,
                                            const char* path) {
  const Result<httpio::Response> ready = http_get(endpoint, tls, path);
  if (!ready.ok() || ready->status != 503) return std::nullopt;
  return ready->body.substr(0, ready->body.find('\n'));
}

// A member that waits to join serves only probes and metrics, and /readyz has the reason.
void explain_joining(EndpointProbe& probe, const Credentials& tls) {
  if (probe.error.ok() || probe.proxy || !probe.metrics.value("gatehouse_autopilot_blocked") ||
      probe.metrics.value("etcd_server_id"))
    return;
  const std::optional<std::string> reason = reason_not_ready(probe.endpoint, tls, "/readyz");
  if (!reason) return;
  probe.joining = true;
  probe.error = Status(StatusCode::kUnavailable, *reason);
}

// A member without a leader cannot serve a login, but its metrics and /readyz need none.
std::vector<etcd::Condition> conditions_of(const EndpointProbe& probe, const Credentials& tls) {
  if (probe.proxy) return {};
  if (probe.client) return etcd::conditions_of_status(probe.status.SerializeAsString());
  for (const MetricsPage::Sample& sample : probe.metrics.samples("gatehouse_member_condition")) {
    if (sample.value == 0) continue;
    const auto reason = reason_not_ready(probe.endpoint, tls, "/readyz/linearizable_read");
    if (!reason) break;
    return {{sample.label("cause"), true, *reason}};
  }
  return {};
}

uint64_t history_id_of(const EndpointProbe& probe) {
  const auto history = etcd::history_of_status(probe.status.SerializeAsString());
  return history ? history->id : 0;
}

std::string identity_of(const EndpointProbe& probe) {
  const uint64_t history = history_id_of(probe);
  return probe.endpoint + " (cluster " + to_hex(probe.status.header().cluster_id()) +
         (history != 0 ? ", history " + etcd::history_id_text(history) : "") + ", revision " +
         std::to_string(probe.status.header().revision()) + ")";
}

// A proxy names the writers that have credentials only to root.
void name_refused_writers(Client& proxy, std::vector<std::string>& writers) {
  constexpr Method<gatehousepb::TopRequest, gatehousepb::TopResponse> kTop{usage::kTopPath};
  gatehousepb::TopResponse top;
  if (!std::ranges::contains(writers, usage::kHiddenWriter)) return;
  if (!proxy.call(kTop, {}, &top).ok() || top.refused().empty()) return;
  writers.clear();
  for (const gatehousepb::RefusedRow& row : top.refused()) writers.push_back(usage::describe(row));
}

EndpointProbe probe_endpoint(ClientOptions options, const std::string& endpoint) {
  EndpointProbe probe;
  probe.endpoint = endpoint;
  // Metrics need no login, and so they are available without a quorum.
  std::promise<Status> first_answer;
  const std::shared_future<Status> reached = first_answer.get_future();
  auto metrics =
      std::async(std::launch::async, [&probe, &endpoint, &first_answer, tls = options.tls] {
        Result<httpio::Response> page = http_get(endpoint, tls, "/proxy/metrics");
        first_answer.set_value(page.status());
        probe.proxy = page.ok() && page->status == 200;
        if (page.ok() && !probe.proxy) page = http_get(endpoint, tls, "/metrics");
        if (page.ok() && page->status == 200) probe.metrics = MetricsPage(page->body);
        if (!probe.proxy) return;
        const Result<httpio::Response> ready = http_get(endpoint, tls, kVerboseReadinessPath);
        if (!ready.ok()) return;
        probe.readiness = {endpoint, ready->status == 200, parse_proxy_problems(ready->body),
                           probe.metrics};
      });
  // A call would repeat a handshake with a rejected certificate until its deadline.
  if (reached.wait_for(kHandshakeTime) == std::future_status::ready &&
      reached.get().message().find("certificate") != std::string::npos) {
    metrics.get();
    probe.error = reached.get();
    return probe;
  }
  options.endpoints = {endpoint};
  options.dial_timeout = std::max(options.dial_timeout, options.command_timeout);  // for the login
  Result<std::unique_ptr<Client>> client = Client::connect(std::move(options));
  etcdserverpb::StatusRequest request;
  CHECK(request.ParseFromString(std::string(etcd::kStatusRequestWithHistory)));
  probe.error =
      client.ok() ? (*client)->call(rpc::kStatus, request, &probe.status) : client.status();
  if (probe.error.ok()) probe.client = *std::move(client);
  metrics.get();
  if (probe.client && probe.readiness) {
    name_refused_writers(*probe.client, probe.readiness->problems.refused_writers);
  }
  return probe;
}

// The highest commit index among the members that share a log with `member`.
uint64_t committed_for(const SurveyedMember& member, const std::vector<SurveyedMember>& members) {
  uint64_t committed = 0;
  for (const SurveyedMember& other : members) {
    if (!member.status || !other.status ||
        etcd::histories_differ(member.history_id, other.history_id))
      continue;
    // A member without a leader may have been refused for its unknown history.
    const auto doubtful = [](const SurveyedMember& each) {
      return !each.history.empty() && each.history_id == 0 && each.status &&
             each.status->leader() == 0;
    };
    if (!doubtful(member) && !doubtful(other))
      committed = std::max(committed, other.status->raftindex());
  }
  return committed;
}

// The entries of the body that etcd/ui/members.h describes.
std::vector<codec::JsonValue> relayed_entries(const std::string& body) {
  const auto page = codec::JsonValue::parse_object(body);
  return page.ok() ? (*page)["members"].elements() : std::vector<codec::JsonValue>();
}

// Takes the status and the history from an entry, if it is about this member.
void adopt_relayed(const codec::JsonValue& entry, SurveyedMember& member) {
  etcdserverpb::StatusResponse status;
  const Result<std::string> bytes =
      transcode::Transcoder().json_to_proto(status, entry["status"].raw());
  if (!bytes.ok() || !status.ParseFromString(*bytes)) return;
  if (member.status || status.header().member_id() != member.id) return;
  member.status = std::move(status);
  member.history_id = std::strtoull(entry["history"]["id"].text().c_str(), nullptr, 16);
  member.history = entry["history"]["description"].text();
}

// The member's own client URL, if a proxy has added it to this body.
std::string relayed_url(const std::string& body, const SurveyedMember& member) {
  for (const codec::JsonValue& entry : relayed_entries(body)) {
    if (entry["id"].text() == std::to_string(member.id)) return entry["url"].text();
  }
  return "";
}

// Whether the server that sent this body has failed to reach the member.
bool reports_failure(const std::string& body, const SurveyedMember& member) {
  return std::ranges::any_of(relayed_entries(body), [&](const auto& entry) {
    return entry["who"].text() == to_hex(member.id);
  });
}

bool is_routed(const MetricsPage::Sample& sample) { return !sample.label("route").empty(); }

class Surveyor {
 public:
  explicit Surveyor(ClientOptions options) : options_(std::move(options)) {}

  Survey run() {
    probe_all(options_.endpoints);
    for (const EndpointProbe& probe : probes_) {
      if (probe.readiness) survey_.proxies.push_back(*probe.readiness);
      if (probe.error.ok()) continue;
      survey_.failures.push_back(
          {probe.endpoint, probe.error, is_leaderless(probe), probe.joining});
    }
    if (list_members()) {
      // Learners and isolated members cannot serve a login, but may know the token.
      options_.token = survey_.entry->token();
      options_.user.clear();
      probe_all(further_endpoints());
      if (urls_are_hidden_) count_proxy_endpoints();
      for (const etcdserverpb::Member& member : list_.members()) add_member(member);
      std::sort(survey_.members.begin(), survey_.members.end(),
                [](const auto& a, const auto& b) { return a.name < b.name; });
      find_strangers();
      ask_entry_for_statuses();
      check_peer_urls();
      confirm_quorum();
      measure_lag();
      survey_.auth_enabled = ask_auth_status();
    }
    collect_conditions();
    count_keys();
    collect_expiries();
    return std::move(survey_);
  }

 private:
  void probe_all(const std::vector<std::string>& endpoints) {
    const auto one = [this](const std::string& endpoint) {
      EndpointProbe probe = probe_endpoint(options_, endpoint);
      explain_joining(probe, options_.tls);
      probe.conditions = conditions_of(probe, options_.tls);
      return probe;
    };
    for (EndpointProbe& probe : in_parallel(endpoints, one)) probes_.push_back(std::move(probe));
  }

  bool is_leaderless(const EndpointProbe& probe) const {
    const std::string metric = "etcd_server_has_leader";
    if (!probe.proxy) return probe.metrics.value(metric) == 0.0;
    const Result<httpio::Response> of_member = http_get(probe.endpoint, options_.tls, "/metrics");
    return of_member.ok() && MetricsPage(of_member->body).value(metric) == 0.0;
  }

  bool list_members() {
    // If members disagree, most of them are probably right about who the members are.
    std::map<std::pair<uint64_t, uint64_t>, int> support;
    const auto side = [](const EndpointProbe& probe) {
      return std::pair(history_id_of(probe), probe.status.leader());
    };
    for (const EndpointProbe& probe : probes_) {
      if (probe.client && !probe.proxy && history_id_of(probe) != 0) ++support[side(probe)];
    }
    const uint64_t first_cluster = probes_.front().status.header().cluster_id();
    std::ranges::stable_sort(probes_, std::greater(), [&](const EndpointProbe& probe) {
      const bool same_cluster = probe.status.header().cluster_id() == first_cluster;
      return same_cluster ? std::max(1, support[side(probe)]) : 1;
    });
    // A member without a leader may have an outdated list.
    std::stable_partition(probes_.begin(), probes_.end(), [](const EndpointProbe& probe) {
      return !probe.proxy && probe.status.leader() != 0 && !probe.status.islearner();
    });
    for (const EndpointProbe& probe : probes_) {
      if (!probe.client) continue;
      const Status listed = probe.client->call(rpc::kMemberList, {}, &list_);
      if (!listed.ok()) survey_.failures.push_back({probe.endpoint, listed});
      if (!listed.ok() || list_.members().empty()) continue;
      survey_.entry = probe.client;
      // A proxy may give every member its own URL.
      std::set<std::string> urls;
      for (const etcdserverpb::Member& member : list_.members()) {
        if (!member.clienturls().empty()) urls.insert(member.clienturls(0));
      }
      urls_are_hidden_ = probe.proxy && urls.size() == 1;
      return true;
    }
    return false;
  }

  std::vector<std::string> further_endpoints() const {
    std::vector<std::string> endpoints;
    const auto add = [&](const std::string& url) {
      for (const EndpointProbe& probe : probes_) {
        const bool only_login_failed = !probe.error.ok() && !probe.metrics.empty();
        if (same_address(probe.endpoint, url) && !only_login_failed) return;
      }
      const auto same = [&](const std::string& other) { return same_address(other, url); };
      if (std::none_of(endpoints.begin(), endpoints.end(), same)) endpoints.push_back(url);
    };
    for (const etcdserverpb::Member& member : list_.members()) {
      if (!urls_are_hidden_)
        std::for_each(member.clienturls().begin(), member.clienturls().end(), add);
    }
    for (const EndpointProbe& probe : probes_) {
      const auto upstreams = probe.metrics.samples("gatehouse_proxy_upstream_healthy");
      // With routes, some of them belong to other clusters, which must not see the token.
      if (!urls_are_hidden_ || std::ranges::any_of(upstreams, is_routed)) continue;
      for (const MetricsPage::Sample& upstream : upstreams) add(upstream.label("endpoint"));
    }
    return endpoints;
  }

  const EndpointProbe& entry_probe() const {
    const auto entry = std::ranges::find(probes_, survey_.entry, &EndpointProbe::client);
    CHECK(entry != probes_.end());
    return *entry;
  }

  void count_proxy_endpoints() {
    const auto upstreams = entry_probe().metrics.samples("gatehouse_proxy_upstream_healthy");
    if (std::ranges::none_of(upstreams, is_routed)) survey_.proxy_endpoints = upstreams.size();
  }

  void add_member(const etcdserverpb::Member& listed) {
    SurveyedMember& member = survey_.members.emplace_back();
    member.name = listed.name().empty() ? to_hex(listed.id()) : listed.name();
    member.id = listed.id();
    member.learner = listed.islearner();
    member.peer_urls.assign(listed.peerurls().begin(), listed.peerurls().end());
    if (!urls_are_hidden_) {
      member.client_urls.assign(listed.clienturls().begin(), listed.clienturls().end());
    }
    const auto is_its = [&](const auto& probe) {
      return !urls_are_hidden_ &&
             std::any_of(listed.clienturls().begin(), listed.clienturls().end(),
                         [&](const std::string& url) { return same_address(url, probe.endpoint); });
    };
    std::erase_if(survey_.failures, is_its);
    for (const EndpointProbe& probe : probes_) {
      if (probe.proxy) continue;
      if (probe.client && probe.status.header().member_id() == member.id) {
        member.status = probe.status;
        member.client = probe.client;
        member.metrics = probe.metrics;
        member.client_urls.push_back(url_of(probe.endpoint, options_.tls));
        member.error.clear();
        if (const auto history = etcd::history_of_status(probe.status.SerializeAsString())) {
          member.history_id = history->id;
          member.history =
              etcd::describe_history(*history, static_cast<uint64_t>(std::time(nullptr)) * 1000);
        }
        return;
      }
      if (is_its(probe)) {
        member.joining = probe.joining;
        member.error =
            probe.client ? "another member answers at " + probe.endpoint : probe.error.message();
      }
    }
    member.started = !listed.clienturls().empty();
    if (!member.started) member.error = "it was added but has never started";
  }

  // A cluster that was founded twice has one cluster ID, so histories and leaders count too.
  void find_strangers() {
    const EndpointProbe& entry = entry_probe();
    const auto listed = [this](uint64_t id) {
      return std::ranges::find(survey_.members, id, &SurveyedMember::id) != survey_.members.end();
    };
    for (const EndpointProbe& probe : probes_) {
      if (!probe.client || probe.client == survey_.entry) continue;
      const bool other_id =
          probe.status.header().cluster_id() != entry.status.header().cluster_id();
      const bool other_leader = !probe.proxy && !entry.proxy && probe.status.leader() != 0 &&
                                !listed(probe.status.leader());
      // The diagnosis compares the members' histories.
      const bool other_history =
          etcd::histories_differ(history_id_of(probe), history_id_of(entry)) &&
          std::ranges::none_of(survey_.members, [&](const SurveyedMember& member) {
            return member.history_id == history_id_of(probe);
          });
      if (!other_id && !other_leader && !other_history) continue;
      survey_.strangers.push_back(identity_of(entry) + " and " + identity_of(probe));
    }
  }

  bool has_every_status() const {
    return std::all_of(survey_.members.begin(), survey_.members.end(),
                       [](const SurveyedMember& member) { return member.status.has_value(); });
  }

  // The body that etcd/ui/members.h describes, or an empty string.
  std::string members_page(const Client& server) const {
    httpio::OneRequest::Content request{.path = std::string(ui::kMembersPath)};
    if (!options_.token.empty()) request.headers.add("authorization", options_.token);
    const Result<httpio::Response> answer =
        http_ask(server.options().endpoints.front(), options_.tls, std::move(request));
    return answer.ok() && answer->status == 200 ? answer->body : std::string();
  }

  // The member list has not said which of the proxy's endpoints is which member, but its page does.
  void assign_failed_probes(const std::string& page) {
    std::vector<const EndpointProbe*> failed;
    for (const EndpointProbe& probe : probes_) {
      if (!probe.client && !probe.proxy) failed.push_back(&probe);
    }
    for (SurveyedMember& member : survey_.members) {
      const std::string url = relayed_url(page, member);
      const auto own = std::ranges::find_if(
          failed, [&](const EndpointProbe* probe) { return same_address(url, probe->endpoint); });
      if (member.status || own == failed.end()) continue;
      member.joining = (*own)->joining;
      member.error = (*own)->error.message();
      failed.erase(own);
    }
    // The proxy may know members by other addresses than they advertise.
    std::string errors;
    for (const EndpointProbe* probe : failed) {
      errors.append(errors.empty() ? "" : "; ").append(probe->error.message());
    }
    for (SurveyedMember& member : survey_.members) {
      if (errors.empty() || member.status || !member.error.empty()) continue;
      member.error = "its address is unknown, and these endpoints of the proxy fail: " + errors;
    }
  }

  // A Gatehouse member or proxy may reach members that this host cannot.
  void ask_entry_for_statuses() {
    auto& members = survey_.members;
    if (has_every_status()) return;
    const std::string page = members_page(*survey_.entry);
    if (urls_are_hidden_) assign_failed_probes(page);
    for (SurveyedMember& member : members) {
      for (const auto& entry : relayed_entries(page)) adopt_relayed(entry, member);
      if (reports_failure(page, member) && member.error.empty())
        member.error = "the other members cannot reach it";
    }
  }

  // A member with a dead peer URL looks healthy, because it dials the others. Only they can tell:
  // peer ports are often closed to this host. They ask an etcd member at its client URL instead.
  void check_peer_urls() {
    auto& members = survey_.members;
    if (members.size() == 1 || leader_of(survey_) == nullptr ||
        !std::ranges::all_of(members, &SurveyedMember::started)) {
      const auto errors = in_parallel(members, peer_url_error);
      for (size_t i = 0; i < errors.size(); ++i) members[i].peer_url_error = errors[i];
    }
    if (members.size() == 1) return;
    const auto is_gatehouse = [](const SurveyedMember& each) {
      return each.client && !each.history.empty();
    };
    const auto pages = in_parallel(members, [&](const SurveyedMember& member) {
      return is_gatehouse(member) ? members_page(*member.client) : std::string();
    });
    for (SurveyedMember& member : members) {
      size_t asked = 0, failed = 0;
      for (size_t i = 0; i < pages.size(); ++i) {
        if (pages[i].empty() || members[i].id == member.id ||
            etcd::histories_differ(members[i].history_id, member.history_id))
          continue;
        ++asked;
        if (reports_failure(pages[i], member)) ++failed;
      }
      member.peer_urls_dead = is_gatehouse(member) && asked > 0 && failed == asked;
    }
  }

  // For when the peers cannot be asked. The default URL is never used by another host.
  static std::string peer_url_error(const SurveyedMember& member) {
    if (!member.client || member.peer_urls == std::vector<std::string>{"http://localhost:2380"})
      return "";
    Status status;
    for (const std::string& url : member.peer_urls) {
      status = try_connecting(url);
      if (status.ok()) break;
    }
    return status.message();
  }

  // A firewall between this host and the members must not look like a lost quorum.
  void confirm_quorum() {
    if (has_every_status()) return;
    etcdserverpb::RangeRequest request;
    request.set_key("health");
    request.set_count_only(true);
    etcdserverpb::RangeResponse response;
    const Status read = survey_.entry->call(rpc::kRange, request, &response);
    survey_.quorum_confirmed = read.ok() || read.code() == StatusCode::kPermissionDenied;
  }

  // Under load, statuses of different moments differ by many entries. A member lags only if it
  // fails to reach an index that was committed earlier.
  void measure_lag() {
    const auto lags = in_parallel(survey_.members, [this](const SurveyedMember& member) {
      if (!member.client) return uint64_t{0};
      const uint64_t committed = committed_for(member, survey_.members);
      uint64_t applied = member.status->raftappliedindex();
      const auto deadline = std::chrono::steady_clock::now() + kCatchUpTime;
      while (applied < committed && std::chrono::steady_clock::now() < deadline) {
        std::this_thread::sleep_for(std::chrono::milliseconds(50));
        etcdserverpb::StatusResponse again;
        if (member.client->call(rpc::kStatus, {}, &again).ok()) applied = again.raftappliedindex();
      }
      return committed - std::min(committed, applied);
    });
    for (size_t i = 0; i < lags.size(); ++i) survey_.members[i].lag = lags[i];
  }

  std::optional<bool> ask_auth_status() const {
    // The request needs a quorum.
    const SurveyedMember* const leader = leader_of(survey_);
    if (leader == nullptr && !survey_.quorum_confirmed) return std::nullopt;
    Client& client = leader != nullptr && leader->client ? *leader->client : *survey_.entry;
    // etcd 3.4 has no AuthStatus, and could not apply its log entry. Next to 3.5, a member that
    // does not answer may run 3.4.
    const bool supported =
        std::none_of(survey_.members.begin(), survey_.members.end(), [this](const auto& member) {
          const std::string version = member.status ? member.status->version() : "";
          return version.starts_with("3.4.") ||
                 etcd::mishandles_read_only_entries(etcd::version_number(version)) ||
                 (version.starts_with("3.5.") && !has_every_status());
        });
    etcdserverpb::AuthStatusResponse status;
    etcdserverpb::AuthUserListResponse users;
    const Status asked = supported ? client.call(rpc::kAuthStatus, {}, &status)
                                   : client.call(rpc::kUserList, {}, &users);
    if (asked.code() == StatusCode::kPermissionDenied || is_stale_token(asked.message()))
      return true;
    if (!asked.ok()) return std::nullopt;
    if (supported) return status.enabled();
    if (!options_.token.empty()) return true;
    if (users.users().empty() || options_.tls.own == nullptr) return false;
    return std::nullopt;
  }

  // The metric would include deleted keys. Only a comparison of sides is worth the time.
  void count_keys() {
    const auto differs = [this](const SurveyedMember& each) {
      return each.status && each.history_id != history_id_of(probes_.front());
    };
    if (survey_.conditions.empty() && std::ranges::none_of(survey_.members, differs)) return;
    const auto counts = in_parallel(survey_.members, [](const SurveyedMember& member) {
      etcdserverpb::RangeRequest request;
      request.set_key(std::string(1, '\0'));
      request.set_range_end(request.key());
      request.set_count_only(true);
      request.set_serializable(true);
      etcdserverpb::RangeResponse response;
      const bool counted =
          member.client && member.client->call(rpc::kRange, request, &response).ok();
      return counted ? std::optional(response.count()) : std::nullopt;
    });
    for (size_t i = 0; i < counts.size(); ++i) survey_.members[i].keys = counts[i];
  }

  void collect_conditions() {
    std::set<std::string> seen;  // a member may have been asked at several URLs
    // The later probes had a token.
    for (auto probe = probes_.rbegin(); probe != probes_.rend(); ++probe) {
      std::string who = probe->endpoint;
      for (const SurveyedMember& member : survey_.members) {
        const auto same = [&](const std::string& url) {
          return same_address(url, probe->endpoint);
        };
        if (std::ranges::any_of(member.client_urls, same)) who = member.name;
      }
      if (probe->conditions.empty() || !seen.insert(who).second) continue;
      for (const etcd::Condition& each : probe->conditions)
        survey_.conditions.push_back({who, each});
    }
    std::ranges::stable_sort(survey_.conditions, {}, &Survey::Reported::who);
  }

  // etcd has no metric for its certificates, so they are read from its ports.
  void collect_expiries() {
    survey_.expiries = own_expiries(options_.tls);
    if (survey_.entry) {
      std::ranges::move(host_expiries(*survey_.entry), std::back_inserter(survey_.expiries));
    }
    std::set<std::string> ports;
    std::set<uint64_t> reporting;
    for (const EndpointProbe& probe : probes_) {
      const std::vector<Expiry> files = expiries_in(probe.metrics, probe.endpoint);
      survey_.expiries.insert(survey_.expiries.end(), files.begin(), files.end());
      if (!files.empty() && !probe.proxy) reporting.insert(probe.status.header().member_id());
      if (files.empty() && takes_tls(probe.endpoint, options_.tls)) ports.insert(probe.endpoint);
    }
    for (const etcdserverpb::Member& member : list_.members()) {
      for (const std::string& url : member.peerurls()) {
        if (url.starts_with("https://") && !reporting.contains(member.id())) ports.insert(url);
      }
    }
    for (const std::optional<Expiry>& expiry : in_parallel(ports, served_expiry)) {
      if (expiry) survey_.expiries.push_back(*expiry);
    }
  }

  ClientOptions options_;
  std::vector<EndpointProbe> probes_;
  etcdserverpb::MemberListResponse list_;
  bool urls_are_hidden_ = false;
  Survey survey_;
};

}  // namespace

Survey survey_cluster(const ClientOptions& options) { return Surveyor(options).run(); }

}  // namespace gatehouse::ctl
