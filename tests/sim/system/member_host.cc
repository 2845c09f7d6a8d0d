#include "tests/sim/system/member_host.h"

#include <optional>
#include <utility>

#include "common/sim/background_pool.h"
#include "common/sim/executor.h"
#include "etcd/errors.h"
#include "member/autopilot/autopilot.h"
#include "member/debug_pages.h"
#include "member/operations.h"
#include "member/options/version.h"
#include "member/peers/peers.h"
#include "member/settings.h"
#include "member/state_machine.h"
#include "member/worker.h"

namespace gatehouse::system_sim {
namespace {

constexpr uint64_t kStartVerdictMs = 1000;

// Stands in for wal::ThreadWriter: batches that arrive during a sync share the next one.
class TimedWriter final : public wal::LogWriter {
 public:
  TimedWriter(env::Executor& loop, wal::Log& log, wal::WriterCallbacks callbacks, uint64_t sync_ms)
      : writer_(log, disk_, std::move(callbacks)), sync_ms_(sync_ms), timer_(loop, [this] {
          disk_.run_until_idle();
          write_queued();
        }) {}

  bool append(wal::Batch batch, uint64_t sequence) override {
    queued_.emplace_back(std::move(batch), sequence);
    if (!timer_.armed()) write_queued();
    return false;
  }

  void set_sync_time(uint64_t ms) {
    sync_ms_ = ms;
    if (timer_.armed()) timer_.arm(ms);
  }

 private:
  void write_queued() {
    if (queued_.empty()) return;
    bool syncs = false;
    for (auto& [batch, sequence] : queued_) {
      syncs = syncs || batch.must_sync || !batch.snapshots.empty();
      static_cast<void>(writer_.append(std::move(batch), sequence));
    }
    queued_.clear();
    timer_.arm(syncs ? sync_ms_ : 0);
  }

  env::SimExecutor disk_;
  wal::InlineWriter writer_;
  uint64_t sync_ms_;
  std::vector<std::pair<wal::Batch, uint64_t>> queued_;
  env::Timer timer_;
};

}  // namespace

class MemberHost::Process final : private replica::Host {
 public:
  explicit Process(MemberHost& machine) : machine_(machine), options_(*machine.options_) {}
  ~Process();

  Status start(const std::optional<member::InitialMembers>& admitted);

 private:
  friend class MemberHost;

  Status start_replica();
  void start_worker();
  void open_client_port();

  // replica::Host
  void on_ready() override {
    ready_ = true;
    if (open_timer_.armed()) open_timer_.arm(0);
  }
  void on_restoring(bool under_way) override {
    if (!under_way && autopilot_) autopilot_->on_snapshot_installed();
  }
  void on_fatal(const Status& why) override {
    if (machine_.exit_status_.ok()) machine_.exit_status_ = why;
  }
  std::string lowest_version() override { return peers_->versions().lowest(); }
  void on_members_changed() override { peers_->follow_members(); }
  void on_leader_changed() override { peers_->on_leader_changed(); }
  uint64_t entropy() override { return machine_.kernel_.entropy().next(); }
  uint64_t unix_ms() override { return machine_.kernel_.unix_ms(); }

  MemberHost& machine_;
  const member::Options& options_;
  const log::Logger& logger_ = machine_.logger_;
  env::FileSystem& files_ = *machine_.disk_;
  bool ready_ = false;

  metrics::Registry registry_;
  member::Metrics metrics_{registry_};
  const member::ClusterMetrics cluster_metrics_{registry_};
  const replica::Metrics replica_metrics_{registry_};
  const lease::Metrics lease_metrics_{registry_};
  const mvcc::Metrics mvcc_metrics_{registry_};
  const watch::WatchMetrics watch_metrics_{registry_};
  const admin::Metrics admin_metrics_{registry_};
  const gateway::Metrics gateway_metrics_{registry_, "gatehouse_rest"};
  member::StateMachine state_{
      options_, files_, {metrics_, lease_metrics_, mvcc_metrics_, watch_metrics_}, logger_};

  loop::EventLoop loop_;  // of Raft
  loop::EventLoop worker_loop_;
  env::SimBackgroundPool background_;
  std::optional<TimedWriter> writer_;
  std::unique_ptr<replica::Replica> replica_;
  std::optional<member::Peers> peers_;
  std::optional<member::Operations> operations_;
  std::optional<autopilot::Journal> journal_;
  std::optional<autopilot::Autopilot> autopilot_;

