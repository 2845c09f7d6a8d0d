#include "tests/sim/system/backup_checks.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <string>
#include <utility>

#include "member/backup/reader/replayer.h"

namespace gatehouse::system_sim {
namespace {

class BackupObserver final : public Client {
 public:
  BackupObserver(World& world, uint64_t retention_ms)
      : Client(world, /*interval_ms=*/300), retention_ms_(retention_ms) {}

  std::string describe() const override { return "backup"; }
  bool recovered(uint64_t since_ms) override { return newest_ms_ >= since_ms; }

 private:
  void step() override {
    std::map<std::string, std::vector<backup::Window>> windows;
    for (const backup::Generation& generation : catalog_of(world_.bucket.objects())) {
      windows[generation.name] = generation.windows();
      for (const backup::Window& window : windows[generation.name]) {
        remember(generation.name, window.last);
      }
    }
    for (const auto& [point, committed_ms] : points_) {
      const auto covers = [index = point.second](const backup::Window& window) {
        return window.first.index <= index && index <= window.last.index;
      };
      if (now_ms() - committed_ms >= retention_ms_) continue;
      if (std::ranges::any_of(windows[point.first], covers)) continue;
      fail_safety("a restore point was deleted within the retention, at the age of " +
                  std::to_string(now_ms() - committed_ms) + " ms");
    }
  }

  // Ages come from the ledger, because the times in the backup depend on its writer's clock.
  void remember(const std::string& generation, const backup::Point& point) {
    constexpr uint64_t kLedgerDelayMs = 20;
    world_.history();
    const size_t epoch = epochs_.try_emplace(generation, world_.ledger.epoch()).first->second;
    const Change* change = world_.ledger.at(epoch).next("", point.revision - 1);
    if (change == nullptr || change->revision != point.revision) return;
    points_.try_emplace({generation, point.index}, change->seen_ms - kLedgerDelayMs);
    newest_ms_ = std::max(newest_ms_, change->seen_ms);
  }

  const uint64_t retention_ms_;
  std::map<std::string, size_t> epochs_;                         // by generation
  std::map<std::pair<std::string, uint64_t>, uint64_t> points_;  // by generation and index
  uint64_t newest_ms_ = 0;
};

// The replayer writes to the real disk.
class ScratchDirectory {
 public:
  ScratchDirectory() {
    const bool created = mkdtemp(path_.data()) != nullptr;
    CHECK(created);
  }
  ~ScratchDirectory() { static_cast<void>(env::DiskFileSystem().remove_tree(path_)); }
  const std::string& path() const { return path_; }

 private:
  std::string path_ = std::filesystem::temp_directory_path() / "gatehouse-sim-XXXXXX";
};

// Returns the latest epoch that contains the restored state.
Result<size_t> replay(World& world, backup::Target& target, const backup::Generation& generation,
                      const backup::SnapshotName& snapshot, const backup::Point& goal) {
  const ScratchDirectory scratch;
  backup::Replayer replayer(target, generation, {.path = scratch.path() + "/db"});
  const auto quiet = [](uint64_t, uint64_t) {};
  GATEHOUSE_RETURN_IF_ERROR(replayer.load(snapshot, quiet));
  GATEHOUSE_RETURN_IF_ERROR(replayer.advance({.index = goal.index}, quiet));
  const auto view = replayer.database().view();
  if (view->revision() != goal.revision) return backup::data_loss("it has another revision");
  world.history();
  for (size_t epoch = world.ledger.epoch() + 1; epoch-- > 0;) {
    if (world.ledger.at(epoch).matches(*view)) return epoch;
  }
  return backup::data_loss("it differs from the cluster's history");
}

}  // namespace

std::vector<backup::Generation> catalog_of(Bucket::Objects& objects) {
  return *backup::read_catalog(*Bucket::inspect(objects));
}

std::unique_ptr<Client> make_backup_observer(World& world, uint64_t retention_ms) {
  return std::make_unique<BackupObserver>(world, retention_ms);
}

void check_backup_restores(World& world, uint64_t trusted_from_ms) {
  Kernel& kernel = world.kernel;
  if (kernel.failure()) return;
  int64_t reported = 0;
  for (const MemberHost& member : world.members) {
    if (!member.running()) continue;
    reported = std::max(reported, static_cast<int64_t>(member.metric("gatehouse_backup_revision")));
  }
  // A copy, because the members keep running while the replayer waits for its threads.
  Bucket::Objects objects = world.bucket.objects();
  const auto target = Bucket::inspect(objects);
  int64_t restored = 0;
  for (const backup::Generation& generation : catalog_of(objects)) {
    for (const backup::Window& window : generation.windows()) {
      std::vector<backup::SnapshotName> snapshots = generation.snapshots;
      std::erase_if(snapshots, [&](const backup::SnapshotName& each) {
        return each.point.index < window.first.index || each.point.index > window.last.index ||
               each.point.time_ms < trusted_from_ms;
      });
      if (snapshots.empty()) continue;
      const backup::SnapshotName& snapshot = snapshots[kernel.entropy().below(snapshots.size())];
      const Result<size_t> epoch = replay(world, *target, generation, snapshot, window.last);
      if (!epoch.ok()) {
        return kernel.fail_safety("the backup does not restore revision " +
                                  std::to_string(window.last.revision) + ": " +
                                  epoch.status().message());
      }
      kernel.count("backups restored");
      if (*epoch == world.ledger.epoch()) restored = std::max(restored, window.last.revision);
    }
  }
  if (restored < reported) {
    kernel.fail_safety("the backup reports revision " + std::to_string(reported) +
                       ", but restores only " + std::to_string(restored));
  }
}

}  // namespace gatehouse::system_sim
