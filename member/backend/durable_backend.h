// DurableBackend: Backend on a Store, with the thread that commits.
//
//   writer ──end()──> view_.active ──seal──> view_.sealed ──commit──> view_.tree
//                          ^ a new one        (this thread)
//
// One mutex guards the view, who is in a change, and what was asked of the thread. It is held for
// pointer copies only; a commit holds store_mutex_.
#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "common/base/mutex.h"
#include "member/backend/backend.h"
#include "member/backend/retired_files.h"
#include "member/backend/store.h"
#include "member/backend/view.h"

namespace gatehouse::backend {

StoreOptions store_options(const Options& options);

class DurableBackend final : public Backend, private Writer {
 public:
  DurableBackend(env::FileSystem& files, std::string path, const Options& options,
                 std::unique_ptr<Store> store);
  ~DurableBackend() override;

  Writer& writer() override { return *this; }
  bool rest_until(const std::function<void()>& room) override;
  std::unique_ptr<Reader> read() const override;
  Status commit() override;
  Status health() const override;
  Status damage() const override { return view()->tree->checksums().damage->get(); }
  Result<uint64_t> scrub(uint64_t position, uint64_t bytes) override;
  bool adopted() const override { return !confirmed_ && view()->tree->checksums().seal.adopted; }
  void confirm() override { confirmed_ = true; }
  uint64_t size_bytes() const override { return size_.load(); }
  uint64_t size_in_use_bytes() const override { return size_in_use_.load(); }
  uint64_t size_live_bytes() const override { return size_live_.load(); }
  uint64_t expected_size_bytes() const override;
  uint64_t expected_in_use_bytes() const override;
  size_t open_readers() const override { return readers_->load(std::memory_order_relaxed); }
  Status snapshot(
      const std::function<Status(uint64_t total, std::string_view piece)>& sink) override;
  Result<std::unique_ptr<Copy>> copy() override;
  Status take_over(const std::string& path) override;
  Status defragment() override;
  bool defragmenting() const override { return defragmenting_ > 0; }
  bool uses_disk() const override { return committing_much_ || defragmenting(); }

  // See history_mark.h.
  Status clear_history_mark();
  void mark_commits(std::function<uint32_t()> mark);

 private:
  void put(Bucket bucket, std::string_view key, std::string_view value) override;
  void append(Bucket bucket, std::string_view key, std::string_view value) override;
  void append_lazy(std::unique_ptr<const LazyRows> rows) override;
  void remove(Bucket bucket, std::string_view key) override;
  bool get(Bucket bucket, std::string_view key, std::string_view& value) const override;
  void end() override;

  void begin_change();
  std::shared_ptr<const View> view() const;
  void run();
  void seal() REQUIRES(mutex_);
  bool active_empty() const REQUIRES(mutex_) { return buffer_->moment().changes == 0; }
  // What is committed without delay.
  size_t much() const { return options_.max_buffered_bytes / 8; }
  void note_sizes() REQUIRES(store_mutex_);
  Status pack();
  Status commit_sealed(const WriteBuffer& sealed);
  Result<std::unique_ptr<Store>> packed_copy(const TreeState& state, const std::string& temporary);
  Status pack_into(const std::string& temporary) REQUIRES(replace_mutex_);
  Status swap_in(std::unique_ptr<Store>& store, const std::string& path) REQUIRES(store_mutex_);
  void retire(std::unique_ptr<Store> store);

  env::FileSystem& files_;
  const std::string path_;
  const Options options_;
  const std::shared_ptr<std::atomic<size_t>> readers_ = std::make_shared<std::atomic<size_t>>(0);

  mutable Mutex mutex_;
  std::condition_variable work_;  // for the thread: something to commit, or the end
  std::condition_variable done_;  // the writer sealed, a buffer was committed, or a commit failed
  std::shared_ptr<const View> view_ GUARDED_BY(mutex_);
  std::shared_ptr<WriteBuffer> buffer_ GUARDED_BY(mutex_);  // view_->active, to be written
  uint64_t generation_ GUARDED_BY(mutex_) = 1;              // of buffer_
  uint64_t committed_generation_ GUARDED_BY(mutex_) = 0;
  bool in_change_ GUARDED_BY(mutex_) = false;
  bool seal_wanted_ GUARDED_BY(mutex_) = false;  // the writer seals at its next end()
  bool commit_wanted_ GUARDED_BY(mutex_) = false;
  bool told_full_ GUARDED_BY(mutex_) =
      false;  // the thread knows that buffer_ is to be committed at once
  std::function<void()> room_ GUARDED_BY(mutex_);  // of rest_until()
  bool stopping_ GUARDED_BY(mutex_) = false;
  Status health_ GUARDED_BY(mutex_);

  // The writer's own.
  WriteBuffer* writing_ = nullptr;  // buffer_, while in a change
  uint64_t estimate_before_ = 0;  // writing_'s, when the change began
  bool much_ = false;             // more than much() in buffer_, at the last end()
  mutable std::optional<ViewReader> own_reader_;

  Mutex replace_mutex_;  // one replacement of the file at a time; taken before store_mutex_
  RetiredFiles retired_;
  Mutex store_mutex_;  // taken before mutex_
  std::unique_ptr<Store> store_ GUARDED_BY(store_mutex_);
  std::function<uint32_t()> history_mark_ GUARDED_BY(store_mutex_);
  std::atomic<uint64_t> size_{0};
  std::atomic<uint64_t> size_in_use_{0};
  std::atomic<uint64_t> size_live_{0};
  std::atomic<uint64_t> waiting_{0};  // estimate of what is published and not committed
  uint64_t copies_ GUARDED_BY(replace_mutex_) = 0;
  std::atomic<bool> confirmed_{false};
  std::atomic<int> defragmenting_{0};
  std::atomic<bool> committing_much_{false};

  std::thread thread_;
};

}  // namespace gatehouse::backend
