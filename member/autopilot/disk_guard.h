// DiskGuard: watches the free space of a member's filesystems, so that writes can be refused while
// there is still room for the log entries and database pages that deletes need.
//
// Another program can use up that reserve. The guard therefore keeps a ballast file, which it
// deletes when almost nothing is left.
//
// Thread: that of its executor. Filesystem calls run in the background.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "common/env/background_pool.h"
#include "common/env/file_system.h"
#include "common/env/lifetime.h"
#include "common/metrics/metrics.h"
#include "member/autopilot/file_identity.h"
#include "member/backend/backend.h"
#include "member/options/options.h"

namespace gatehouse::autopilot {

struct DiskSpace {
  uint64_t size_bytes = 0;  // 0: unknown
  uint64_t free_bytes = 0;

  uint64_t reserve_bytes() const;
  // free_bytes, or more than any database needs if it is unknown.
  uint64_t assumed_free_bytes() const { return size_bytes == 0 ? INT64_MAX : free_bytes; }
};

// Of the filesystem that holds `path`, or would hold it. Blocks.
DiskSpace measure_disk(const std::string& path);

// The disk as the autopilot uses it; simulations replace the defaults.
struct Disk {
  env::FileSystem& files;
  std::function<DiskSpace(const std::string& path)> measure = measure_disk;
  uint64_t ballast_bytes = uint64_t{32} << 20;
  std::function<Result<FileIdentity>(const std::string& path)> identify = identify_file;
};

// gatehouse_disk_free_bytes and gatehouse_disk_size_bytes.
void add_disk_metrics(metrics::Registry& registry, const member::Options& options);

void release_ballast(env::FileSystem& files, const std::string& data_directory);

class DiskGuard {
 public:
  // `on_sample` is called after each measurement. All references outlive the background work.
  DiskGuard(env::Executor& executor, env::BackgroundPool& background, Disk disk,
            const member::Options& options, const backend::Backend& backend,
            std::function<void()> on_sample);

  bool low() const { return !shortage_.empty(); }
  // Names the directory and its free space while low().
  const std::string& shortage() const { return shortage_; }
  const DiskSpace& data() const { return data_; }

 private:
  void sample();
  void evaluate(DiskSpace data, DiskSpace wal);

  env::Executor& executor_;
  env::BackgroundPool& background_;
  const Disk disk_;
  const member::Options& options_;
  const backend::Backend& backend_;
  const std::function<void()> on_sample_;
  DiskSpace data_;
  std::string shortage_;
  env::Lifetime lifetime_;
  env::Timer timer_{executor_, [this] { sample(); }};
};

}  // namespace gatehouse::autopilot
