#include "member/member.h"

#include <atomic>
#include <csignal>
#include <filesystem>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "common/base/client_memory.h"
#include "common/env/background_pool.h"
#include "common/env/disk_file_system.h"
#include "common/env/entropy.h"
#include "common/env/resource_limits.h"
#include "common/env/service.h"
#include "common/env/watchdog.h"
#include "common/httpio/connection_log.h"
#include "common/loop/loop_threads.h"
#include "common/loop/signals.h"
#include "common/metrics/limits.h"
#include "common/rpc/memory_budget.h"
#include "etcd/errors.h"
#include "member/autopilot/autopilot.h"
#include "member/autopilot/startup.h"
#include "member/backup/service.h"
#include "member/debug_pages.h"
#include "member/listeners.h"
#include "member/metrics.h"
#include "member/mvcc/metrics.h"
#include "member/operations.h"
#include "member/options/version.h"
#include "member/peers/corruption_check.h"
#include "member/peers/metrics.h"
#include "member/peers/peers.h"
#include "member/schema/meta.h"
#include "member/settings.h"
#include "member/state_machine.h"
#include "member/worker.h"

namespace gatehouse::member {

namespace {

// See Member::await_start().
constexpr std::chrono::seconds kStartVerdictWait{1};

// Requests of one surface on one loop.
class SurfaceHandler final : public http::RequestHandler {
 public:
  SurfaceHandler(Worker& worker, admin::Surface surface) : worker_(worker), surface_(surface) {}
  std::unique_ptr<http::StreamHandler> on_request(http::ServerStream& stream) override {
    return worker_.start(stream, surface_);
  }

 private:
  Worker& worker_;
  const admin::Surface surface_;
};

class Member final : private replica::Host, private CorruptionCheck::Host {
 public:
  Member(const Options& options, const log::Logger& logger)
      : options_(options),
        logger_(logger),
        connection_log_(logger) {}
  ~Member() { tear_down(); }

  // `setback` is how the previous run in this process ended, and is set to how this one did.
  Ended run(autopilot::Setback& setback);

 private:
  Status start(const autopilot::Setback& previous);
  Ended serve();
  void start_autopilot();
  loop::EventLoop& replica_loop() { return (*raft_thread_)[0]; }
  Status start_replica();
  void check_for_corruption();
  void start_workers();
  Status listen();
  void warn_of_readers(const std::string& directory) const;
  void tell_supervisor(const char* state) { log_untold(env::notify_supervisor(state)); }
  void log_untold(const Status& told);
  void serve_clients();
  // From any thread: the member cannot go on.
  void fail(const Status& why);
  void shut_down_for(const Status& why);
  // Any thread. The first call decides the result of await_start().
  void settle_start(const Status& verdict);
  void await_start();

  // replica::Host
  void on_ready() override {
    loop_.post([this] { serve_clients(); });
    settle_start(Status());
  }
  void on_fatal(const Status& why) override { fail(why); }
  std::string lowest_version() override { return peers_->versions().lowest(); }
  void on_leases_expired(size_t count) override { metrics_.leases_expired.add(count); }
  void on_members_changed() override { peers_->follow_members(); }
  void on_leader_changed() override;
  void on_entry_applied(const raft::Entry& entry) override {
    if (backup_) backup_->on_entry_applied(entry);
  }
  void on_restoring(bool under_way) override {
    cluster_metrics_.snapshot_applying.set(under_way);
    if (!under_way && autopilot_) autopilot_->on_snapshot_installed();
  }
  uint64_t entropy() override { return entropy_.next(); }
  uint64_t unix_ms() override;

