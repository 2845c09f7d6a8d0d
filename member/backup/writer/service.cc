#include "member/backup/writer/service.h"

#include <sys/resource.h>
#include <unistd.h>

#include <future>
#include <optional>

#include "common/base/thread_name.h"
#include "common/env/entropy.h"
#include "member/backup/clock.h"
#include "member/backup/state_hash.h"
#include "member/backup/waiter.h"
#include "member/backup/writer/log_shipper.h"
#include "member/backup/writer/maintainer.h"
#include "member/backup/writer/metrics.h"
#include "member/backup/writer/snapshot_uploader.h"
#include "member/replica/replica.h"

namespace gatehouse::backup {
namespace {

constexpr std::chrono::seconds kFlushTimeout{2};
constexpr uint64_t kRetryPauseMs = 250;
constexpr uint64_t kUploaderStepMs = 100;
constexpr uint64_t kWarningIntervalMs = 30'000;
// Each record of the backup's progress is a sync on the WAL's disk.
constexpr uint64_t kRememberIntervalMs = 10'000;
constexpr uint64_t kConfirmIntervalMs = kTimePrecisionMs / 4;
constexpr int kUploaderNice = 10;

void become_background_thread(const char* name) {
  name_this_thread(name);
  setpriority(PRIO_PROCESS, gettid(), getpriority(PRIO_PROCESS, 0) + kUploaderNice);
}

class ThreadedService final : public Service, private Source {
 public:
  ThreadedService(Options options, std::unique_ptr<Target> target, ServiceMetrics metrics,
                  log::Logger logger)
      : options_(std::move(options)),
        target_(std::move(target)),
        metrics_(std::move(metrics)),
        logger_(std::move(logger)) {}

  void start(const Deps& deps) override {
    deps_.emplace(deps);
    started_ms_ = now_ms();
    // The last request before a restart lets the member continue its generation.
    const raft::Log& log = deps.replica.pump().core().log();
    uint64_t index = log.applied();
    while (index >= log.first_index() && !is_request(log.at(index))) --index;
    for (; index >= log.first_index() && index <= log.applied(); ++index) {
      on_entry_applied(log.at(index));
    }
    shipper_ = std::async(std::launch::async, [this] { run_shipper(); });
    uploader_ = std::async(std::launch::async, [this] { run_uploader(); });
    maintainer_ = std::async(std::launch::async, [this] { run_maintainer(); });
    confirmer_ = std::async(std::launch::async, [this] { run_confirmer(); });
  }

  void on_entry_applied(const raft::Entry& entry) override {
    if (!deps_) return;
    const uint64_t time_ms = now_ms();
    const uint64_t earliest_ms = confirmed_ms(time_ms);
    buffer_.append(entry, deps_->state.store.read().revision(), time_ms,
                   earliest_ms + kTimePrecisionMs < time_ms ? earliest_ms : 0);
    if (deps_->state.alarms.any(alarm::kCorrupt)) corrupt_index_ = entry.index;
  }

  void stop() override {
    if (!deps_) return;
    waiter_.cancel();
    if (shipper_.wait_for(kFlushTimeout) != std::future_status::ready) {
      LOG_WARN(logger_, "backup target is not responding; stopping without a final write",
               {"target", options_.target.location});
    }
    target_->cancel();
    shipper_.get();
    uploader_.get();
    maintainer_.get();
    confirmer_.get();
  }

 private:
  // Entries carry no time, and a member that is paused or cut off does not know that it is behind.
  // Only a linearizable read proves that the entries applied after it were committed after it
  // began.
  void run_confirmer() {
    name_this_thread("backup-time");
    const replica::Progress& progress = deps_->replica.progress();
    while (waiter_.sleep(kConfirmIntervalMs)) {
      const uint64_t asked_ms = now_ms();
      if (progress.leader == 0 || !progress.published) continue;
      if (progress.leads_alone || catch_up().ok()) confirmed_ms_ = asked_ms;
    }
  }

  // The member has applied every write that was acknowledged before the returned time.
  uint64_t confirmed_ms(uint64_t time_ms) const {
    const replica::Progress& progress = deps_->replica.progress();
    if (!progress.published) return kDistantPastMs;
    if (progress.leads_alone) return time_ms;
    const uint64_t read_ms = confirmed_ms_;
    return read_ms != 0 ? read_ms : started_ms_;
  }

  void run_shipper() {
    name_this_thread("backup-log");
    LogShipper shipper(*this, buffer_, *target_, logger_, options_);
    uint64_t warned_ms = 0;
    Remembered remembered;
    for (uint64_t pause_ms = 0; waiter_.sleep(pause_ms);) {
      const Status status = shipper.step();
      report(remember(shipper.state(), remembered), warned_ms);
      report(status, warned_ms);
      pause_ms = !status.ok() ? kRetryPauseMs : shipper.has_backlog() ? 0 : LogShipper::kStepMs;
      publish(shipper.state(), status);
    }
    warned_ms = 0;
    report(shipper.flush(), warned_ms);
    remembered.due_ms = 0;
    report(remember(shipper.state(), remembered), warned_ms);
  }

