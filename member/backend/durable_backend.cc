#include "member/backend/durable_backend.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/check.h"
#include "common/base/thread_name.h"
#include "common/env/replace_file.h"
#include "member/backend/catch_up.h"
#include "member/backend/copy.h"

namespace gatehouse::backend {

StoreOptions store_options(const Options& options) {
  return {options.initial_map_bytes, options.persist_freelist, options.no_sync};
}

DurableBackend::DurableBackend(env::FileSystem& files, std::string path, const Options& options,
                               std::unique_ptr<Store> store)
    : files_(files),
      path_(std::move(path)),
      options_(options),
      buffer_(std::make_shared<WriteBuffer>()),
      store_(std::move(store)) {
  view_ = std::make_shared<View>(View{buffer_, nullptr, store_->state()});
  note_sizes();
  thread_ = std::thread([this] { run(); });
}

DurableBackend::~DurableBackend() {
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
  }
  work_.notify_one();
  thread_.join();
}

std::shared_ptr<const View> DurableBackend::view() const {
  const MutexLock lock(mutex_);
  return view_;
}

std::unique_ptr<Reader> DurableBackend::read() const {
  return std::make_unique<CountedReader>(view(), readers_);
}

Status DurableBackend::health() const {
  const MutexLock lock(mutex_);
  return health_;
}

void DurableBackend::note_sizes() {
  const Meta& meta = store_->state()->meta();
  size_.store(meta.high_water * meta.page_bytes);
  size_in_use_.store((meta.high_water - store_->free_pages()) * meta.page_bytes);
  size_live_.store(size_in_use_.load() - store_->pending_pages() * meta.page_bytes);
}

uint64_t DurableBackend::expected_size_bytes() const {
  return std::max(size_.load(std::memory_order_relaxed), expected_in_use_bytes());
}

uint64_t DurableBackend::expected_in_use_bytes() const {
  return size_in_use_.load(std::memory_order_relaxed) + waiting_.load(std::memory_order_relaxed);
}

// The writer.

void DurableBackend::begin_change() {
  own_reader_.reset();
  if (writing_ != nullptr) return;
  const MutexLock lock(mutex_);
  in_change_ = true;
  writing_ = buffer_.get();
  estimate_before_ = writing_->estimated_bytes();
}

void DurableBackend::put(Bucket bucket, std::string_view key, std::string_view value) {
  begin_change();
  writing_->put(bucket, key, value);
}

void DurableBackend::append(Bucket bucket, std::string_view key, std::string_view value) {
  begin_change();
  writing_->append(bucket, key, value);
}

void DurableBackend::append_lazy(std::unique_ptr<const LazyRows> rows) {
  begin_change();
  writing_->append_lazy(std::move(rows));
}

void DurableBackend::remove(Bucket bucket, std::string_view key) {
  begin_change();
  writing_->remove(bucket, key);
}

bool DurableBackend::get(Bucket bucket, std::string_view key, std::string_view& value) const {
  // Kept until the next change, as the values are.
  if (!own_reader_) {
    std::shared_ptr<const View> now = view();
    const Moment moment = writing_ != nullptr ? writing_->unpublished() : now->active->moment();
    own_reader_.emplace(std::move(now), moment);
  }
  return own_reader_->get(bucket, key, value);
}

void DurableBackend::end() {
  if (writing_ == nullptr) return;
  const bool first = writing_->moment().changes == 0;
  writing_->publish();
  waiting_.fetch_add(writing_->estimated_bytes() - estimate_before_, std::memory_order_relaxed);
  const uint32_t operations = writing_->unpublished().changes;
  much_ = writing_->bytes() > much();
  const bool full = operations >= options_.batch_limit;
  writing_ = nullptr;
  own_reader_.reset();

  MutexLock lock(mutex_);
  in_change_ = false;
  bool sealed = false;
  if (seal_wanted_) {
    seal();
    sealed = true;
  }
  // The thread sleeps until there is something, and then for batch_interval or until it is much.
  const bool wake = !sealed && (first || (full && !told_full_));
  told_full_ = full && !sealed;
  lock.unlock();
  if (sealed) done_.notify_all();
  if (wake) work_.notify_one();
}

