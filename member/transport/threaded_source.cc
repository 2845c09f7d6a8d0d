#include <condition_variable>
#include <optional>
#include <thread>
#include <utility>

#include "common/base/check.h"
#include "common/base/mutex.h"
#include "common/env/lifetime.h"
#include "member/transport/snapshot.h"

namespace gatehouse::transport {
namespace {

class ThreadedSource final : public SnapshotSource {
 public:
  ThreadedSource(env::Executor& executor, UniqueFunction<Piece()> next_piece)
      : report_(lifetime_.guard_on(
            executor, [this](Piece piece) { std::exchange(done_, nullptr)(std::move(piece)); })),
        thread_([this, next = std::move(next_piece)]() mutable {
          run(next);
          next = nullptr;
        }) {}

  ~ThreadedSource() override {
    {
      const MutexLock lock(mutex_);
      ended_ = true;
    }
    changed_.notify_one();
    thread_.join();
  }

  void read(UniqueFunction<void(Piece)> done) override {
    CHECK_MSG(!done_, "one read at a time");
    done_ = std::move(done);
    {
      const MutexLock lock(mutex_);
      wanted_ = true;
    }
    changed_.notify_one();
  }

 private:
  // On the thread. The next piece is made while the one before is on its way.
  void run(UniqueFunction<Piece()>& next) {
    bool more = true;
    while (more) {
      Piece piece = next();
      more = piece.ok() && !piece->empty();
      MutexLock lock(mutex_);
      changed_.wait(lock, [this]() REQUIRES(mutex_) { return wanted_ || ended_; });
      if (ended_) return;
      wanted_ = false;
      lock.unlock();
      report_(std::move(piece));
    }
  }

  env::Lifetime lifetime_;
  UniqueFunction<void(Piece)> report_;  // called by thread_
  UniqueFunction<void(Piece)> done_;
  Mutex mutex_;
  std::condition_variable changed_;
  bool wanted_ GUARDED_BY(mutex_) = false;  // a read waits
  bool ended_ GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace

std::unique_ptr<SnapshotSource> read_on_thread(env::Executor& executor,
                                               UniqueFunction<SnapshotSource::Piece()> next_piece) {
  return std::make_unique<ThreadedSource>(executor, std::move(next_piece));
}

}  // namespace gatehouse::transport