  struct Remembered {
    std::string generation;
    uint64_t index = 0;
    uint64_t due_ms = 0;  // of the next record for this generation
  };

  Status remember(const ShipperState& state, Remembered& last) {
    const bool advanced = state.shipped.index > last.index && steady_ms() >= last.due_ms;
    if (state.generation.empty() || (state.generation == last.generation && !advanced)) return {};
    GATEHOUSE_RETURN_IF_ERROR(
        target_->remember(state.generation, deps_->state.cluster.id(), state.shipped.index));
    last = {state.generation, state.shipped.index, steady_ms() + kRememberIntervalMs};
    return {};
  }

  void publish(const ShipperState& state, const Status& status) {
    const MutexLock lock(mutex_);
    if (failing_ && state.shipped.index > state_.shipped.index) {
      LOG_INFO(logger_, "backup resumed", {"revision", state.shipped.revision});
      failing_ = false;
    }
    failing_ |= !status.ok();
    state_ = state;
    metrics_.writer.set(state.writer ? 1 : 0);
    if (status.code() == StatusCode::kNotFound) {
      report_damage({}, now_ms());
    } else if (state.complete_ms > 0 && state.generation == checked_generation_) {
      // Segments since the last check count only while the chain that they extend is known to be
      // intact.
      if (verdict_.state == Verdict::State::kPassed &&
          steady_ms() - verdict_ms_ < Maintainer::kVerdictLifetimeMs) {
        report_restorable(state.shipped.revision, state.complete_ms);
      } else {
        report_restorable(verdict_.passed.revision, verdict_.passed.time_ms);
      }
    }
  }

  void report_restorable(int64_t revision, uint64_t time_ms) const {
    *metrics_.restorable_ms = time_ms;
    metrics_.revision.set(static_cast<double>(revision));
  }

  void report_damage(const Point& passed, uint64_t found_ms) const {
    report_restorable(passed.revision, passed.time_ms);
    metrics_.damage_time.set(static_cast<double>(found_ms) / 1000);
  }

  void run_uploader() {
    become_background_thread("backup-snapshot");
    SnapshotUploader uploader(options_,
                              {*this, buffer_, *target_, deps_->state.backend, ages_,
                               deps_->quota_bytes, static_cast<uint64_t>(deps_->minimum_lease_ttl)},
                              logger_);
    uint64_t warned_ms = 0;
    while (waiter_.sleep(kUploaderStepMs)) {
      MutexLock lock(mutex_);
      const ShipperState state = state_;
      const Verdict verdict = checked_generation_ == state.generation ? verdict_ : Verdict();
      lock.unlock();
      report(uploader.upload_if_due(state, verdict), warned_ms);
      metrics_.snapshot_time.set(static_cast<double>(uploader.latest().time_ms) / 1000);
      metrics_.snapshot_failures.set(static_cast<double>(uploader.failures()));
      lock.lock();
      snapshot_generation_ = state.generation;
      snapshot_index_ = uploader.latest().index;
    }
  }

  void run_maintainer() {
    become_background_thread("backup-check");
    Maintainer maintainer(options_, *this, *target_, ages_, logger_);
    uint64_t warned_ms = 0;
    while (waiter_.sleep(kUploaderStepMs)) {
      MutexLock lock(mutex_);
      const ShipperState state = state_;
      const uint64_t snapshot = snapshot_generation_ == state.generation ? snapshot_index_ : 0;
      // On a full target, no member can become the writer until one of them makes room.
      const bool in_charge = state.writer || failing_;
      lock.unlock();
      report(maintainer.check_if_due(state, snapshot), warned_ms);
      publish(maintainer);
      report(maintainer.tidy_if_due(in_charge), warned_ms);
    }
  }

  void publish(const Maintainer& maintainer) {
    metrics_.other_writers.set(static_cast<double>(maintainer.other_writers()));
    metrics_.verified_revision.set(static_cast<double>(maintainer.verdict().passed.revision));
    // Until a new generation is checked, the metrics describe the end of the previous one.
    if (maintainer.verdict() == Verdict()) return;
    const MutexLock lock(mutex_);
    checked_generation_ = maintainer.generation();
    verdict_ = maintainer.verdict();
    verdict_ms_ = maintainer.verdict_ms();
    if (verdict_.state == Verdict::State::kDamaged)
      report_damage(verdict_.passed, verdict_.time_ms);
  }