  // CorruptionCheck::Host
  Result<mvcc::HashResult> hash_at(int64_t revision) override {
    return state_.store->hash_kv(revision);
  }
  std::vector<mvcc::HashResult> compactions() override { return state_.store->compaction_hashes(); }
  void read_revisions(Read then) override;
  void ask_peers(int64_t revision, PeerHashes::Done done) override {
    peers_->hashes().ask(revision, std::move(done));
  }
  bool is_leader() override { return replica_->progress().is_leader; }
  void raise_corrupt(uint64_t member) override { replica_->raise_corrupt(member); }
  void drain();
  void drain_servers();
  void tear_down();

  const Options& options_;
  const log::Logger logger_;
  env::DiskFileSystem files_;
  env::SystemEntropy entropy_;
  loop::EventLoop loop_;  // signals and listeners
  const client_memory::Bounds client_bounds_ =
      client_memory::bounds_for(env::available_memory_bytes(), options_.response_memory_bytes);
  rpc::MemoryBudget sort_budget_{client_bounds_.budget_bytes};
  metrics::Registry registry_;
  Metrics metrics_{registry_};
  const ClusterMetrics cluster_metrics_{registry_};
  const replica::Metrics replica_metrics_{registry_};
  const lease::Metrics lease_metrics_{registry_};
  const mvcc::Metrics mvcc_metrics_{registry_};
  const watch::WatchMetrics watch_metrics_{registry_};
  const admin::Metrics admin_metrics_{registry_};
  const gateway::Metrics gateway_metrics_{registry_, "gatehouse_rest"};
  const std::shared_ptr<usage::MemberUsage> usage_ = std::make_shared<usage::MemberUsage>();

  StateMachine state_{
      options_, files_, {metrics_, lease_metrics_, mvcc_metrics_, watch_metrics_}, logger_};
  TlsContexts tls_;

  std::unique_ptr<loop::LoopThreads> loops_;
  std::unique_ptr<loop::LoopThreads> raft_thread_;
  env::BackgroundThreads background_;
  // Separate, so that replication never queues behind the work of clients.
  env::BackgroundThreads replication_{"replication", env::BackgroundThreads::kMaxThreads,
                                      env::BackgroundThreads::Priority::kNormal};
  std::unique_ptr<Peers> peers_;
  std::unique_ptr<replica::Replica> replica_;
  std::atomic<replica::Replica*> replica_seen_{nullptr};  // for threads that outlive a start
  std::unique_ptr<wal::LogWriter> log_writer_;
  std::unique_ptr<backup::Service> backup_;  // null without --backup-to
  std::unique_ptr<Operations> operations_;
  std::unique_ptr<CorruptionCheck> corruption_check_;
  autopilot::Journal journal_{registry_, options_.autopilot, logger_};
  std::optional<autopilot::Autopilot> autopilot_;
  autopilot::Setback setback_;

  std::optional<transcode::Transcoder> transcoder_;
  std::optional<web::Cors> cors_;
  rpc::HealthService health_;
  std::optional<Shared> shared_;
  debug::Pages pages_{debug_pages()};
  std::unique_ptr<ReplicaPages> replica_pages_;
  std::vector<std::unique_ptr<Worker>> workers_;
  httpio::ConnectionLog connection_log_;
  std::vector<std::unique_ptr<httpio::HttpServer>> servers_;