bool DurableBackend::rest_until(const std::function<void()>& room) {
  if (!much_) return false;
  bool rests = false;
  {
    const MutexLock lock(mutex_);
    const size_t bytes = buffer_->bytes();  // it may have been sealed since
    if (bytes <= much() || !health_.ok()) return false;
    const bool large_under_way = view_->sealed != nullptr && view_->sealed->bytes() > much();
    rests = large_under_way || bytes > options_.max_buffered_bytes;
    room_ = rests ? room : nullptr;
    commit_wanted_ = true;
  }
  work_.notify_one();
  return rests;
}

// The thread that commits.

void DurableBackend::seal() {
  seal_wanted_ = false;
  CHECK(view_->sealed == nullptr);
  std::shared_ptr<WriteBuffer> sealed = std::exchange(buffer_, std::make_shared<WriteBuffer>());
  told_full_ = false;
  ++generation_;
  view_ = std::make_shared<View>(View{buffer_, std::move(sealed), view_->tree});
}

void DurableBackend::run() {
  name_this_thread("backend");
  MutexLock lock(mutex_);
  const auto urgent = [this]() REQUIRES(mutex_) {
    return stopping_ || commit_wanted_ || buffer_->moment().changes >= options_.batch_limit;
  };
  while (health_.ok()) {
    work_.wait(
        lock, [this]() REQUIRES(mutex_) { return stopping_ || commit_wanted_ || !active_empty(); });
    if (!urgent()) work_.wait_for(lock, options_.batch_interval, urgent);
    if (active_empty()) {
      if (stopping_) return;
      commit_wanted_ = false;
      done_.notify_all();
      continue;
    }
    const bool asked_for = std::exchange(commit_wanted_, false);
    if (in_change_) {
      seal_wanted_ = true;
      done_.wait(lock, [this]() REQUIRES(mutex_) { return !seal_wanted_; });
    } else {
      seal();
    }
    const uint64_t generation = generation_ - 1;
    std::shared_ptr<const WriteBuffer> sealed = view_->sealed;
    const std::function<void()> room = std::exchange(room_, nullptr);
    lock.unlock();
    if (room) room();
    // What a trickle of writes leaves for the interval is over in a millisecond or two.
    constexpr uint64_t kLittleBytes = 512 << 10;
    committing_much_ = asked_for || sealed->estimated_bytes() > kLittleBytes;
    const Status status = commit_sealed(*sealed);
    committing_much_ = false;
    sealed.reset();  // not under the lock, for which readers wait
    lock.lock();
    if (status.ok()) {
      committed_generation_ = generation;
    } else {
      health_ = status;
    }
    done_.notify_all();
  }
  const std::function<void()> room = std::exchange(room_, nullptr);
  lock.unlock();
  if (room) room();
}

Status DurableBackend::commit_sealed(const WriteBuffer& sealed) {
  const MutexLock store_lock(store_mutex_);
  const auto start = std::chrono::steady_clock::now();
  if (confirmed_) store_->confirm();
  if (history_mark_) store_->set_history_mark(history_mark_());
  GATEHOUSE_RETURN_IF_ERROR(commit_buffer(sealed, *store_));
  // Before the sizes have it: counted twice, it might refuse a write that fits.
  waiting_.fetch_sub(sealed.estimated_bytes(), std::memory_order_relaxed);
  note_sizes();
  std::shared_ptr<const View> old;
  {
    const MutexLock lock(mutex_);
    old =
        std::exchange(view_, std::make_shared<View>(View{view_->active, nullptr, store_->state()}));
  }
  old.reset();
  if (options_.on_commit) {
    CommitTimes times = store_->last_times();
    times.total = std::chrono::steady_clock::now() - start;
    options_.on_commit(times);
  }
  return Status();
}

Status DurableBackend::commit() {
  MutexLock lock(mutex_);
  // What is published is in the active buffer or in the sealed one.
  const uint64_t wanted = active_empty() ? generation_ - 1 : generation_;
  while (health_.ok() && committed_generation_ < wanted) {
    if (generation_ == wanted && !std::exchange(commit_wanted_, true)) {
      // Not under the lock, for which readers wait: the woken thread may take this one's core.
      lock.unlock();
      work_.notify_one();
      lock.lock();
    } else {
      done_.wait(lock);
    }
  }
  return health_;
}

