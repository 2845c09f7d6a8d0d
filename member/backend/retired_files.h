// RetiredFiles: closes database files that were replaced, and log segments that were purged.
// Unmapping and freeing gigabytes takes seconds, which would otherwise fall on the last reader of
// the file: an event loop. Any thread.
#pragma once

#include <condition_variable>
#include <list>
#include <thread>

#include "common/base/mutex.h"
#include "member/backend/image.h"

namespace gatehouse::backend {

class RetiredFiles {
 public:
  RetiredFiles() = default;
  ~RetiredFiles();
  RetiredFiles(const RetiredFiles&) = delete;
  RetiredFiles& operator=(const RetiredFiles&) = delete;

  // Closes it on a thread of its own, once nobody else holds it.
  void add(Image image);
  // The same for a file that is not mapped. If files are piling up it is closed immediately, so
  // that they cannot fill the disk.
  void add_unmapped(std::unique_ptr<env::File> file);

 private:
  void run();
  void close_gently(Image image);

  Mutex mutex_;
  std::condition_variable changed_;
  std::list<Image> images_ GUARDED_BY(mutex_);
  bool stopping_ GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace gatehouse::backend