  std::once_flag start_settled_;
  std::promise<Status> start_verdict_;
  Ended ended_;
  bool draining_ = false;
  size_t servers_left_ = 0;
};

void Member::on_leader_changed() {
  metrics_.leader_changes.add();
  peers_->on_leader_changed();
}

uint64_t Member::unix_ms() {
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(
                                   std::chrono::system_clock::now().time_since_epoch())
                                   .count());
}

void Member::read_revisions(Read then) {
  replica_->read_index([this, then = std::move(then)](const Status& status) {
    const auto view = state_.store->view();
    then(status, view->revision(), view->compacted());
  });
}

Status Member::start_replica() {
  // Raft has a loop without clients, so that no request can delay a heartbeat.
  raft_thread_ = std::make_unique<loop::LoopThreads>("raft", 1);
  loops_ = std::make_unique<loop::LoopThreads>(
      "member", options_.threads > 0 ? options_.threads : env::available_cpus());
  loop::EventLoop& loop = replica_loop();
  operations_ =
      std::make_unique<Operations>(loop, *state_.cluster, options_.strict_reconfig_check,
                                   static_cast<uint64_t>(options_.heartbeat_interval.count()));
  const size_t lanes = loops_->size();
  wal::WriterCallbacks callbacks;
  callbacks.on_durable = [this](uint64_t sequence) {
    if (replica::Replica* replica = replica_seen_.load()) replica->on_durable(sequence);
  };
  callbacks.on_failed = [this](const Status& why) {
    fail(why.with_context("the write-ahead log"));
  };
  log_writer_ = std::make_unique<wal::ThreadWriter>(
      std::move(state_.storage.log), std::move(callbacks),
      [&backend = *state_.storage.backend] { return backend.uses_disk(); });
  Status status;
  raft_thread_->run_on(0, [&] {
    const Peers::Deps deps{*state_.cluster,
                           *state_.store,
                           *state_.lessor,
                           *state_.storage.backend,
                           state_.alarms,
                           background_,
                           replication_,
                           files_,
                           state_.storage.snap_directory,
                           quota_bytes(options_)};
    peers_ = std::make_unique<Peers>(loop, options_, deps, tls_.dialing.get(), registry_,
                                     cluster_metrics_, logger_);
    replica::ReplicaOptions options = replica_options(options_);
    options.metrics = replica_metrics_;
    auto made = replica::Replica::create(loop, files_, options, state_.storage, *log_writer_,
                                         *peers_, replication_, state_.parts(), lanes,
                                         static_cast<replica::Host&>(*this), logger_);
    if (!made.ok()) {
      status = made.status();
      return;
    }
    replica_ = std::move(*made);
    peers_->share_traffic(usage_->meter);
    peers_->set_replica(replica_.get());
    operations_->set_replica(replica_.get(), peers_.get());
    replica_seen_ = replica_.get();
    if (state_.storage.first_start) peers_->begin_with(state_.initial_members);
    peers_->follow_members();
    status = peers_->listen(options_.listen_peer_urls, tls_.peer.get());
  });
  return status;
}

void Member::check_for_corruption() {
  CorruptionCheck::Options options;
  options.self = state_.storage.identity.node_id;
  options.interval_ms = static_cast<uint64_t>(options_.corrupt_check_interval.count());
  if (options_.gates.compact_hash_check) {
    options.compact_interval_ms =
        static_cast<uint64_t>(options_.compact_hash_check_interval.count());
  }
  corruption_check_ = std::make_unique<CorruptionCheck>(
      replica_loop(), background_, options, static_cast<CorruptionCheck::Host&>(*this), logger_);
}

void Member::start_autopilot() {
  autopilot_.emplace(replica_loop(),
                     autopilot::Autopilot::Deps{options_, *replica_, state_.parts(), *this, *peers_,
                                                background_, replication_, autopilot::Disk{files_},
                                                journal_, operations_->guard_space(state_.alarms)},
                     logger_);
}

void Member::start_workers() {
  const size_t count = loops_->size();
  WorkerOptions options = worker_options(options_);
  options.gateway.background = &background_;
  client_memory::configure(client_bounds_);
  options.limits.sort_budget = &sort_budget_;
  options.callers.web_tokens = state_.web_tokens.get();
  transcoder_.emplace(options.gateway.max_body_bytes);
  options.usage = usage_;
  usage_->collect = [this](std::string request, usage::ClusterTraffic::Done done) {
    replica_loop().post([this, request = std::move(request), done = std::move(done)]() mutable {
      peers_->collect_traffic(request, std::move(done));
    });
  };
  cors_.emplace(options.access.origins);
  shared_.emplace(Shared{logger_, registry_, pages_, metrics_, replica_metrics_, admin_metrics_,
                         gateway_metrics_, watch_metrics_, *transcoder_, *cors_, health_, *replica_,
                         state_.parts(), *operations_, background_,
                         state_.storage.identity.cluster_id, state_.storage.identity.node_id,
                         std::string(kEtcdVersion), [this](PeerStatuses::Done done) {
                           replica_loop().post([this, done = std::move(done)]() mutable {
                             peers_->ask_statuses(std::move(done));
                           });
                         }});
  shared_->autopilot_json = [this] { return journal_.json(); };
  workers_.resize(count);
  for (size_t i = 0; i < count; ++i) {
    loops_->run_on(
        i, [&] { workers_[i] = std::make_unique<Worker>((*loops_)[i], *shared_, options, i); });
  }
}

// A directory that was there before keeps the permissions that it has.
void Member::warn_of_readers(const std::string& directory) const {
  using std::filesystem::perms;
  std::error_code error;
  const perms found = std::filesystem::status(directory, error).permissions();
  if (error || (found & (perms::group_all | perms::others_all)) == perms::none) return;
  LOG_WARN(logger_, "others on this host may read the data directory: chmod 0700",
           {"path", directory});
}

Status Member::listen() {
  const auto server_for = [this](admin::Surface surface) -> httpio::HttpServer& {
    const auto factory = [this, surface](env::Executor& executor)
        -> std::unique_ptr<http::RequestHandler> {
      size_t i = 0;
      while (&(*loops_)[i] != &executor) ++i;
      return std::make_unique<SurfaceHandler>(*workers_[i], surface);
    };
    httpio::HttpServerOptions server = client_server_options(options_);
    server.pages = &pages_;
    server.page = kConnectionsPage;
    servers_.push_back(std::make_unique<httpio::HttpServer>(loop_, loops_->loops(), factory, server,
                                                            &connection_log_));
    return *servers_.back();
  };
  const bool split = !options_.listen_client_http_urls.empty();
  const auto serve_at = [&](const std::vector<Url>& urls, admin::Surface surface) {
    return listen_at(server_for(surface), urls, tls_.client.get());
  };
  GATEHOUSE_RETURN_IF_ERROR(serve_at(options_.listen_client_urls,
                                     split ? admin::Surface::kGrpcOnly : admin::Surface::kAll));
  if (split) {
    GATEHOUSE_RETURN_IF_ERROR(
        serve_at(options_.listen_client_http_urls, admin::Surface::kHttpOnly));
  }
  if (options_.listen_metrics_urls.empty()) return Status();
  return serve_at(options_.listen_metrics_urls, admin::Surface::kMetrics);
}

Ended Member::run(autopilot::Setback& setback) {
  const Status started = start(std::exchange(setback, {}));
  if (started.ok()) {
    Ended ended = serve();
    setback = setback_;
    return ended;
  }
  if (started.code() == StatusCode::kDataLoss) setback.status = started;
  // Neither a signal nor a confirmed removal is an error.
  if (ended_.signal != 0 || started.code() == StatusCode::kAborted) return ended_;
  return {started, 0};
}

Status Member::start(const autopilot::Setback& previous) {
  if (options_.memory_mlock) GATEHOUSE_RETURN_IF_ERROR(env::lock_memory());
  auto audit = usage::AuditLog::open(options_.audit, registry_, logger_);
  if (!audit.ok()) return audit.status();
  usage_->audit = *std::move(audit);
  // Rotation needs no signal, but logrotate scripts customarily send this one.
  if (usage_->audit) std::signal(SIGHUP, SIG_IGN);
  GATEHOUSE_RETURN_IF_ERROR(tls_.load(options_, logger_));

  auto backup = backup::Service::create(options_.backup, registry_, logger_);
  if (!backup.ok()) return backup.status();
  backup_ = std::move(*backup);

  warn_of_readers(options_.data_dir);
  const auto admitted = autopilot::prepare_start(
      files_, options_, tls_.peer.get(), tls_.dialing.get(), previous, logger_, ended_.signal);
  GATEHOUSE_RETURN_IF_ERROR(admitted.status());
  const auto wake_writer = [this] {
    if (replica::Replica* replica = replica_seen_.load()) replica->wake_writer();
  };
  GATEHOUSE_RETURN_IF_ERROR(state_.open(tls_.dialing.get(), wake_writer, *admitted));
  GATEHOUSE_RETURN_IF_ERROR(start_replica());
  registry_.add_process_metrics();
  metrics::add_limits(registry_);
  autopilot::add_disk_metrics(registry_, options_);
  rpc::add_budget_metrics(registry_, &sort_budget_);
  tls_.add_metrics(registry_);
  metrics::add_dropped_log_lines(registry_, [this] { return logger_.dropped_lines(); });
  add_server_metrics(registry_, *replica_, state_.parts(),
                     {state_.storage.identity.node_id, std::string(kEtcdVersion),
                      quota_bytes(options_), options_.gates});
  start_workers();
  GATEHOUSE_RETURN_IF_ERROR(listen());
  LOG_INFO(logger_, "now serving peer/client/metrics",
           {"local-member-id", schema::id_text(state_.storage.identity.node_id)},
           {"initial-advertise-peer-urls", url_texts(options_.initial_advertise_peer_urls)},
           {"listen-peer-urls", url_texts(options_.listen_peer_urls)},
           {"advertise-client-urls", url_texts(options_.advertise_client_urls)},
           {"listen-client-urls", url_texts(options_.listen_client_urls)},
           {"listen-metrics-urls", url_texts(options_.listen_metrics_urls)});
  raft_thread_->run_on(0, [this] {
    if (backup_) {
      const int64_t minimum_ttl =
          lease::minimum_ttl(static_cast<uint64_t>(options_.election_ticks()),
                             static_cast<uint64_t>(options_.heartbeat_interval.count()));
      backup_->start(
          {replica_loop(), *replica_, state_.parts(), quota_bytes(options_), minimum_ttl});
    }
    if (options_.autopilot) start_autopilot();
    replica_->start();
    check_for_corruption();
    replica_pages_ =
        std::make_unique<ReplicaPages>(pages_, replica_loop(), *replica_, *peers_);
  });
  return Status();
}

void Member::log_untold(const Status& told) {
  if (!told.ok())
    LOG_WARN(logger_, "failed to notify the service manager", {"error", told.message()});
}

void Member::serve_clients() {
  if (draining_) return;
  LOG_INFO(logger_, "published local member to cluster through raft",
           {"local-member-id", schema::id_text(state_.storage.identity.node_id)},
           {"cluster-id", schema::id_text(state_.storage.identity.cluster_id)});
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
  tell_supervisor("READY=1");
}

Ended Member::serve() {
  loop::SignalWatcher signals(loop_, {SIGTERM, SIGINT, SIGUSR1}, [this](int signal) {
    if (signal == SIGUSR1) return log::toggle_debug(logger_, options_.log.level);
    LOG_INFO(logger_, "received signal; shutting down",
             {"signal", signal == SIGTERM ? "terminated" : "interrupt"});
    if (ended_.signal == 0) ended_.signal = signal;
    drain();
  });
  std::vector<loop::EventLoop*> loops = loops_->loops();
  loops.push_back(&replica_loop());
  const env::Watchdog watchdog(loop_, {loops.begin(), loops.end()},
                               [this](const Status& told) { log_untold(told); });
  await_start();
  loop_.run();
  return ended_;
}

void Member::settle_start(const Status& verdict) {
  std::call_once(start_settled_, [&] { start_verdict_.set_value(verdict); });
}

// Clients wait in the listen backlog until the cluster has accepted this member, so that a stale or
// removed one answers nobody. Without a quorum, probes and serializable reads begin after a delay.
void Member::await_start() {
  std::future<Status> verdict = start_verdict_.get_future();
  if (verdict.wait_for(kStartVerdictWait) != std::future_status::ready) return;
  if (const Status status = verdict.get(); !status.ok()) shut_down_for(status);
}

void Member::fail(const Status& why) {
  loop_.post([this, why] { shut_down_for(why); });
  settle_start(why);
}

void Member::shut_down_for(const Status& why) {
  if (draining_) return;
  setback_ = {why, state_.storage.identity.node_id};
  if (why.code() == StatusCode::kAborted) {
    // As etcd, which ends without an error then: nobody is to start it again.
    LOG_WARN(logger_, "server error", {"error", why.message()});
    LOG_WARN(logger_, "data-dir used by this member must be removed",
             {"data-dir", options_.data_dir});
  } else {
    if (ended_.status.ok()) ended_.status = why;
    if (!setback_.calls_for_rejoin(options_)) {
      LOG_ERROR(logger_, "the member has to end", {"error", why.message()});
    }
  }
  drain();
}

void Member::drain() {
  if (std::exchange(draining_, true)) return;
  if (!setback_.calls_for_rejoin(options_)) tell_supervisor("STOPPING=1");
  health_.shut_down();
  // Leadership first, and the clients' calls go on meanwhile. A member that cannot write hands over
  // nothing: the others find out by themselves.
  if (!ended_.status.ok()) return drain_servers();
  operations_->hand_over([this] { loop_.post([this] { drain_servers(); }); });
}

void Member::drain_servers() {
  const Status stopped = etcd::errors::kStopped.status();
  for (size_t i = 0; i < workers_.size(); ++i) {
    (*loops_)[i].post([worker = workers_[i].get(), stopped] { worker->end_streams(stopped); });
  }
  servers_left_ = servers_.size();
  // With a disk that failed nothing under way will be answered.
  const uint64_t deadline_ms = ended_.status.ok() ? request_timeout_ms(options_) : 0;
  for (const auto& server : servers_) {
    server->drain(deadline_ms, [this] {
      if (--servers_left_ == 0) loop_.stop();
    });
  }
}

void Member::tear_down() {
  // After a start that failed halfway, a port being in use, they still listen.
  if (!servers_.empty() && !std::exchange(draining_, true)) {
    drain_servers();
    loop_.run();
  }
  servers_.clear();
  if (backup_) backup_->stop();
  for (size_t i = 0; i < workers_.size(); ++i) {
    if (workers_[i]) loops_->run_on(i, [&] { workers_[i]->stop(etcd::errors::kStopped.status()); });
  }
  replica_seen_ = nullptr;
  if (loops_ && peers_) {
    loop::EventLoop& loop = replica_loop();
    std::promise<void> stopped;
    loop.post([&] {
      replica_pages_.reset();
      corruption_check_.reset();
      autopilot_.reset();
      peers_->set_replica(nullptr);
      if (replica_) replica_->stop();
      peers_->stop([&] { stopped.set_value(); });
    });
    stopped.get_future().wait();
  }
  background_.wait();
  replication_.wait();  // a snapshot that is being put in place is, before the state machine goes
  log_writer_.reset();  // writes what waits
  for (size_t i = 0; i < workers_.size(); ++i) {
    if (workers_[i]) loops_->run_on(i, [&] { workers_[i].reset(); });
  }
  operations_.reset();
  if (loops_) {
    raft_thread_->run_on(0, [&] {
      peers_.reset();
      replica_.reset();
    });
  }
  if (loops_) loops_->join();
  if (raft_thread_) raft_thread_->join();
  state_.close();
}

}  // namespace

Ended run(const Options& options, const log::Logger& logger) {
  for (autopilot::Setback setback;;) {
    Ended ended = Member(options, logger).run(setback);
    if (ended.signal != 0 || !setback.calls_for_rejoin(options)) return ended;
  }
}

}  // namespace gatehouse::member
