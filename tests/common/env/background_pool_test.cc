#include "common/env/background_pool.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <latch>
#include <vector>

namespace gatehouse::env {
namespace {

// Runs what is posted on the thread that posts it.
class ImmediateExecutor final : public Executor {
 public:
  uint64_t now_ms() const override { return 0; }
  uint64_t now_us() const override { return 0; }
  void post(UniqueFunction<void()> task) override { task(); }
};

TEST(BackgroundThreads, WorkBeyondTheThreadsWaitsInOrder) {
  ImmediateExecutor executor;
  BackgroundThreads pool("test", 1);
  std::vector<int> done;
  for (int i = 0; i < 200; i += 2) {
    pool.run(
        executor, [&, i] { done.push_back(i); }, [&, i] { done.push_back(i + 1); });
    if (i == 100) pool.wait();  // and it is of use afterwards
  }
  pool.wait();
  EXPECT_EQ(done.size(), 200U);
  EXPECT_TRUE(std::ranges::is_sorted(done));
}

TEST(BackgroundThreads, CanTakeTheNewestWorkFirst) {
  ImmediateExecutor executor;
  BackgroundThreads pool("test", 1, BackgroundThreads::Priority::kLow,
                         BackgroundThreads::Order::kNewestFirst);
  std::vector<int> done;
  const auto queue_three = [&] {
    for (const int i : {1, 2, 3}) {
      pool.run(
          executor, [&, i] { done.push_back(i); }, [] {});
    }
  };
  pool.run(executor, queue_three, [] {});
  pool.wait();
  EXPECT_EQ(done, (std::vector{3, 2, 1}));
}

TEST(BackgroundThreads, WorkThatBlocksHoldsUpNoOther) {
  ImmediateExecutor executor;
  std::latch all_began(BackgroundThreads::kMaxThreads);
  std::atomic<size_t> ended = 0;
  BackgroundThreads pool;
  for (size_t i = 0; i < BackgroundThreads::kMaxThreads; ++i) {
    pool.run(
        executor, [&] { all_began.arrive_and_wait(); }, [&] { ++ended; });
  }
  pool.wait();
  EXPECT_EQ(ended, BackgroundThreads::kMaxThreads);
}

TEST(BackgroundThreads, OnlyTheyHaveALowerPriority) {
  ImmediateExecutor executor;
  const int own = getpriority(PRIO_PROCESS, 0);
  int theirs = own;
  BackgroundThreads().run(
      executor, [&] { theirs = getpriority(PRIO_PROCESS, 0); }, [] {});
  EXPECT_EQ(theirs, std::min(own + 10, 19));
  EXPECT_EQ(getpriority(PRIO_PROCESS, 0), own);
}

}  // namespace
}  // namespace gatehouse::env
