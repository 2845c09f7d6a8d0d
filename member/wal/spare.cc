#include "member/wal/spare.h"

#include <utility>

#include "common/base/thread_name.h"

namespace gatehouse::wal {

SpareSegments::SpareSegments(env::FileSystem& files, std::string directory, uint64_t bytes,
                             bool ahead)
    : files_(files), directory_(std::move(directory)), bytes_(bytes) {
  if (ahead) thread_ = std::thread([this] { run(); });
}

SpareSegments::~SpareSegments() {
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  if (thread_.joinable()) thread_.join();
  if (!ready_ || !ready_->ok()) return;
  const std::string path = (**ready_)->path();
  ready_.reset();
  static_cast<void>(files_.remove_file(path));  // the next one to be made replaces it
}

Result<std::unique_ptr<env::File>> SpareSegments::make(uint64_t number) const {
  // In turn: the one before may still be on its way to its name.
  const std::string path = env::join_path(directory_, std::to_string(number % 2) + ".tmp");
  const Result<bool> left_by_a_crash = files_.exists(path);
  GATEHOUSE_RETURN_IF_ERROR(left_by_a_crash.status());
  if (*left_by_a_crash) GATEHOUSE_RETURN_IF_ERROR(files_.remove_file(path));
  Result<std::unique_ptr<env::File>> file = files_.open(path, env::OpenMode::kCreateExclusive);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  if (Status allocated = (*file)->allocate(0, bytes_); !allocated.ok()) {
    // A partial allocation would hold the last free blocks of the disk.
    static_cast<void>(files_.remove_file(path));
    return allocated;
  }
  return file;
}

void SpareSegments::run() {
  name_this_thread("wal-segments");
  MutexLock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [this]() REQUIRES(mutex_) { return stopping_ || !ready_; });
    if (stopping_) return;
    const uint64_t number = made_++;
    lock.unlock();
    Result<std::unique_ptr<env::File>> spare = make(number);
    lock.lock();
    ready_.emplace(std::move(spare));
    changed_.notify_all();
  }
}

Result<std::unique_ptr<env::File>> SpareSegments::take() {
  if (!thread_.joinable()) return make(made_++);
  MutexLock lock(mutex_);
  changed_.wait(lock, [this]() REQUIRES(mutex_) { return ready_.has_value(); });
  Result<std::unique_ptr<env::File>> spare = *std::move(ready_);
  // The disk was full when the spare was prepared, which may be long ago.
  if (spare.status().code() == StatusCode::kResourceExhausted) spare = make(made_ - 1);
  ready_.reset();
  lock.unlock();
  changed_.notify_all();
  return spare;
}

}  // namespace gatehouse::wal
