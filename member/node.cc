#include "member/node.h"

#include <sys/resource.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "common/base/hex.h"
#include "common/env/resource_limits.h"
#include "member/autopilot/startup.h"
#include "member/options/version.h"
#include "member/replica/lost_entries.h"
#include "member/schema/meta.h"
#include "member/settings.h"
#include "member/waiting_ports.h"

namespace gatehouse::member {
namespace {

// See Node::await_start().
constexpr std::chrono::seconds kStartVerdictWait{1};

// Each loop keeps a few megabytes of buffers, and writes pass through one thread in any case.
constexpr size_t kMaxDefaultLoops = 8;

// An allocation beyond this limit aborts the process, and the budgets have fixed minimums.
void warn_of_data_limit(size_t loops, const log::Logger& logger) {
  const uint64_t needed_mib = 224 + 4 * loops;
  rlimit limit{};
  if (getrlimit(RLIMIT_DATA, &limit) != 0 || limit.rlim_cur >> 20 >= needed_mib) return;
  LOG_WARN(logger, "RLIMIT_DATA is too low, so large requests can abort this member",
           {"limit-mib", limit.rlim_cur >> 20}, {"needed-mib", needed_mib},
           {"advice", "raise ulimit -d or LimitDATA="});
}

}  // namespace

Status run_nodes(const Options& options, Environment& environment, const log::Logger& logger) {
  for (autopilot::Setback setback;;) {
    Status status = Node(options, environment, logger).run(setback);
    if (environment.stop_requested() || !setback.calls_for_rejoin(options)) return status;
    const std::string snap_directory = env::join_path(options.data_dir, "member/snap");
    const Result<bool> marked = environment.disk().files.exists(
        env::join_path(snap_directory, replica::kLostEntriesMarker));
    setback.outdated = !marked.ok() || *marked;  // intact data is replaced with more care
  }
}

Node::Node(const Options& options, Environment& environment, const log::Logger& logger)
    : options_(options), environment_(environment), logger_(logger) {}

Status Node::run(autopilot::Setback& setback) {
  Status started = start(std::exchange(setback, {}));
  if (started.ok()) {
    environment_.run_node(*this);
    CHECK(draining_);
    setback = setback_;
    return failure_;
  }
  if (started.code() == StatusCode::kDataLoss) setback.status = started;
  // Neither a request to stop nor a confirmed removal is an error.
  if (environment_.stop_requested() || started.code() == StatusCode::kAborted) return Status();
  return started;
}

Status Node::start(const autopilot::Setback& previous) {
  const size_t loops =
      options_.threads > 0 ? options_.threads : std::min(env::available_cpus(), kMaxDefaultLoops);
  warn_of_data_limit(loops, logger_);
  auto audit = usage::AuditLog::open(options_.audit, node_.registry, logger_);
  if (!audit.ok()) return audit.status();
  node_.usage->audit = *std::move(audit);
  GATEHOUSE_RETURN_IF_ERROR(node_.tls.load(options_, logger_));
  GATEHOUSE_RETURN_IF_ERROR(raft_.configure_backup());
  GATEHOUSE_RETURN_IF_ERROR(open_state(previous));
  GATEHOUSE_RETURN_IF_ERROR(raft_.open(loops));
  add_metrics();
  GATEHOUSE_RETURN_IF_ERROR(clients_.emplace(node_, raft_, loop_, loops).listen());
  LOG_INFO(logger_, "now serving peer/client/metrics",
           {"local-member-id", to_hex(state_.storage.identity.node_id)},
           {"initial-advertise-peer-urls", url_texts(options_.initial_advertise_peer_urls)},
           {"listen-peer-urls", url_texts(options_.listen_peer_urls)},
           {"advertise-client-urls", url_texts(options_.advertise_client_urls)},
           {"listen-client-urls", url_texts(options_.listen_client_urls)},
           {"listen-metrics-urls", url_texts(options_.listen_metrics_urls)});
  raft_.start();
  return Status();
}

Status Node::open_state(const autopilot::Setback& previous) {
  const auto run_joiner = [this](loop::EventLoop& loop, const std::function<void()>& cancel,
                                 const std::string& reason) {
    const WaitingPorts ports(loop, options_, environment_, reason, logger_);
    environment_.run_joiner(loop, cancel);
  };
  const auto open_backup = [this] {
    return environment_.open_backup_target(options_.backup.target);
  };
  const auto admitted =
      autopilot::prepare_start(node_.disk, options_, node_.tls.peer.get(), node_.tls.dialing.get(),
                               previous, logger_, run_joiner, open_backup);
  GATEHOUSE_RETURN_IF_ERROR(admitted.status());
  const auto wake_writer = [this] { raft_.wake_writer(); };
  return state_.open(node_.tls.dialing.get(), wake_writer, *admitted);
}

void Node::add_metrics() {
  environment_.add_process_metrics(node_.registry);
  node_.tls.add_metrics(node_.registry);
  add_server_metrics(node_.registry, raft_.replica(), state_.parts(),
                     {state_.storage.identity.node_id, std::string(kEtcdVersion),
                      quota_bytes(options_), options_.gates});
}

std::vector<loop::EventLoop*> Node::other_loops() {
  std::vector<loop::EventLoop*> loops = clients_->loops();
  loops.push_back(&raft_.loop());
  return loops;
}

void Node::serve() {
  await_start();
  loop_.run();
}

void Node::on_accepted() {
  loop_.post([this] { serve_clients(); });
  settle_start(Status());
}

void Node::serve_clients() {
  if (draining_) return;
  LOG_INFO(logger_, "published local member to cluster through raft",
           {"local-member-id", to_hex(state_.storage.identity.node_id)},
           {"cluster-id", to_hex(state_.storage.identity.cluster_id)});
  LOG_INFO(logger_, "ready to serve client requests");
  for (const Url& url : options_.listen_client_urls) {
    if (url.tls()) {
      LOG_INFO(logger_, "serving client traffic securely", {"traffic", "grpc+http"},
               {"address", url.address().to_string()});
    } else {
      LOG_WARN(logger_, "serving client traffic insecurely; this is strongly discouraged!",
               {"traffic", "grpc+http"}, {"address", url.address().to_string()});
    }
  }
  environment_.on_ready();
}

void Node::settle_start(const Status& verdict) {
  std::call_once(start_settled_, [&] { start_verdict_.set_value(verdict); });
}

// Clients wait in the listen backlog until the cluster has accepted this member, so that a stale or
// removed one answers nobody. Without a quorum, probes and serializable reads begin after a delay.
void Node::await_start() {
  std::future<Status> verdict = start_verdict_.get_future();
  if (verdict.wait_for(kStartVerdictWait) != std::future_status::ready) return;
  if (const Status status = verdict.get(); !status.ok()) shut_down_for(status);
}

void Node::fail(const Status& why) {
  loop_.post([this, why] { shut_down_for(why); });
  settle_start(why);
}

void Node::shut_down_for(const Status& why) {
  if (draining_) return;
  setback_ = {why, state_.storage.identity.node_id, {}};
  for (const auto& peer : transport::other_members(*state_.cluster)) {
    setback_.peer_urls.insert(setback_.peer_urls.end(), peer.urls.begin(), peer.urls.end());
  }
  if (why.code() == StatusCode::kAborted) {
    // As etcd, which ends without an error then: nobody is to start it again.
    LOG_WARN(logger_, "server error", {"error", why.message()});
    LOG_WARN(logger_, "data-dir used by this member must be removed",
             {"data-dir", options_.data_dir});
  } else {
    if (failure_.ok()) failure_ = why;
    if (!setback_.calls_for_rejoin(options_)) {
      LOG_ERROR(logger_, "shutting down because of an error", {"error", why.message()});
    }
  }
  stop();
}

void Node::stop() {
  if (std::exchange(draining_, true)) return;
  if (!setback_.calls_for_rejoin(options_)) environment_.on_stopping();
  clients_->report_not_serving();
  // Leadership first, and the clients' calls go on meanwhile. A member that cannot write hands over
  // nothing: the others find out by themselves.
  if (!failure_.ok()) return drain_servers();
  raft_.operations().hand_over([this] { loop_.post([this] { drain_servers(); }); });
}

void Node::drain_servers() {
  // With a disk that failed nothing under way will be answered.
  clients_->drain(failure_.ok() ? request_timeout_ms(options_) : 0, [this] { loop_.stop(); });
}

Node::~Node() {
  // After a start that failed halfway, a port being in use, the servers still listen.
  if (clients_ && !std::exchange(draining_, true)) {
    drain_servers();
    loop_.run();
  }
  if (clients_) clients_->close_servers();
  raft_.stop_backup();
  if (clients_) clients_->stop_workers();
  raft_.stop();
  if (clients_) clients_->destroy_workers();
  raft_.close();
  if (clients_) clients_->join();
  node_.background.wait();  // its jobs post to the loops
  state_.close();
}

}  // namespace gatehouse::member
