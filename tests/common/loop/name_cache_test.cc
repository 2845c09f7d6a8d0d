#include "common/loop/name_cache.h"

#include <gtest/gtest.h>

#include <condition_variable>
#include <map>
#include <mutex>
#include <optional>

#include "tests/common/loop/support.h"

namespace gatehouse::loop {
namespace {

// A lookup blocks until the test provides its answer.
class ScriptedSource {
 public:
  NameCache::Answer look_up(const std::string& name) {
    std::unique_lock lock(mutex_);
    ++lookups_[name];
    provided_.wait(lock, [&] { return answers_.contains(name); });
    return std::move(answers_.extract(name).mapped());
  }

  void provide(const std::string& name, NameCache::Answer answer) {
    const std::lock_guard lock(mutex_);
    answers_.insert_or_assign(name, std::move(answer));
    provided_.notify_all();
  }

  int lookups(const std::string& name) {
    const std::lock_guard lock(mutex_);
    return lookups_[name];
  }

 private:
  std::mutex mutex_;
  std::condition_variable provided_;
  std::map<std::string, NameCache::Answer> answers_;
  std::map<std::string, int> lookups_;
};

class NameCacheThreads : public ::testing::Test {
 protected:
  static NameCache::Answer address(const char* ip) { return std::vector<std::string>{ip}; }

  // The first address, or the error's message.
  std::string find(const std::string& name, WhileSlow while_slow = WhileSlow::kUseLastAnswer) {
    std::optional<std::string> found;
    const auto attempt = cache.find(
        loop, name,
        [&](const NameCache::Answer& answer) {
          found = answer.ok() ? answer->front() : answer.status().message();
        },
        while_slow);
    EXPECT_FALSE(found.has_value());
    CHECK(run_until(loop, [&] { return found.has_value(); }));
    return *found;
  }

  std::string find_blocking(const std::string& name, NameCache::Answer next) {
    source->provide(name, std::move(next));
    const NameCache::Answer answer = cache.find_blocking(name);
    return answer.ok() ? answer->front() : answer.status().message();
  }

  std::unique_ptr<Attempt> start_unanswered(const std::string& name) {
    return cache.find(loop, name, [](const NameCache::Answer&) { ADD_FAILURE(); });
  }

  EventLoop loop;
  const std::shared_ptr<ScriptedSource> source = std::make_shared<ScriptedSource>();
  NameCache cache{[shared = source](const std::string& name) { return shared->look_up(name); }};
};

TEST_F(NameCacheThreads, SilentNamesDelayNeitherOthersNorTheEndOfTheLoop) {
  constexpr int kSilent = 20;
  std::vector<std::unique_ptr<Attempt>> waiting(kSilent);
  for (int i = 0; i < kSilent; ++i) waiting[i] = start_unanswered(std::to_string(i));
  source->provide("a", address("10.0.0.1"));
  EXPECT_EQ(find("a"), "10.0.0.1");
  {
    EventLoop other;
    const auto attempt = cache.find(other, "0", [](const NameCache::Answer&) { ADD_FAILURE(); });
  }
  waiting.clear();
  for (int i = 0; i < kSilent; ++i) source->provide(std::to_string(i), unavailable("timeout"));
}

TEST_F(NameCacheThreads, ALookupOutlivesItsRequest) {
  start_unanswered("a").reset();
  std::optional<NameCache::Answer> joined;
  const auto second =
      cache.find(loop, "a", [&](NameCache::Answer answer) { joined = std::move(answer); });
  source->provide("a", address("10.0.0.1"));
  ASSERT_TRUE(run_until(loop, [&] { return joined.has_value(); }));
  EXPECT_EQ(joined->status(), Status());
  EXPECT_EQ(source->lookups("a"), 1);
}

TEST_F(NameCacheThreads, TheLastGoodAnswerServesWhileALookupIsSlow) {
  EXPECT_EQ(find_blocking("a", address("10.0.0.1")), "10.0.0.1");
  EXPECT_EQ(find("a"), "10.0.0.1");
  source->provide("a", address("10.0.0.2"));
  // Nobody has waited for this answer.
  for (int i = 0; find("a") != "10.0.0.2"; ++i) ASSERT_LT(i, 100'000);
  source->provide("a", unavailable("timeout"));
}

TEST_F(NameCacheThreads, OtherRequestsWaitUnlessLookupsHaveBeenFailing) {
  EXPECT_EQ(find_blocking("a", address("10.0.0.1")), "10.0.0.1");
  env::Timer late(loop, [this] { source->provide("a", address("10.0.0.2")); });
  late.arm(2 * NameCache::kPatienceMs);
  EXPECT_EQ(find("a", WhileSlow::kWait), "10.0.0.2");
  EXPECT_EQ(find_blocking("a", unavailable("timeout")), "10.0.0.2");
  EXPECT_EQ(find("a", WhileSlow::kWait), "10.0.0.2");
  source->provide("a", unavailable("timeout"));
}

TEST_F(NameCacheThreads, OnlyADenialRemovesAName) {
  EXPECT_EQ(find_blocking("a", unavailable("timeout")), "timeout");
  EXPECT_EQ(find_blocking("a", address("10.0.0.1")), "10.0.0.1");
  EXPECT_EQ(find_blocking("a", unavailable("timeout")), "10.0.0.1");
  EXPECT_EQ(find_blocking("a", address("10.0.0.2")), "10.0.0.2");
  EXPECT_EQ(find_blocking("a", not_found("no such host")), "no such host");
  EXPECT_EQ(find_blocking("a", unavailable("timeout")), "timeout");
}

TEST_F(NameCacheThreads, TheLeastRecentlyUsedNameIsForgotten) {
  for (size_t i = 0; i <= NameCache::kMaxNames; ++i) {
    find_blocking(std::to_string(i), address("10.0.0.1"));
  }
  EXPECT_EQ(find_blocking("1", unavailable("timeout")), "10.0.0.1");
  EXPECT_EQ(find_blocking("0", unavailable("timeout")), "timeout");
}

}  // namespace
}  // namespace gatehouse::loop