  const transcode::Transcoder transcoder_;
  rpc::HealthService health_;
  debug::Pages pages_{member::debug_pages()};
  std::optional<member::Shared> shared_;
  std::optional<member::Worker> worker_;
  std::optional<httpio::HttpServer> server_;
  env::Timer open_timer_{loop_, [this] { open_client_port(); }};
};

Status MemberHost::Process::start(const std::optional<member::InitialMembers>& admitted) {
  GATEHOUSE_RETURN_IF_ERROR(state_.open(
      nullptr, [] {}, admitted));
  GATEHOUSE_RETURN_IF_ERROR(start_replica());
  start_worker();
  open_timer_.arm(kStartVerdictMs);
  if (options_.autopilot) {
    autopilot_.emplace(
        loop_,
        autopilot::Autopilot::Deps{options_, *replica_, state_.parts(), *this, *peers_, background_,
                                   background_, machine_.autopilot_disk(),
                                   journal_.emplace(registry_, true, logger_),
                                   operations_->guard_space(state_.alarms)},
        logger_);
  }
  replica_->start();
  return Status();
}

Status MemberHost::Process::start_replica() {
  operations_.emplace(loop_, *state_.cluster, options_.strict_reconfig_check,
                      static_cast<uint64_t>(options_.heartbeat_interval.count()));
  writer_.emplace(loop_, *state_.storage.log,
                  wal::WriterCallbacks{[this](uint64_t done) { replica_->on_durable(done); },
                                       [this](const Status& why) { on_fatal(why); }},
                  machine_.sync_ms_);
  const member::Peers::Deps deps{*state_.cluster,
                                 *state_.store,
                                 *state_.lessor,
                                 *state_.storage.backend,
                                 state_.alarms,
                                 background_,
                                 background_,
                                 files_,
                                 state_.storage.snap_directory,
                                 member::quota_bytes(options_)};
  peers_.emplace(loop_, options_, deps, nullptr, registry_, cluster_metrics_, logger_);
  replica::ReplicaOptions options = member::replica_options(options_);
  options.metrics = replica_metrics_;
  options.snapshots.own_thread = false;
  auto made = replica::Replica::create(loop_, files_, options, state_.storage, *writer_, *peers_,
                                       background_, state_.parts(), /*lanes=*/1, *this, logger_);
  if (!made.ok()) return made.status();
  replica_ = std::move(*made);
  peers_->set_replica(replica_.get());
  operations_->set_replica(replica_.get(), &*peers_);
  if (state_.storage.first_start) peers_->begin_with(state_.initial_members);
  peers_->follow_members();
  return peers_->listen(options_.listen_peer_urls, nullptr);
}

void MemberHost::Process::start_worker() {
  shared_.emplace(member::Shared{
      logger_, registry_, pages_, metrics_, replica_metrics_, admin_metrics_, gateway_metrics_,
      watch_metrics_, transcoder_, web::Cors::any(), health_, *replica_, state_.parts(),
      *operations_, background_, state_.storage.identity.cluster_id,
      state_.storage.identity.node_id, std::string(member::kEtcdVersion),
      [this](member::PeerStatuses::Done done) { peers_->ask_statuses(std::move(done)); }});
  worker_.emplace(worker_loop_, *shared_, member::worker_options(options_), 0);
  const auto make_handler = [this](env::Executor&) {
    return std::make_unique<FunctionHandler>([this](http::ServerStream& stream) {
      return worker_->start(stream, admin::Surface::kAll);
    });
  };
  server_.emplace(loop_, std::vector{&worker_loop_}, make_handler,
                  member::client_server_options(options_));
}

// As in the real program: once the cluster has accepted the member, or after a delay.
void MemberHost::Process::open_client_port() {
  if (!machine_.exit_status_.ok()) return;
  const Status listening = server_->listen({.port = kClientPort}).status();
  CHECK(listening.ok());
}

// The order is that of a real shutdown. kill() has cut off the disk and the connections by now.
MemberHost::Process::~Process() {
  const auto run = [this] { machine_.kernel_.run_host(machine_.host_); };
  open_timer_.cancel();
  autopilot_.reset();
  if (server_) {
    worker_->end_streams(etcd::errors::kStopped.status());
    server_->drain(0, [] {});
    run();
    worker_->stop(etcd::errors::kStopped.status());
    run();
  }
  if (peers_) {
    peers_->set_replica(nullptr);
    if (replica_) replica_->stop();
    peers_->stop([] {});
    run();
  }
  worker_.reset();
  run();
}

struct MemberHost::Joining {
  Joining(MemberHost& host, const autopilot::Setback& setback)
      : machine(host),
        joiner(loop, {*host.options_, host.autopilot_disk(), background}, setback, host.logger_,
               [this](Result<member::InitialMembers> initial) { result = std::move(initial); }) {}
  ~Joining() {  // NOLINT(bugprone-exception-escape): Result checks before std::get
    joiner.cancel();
    machine.kernel_.run_host(machine.host_);
  }

