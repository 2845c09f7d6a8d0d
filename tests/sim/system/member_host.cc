#include "tests/sim/system/member_host.h"

#include <utility>

#include "member/node.h"
#include "tests/common/sim/executor.h"

namespace gatehouse::system_sim {
namespace {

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

class MemberHost::Process final : private member::Environment {
 public:
  explicit Process(MemberHost& machine) : machine_(machine), disk_(machine.disk_) {}

  void run(const member::Options& options) {
    exit_status_ = member::run_nodes(options, *this, machine_.logger_);
    if (exit_status_.ok() && !stop_requested_) {
      exit_status_ = Status(StatusCode::kAborted, "it was removed from the cluster");
    }
    exited_ = true;
  }

  // Takes the shortest way out. Only for a process that nobody can observe any more.
  void abort() {
    stop_requested_ = true;
    if (node_ != nullptr) node_->fail(unavailable("killed"));
    if (cancel_joiner_ != nullptr) cancel_joiner_->arm(0);
  }

 private:
  friend class MemberHost;

  autopilot::Disk disk() override {
    const auto measure = [this](const std::string&) {
      const uint64_t used = node_ != nullptr ? node_->state().storage.backend->size_bytes() : 0;
      const uint64_t capacity = machine_.capacity_bytes_;
      return autopilot::DiskSpace{kDiskBytes, capacity - std::min(capacity, used)};
    };
    const auto identify = [birth_ns = machine_.birth_ns_](const std::string&) {
      return Result<autopilot::FileIdentity>(autopilot::FileIdentity{.birth_ns = birth_ns});
    };
    return {*disk_, measure, /*ballast_bytes=*/512, identify};
  }

  env::Entropy& entropy() override { return machine_.kernel_.entropy(); }

  std::unique_ptr<wal::LogWriter> make_log_writer(replica::Storage& storage, env::Executor& loop,
                                                  wal::WriterCallbacks callbacks) override {
    auto writer =
        std::make_unique<TimedWriter>(loop, *storage.log, std::move(callbacks), machine_.sync_ms_);
    writer_ = writer.get();
    return writer;
  }

  Result<std::unique_ptr<backup::Target>> open_backup_target(
      const backup::TargetOptions&) override {
    return machine_.bucket_.connect();
  }

  void add_process_metrics(metrics::Registry&) override {}

  void run_joiner(loop::EventLoop& loop, const std::function<void()>& cancel) override {
    env::Timer timer(loop, [&cancel] { cancel(); });
    cancel_joiner_ = &timer;
    if (stop_requested_) abort();
    loop.run();
    cancel_joiner_ = nullptr;
  }

  void run_node(member::Node& node) override {
    node_ = &node;
    ready_ = false;
    if (stop_requested_) abort();
    node.serve();
    node_ = nullptr;
  }

  bool stop_requested() const override { return stop_requested_; }
  void on_ready() override { ready_ = true; }
  void on_stopping() override { ready_ = false; }

  MemberHost& machine_;
  const std::shared_ptr<env::SimFileSystem> disk_;
  member::Node* node_ = nullptr;
  TimedWriter* writer_ = nullptr;  // valid while node_ is set
  env::Timer* cancel_joiner_ = nullptr;
  bool ready_ = false;
  bool stop_requested_ = false;
  bool exited_ = false;
  Status exit_status_;
};

MemberHost::MemberHost(Kernel& kernel, HostId host, Bucket& bucket)
    : kernel_(kernel), host_(host), logger_(kernel.logger_for(name())), bucket_(bucket) {}

void MemberHost::start(const Flags& flags) {
  CHECK(!alive());
  kernel_.note("member starts", host_);
  Flags all = {"--name=" + name(),
               "--data-dir=/data",
               "--threads=1",
               "--listen-client-urls=" + url_of(host_, kClientPort),
               "--advertise-client-urls=" + url_of(host_, kClientPort),
               "--listen-peer-urls=" + url_of(host_, kPeerPort),
               "--initial-advertise-peer-urls=" + url_of(host_, kPeerPort)};
  all.insert(all.end(), flags.begin(), flags.end());
  const auto& options = parse_flags<member::Options>(member::parse_options, all);
  process_ = std::make_shared<Process>(*this);
  kernel_.scheduler().launch(host_, [process = process_, &options] { process->run(options); });
  kernel_.run_for(0);
}

void MemberHost::kill() {
  if (process_ == nullptr) return;
  kernel_.note("member is killed", host_);
  const double survival = keeps_unsynced_ ? 1 : kernel_.entropy().unit();
  disk_ = disk_->crash(kernel_.entropy().next(), survival);
  kernel_.kill(host_);
  std::exchange(process_, nullptr)->abort();
}

void MemberHost::terminate() {
  kernel_.note("member is terminated", host_);
  member::Node& serving = node();
  process_->stop_requested_ = true;
  serving.main_loop().post([&serving] { serving.stop(); });
}

bool MemberHost::alive() const { return process_ != nullptr && !process_->exited_; }
bool MemberHost::running() const { return alive() && process_->node_ != nullptr; }
bool MemberHost::joining() const { return alive() && process_->cancel_joiner_ != nullptr; }
Status MemberHost::exit_status() const { return process_ ? process_->exit_status_ : Status(); }

void MemberHost::set_sync_time(uint64_t ms) {
  if (std::exchange(sync_ms_, ms) == ms) return;
  kernel_.note("sync time", host_, ms);
  if (running()) process_->writer_->set_sync_time(ms);
}

void MemberHost::replace_disk(Disk disk) {
  CHECK(!alive());
  disk_ = std::move(disk);
}

member::Node& MemberHost::node() const {
  CHECK(running());
  return *process_->node_;
}

uint64_t MemberHost::id() const { return node().state().storage.identity.node_id; }
uint64_t MemberHost::cluster_id() const { return node().state().storage.identity.cluster_id; }
std::shared_ptr<const membership::Members> MemberHost::members() const {
  return node().state().cluster->members();
}
std::vector<alarm::Alarm> MemberHost::alarms() const { return node().state().alarms.list(); }
uint64_t MemberHost::history_id() const { return node().state().cluster->history().id; }
bool MemberHost::ready() const { return running() && process_->ready_; }
const replica::Progress& MemberHost::progress() const { return node().progress(); }
const mvcc::Store& MemberHost::store() const { return *node().state().store; }
backend::Backend& MemberHost::backend() { return *node().state().storage.backend; }

bool MemberHost::has_condition(std::string_view cause) const {
  return running() &&
         node().registry().serialize().find("gatehouse_member_condition{cause=\"" +
                                            std::string(cause) + "\"} 1") != std::string::npos;
}

double MemberHost::metric(const std::string& series) const {
  const std::string text = node().registry().serialize();
  const size_t at = text.find('\n' + series + ' ');
  CHECK_MSG(at != std::string::npos, series);
  return std::stod(text.substr(at + series.size() + 2));
}

}  // namespace gatehouse::system_sim
