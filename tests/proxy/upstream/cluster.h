// An Upstream before three members in memory, on virtual time.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/metrics/metrics.h"
#include "common/rpc/typed.h"
#include "etcd/errors.h"
#include "etcd/usage/forwarded.h"
#include "proto/rpc.pb.h"
#include "proxy/upstream/upstream.h"
#include "tests/common/rpc/rig.h"
#include "tests/common/sim/log_capture.h"
#include "tests/proxy/upstream/backlog_dialer.h"

namespace gatehouse::upstream::testing {

using rpc::testing::Host;
using rpc::testing::Recorder;
using rpc::testing::Rig;

inline constexpr CallKind kRead = {.stream = false, .repeat = Repeat::kUntilAnswered};
inline constexpr CallKind kWrite = {.stream = false, .repeat = Repeat::kNever};
inline constexpr CallKind kStream = {.stream = true, .repeat = Repeat::kUntilAnswered};

inline const std::vector<std::string> kMembers = {"m1:1", "m2:1", "m3:1"};

struct Cluster {
  // `options` but for what is set here.
  explicit Cluster(Balancer balancer = Balancer::kRoundRobin,
                   std::vector<std::string> started = kMembers, Options options = {}) {
    for (const std::string& address : started) start(address);
    options.endpoints = kMembers;
    options.balancer = balancer;
    options.connection_for = [this](const std::string& address) {
      rpc::SubchannelOptions connection;
      connection.tls = members_have_tls && !address.starts_with("http://");
      connection.backoff.first_ms = 200;
      connection.backoff.max_ms = 1000;
      return connection;
    };
    connect(options);
    rig.sim.advance(10);
  }

  void connect(const Options& options) {
    upstream = std::make_unique<Upstream>(
        rig.sim, rig.entropy, [this](const std::string&) -> net::Dialer& { return dialer; },
        options, log.logger(), metrics);
  }

  Host& start(const std::string& address, const httpio::ServerConnectionOptions& options = {}) {
    Host& host = rig.host(address, options);
    rpc::add_unary<etcdserverpb::StatusRequest, etcdserverpb::StatusResponse>(
        host.server, "etcdserverpb.Maintenance", "Status",
        [this, address](rpc::ServerCall& call, const etcdserverpb::StatusRequest&,
                        etcdserverpb::StatusResponse& response) {
          response.mutable_header()->set_member_id(static_cast<uint64_t>(address[1] - '0'));
          response.mutable_header()->set_cluster_id(cluster_ids[address]);
          response.mutable_header()->set_revision(status_revisions[address]);
          response.set_leader(without_leader == address ? 0 : leader);
          response.set_islearner(learners.contains(address));
          response.set_raftterm(term);
          if (status_metadata.contains(address))
            call.send_initial_metadata(status_metadata[address]);
          ++statuses[address];
          if (errors.contains(address)) response.add_errors(errors[address]);
          if (refuses_status) return invalid_argument("etcdserver: user name is empty");
          return Status();
        });
    rpc::add_unary<etcdserverpb::PutRequest, etcdserverpb::PutResponse>(
        host.server, "etcdserverpb.KV", "Put",
        [this, address](rpc::ServerCall& call, const etcdserverpb::PutRequest&,
                        etcdserverpb::PutResponse& response) {
          if (headers_first) call.send_initial_metadata({{"access-control-allow-origin", "*"}});
          if (learners.contains(address)) return etcd::errors::kNotForLearner.status();
          if (without_token.contains(address)) return token_refusal;
          response.mutable_header()->set_revision(++revision);
          ++puts[address];
          return Status();
        });
    rpc::add_unary<etcdserverpb::RangeRequest, etcdserverpb::RangeResponse>(
        host.server, "etcdserverpb.KV", "Range",
        [this, address](rpc::ServerCall&, const etcdserverpb::RangeRequest&,
                        etcdserverpb::RangeResponse&) {
          ++ranges[address];
          return failing.contains(address) ? internal_error("its disk is gone") : Status();
        });
    rpc::add_unary<etcdserverpb::MemberListRequest, etcdserverpb::MemberListResponse>(
        host.server, "etcdserverpb.Cluster", "MemberList",
        [this](rpc::ServerCall&, const etcdserverpb::MemberListRequest&,
               etcdserverpb::MemberListResponse& response) {
          response = member_list;
          return Status();
        });
    // A caller that does not finish its request waits, as a candidate does. Any types will do.
    rpc::add_unary<etcdserverpb::StatusRequest, etcdserverpb::StatusResponse>(
        host.server, "v3electionpb.Election", "Campaign",
        [](rpc::ServerCall&, const etcdserverpb::StatusRequest&, etcdserverpb::StatusResponse&) {
          return Status();
        });
    // The same goes for a renewal here.
    rpc::add_unary<etcdserverpb::StatusRequest, etcdserverpb::StatusResponse>(
        host.server, "etcdserverpb.Lease", "LeaseKeepAlive",
        [](rpc::ServerCall&, const etcdserverpb::StatusRequest&, etcdserverpb::StatusResponse&) {
          return Status();
        });
    return host;
  }

