#include "member/replica/snapshotter.h"

#include <chrono>
#include <utility>

#include "common/base/thread_name.h"
#include "member/snap/snap.h"
#include "member/wal/purge.h"

namespace gatehouse::replica {

Snapshotter::Snapshotter(env::FileSystem& files, backend::Backend& backend, const Options& options,
                         uint64_t last_index, SnapshotHandler& handler, log::Logger logger)
    : files_(files),
      backend_(backend),
      options_(options),
      handler_(handler),
      logger_(std::move(logger)),
      last_index_(last_index) {
  if (options_.own_thread) thread_ = std::thread([this] { run(); });
}

Snapshotter::~Snapshotter() {
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void Snapshotter::on_batch(uint64_t index, uint64_t applied_bytes, const Describe& describe) {
  const bool due =
      index > last_index_ + options_.every ||
      (index > last_index_ && (forced_ || applied_bytes > last_bytes_ + options_.every_bytes));
  if (!due) return;
  if (!options_.own_thread) {
    last_index_ = index;
    last_bytes_ = applied_bytes;
    forced_ = false;
    take(std::make_shared<const raft::Snapshot>(describe()));
    purge(nullptr);
    return;
  }
  {
    const MutexLock lock(mutex_);
    if (busy_ || wanted_) return;  // a slow disk: the next batch asks again
    wanted_ = std::make_shared<const raft::Snapshot>(describe());
  }
  last_index_ = index;
  last_bytes_ = applied_bytes;
  forced_ = false;
  wake_.notify_one();
}

void Snapshotter::run() {
  name_this_thread("snapshotter");
  const std::chrono::milliseconds interval(options_.purge_interval_ms);
  auto next_purge = std::chrono::steady_clock::now();  // what an earlier start left
  backend::RetiredFiles retired;
  MutexLock lock(mutex_);
  while (!stopping_) {
    if (wanted_) {
      const auto snapshot = std::exchange(wanted_, nullptr);
      busy_ = true;
      lock.unlock();
      // A few segments now rather than many at the next interval. Before the new snapshot, whose
      // predecessor is needed until the log records it.
      purge(&retired);
      take(snapshot);
      lock.lock();
      busy_ = false;
      continue;
    }
    if (std::chrono::steady_clock::now() >= next_purge) {
      lock.unlock();
      purge(&retired);
      lock.lock();
      next_purge = std::chrono::steady_clock::now() + interval;
      continue;
    }
    wake_.wait_until(lock, next_purge);
  }
}

void Snapshotter::take(const std::shared_ptr<const raft::Snapshot>& snapshot) {
  // The database has to be at the point before anything says that the log before it may go.
  Status status = backend_.commit();
  snap::SaveTimes times;
  if (status.ok()) status = snap::save(files_, options_.snap_directory, *snapshot, &times);
  if (!status.ok()) {
    handler_.on_snapshot_failed(status.with_context("saving a snapshot"));
    return;
  }
  if (options_.on_saved) options_.on_saved(times);
  LOG_INFO(logger_, "saved snapshot", {"snapshot-index", snapshot->index});
  const uint64_t compact_to = snapshot->index > options_.keep ? snapshot->index - options_.keep : 1;
  handler_.on_snapshot(snapshot, compact_to);
}

void Snapshotter::purge(backend::RetiredFiles* retired) {
  const wal::Dispose dispose = [retired](std::unique_ptr<env::File> segment) {
    if (retired != nullptr) retired->add_unmapped(std::move(segment));
  };
  struct Kind {
    const std::string& directory;
    const char* suffix;
    uint32_t keep;
  };
  for (const Kind& kind : {Kind{options_.wal_directory, ".wal", options_.max_wals},
                           Kind{options_.snap_directory, ".snap", options_.max_snapshots},
                           Kind{options_.snap_directory, ".snap.db", options_.max_snapshots}}) {
    if (kind.keep == 0) continue;
    const Result<std::vector<std::string>> removed =
        wal::purge(files_, kind.directory, kind.suffix, kind.keep, dispose);
    if (!removed.ok()) {
      LOG_WARN(logger_, "failed to purge old files", {"error", removed.status().message()});
      continue;
    }
    for (const std::string& path : *removed) LOG_INFO(logger_, "purged", {"path", path});
  }
}

}  // namespace gatehouse::replica
