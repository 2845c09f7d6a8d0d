// DiskCopy: one mirror's file (copy_file.h). Reads it at the start and gives it to the feed; writes
// it when the mirror has changed, at most once in kWriteMs, and when the proxy stops; removes it as
// soon as the cluster has authentication or another history, or the mirror is dropped for its size.
// A public mirror (MirrorsOptions) is saved with authentication too, but no client gets that copy.
//
// CopyDirectory: where the files are, and who reads and writes them: an executor that may block, so
// that the loop that feeds the mirrors never does.
//
// Thread: the feed's.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/env/executor.h"
#include "common/env/file_system.h"
#include "common/env/lifetime.h"
#include "common/log/log.h"
#include "proxy/mirror/copy_file.h"
#include "proxy/mirror/feed.h"
#include "proxy/mirror/metrics.h"
#include "proxy/mirror/mirror.h"

namespace gatehouse::mirror {

class DiskCopy;

class CopyDirectory {
 public:
  // Milliseconds since 1970, also over restarts of the machine.
  using Clock = std::function<int64_t()>;

  // The directory is made where there is none, and locked: FailedPrecondition when another process
  // has it. Copies of other prefixes than these are removed: nobody would ever again. Blocks.
  // With `lock_later`, a locked directory is only read until the other process releases it.
  static Result<std::unique_ptr<CopyDirectory>> open(env::FileSystem& files, std::string path,
                                                     const std::vector<std::string>& prefixes,
                                                     env::Executor& worker, Clock clock = nullptr,
                                                     bool lock_later = false);

  // Saves the mirrors for the last time and then unlocks, both on the worker.
  void release();

  env::FileSystem& files() const { return files_; }
  const std::string& path() const { return path_; }
  env::Executor& worker() const { return worker_; }
  int64_t now_ms() const { return clock_(); }

 private:
  friend class DiskCopy;

  // Whether this process has the lock; tries to get it if it is still waiting for it.
  bool acquire();
  Status remove_unwanted() const;

  CopyDirectory(env::FileSystem& files, std::string path, env::Executor& worker, Clock clock,
                std::unique_ptr<env::File> lock);

  env::FileSystem& files_;
  const std::string path_;
  env::Executor& worker_;
  const Clock clock_;
  std::unique_ptr<env::File> lock_;  // null once released
  bool locked_ = false;
  std::set<std::string> wanted_;  // paths
  std::vector<DiskCopy*> copies_;
};

class DiskCopy {
 public:
  static constexpr uint64_t kLookMs = 1000;
  static constexpr uint64_t kWriteMs = 60'000;
  // Of a large mirror less often: no more than this in the mean.
  static constexpr uint64_t kBytesPerMs = 1024;

  // All outlive it. The directory's worker runs as long.
  DiskCopy(Mirror& mirror, Feed& feed, CopyDirectory& directory, env::Executor& executor,
           log::Logger logger, const Metrics& metrics, bool is_public);
  // Waits until all is written.
  ~DiskCopy();
  DiskCopy(const DiskCopy&) = delete;
  DiskCopy& operator=(const DiskCopy&) = delete;

 private:
  friend class CopyDirectory;
  using Work = UniqueFunction<Status()>;

  void on_read(Result<Copy> copy);
  void on_done(const Status& status);
  void look();
  void submit(Work work);
  bool must_remove() const;
  // What there is to do by now, for the worker; nothing: empty. `last`: whatever the time.
  Work next_work(bool last);
  Copy current() const;

  Mirror& mirror_;
  Feed& feed_;
  CopyDirectory& directory_;
  env::Executor& executor_;
  const log::Logger logger_;
  const Metrics& metrics_;
  const bool is_public_;
  bool internal_only_ = false;  // of the file
  const std::string path_;
  env::Lifetime lifetime_;

  bool busy_ = true;                  // the worker has something of ours
  bool there_ = true;                 // a file, as far as is known
  uint64_t written_changes_ = 0;      // Mirror::changes() of what it has; 0: not ours
  uint64_t next_write_ms_ = 0;
  uint64_t histories_lost_ = 0;  // the feed's, when the file was written
  env::Timer timer_;
  const std::shared_ptr<Wake> wake_;  // removal does not wait for the timer
};

}  // namespace gatehouse::mirror
