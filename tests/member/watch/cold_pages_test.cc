// Watchers whose events or previous values are not in the page cache, on the real store.
#include <gtest/gtest.h>

#include <random>

#include "tests/common/seed.h"
#include "tests/member/backend/cold_cache.h"
#include "tests/member/mvcc/store_for_test.h"
#include "tests/member/watch/rig.h"

namespace gatehouse::watch::testing {
namespace {

class ColdWatchers : public ::testing::Test {
 protected:
  static constexpr int kKeys = 4000;  // enough for a deletion that is not copied into the batch

  ColdWatchers() {
    for (int i = 0; i < kKeys; ++i) put(key(i), value(i));
    publish();
    EXPECT_TRUE(store_.backend().commit().ok());
    publish();
    cache_.evict();
  }

  static std::string key(int i) { return "k" + std::to_string(10'000 + i); }
  static std::string value(int i) { return std::string(i % 50 == 0 ? 9000 : 100, 'v') + key(i); }

  void put(const std::string& name, const std::string& bytes) {
    const auto txn = store_->write();
    txn->put(name, bytes, 0);
    txn->finish();
  }
  void publish() {
    std::vector<Change> changes = store_->publish();
    feed_.publish(std::move(changes), store_->read().revision(), store_->view());
    sim_.run_until_idle();
  }
  // Loads what the client waits for. Some of it is evicted again before it is used.
  std::vector<mvccpb::Event> load_events() {
    std::mt19937 random(test_seed());
    while (cache_.finish_jobs() > 0) {
      if (random() % 3 == 0) cache_.evict();
      sim_.run_until_idle();
    }
    EXPECT_TRUE(store_.backend().damage().ok());
    std::vector<mvccpb::Event> events;
    for (const auto& frame : client_.frames) {
      events.insert(events.end(), frame.events().begin(), frame.events().end());
    }
    return events;
  }

  env::SimFileSystem files_;
  mvcc::StoreForTest store_{files_};
  env::SimExecutor sim_;
  backend::ColdCache cache_;
  WatchFeed feed_{1};
  WatchGroup group_{sim_, feed_, *store_, {.term = [] { return 1; }, .disk_reads = &cache_}};
  Client client_{group_};
  Client other_{group_};
};

TEST_F(ColdWatchers, CatchUpWhileOthersAreServed) {
  client_.stream->create({.key = "k", .end = "l", .start = 1});
  other_.stream->create({.key = "other"});
  put("other", "new");
  publish();
  EXPECT_EQ(client_.frames.size(), 1U);
  EXPECT_EQ(other_.frames.size(), 2U);
  const std::vector<mvccpb::Event> events = load_events();
  ASSERT_EQ(std::ssize(events), kKeys);
  for (int i = 0; const auto& event : events) ASSERT_EQ(event.kv().value(), value(i++));
}

TEST_F(ColdWatchers, ProgressFollowsTheEventsThatWaitForPreviousValues) {
  client_.stream->create({.key = "k", .end = "l", .shape = {.prev_kv = true}});
  other_.stream->create({.key = "k", .end = "l"});
  for (int i = 0; i < 100; ++i) put(key(i * 37), "new");
  publish();
  client_.stream->request_progress();
  EXPECT_EQ(client_.frames.size(), 1U);
  EXPECT_EQ(other_.frames.back().events_size(), 100);
  const std::vector<mvccpb::Event> events = load_events();
  ASSERT_EQ(events.size(), 100U);
  for (int i = 0; const auto& event : events) ASSERT_EQ(event.prev_kv().value(), value(37 * i++));
  EXPECT_EQ(client_.frames.back().watch_id(), -1);
}

TEST_F(ColdWatchers, GetALargeDeletionWhole) {
  client_.stream->create({.key = "k", .end = "l", .shape = {.prev_kv = true}});
  const auto txn = store_->write();
  txn->delete_range("k", "l");
  txn->finish();
  publish();
  const std::vector<mvccpb::Event> events = load_events();
  EXPECT_EQ(client_.frames.size(), 2U);
  ASSERT_EQ(std::ssize(events), kKeys);
  for (int i = 0; const auto& event : events) ASSERT_EQ(event.prev_kv().value(), value(i++));
}

TEST_F(ColdWatchers, MayLeaveWhileTheyWait) {
  client_.stream->create({.key = "k", .end = "l", .shape = {.prev_kv = true}});
  client_.stream->create({.key = "k", .end = "l", .start = 1});
  put(key(0), "new");
  publish();
  client_.stream.reset();
  other_.stream->create({.key = key(1), .start = 1});
  EXPECT_TRUE(load_events().empty());
  EXPECT_EQ(other_.frames.back().events_size(), 1);
}

}  // namespace
}  // namespace gatehouse::watch::testing