  void begin(Recorder& recorder, CallKind kind, std::string_view path,
             rpc::CallOptions options = {}) {
    recorder.call = upstream->start(path, kind, std::move(options), recorder);
  }

  void unary(Recorder& recorder, CallKind kind, rpc::CallOptions options = {}) {
    begin(recorder, kind, "/test.Echo/Unary", std::move(options));
    recorder.call->send("hello");
    recorder.call->half_close();
    rig.sim.run_until_idle();
  }

  // The member answers it after half_close().
  void begin_put(Recorder& recorder, std::string_view client) {
    begin(recorder, kWrite, "/etcdserverpb.KV/Put",
          {.metadata = usage::forwarded_metadata({}, client)});
    recorder.call->send("");
    rig.sim.run_until_idle();
  }

  StatusCode empty_once(CallKind kind, std::string_view path) {
    Recorder recorder;
    begin(recorder, kind, path);
    recorder.call->send("");
    recorder.call->half_close();
    rig.sim.run_until_idle();
    return recorder.code();
  }
  StatusCode put_once() { return empty_once(kWrite, "/etcdserverpb.KV/Put"); }
  StatusCode range_once() { return empty_once(kRead, "/etcdserverpb.KV/Range"); }

  StatusCode call_once(CallKind kind) {
    Recorder recorder;
    unary(recorder, kind);
    return recorder.code();
  }

  int started(const std::string& address) { return rig.hosts.at(address)->state.started; }
  int started() { return started("m1:1") + started("m2:1") + started("m3:1"); }

  void stop(const std::string& address) {
    rig.hosts.at(address)->stop_listening();
    rig.network.reset_all(address);
  }

  Rig rig;
  BacklogDialer dialer{*rig.dialer};
  log::Capture log;
  metrics::Registry registry;
  Metrics metrics{registry};
  uint64_t leader = 1;
  uint64_t term = 0;
  int64_t revision = 0;
  std::map<std::string, int> puts;
  std::map<std::string, int> ranges;
  std::map<std::string, int> statuses;
  std::set<std::string> failing;  // their ranges end with Internal
  std::string without_leader;
  std::set<std::string> learners;
  std::set<std::string> without_token;        // they refuse puts
  std::map<std::string, std::string> errors;  // in Status
  Status token_refusal = etcd::errors::kInvalidToken.status();
  std::map<std::string, rpc::Metadata> status_metadata;
  std::map<std::string, uint64_t> cluster_ids;
  std::map<std::string, int64_t> status_revisions;
  bool members_have_tls = false;  // as far as the options say
  bool refuses_status = false;
  bool headers_first = false;  // also before the refusal of a put
  etcdserverpb::MemberListResponse member_list;
  std::unique_ptr<Upstream> upstream;
};

inline rpc::CallOptions answering_after(uint64_t ms) {
  rpc::CallOptions options;
  options.metadata = {{"delay-ms", std::to_string(ms)}};
  return options;
}

}  // namespace gatehouse::upstream::testing
