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

class ThreadedSink final : public SnapshotSink {
 public:
  ThreadedSink(env::Executor& executor, UniqueFunction<Status(std::string_view)> take)
      : report_(lifetime_.guard_on(
            executor, [this](const Status& status) { std::exchange(done_, nullptr)(status); })),
        thread_([this, own = std::move(take)]() mutable {
          run(own);
          own = nullptr;
        }) {}

  ~ThreadedSink() override {
    {
      const MutexLock lock(mutex_);
      ended_ = true;
    }
    changed_.notify_one();
    thread_.join();
  }

  void write(std::string bytes, Done done) override {
    CHECK_MSG(!bytes.empty(), "nothing is the end");
    hand_over(std::move(bytes), std::move(done));
  }
  void finish(Done done) override { hand_over({}, std::move(done)); }

 private:
  void hand_over(std::string piece, Done done) {
    CHECK_MSG(!done_, "one piece at a time");
    done_ = std::move(done);
    {
      const MutexLock lock(mutex_);
      piece_ = std::move(piece);
    }
    changed_.notify_one();
  }

  // On the thread.
  void run(UniqueFunction<Status(std::string_view)>& take) {
    for (;;) {
      std::string piece;
      {
        MutexLock lock(mutex_);
        changed_.wait(lock, [this]() REQUIRES(mutex_) { return piece_ || ended_; });
        if (ended_) return;
        piece = *std::exchange(piece_, std::nullopt);
      }
      const bool last = piece.empty();
      const Status status = take(piece);
      report_(status);
      if (last || !status.ok()) return;
    }
  }

  env::Lifetime lifetime_;
  UniqueFunction<void(Status)> report_;  // called by thread_
  Done done_;
  Mutex mutex_;
  std::condition_variable changed_;
  std::optional<std::string> piece_ GUARDED_BY(mutex_);
  bool ended_ GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace

std::unique_ptr<SnapshotSink> write_on_thread(env::Executor& executor,
                                              UniqueFunction<Status(std::string_view)> take) {
  return std::make_unique<ThreadedSink>(executor, std::move(take));
}

}  // namespace gatehouse::transport
