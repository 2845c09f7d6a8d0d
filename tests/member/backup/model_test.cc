// Clusters, their clones and their restores share one failing target while their clocks jump. No
// point that a cluster reported as backed up may disappear within its retention, by the true time.
// Set GATEHOUSE_SEED to replay a run.
#include <cstdlib>
#include <list>
#include <random>

#include "member/backup/clock.h"
#include "member/backup/writer/retention.h"
#include "tests/common/seed.h"
#include "tests/member/backup/model_cluster.h"

namespace gatehouse::backup {
namespace {

class RetentionModel {
 public:
  explicit RetentionModel(uint64_t seed) : random_(seed) {
    const auto unreliable = [this](const std::string&) {
      return failing_ && one_in(8) ? unavailable("injected") : Status();
    };
    target_.before_put = target_.before_read = target_.after_change = unreliable;
    target_.before_remove = [this, unreliable](const std::string& path) {
      ++removed_;
      if (acting_ != nullptr) {
        EXPECT_FALSE(acting_->options.never_delete) << path;
        EXPECT_EQ(owners_.emplace(path.substr(0, path.find('/')), acting_->disk().history.id)
                      .first->second,
                  acting_->disk().history.id)
            << path;
      }
      return unreliable(path);
    };
    start({{.id = random_()}});
    start({{.id = random_()}});
  }

  // Returns the number of objects that were deleted.
  size_t run(int steps) {
    for (int step = 0; step < steps && !testing::Test::HasFailure(); ++step) {
      if (one_in(10)) disturb();
      for (ModelMember& cluster : clusters_) {
        if (!one_in(4)) cluster.source.apply(std::to_string(random_()));
      }
      const uint64_t applied_ms = now_ms_;
      now_ms_ += 1'000 + random_() % (one_in(4) ? 3 * kHourMs : 10 * kMinuteMs);
      const size_t removed = removed_;
      for (ModelMember& cluster : clusters_) work(cluster, applied_ms);
      if (removed_ > removed || step + 1 == steps) check();
    }
    return removed_;
  }

 private:
  bool one_in(uint64_t n) { return random_() % n == 0; }

  void start(const ModelDisk& disk) {
    start(disk, {.snapshot_interval = std::chrono::hours(2),
                 .retention = std::chrono::minutes(one_in(3) ? 1 : 600),
                 .log_interval = std::chrono::hours(1),  // for small batches to merge
                 .keep_daily = random_() % 2,
                 .never_delete = one_in(5)});
  }
  void start(const ModelDisk& disk, const Options& options) {
    clusters_.emplace_back(target_, now_ms_, disk, options).source.salt = random_();
  }

  void disturb() {
    const auto cluster =
        std::next(clusters_.begin(), static_cast<int>(random_() % clusters_.size()));
    ModelDisk disk = cluster->disk();
    bool stops = clusters_.size() > 2;
    switch (random_() % 8) {
      case 0:  // a copy of the volumes
        cloned_.insert(disk.history.id);
        start(disk);
        break;
      case 1:
        disk.history = disk.history.child(etcd::History::Origin::kRestored, 1);
        disk.history.id = random_();
        start(disk);
        break;
      case 2:  // all volumes are lost
        start({{.id = random_()}});
        stops = true;
        break;
      case 3:  // a restart, which may lose the end of the buffer
        disk.index += random_() % 2;
        start(disk, cluster->options);
        stops = true;
        break;
      case 4:
        cluster->source.skew_ms = one_in(3) ? 0 : random_() % (800 * kDayMs) - 400 * kDayMs;
        return;
      case 5:
        return prune();
      default:
        outage_ = !outage_ && one_in(2);
        return;
    }
    if (stops) clusters_.erase(cluster);
  }

  // As `backup prune` does.
  void prune() {
    const std::vector<Generation> catalog = *read_catalog(target_);
    Ages ages([] { return uint64_t{0}; });
    Retention retention(target_, catalog, ages, {});
    ASSERT_TRUE(retention.update_ages().ok());
    for (const Generation& generation : catalog) {
      const Retention::Paths paths = *retention.expired(generation);
      for (const std::string& path : paths) ASSERT_TRUE(target_.remove(path).ok());
    }
    check();
  }

  void work(ModelMember& cluster, uint64_t applied_ms) {
    const Point last = cluster.source.buffer.at(cluster.source.state.applied_index)->point();
    acting_ = &cluster;
    failing_ = outage_;
    cluster.step();
    failing_ = false;
    acting_ = nullptr;
    const uint64_t history = cluster.disk().history.id;
    if (cluster.verdict().state != Verdict::State::kPassed ||
        cluster.verdict().passed.fingerprint != last.fingerprint)
      return;
    const Generation generation = *read_generation(target_, cluster.state().generation);
    if (generation.label.history.known()) owners_.emplace(generation.name, history);
    if (generation.snapshots.empty()) return;
    // A retention that is longer than the recorded one takes effect with the next snapshot.
    const Policy recorded =
        read_manifest(target_, generation.name, generation.snapshots.back())->body.policy;
    const Policy own = Policy::of(cluster.options);
    promised_until_ms_.emplace(
        last.fingerprint,
        applied_ms + (cloned_.contains(history) ? std::min(own.retention_ms, recorded.retention_ms)
                                                : own.retention_ms));
    if (!cloned_.contains(history)) {
      if (!generation.archive.empty() &&
          generation.archive.back().point.time_ms == cluster.source.now_ms() &&
          generation.archive.back().point.index == last.index) {
        promised_until_ms_[last.fingerprint] = applied_ms + kDayMs;
      }
    }
  }

  void check() {
    const std::set<uint64_t> points = restorable_points(target_);
    for (const auto& [point, until_ms] : promised_until_ms_) {
      ASSERT_TRUE(until_ms <= now_ms_ || points.contains(point))
          << "lost " << until_ms - now_ms_ << " ms early";
    }
    std::map<uint64_t, uint64_t> reached;
    const std::vector<Generation> catalog = *read_catalog(target_);
    for (const Generation& each : catalog) {
      if (each.snapshots.empty() || !each.label.history.known()) continue;
      uint64_t& index = reached[each.label.history.id];
      index = std::max(index, each.windows().back().last.index);
    }
    for (const auto& [history, index] : final_indexes_) {
      ASSERT_GE(reached[history], index) << "the last state of a history was lost";
    }
    final_indexes_ = reached;
  }

  std::mt19937_64 random_;
  uint64_t now_ms_ = kTestStartMs;
  MemoryTarget target_;
  std::list<ModelMember> clusters_;
  const ModelMember* acting_ = nullptr;
  bool outage_ = false;
  bool failing_ = false;
  size_t removed_ = 0;
  std::set<uint64_t> cloned_;                       // histories
  std::map<std::string, uint64_t> owners_;          // histories, by generation
  std::map<uint64_t, uint64_t> promised_until_ms_;  // by fingerprint
  std::map<uint64_t, uint64_t> final_indexes_;      // by history
};

TEST(BackupModel, NoPromisedPointIsLost) {
  const uint64_t first = test_seed();
  size_t removed = 0;
  for (uint64_t seed = first; seed < first + 5 && !HasFailure(); ++seed) {
    SCOPED_TRACE("GATEHOUSE_SEED=" + std::to_string(seed));
    removed += RetentionModel(seed).run(200);
  }
  EXPECT_GT(removed, 100U);
}

}  // namespace
}  // namespace gatehouse::backup