Result<uint64_t> DurableBackend::scrub(uint64_t position, uint64_t bytes) {
  GATEHOUSE_RETURN_IF_ERROR(damage());
  std::shared_ptr<const TreeState> state = view()->tree;
  Image image = state->image().for_scan(state->meta().high_water);
  for (uint64_t verified = 0; position < state->meta().high_water; ++position) {
    if (!state->checksums().starts[position]) continue;
    if (verified >= bytes) return position;
    const Result<size_t> size = state->verify_run(image, position);
    GATEHOUSE_RETURN_IF_ERROR(size.status());
    verified += *size;
  }
  image = {};
  state.reset();
  // A commit in progress writes a new meta page anyway.
  if (view()->sealed != nullptr) return uint64_t{0};
  const MutexLock store_lock(store_mutex_);
  Status restored = store_->restore_meta_page();
  if (restored.ok()) return uint64_t{0};
  const MutexLock lock(mutex_);
  if (health_.ok()) health_ = restored;
  done_.notify_all();
  return restored;
}

Status DurableBackend::clear_history_mark() {
  const MutexLock store_lock(store_mutex_);
  Status status = store_->clear_history_mark();
  const MutexLock lock(mutex_);
  view_ = std::make_shared<View>(View{view_->active, view_->sealed, store_->state()});
  return status;
}

void DurableBackend::mark_commits(std::function<uint32_t()> mark) {
  const MutexLock store_lock(store_mutex_);
  history_mark_ = std::move(mark);
}

// Copies.

Status DurableBackend::snapshot(
    const std::function<Status(uint64_t total, std::string_view piece)>& sink) {
  GATEHOUSE_RETURN_IF_ERROR(commit());
  const auto start = std::chrono::steady_clock::now();
  GATEHOUSE_RETURN_IF_ERROR(stream_state(view()->tree, sink));
  if (options_.on_snapshot) options_.on_snapshot(std::chrono::steady_clock::now() - start);
  return Status();
}

namespace {

class StateCopy final : public Copy {
 public:
  StateCopy(std::shared_ptr<const TreeState> state, std::shared_ptr<std::atomic<size_t>> readers,
            const Options& options)
      : rows_(std::make_shared<View>(View{std::make_shared<WriteBuffer>(), nullptr, state}),
              std::move(readers)),
        bytes_(std::move(state)),
        options_(options) {}

  const Reader& rows() const override { return rows_; }
  uint64_t size_bytes() const override { return bytes_.total(); }
  Result<std::string_view> next_piece() override { return bytes_.next(); }
  void count_as_snapshot() const override {
    if (options_.on_snapshot) options_.on_snapshot(std::chrono::steady_clock::now() - made_);
  }

 private:
  const CountedReader rows_;
  StateBytes bytes_;
  const Options& options_;
  const std::chrono::steady_clock::time_point made_ = std::chrono::steady_clock::now();
};

}  // namespace

Result<std::unique_ptr<Copy>> DurableBackend::copy() {
  GATEHOUSE_RETURN_IF_ERROR(damage());
  GATEHOUSE_RETURN_IF_ERROR(commit());
  return std::unique_ptr<Copy>(std::make_unique<StateCopy>(view()->tree, readers_, options_));
}

Status DurableBackend::take_over(const std::string& path) {
  CHECK_MSG(writing_ == nullptr, "a change is under way");
  // Afterwards nothing waits for the thread that commits, so that it touches neither file.
  GATEHOUSE_RETURN_IF_ERROR(commit());
  const MutexLock replacing(replace_mutex_);
  const MutexLock store_lock(store_mutex_);
  GATEHOUSE_RETURN_IF_ERROR(health());
  Result<std::unique_ptr<env::File>> file = files_.open(path, env::OpenMode::kReadWrite);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  GATEHOUSE_RETURN_IF_ERROR((*file)->try_lock(env::File::LockKind::kFlock));
  Result<std::unique_ptr<Store>> store = Store::open(std::move(*file), store_options(options_));
  GATEHOUSE_RETURN_IF_ERROR(store.status());
  GATEHOUSE_RETURN_IF_ERROR((*store)->make_buckets());
  if (history_mark_) GATEHOUSE_RETURN_IF_ERROR((*store)->clear_history_mark(history_mark_()));
  {
    const MutexLock lock(mutex_);
    CHECK_MSG(view_->sealed == nullptr && active_empty(), "written to while it was replaced");
  }
  GATEHOUSE_RETURN_IF_ERROR(swap_in(*store, path));
  confirmed_ = false;
  own_reader_.reset();
  retire(std::move(*store));
  return {};
}

