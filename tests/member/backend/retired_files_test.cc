#include "member/backend/retired_files.h"

#include <gtest/gtest.h>

#include <chrono>
#include <future>
#include <memory>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace gatehouse::backend {
namespace {

using Clock = std::chrono::steady_clock;

constexpr uint64_t kMegabyte = uint64_t{1} << 20;

struct Step {
  uint64_t freed = 0;
  Clock::time_point began;
  Clock::time_point synced;
};
using Steps = std::vector<Step>;

// Has only a size. Tells how it was cut when it is closed.
class CutFile final : public env::File {
 public:
  CutFile(uint64_t bytes, bool orphan, Clock::duration sync_takes)
      : bytes_(bytes), orphan_(orphan), sync_takes_(sync_takes) {}
  ~CutFile() override { closed_.set_value(std::move(steps_)); }

  std::future<Steps> closed() { return closed_.get_future(); }

  Result<uint64_t> size() const override { return bytes_; }
  bool is_orphan() const override { return orphan_; }
  Status truncate(uint64_t size) override {
    steps_.push_back({std::exchange(bytes_, size) - size, Clock::now(), {}});
    return {};
  }
  Status sync_data() override {
    std::this_thread::sleep_for(sync_takes_);
    steps_.back().synced = Clock::now();
    return {};
  }

  const std::string& path() const override { return path_; }
  Result<bool> has_its_name() const override { return false; }
  Result<size_t> read_at(uint64_t, std::span<std::byte>) const override { return unused(); }
  Status write_at(uint64_t, std::string_view) override { return unused(); }
  Status write_pieces_at(uint64_t, std::span<const std::string_view>) override { return unused(); }
  void start_writeback(uint64_t, uint64_t) override {}
  Status write_back() override { return unused(); }
  Status allocate(uint64_t, uint64_t) override { return unused(); }
  Result<std::unique_ptr<env::Mapping>> map(size_t) const override { return unused(); }
  Status try_lock(LockKind) override { return unused(); }

 private:
  static Status unused() { return internal_error("not asked of a retired file"); }

  const std::string path_;
  uint64_t bytes_;
  const bool orphan_;
  const Clock::duration sync_takes_;
  Steps steps_;
  std::promise<Steps> closed_;
};

std::future<Steps> retire(RetiredFiles& retired, std::shared_ptr<CutFile> file) {
  std::future<Steps> closed = file->closed();
  retired.add({.file = std::move(file), .mapping = nullptr});
  return closed;
}

TEST(RetiredFiles, FreesInSmallStepsAndLeavesTheDiskAloneAsLongBetween) {
  RetiredFiles retired;
  const auto sync_takes = std::chrono::milliseconds(2);
  const Steps steps =
      retire(retired, std::make_shared<CutFile>(4 * kMegabyte, true, sync_takes)).get();
  ASSERT_EQ(steps.size(), 7U);  // closing frees the rest
  for (size_t i = 0; i < steps.size(); ++i) {
    EXPECT_EQ(steps[i].freed, kMegabyte / 2);
    if (i == 0) continue;
    EXPECT_GE(steps[i].began - steps[i - 1].synced, sync_takes);
  }
}

TEST(RetiredFiles, TakesLargerStepsThroughAVeryLargeFile) {
  RetiredFiles retired;
  const Steps steps =
      retire(retired, std::make_shared<CutFile>(20480 * kMegabyte, true, Clock::duration())).get();
  ASSERT_FALSE(steps.empty());
  EXPECT_EQ(steps.front().freed, 4 * kMegabyte);
}

TEST(RetiredFiles, AFileThatOthersHaveStaysWholeAndIsClosedAfterItsLastReader) {
  RetiredFiles retired;
  auto reader = std::make_shared<CutFile>(4 * kMegabyte, false, Clock::duration());
  std::future<Steps> closed = retire(retired, reader);
  EXPECT_EQ(closed.wait_for(std::chrono::milliseconds(50)), std::future_status::timeout);
  reader.reset();
  EXPECT_TRUE(closed.get().empty());
}

TEST(RetiredFiles, SegmentsDoNotPileUpBehindASlowDisk) {
  RetiredFiles retired;
  int still_open = 0;
  for (int i = 0; i < 20; ++i) {
    auto file = std::make_unique<CutFile>(1024 * kMegabyte, true, std::chrono::milliseconds(10));
    const std::future<Steps> closed = file->closed();
    retired.add_unmapped(std::move(file));
    if (closed.wait_for(Clock::duration()) == std::future_status::timeout) ++still_open;
  }
  EXPECT_GE(still_open, 4);
  EXPECT_LE(still_open, 5);
}

TEST(RetiredFiles, AMemberThatStopsDoesNotWaitForAllSteps) {
  std::future<Steps> closed;
  {
    RetiredFiles retired;
    closed = retire(
        retired, std::make_shared<CutFile>(1024 * kMegabyte, true, std::chrono::milliseconds(10)));
    std::this_thread::sleep_for(std::chrono::milliseconds(30));
  }
  EXPECT_LT(closed.get().size(), 1000U);  // of 2,047
}

}  // namespace
}  // namespace gatehouse::backend