  void report(const Status& status, uint64_t& warned_ms) const {
    if (status.ok() || status.code() == StatusCode::kCanceled) return;
    metrics_.failures.add();
    if (distance_ms(now_ms(), warned_ms) < kWarningIntervalMs) return;
    warned_ms = now_ms();
    LOG_WARN(logger_, "backup failed", {"target", options_.target.location},
             {"error", status.message()});
  }

  // Source
  MemberState member() const override {
    const membership::Cluster& cluster = deps_->state.cluster;
    const replica::Progress& progress = deps_->replica.progress();
    const auto members = cluster.members();
    const auto self = members->by_id.lower_bound(cluster.local_id());
    std::vector<uint64_t> ids;
    ids.reserve(members->by_id.size());
    for (const auto& each : members->by_id) ids.push_back(each.first);
    const uint64_t confirmed = confirmed_ms(now_ms());  // before the applied index is read
    return {.cluster_id = cluster.id(),
            .member_id = cluster.local_id(),
            .rank = static_cast<size_t>(std::distance(members->by_id.begin(), self)),
            .alone = members->by_id.size() == 1,
            .current = progress.leader != 0 && !progress.lagging,
            .corrupt = deps_->state.alarms.any(alarm::kCorrupt),
            .damaged = deps_->replica.damage().found,
            .applied_index = progress.applied,
            .corrupt_index = corrupt_index_,
            .member_ids = std::move(ids),
            .history = cluster.history(),
            .description = deps_->description,
            .confirmed_ms = confirmed};
  }

  uint64_t configured_id() const override {
    return deps_->configured_id(*deps_->state.cluster.members());
  }

  uint64_t now_ms() const override { return wall_clock_ms(); }
  uint64_t steady_ms() const override {
    return static_cast<uint64_t>(std::chrono::steady_clock::now().time_since_epoch() /
                                 std::chrono::milliseconds(1));
  }
  void pause(uint64_t duration_ms) override { waiter_.sleep(duration_ms); }
  uint64_t random() override { return env::SystemEntropy().next(); }

  Status catch_up() override {
    return ask_cluster([](replica::Lane& lane, const auto& done) { lane.read_index(done); });
  }

  Status commit_marker() override {
    return ask_cluster([](replica::Lane& lane, const auto& done) {
      apply::Request request;
      request.kind = apply::Kind::kAlarm;  // with an empty body, it lists the alarms
      lane.propose(request, [done](const apply::Outcome& outcome) { done(outcome.status); });
    });
  }

  uint64_t changes_hash(int64_t after, int64_t last) const override {
    return hash_changes(*deps_->state.store.view(), after, last);
  }

  template <typename Ask>
  Status ask_cluster(Ask ask) {
    replica::Replica& replica = deps_->replica;
    return waiter_.wait<Status>("the cluster", replica.timeout_ms(), [&](const auto& done) {
      deps_->raft_loop.post([&replica, ask, done] { ask(replica.own_lane(), done); });
    });
  }

  const Options options_;
  const std::unique_ptr<Target> target_;
  const ServiceMetrics metrics_;
  const log::Logger logger_;
  std::optional<Deps> deps_;
  LogBuffer buffer_;
  std::atomic<uint64_t> corrupt_index_{0};
  uint64_t started_ms_ = 0;
  std::atomic<uint64_t> confirmed_ms_{0};
  Ages ages_{[this] { return steady_ms(); }};
  Waiter waiter_;

  Mutex mutex_;
  ShipperState state_ GUARDED_BY(mutex_);
  bool failing_ GUARDED_BY(mutex_) = false;
  std::string snapshot_generation_ GUARDED_BY(mutex_);
  uint64_t snapshot_index_ GUARDED_BY(mutex_) = 0;
  std::string checked_generation_ GUARDED_BY(mutex_);
  Verdict verdict_ GUARDED_BY(mutex_);
  uint64_t verdict_ms_ GUARDED_BY(mutex_) = 0;

  std::future<void> shipper_;
  std::future<void> uploader_;
  std::future<void> maintainer_;
  std::future<void> confirmer_;
};

}  // namespace

Result<std::unique_ptr<Service>> Service::create(const Options& options, const OpenTarget& open,
                                                 metrics::Registry& registry, log::Logger logger) {
  const bool enabled = !options.target.location.empty();
  ServiceMetrics metrics(registry, enabled);
  if (!enabled) return std::unique_ptr<Service>();
  Result<std::unique_ptr<Target>> target = open(options.target);
  GATEHOUSE_RETURN_IF_ERROR(target.status().with_context("--backup-to"));
  return std::unique_ptr<Service>(std::make_unique<ThreadedService>(
      options, *std::move(target), std::move(metrics), std::move(logger)));
}

}  // namespace gatehouse::backup
