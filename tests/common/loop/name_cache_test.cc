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
  std::string find(const std::string& name, Fallback fallback = Fallback::kLastAnswer,
                   uint64_t min_wait_ms = 0) {
    std::optional<std::string> found;
    const auto attempt = cache.find(
        loop, name,
        [&](const NameCache::Answer& answer, bool from_memory) {
          remembered = from_memory;
          found = answer.ok() ? answer->front() : answer.status().message();
        },
        fallback, min_wait_ms);
    EXPECT_FALSE(found.has_value());
    CHECK(run_until(loop, [&] { return found.has_value(); }));
    return *found;
  }

  // Without a fallback, so that it returns only when the lookup has ended.
  std::string look_up(const std::string& name, NameCache::Answer next) {
    source->provide(name, std::move(next));
    return find(name, Fallback::kNone);
  }

  // What a request with a fallback gets from a failing lookup, which a second one waits for.
  std::string recall(const std::string& name) {
    bool ended = false;
    const auto waiting = cache.find(loop, name, [&](const NameCache::Answer& answer, bool) {
      EXPECT_FALSE(answer.ok());
      ended = true;
    });
    loop.post([&] { source->provide(name, unavailable("timeout")); });
    std::string found = find(name);
    CHECK(run_until(loop, [&] { return ended; }));
    return found;
  }

  std::unique_ptr<Attempt> start_unanswered(const std::string& name) {
    return cache.find(loop, name, [](const NameCache::Answer&, bool) { ADD_FAILURE(); });
  }

  bool remembered = false;  // the last answer of find()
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
    const auto attempt =
        cache.find(other, "0", [](const NameCache::Answer&, bool) { ADD_FAILURE(); });
  }
  waiting.clear();
  for (int i = 0; i < kSilent; ++i) source->provide(std::to_string(i), unavailable("timeout"));
}

TEST_F(NameCacheThreads, ALookupOutlivesItsRequest) {
  start_unanswered("a").reset();
  std::optional<NameCache::Answer> joined;
  const auto second =
      cache.find(loop, "a", [&](NameCache::Answer answer, bool) { joined = std::move(answer); });
  source->provide("a", address("10.0.0.1"));
  ASSERT_TRUE(run_until(loop, [&] { return joined.has_value(); }));
  EXPECT_EQ(joined->status(), Status());
  EXPECT_EQ(source->lookups("a"), 1);
}

TEST_F(NameCacheThreads, TheLastGoodAnswerServesWhileALookupIsSlow) {
  EXPECT_EQ(look_up("a", address("10.0.0.1")), "10.0.0.1");
  EXPECT_EQ(find("a"), "10.0.0.1");
  EXPECT_TRUE(remembered);
  source->provide("a", address("10.0.0.2"));
  // Nobody has waited for this answer.
  for (int i = 0; find("a") != "10.0.0.2"; ++i) ASSERT_LT(i, 100'000);
  source->provide("a", unavailable("timeout"));
}

TEST_F(NameCacheThreads, ARequestMayWaitLongerForAFreshAnswer) {
  constexpr uint64_t kHourMs = 3'600'000;
  EXPECT_EQ(look_up("a", address("10.0.0.1")), "10.0.0.1");
  const uint64_t began_ms = loop.now_ms();
  EXPECT_EQ(find("a", Fallback::kLastAnswer, 2 * NameCache::kPatienceMs), "10.0.0.1");
  EXPECT_GE(loop.now_ms() - began_ms, 2 * NameCache::kPatienceMs);

  // This request joins a lookup that is already slow.
  env::Timer late(loop, [this] { source->provide("a", address("10.0.0.2")); });
  late.arm(20);
  EXPECT_EQ(find("a", Fallback::kLastAnswer, kHourMs), "10.0.0.2");
  EXPECT_FALSE(remembered);

  source->provide("a", unavailable("timeout"));
  EXPECT_EQ(find("a", Fallback::kLastAnswer, kHourMs), "10.0.0.2");
  EXPECT_TRUE(remembered);
}

TEST_F(NameCacheThreads, OtherRequestsNeverGetARememberedAnswer) {
  EXPECT_EQ(look_up("a", address("10.0.0.1")), "10.0.0.1");
  EXPECT_EQ(look_up("a", unavailable("timeout")), "timeout");
  env::Timer late(loop, [this] { source->provide("a", address("10.0.0.2")); });
  late.arm(2 * NameCache::kPatienceMs);
  EXPECT_EQ(find("a", Fallback::kNone), "10.0.0.2");
  EXPECT_FALSE(remembered);
}

TEST_F(NameCacheThreads, OnlyADenialRemovesAName) {
  EXPECT_EQ(recall("a"), "timeout");
  EXPECT_EQ(look_up("a", address("10.0.0.1")), "10.0.0.1");
  EXPECT_EQ(recall("a"), "10.0.0.1");
  EXPECT_TRUE(remembered);
  EXPECT_EQ(look_up("a", address("10.0.0.2")), "10.0.0.2");
  EXPECT_EQ(look_up("a", not_found("no such host")), "no such host");
  EXPECT_EQ(recall("a"), "timeout");
}

TEST_F(NameCacheThreads, TheLeastRecentlyUsedNameIsForgotten) {
  for (size_t i = 0; i <= NameCache::kMaxNames; ++i) {
    look_up(std::to_string(i), address("10.0.0.1"));
  }
  EXPECT_EQ(recall("1"), "10.0.0.1");
  EXPECT_EQ(recall("0"), "timeout");
}

}  // namespace
}  // namespace gatehouse::loop
