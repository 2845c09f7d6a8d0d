// Survey: what doctor can find out about a cluster. Needs neither a quorum nor every member.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "ctl/client/proxy_probe.h"
#include "ctl/client/rpc.h"
#include "ctl/doctor/certificates.h"
#include "ctl/doctor/metrics_page.h"
#include "etcd/condition.h"
#include "proto/rpc.pb.h"

namespace gatehouse::ctl {

struct SurveyedMember {
  std::string name;  // or its ID, if it has never started
  uint64_t id = 0;
  bool learner = false;
  std::optional<etcdserverpb::StatusResponse> status;
  // Why it was not reached directly; it may still have a status that another server relayed. Empty
  // if its address is not known.
  std::string error;
  std::shared_ptr<Client> client;  // null unless it was reached directly
  MetricsPage metrics;
  // Entries that it had not applied a second after they were committed.
  uint64_t lag = 0;
  std::optional<int64_t> keys;           // counted only if members disagree
  uint64_t history_id = 0;               // 0: unknown
  std::string history;                   // its description; empty if the member keeps none
  std::vector<std::string> client_urls;  // advertised, and those at which it answered
  std::vector<std::string> peer_urls;
  bool joining = false;  // it runs, and `error` says what it waits for
  bool peer_urls_dead = false;  // it answers clients, but no member that was asked reaches it
  bool started = true;
  // Why this host cannot connect to its peer URL. Tried only if it answers clients, and is the sole
  // member, or the cluster lacks a leader or has a member that never started.
  std::string peer_url_error;
};

struct Survey {
  struct Failure {
    std::string endpoint;
    Status error;
    bool leaderless = false;  // its metrics say so
    bool joining = false;
  };

  struct Proxy {
    std::string endpoint;
    bool ready = false;
    ProxyProblems problems;
    // NOLINTNEXTLINE(readability-redundant-member-init): an initializer list may omit it
    MetricsPage metrics = {};
  };

  struct Reported {
    std::string who;  // a member's name, or an endpoint that is not listed
    etcd::Condition condition;
  };

  bool has_stopped_member() const {
    return std::ranges::any_of(conditions,
                               [](const Reported& each) { return each.condition.stops_member; });
  }

  std::vector<Reported> conditions;
  std::vector<SurveyedMember> members;  // empty if no endpoint listed them
  std::vector<Failure> failures;        // of --endpoints, except those reported with a member
  std::vector<Proxy> proxies;           // those among --endpoints
  std::shared_ptr<Client> entry;        // of the endpoint that listed the members
  bool quorum_confirmed = false;        // by a read; tried only if some member has no status
  // The number of endpoints of `entry`, if it is a proxy that hides the members' URLs; else 0.
  size_t proxy_endpoints = 0;
  std::vector<Expiry> expiries;
  std::optional<bool> auth_enabled;
  // One description for each endpoint that is not in the cluster of `entry`.
  std::vector<std::string> strangers;
};

Survey survey_cluster(const ClientOptions& options);

}  // namespace gatehouse::ctl