  MemberHost& machine;
  loop::EventLoop loop;
  env::SimBackgroundPool background;
  std::optional<Result<member::InitialMembers>> result;
  autopilot::Joiner joiner;
};

MemberHost::MemberHost(Kernel& kernel, HostId host)
    : kernel_(kernel), host_(host), logger_(kernel.logger_for(name())) {}

MemberHost::~MemberHost() { kernel_.sockets().reset_connections(host_); }

void MemberHost::start(Flags flags) {
  CHECK(!running());
  kernel_.note("member starts", host_);
  flags.insert(flags.end(), {"--name=" + name(), "--data-dir=/data",
                             "--listen-client-urls=" + url_of(host_, kClientPort),
                             "--advertise-client-urls=" + url_of(host_, kClientPort),
                             "--listen-peer-urls=" + url_of(host_, kPeerPort),
                             "--initial-advertise-peer-urls=" + url_of(host_, kPeerPort)});
  options_ = &parse_flags<member::Options>(member::parse_options, flags);
  launch({});
}

autopilot::Disk MemberHost::autopilot_disk() {
  const auto measure = [this](const std::string&) {
    const uint64_t used = running() ? backend().size_bytes() : 0;
    return autopilot::DiskSpace{kDiskBytes, capacity_bytes_ - std::min(capacity_bytes_, used)};
  };
  return {*disk_, measure, /*ballast_bytes=*/512};
}

void MemberHost::launch(const autopilot::Setback& setback) {
  if (!*autopilot::needs_joiner(*disk_, *options_, setback)) return open(std::nullopt);
  kernel_.boot(host_);
  joining_ = std::make_unique<Joining>(*this, setback);
}

void MemberHost::supervise() {
  if (joining() && joining_->result) {
    const Result<member::InitialMembers> initial = *joining_->result;
    joining_.reset();
    exit_status_ = initial.status();
    if (!initial.ok()) return;
    open(*initial);
  }
  const autopilot::Setback setback{exit_status_, running() ? id() : 0};
  if (options_ == nullptr || !setback.calls_for_rejoin(*options_)) return;
  kill();
  launch(setback);
}

void MemberHost::open(const std::optional<member::InitialMembers>& admitted) {
  kernel_.boot(host_);
  auto process = std::make_unique<Process>(*this);
  const Status status = process->start(admitted);
  if (status.ok()) {
    process_ = std::move(process);
  } else {
    exit_status_ = status;
  }
}

void MemberHost::kill() {
  if (running() || joining()) {
    kernel_.note("member is killed", host_);
    // The periodic commit is switched off; this one stands for the last before the crash.
    if (running() && kernel_.one_in(2)) static_cast<void>(backend().commit());
    const double survival = kernel_.entropy().unit();
    Disk image = disk_->crash(kernel_.entropy().next(), survival);
    kernel_.sockets().reset_connections(host_);
    process_.reset();
    joining_.reset();
    disk_ = std::move(image);
  }
  exit_status_ = Status();
}

void MemberHost::set_sync_time(uint64_t ms) {
  if (std::exchange(sync_ms_, ms) == ms) return;
  kernel_.note("sync time", host_, ms);
  if (running()) process_->writer_->set_sync_time(ms);
}

void MemberHost::replace_disk(Disk disk) {
  CHECK(!running());
  disk_ = std::move(disk);
}

uint64_t MemberHost::id() const { return process_->state_.storage.identity.node_id; }
std::shared_ptr<const membership::Members> MemberHost::members() const {
  return process_->state_.cluster->members();
}
bool MemberHost::has_alarm() const { return !process_->state_.alarms.list().empty(); }
bool MemberHost::ready() const { return process_->ready_; }
const replica::Progress& MemberHost::progress() const { return process_->replica_->progress(); }
const mvcc::Store& MemberHost::store() const { return *process_->state_.store; }
backend::Backend& MemberHost::backend() { return *process_->state_.storage.backend; }

}  // namespace gatehouse::system_sim
