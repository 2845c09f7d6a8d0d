#include "member/mvcc/range_cursor.h"

#include <gtest/gtest.h>

#include <random>
#include <string>

#include "tests/common/seed.h"
#include "tests/member/backend/cold_cache.h"
#include "tests/member/mvcc/store_for_test.h"

namespace gatehouse::mvcc {
namespace {

TEST(RangeCursor, ReadsOneRevisionWhileTheStoreChanges) {
  const uint32_t seed = test_seed();
  SCOPED_TRACE("seed " + std::to_string(seed));
  std::mt19937 random(seed);
  env::SimFileSystem files;
  StoreForTest store(files);
  const auto change = [&] {
    const std::string key = "k" + std::to_string(random() % 800);
    random() % 5 == 0 ? store.remove(key) : store.put(key, std::string(random() % 200, 'v'), 7);
  };
  for (int i = 0; i < 1500; ++i) change();
  for (int i = 0; i < 60; ++i) {
    const etcd::RangeQuery query{.key = "k",
                                 .range_end = kFromKey,
                                 .limit = i % 7 == 0 ? 300 : 0,
                                 .revision = i % 4 == 0 ? 1000 : 0,
                                 .sort_target = i % 5,
                                 .keys_only = i % 3 == 0};
    RangeOutcome outcome;
    ASSERT_TRUE(range(*store->view(), query, outcome).ok());
    std::string expected;
    append_range_fields(outcome, expected);
    ASSERT_EQ(range_fields_size(outcome), expected.size());
    RangeCursor cursor = RangeCursor::can_scan(query) ? RangeCursor(store->view(), query)
                                                      : RangeCursor(store->view(), query, outcome);
    ASSERT_EQ(cursor.measure(), expected.size());
    std::string actual;
    while (!cursor.done()) {
      cursor.read(actual.size() + 1 + random() % 10'000, actual);
      change();
      ASSERT_TRUE(cursor.refresh(store->view()));
    }
    ASSERT_TRUE(actual == expected) << "query " << i;
  }
}

TEST(RangeCursor, ContinuesAfterItsPagesWereEvicted) {
  const uint32_t seed = test_seed();
  SCOPED_TRACE("seed " + std::to_string(seed));
  std::mt19937 random(seed);
  env::SimFileSystem files;
  StoreForTest store(files);
  for (int i = 0; i < 600; ++i)
    store.put(std::to_string(random()), std::string(random() % 6000, 'v'));
  ASSERT_TRUE(store.backend().commit().ok());
  store->publish();
  const std::shared_ptr<const View> view = store->view();
  for (int i = 0; i < 10; ++i) {
    const etcd::RangeQuery query{
        .key = "0", .range_end = kFromKey, .sort_target = i % 5, .keys_only = i > 5};
    RangeOutcome outcome;
    ASSERT_TRUE(range(*view, query, outcome).ok());
    std::string expected;
    append_range_fields(outcome, expected);
    RangeCursor cursor = RangeCursor::after(view, query, end_of(view->revision()));
    backend::ColdCache cache;
    cache.evict();
    std::string actual;
    int misses = 0;
    while (!cursor.done()) {
      const size_t fill = actual.size() + 1 + random() % 10'000;
      if (!backend::runs_from_cache([&] { cursor.read(fill, actual); })) {
        ++misses;
        cache.load(cursor.take_loader());
      }
      ASSERT_TRUE(cursor.status().ok());
      if (random() % 4 != 0) continue;
      cache.evict();
      ASSERT_TRUE(cursor.refresh(view));
    }
    EXPECT_GT(misses, 0);
    ASSERT_TRUE(actual == expected) << "query " << i;
  }
}

TEST(RangeCursor, KeepsAnOldViewOnlyIfItsRevisionIsCompacted) {
  env::SimFileSystem files;
  StoreForTest store(files);
  store.put("k", "first");
  const std::weak_ptr<const View> original = store->view();
  RangeCursor cursor(store->view(), {.key = "k"});
  const int64_t second = store.put("k", "second");
  EXPECT_FALSE(original.expired());
  EXPECT_TRUE(cursor.refresh(store->view()));
  EXPECT_TRUE(original.expired());
  store.compact(second);
  EXPECT_FALSE(cursor.refresh(store->view()));
  std::string fields;
  cursor.read(SIZE_MAX, fields);
  EXPECT_NE(fields.find("first"), std::string::npos);
}

}  // namespace
}  // namespace gatehouse::mvcc
