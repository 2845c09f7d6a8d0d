// Worker: all of a member's client side that lives on one event loop: its lane to the replica, the
// services, the REST gateway, the plain paths and the watchers. Loops share the store, the registry
// and nothing that needs a lock.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/debug/pages.h"
#include "common/env/entropy.h"
#include "common/http/exchange.h"
#include "common/log/log.h"
#include "common/loop/event_loop.h"
#include "common/metrics/metrics.h"
#include "common/net/tcp_dialer.h"
#include "common/otlp/exporter.h"
#include "common/rpc/health.h"
#include "common/rpc/lasting_calls.h"
#include "common/rpc/local_target.h"
#include "common/rpc/server.h"
#include "common/rpc/server_metrics.h"
#include "common/web/answer.h"
#include "etcd/concurrency/election.h"
#include "etcd/concurrency/lock.h"
#include "etcd/gateway/gateway.h"
#include "etcd/transcode/transcoder.h"
#include "etcd/v2keys/expiry.h"
#include "etcd/v2keys/service.h"
#include "member/admin/router.h"
#include "member/api/context.h"
#include "member/api/gate.h"
#include "member/api/request_metrics.h"
#include "member/api/watch.h"
#include "member/autopilot/service.h"
#include "member/cluster_status.h"
#include "member/metrics.h"
#include "member/replica/replica.h"
#include "member/usage/service.h"
#include "member/watch/feed.h"

namespace gatehouse::member {

// What all workers share. Outlives them.
struct Shared {
  log::Logger logger;
  metrics::Registry& registry;
  debug::Pages& pages;
  const Metrics& metrics;
  const replica::Metrics& replica_metrics;
  const admin::Metrics& admin_metrics;
  const gateway::Metrics& gateway_metrics;
  const watch::WatchMetrics& watch_metrics;
  const transcode::Transcoder& transcoder;
  const web::Cors& cors;
  rpc::HealthService& health;
  replica::Replica& replica;
  replica::Replica::State state;
  api::Operator& operations;
  env::BackgroundPool& background;
  env::BackgroundPool& disk_reads;
  env::BackgroundPool& disk_lists;
  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  std::string version;
  ClusterStatus::AskPeers ask_peers;
  std::function<std::string()> autopilot_json = [] { return std::string(); };
  autopilot::RunCommand autopilot_command = nullptr;
};

struct WorkerOptions {
  api::Limits limits;
  rpc::ServerLimits server;
  gateway::Limits gateway;
  admin::Access access;
  bool rest = true;  // --enable-grpc-gateway
  api::Callers::Options callers;
  std::optional<v2keys::Options> v2;  // --enable-v2
  std::optional<otlp::Options> tracing;
  std::shared_ptr<usage::MemberUsage> usage = std::make_shared<usage::MemberUsage>();
  uint64_t max_request_bytes = 1536 * 1024;
  uint64_t election_timeout_ms = 1000;
  std::chrono::nanoseconds warn_apply = std::chrono::milliseconds(100);
  uint64_t progress_notify_interval_ms = 600'000;
};

class Worker final : private admin::State {
 public:
  // On the loop's thread, as is everything else, destruction included.
  Worker(loop::EventLoop& loop, Shared& shared, const WorkerOptions& options, size_t index);
  ~Worker();

  std::unique_ptr<http::StreamHandler> start(http::ServerStream& stream, admin::Surface surface);

  // The member is about to end: first what would never end by itself, watches among it; later
  // whatever still waits for the replica.
  void end_streams(const Status& why) {
    watch_service_.shut_down();  // first, because it still sends progress
    lasting_.end_all(why);
  }
  void stop(const Status& why) { lane_->stop(why); }

 private:
  // admin::State
  bool has_leader() const override { return lane_->progress().leader != 0; }
  bool is_learner() const override { return lane_->progress().is_learner; }
  bool auth_enabled() const override { return shared_.state.users.enabled(); }
  std::vector<admin::Alarm> alarms() const override;
  admin::Versions versions() const override;
  void serializable_read(Done done) override;
  void linearizable_read(Done done) override;
  std::string autopilot_json() const override { return shared_.autopilot_json(); }
  void member_statuses(const std::string& token, StatusesDone done) override {
    cluster_status_.ask(token, std::move(done));
  }

  loop::EventLoop& loop_;
  Shared& shared_;
  const WorkerOptions options_;
  const std::unique_ptr<replica::Lane> lane_;
  api::ViewCache views_;
  api::PointReads points_;
  env::PacedWork lists_;
  api::RequestLog request_log_;
  const api::ReadTimes read_times_;
  const api::Callers callers_;
  api::Context context_;
  rpc::ServerMetrics server_metrics_;
  api::RequestMetrics request_metrics_;
  api::Gate gate_;
  env::SystemEntropy entropy_;
  net::TcpDialer to_collector_;
  std::unique_ptr<otlp::Exporter> spans_;  // where they are wanted
  usage::Recorder recorder_{loop_, options_.usage->meter,
                            usage::recorder_options(*options_.usage, callers_)};
  rpc::LastingCalls lasting_;
  rpc::Server services_;                   // without the gate
  rpc::Server server_;
  watch::WatchGroup watches_;
  api::WatchService watch_service_;
  rpc::LocalTarget local_;
  etcd::TokenCache tokens_{local_};
  etcd::PasswordTarget with_passwords_{loop_, local_, tokens_};
  rpc::LocalTarget internal_;  // calls run as root: never for a client's request
  concurrency::LockService lock_;
  concurrency::ElectionService election_;
  ClusterStatus cluster_status_;
  std::unique_ptr<gateway::Gateway> gateway_;
  std::unique_ptr<v2keys::Service> v2_;      // where it is enabled
  std::optional<v2keys::Expiry> v2_expiry_;  // on the first loop, then
  admin::Router router_;
  std::vector<std::unique_ptr<debug::Pages::Source>> sources_;
};

}  // namespace gatehouse::member