// Gives the file at `path` the database's name. When OK, `store` is the one that was replaced.
Status DurableBackend::swap_in(std::unique_ptr<Store>& store, const std::string& path) {
  GATEHOUSE_RETURN_IF_ERROR(files_.rename(path, path_));
  Status status = options_.no_sync ? Status() : files_.sync_directory(env::parent_directory(path_));
  const MutexLock lock(mutex_);
  if (!status.ok()) {
    // Which of the two files a power loss would leave is not known: commits to neither are safe.
    health_ = status;
    done_.notify_all();
    return status;
  }
  std::swap(store_, store);
  view_ = std::make_shared<View>(View{view_->active, view_->sealed, store_->state()});
  note_sizes();
  return {};
}

void DurableBackend::retire(std::unique_ptr<Store> store) {
  Image image = store->state()->image();
  store.reset();
  retired_.add(std::move(image));
}

Result<std::unique_ptr<Store>> DurableBackend::packed_copy(const TreeState& state,
                                                           const std::string& temporary) {
  Result<std::unique_ptr<env::File>> file = files_.open(temporary, env::OpenMode::kCreateExclusive);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  // Before it has the name, so that nobody else gets it in between.
  GATEHOUSE_RETURN_IF_ERROR((*file)->try_lock(env::File::LockKind::kFlock));
  GATEHOUSE_RETURN_IF_ERROR(copy_compactly(state, **file, !options_.no_sync));
  if (!options_.no_sync) GATEHOUSE_RETURN_IF_ERROR((*file)->sync_data());
  return Store::open(std::move(*file), store_options(options_));
}

Status DurableBackend::defragment() {
  const auto start = std::chrono::steady_clock::now();
  ++defragmenting_;
  const Status status = pack();
  --defragmenting_;
  if (options_.on_defragment) options_.on_defragment(std::chrono::steady_clock::now() - start);
  return status;
}

Status DurableBackend::pack() {
  GATEHOUSE_RETURN_IF_ERROR(damage());
  const MutexLock replacing(replace_mutex_);
  GATEHOUSE_RETURN_IF_ERROR(commit());
  const std::string temporary = path_ + ".tmp." + std::to_string(++copies_);
  Status status = pack_into(temporary);
  // Of no use to anyone, and removed at the next start if not now.
  if (!status.ok()) static_cast<void>(files_.remove_file(temporary));
  return status;
}

Status DurableBackend::pack_into(const std::string& temporary) {
  std::shared_ptr<const TreeState> copied = view()->tree;
  Result<std::unique_ptr<Store>> copy = packed_copy(*copied, temporary);
  GATEHOUSE_RETURN_IF_ERROR(copy.status());
  // Until little is left, or the writer turns out to be the faster one.
  for (uint64_t last_round = UINT64_MAX;;) {
    std::shared_ptr<const TreeState> now = view()->tree;
    const Result<uint64_t> bytes = catch_up(**copy, *copied, *now);
    GATEHOUSE_RETURN_IF_ERROR(bytes.status());
    copied = std::move(now);
    if (*bytes < kCatchUpStepBytes || *bytes >= last_round) break;
    last_round = *bytes;
  }
  {
    const MutexLock store_lock(store_mutex_);
    GATEHOUSE_RETURN_IF_ERROR(health());
    GATEHOUSE_RETURN_IF_ERROR(catch_up(**copy, *copied, *store_->state()).status());
    GATEHOUSE_RETURN_IF_ERROR(swap_in(*copy, temporary));
  }
  copied.reset();
  retire(std::move(*copy));
  return {};
}

}  // namespace gatehouse::backend
