#include "member/backend/retired_files.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/thread_name.h"

namespace gatehouse::backend {
namespace {

constexpr std::chrono::milliseconds kRetiredPoll{20};
constexpr size_t kMaxWaiting = 4;
constexpr uint64_t kSmallStep = uint64_t{512} << 10;
constexpr uint64_t kLargeStep = uint64_t{4} << 20;
constexpr uint64_t kManySteps = 4096;  // each is a sync, which a slow disk takes long for

bool has_no_reader(const Image& image) { return image.file.use_count() == 1; }

}  // namespace

RetiredFiles::~RetiredFiles() {
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void RetiredFiles::add(Image image) {
  if (has_no_reader(image) && !image.file->is_orphan()) return;  // closing frees nothing
  const MutexLock lock(mutex_);
  images_.push_back(std::move(image));
  if (!thread_.joinable()) thread_ = std::thread([this] { run(); });
  changed_.notify_one();
}

void RetiredFiles::add_unmapped(std::unique_ptr<env::File> file) {
  if (const MutexLock lock(mutex_); images_.size() >= kMaxWaiting) return;
  Image image;
  image.file = std::move(file);
  add(std::move(image));
}

// While a file system frees blocks the log's syncs wait: 100 ms for a gigabyte on ext4, 1 ms
// for each megabyte where the disk is told of them (discard). A file that somebody has linked or is
// copying stays whole.
void RetiredFiles::close_gently(Image image) {
  image.mapping.reset();
  const Result<uint64_t> size = image.file->size();
  if (!size.ok() || !image.file->is_orphan()) return;
  const uint64_t step = std::clamp(*size / kManySteps, kSmallStep, kLargeStep);
  for (uint64_t left = *size; left > step;) {
    left -= step;
    const auto began = std::chrono::steady_clock::now();
    if (!image.file->truncate(left).ok() || !image.file->sync_data().ok()) return;
    // A sync of the log is several requests to the disk; without a rest each would find a step
    // ahead of it. But files must not pile up.
    MutexLock lock(mutex_);
    changed_.wait_for(lock, std::chrono::steady_clock::now() - began,
                      [this]() REQUIRES(mutex_) { return stopping_ || !images_.empty(); });
    if (stopping_) return;
  }
}

void RetiredFiles::run() {
  name_this_thread("retired-files");
  MutexLock lock(mutex_);
  while (!stopping_) {
    const auto unread = std::ranges::find_if(images_, has_no_reader);
    if (unread != images_.end()) {
      Image image = std::move(*unread);
      images_.erase(unread);
      lock.unlock();
      close_gently(std::move(image));
      lock.lock();
    } else if (images_.empty()) {
      changed_.wait(lock, [this]() REQUIRES(mutex_) { return stopping_ || !images_.empty(); });
    } else {
      changed_.wait_for(lock, kRetiredPoll, [this]() REQUIRES(mutex_) { return stopping_; });
    }
  }
}

}  // namespace gatehouse::backend
