// Deletions whose rows are encoded on demand and committed in stages.
#include <gtest/gtest.h>

#include "tests/member/mvcc/store_for_test.h"

namespace gatehouse::mvcc {
namespace {

class LargeDelete : public ::testing::Test {
 protected:
  static constexpr int64_t kCount = 40'000;

  // Revision 2 puts the keys. Revision 3 deletes them, with a put in between, and is not committed.
  LargeDelete() {
    auto txn = store_->write();
    for (int64_t i = 0; i < kCount; ++i) txn->put(key(i), "v", 0);
    txn->finish();
    store_->publish();
    EXPECT_TRUE(store_.backend().commit().ok());
    txn = store_->write();
    EXPECT_EQ(txn->delete_range("k", key(10'000)), 10'000);
    txn->put("between", "v", 0);
    EXPECT_EQ(txn->delete_range("k", "l"), kCount - 10'000);
    txn->finish();
    EXPECT_EQ(store_->view()->count("k", "l", 0), kCount);
    const std::vector<Change> changes = store_->publish();
    EXPECT_TRUE(changes.size() == 1 && changes[0].whole_revision());
  }

  static std::string key(int64_t i) { return "k/a/longer/prefix/" + std::to_string(100'000 + i); }

  env::SimFileSystem files_{32 << 20};
  StoreForTest store_{files_, nullptr, 10'000};
};

TEST_F(LargeDelete, HistoryStartsAtAnyChange) {
  for (int64_t sub = 0; sub <= kCount; ++sub) {
    bool found = false;
    store_->view()->history_from({3, sub}, 3, [&](const View::Row& row) {
      found = row.revision.sub == sub && row.tombstone == (sub != 10'000) &&
              (!row.tombstone || row.record.ends_with(key(sub < 10'000 ? sub : sub - 1)));
      return false;
    });
    ASSERT_TRUE(found) << sub;
  }
}

TEST_F(LargeDelete, ACrashLeavesAllOrNothing) {
  const uint32_t before = store_->hash_kv(2)->hash;
  const uint32_t after = store_->hash_kv(3)->hash;
  const auto survives_deleted = [&](uint64_t seed) {
    const auto disk = files_.crash(seed, seed % 2 == 0 ? 1.0 : 0.5);
    StoreForTest reopened(*disk);
    const bool deleted = reopened->view()->revision() == 3;
    EXPECT_EQ(reopened->view()->count("k", "l", 0), deleted ? 0 : kCount);
    EXPECT_EQ(reopened->view()->count("k", "l", 2), kCount);
    EXPECT_EQ(reopened->hash_kv(0)->hash, deleted ? after : before);
    return deleted;
  };
  int undone = 0;
  files_.observe([&](uint64_t number, const std::string&) { undone += !survives_deleted(number); });
  EXPECT_TRUE(store_.backend().commit().ok());
  files_.observe(nullptr);
  EXPECT_GT(undone, 3);
  EXPECT_TRUE(survives_deleted(1));
}

TEST_F(LargeDelete, UncommittedRowsOutliveTheirIndexEntries) {
  const auto rows = store_.backend().read();
  store_.put(key(0), "again");
  store_.compact(4);
  EXPECT_EQ(store_->view()->count("k", "l", 0), 1);
  int64_t next = 0;
  rows->scan(backend::Bucket::kKey, schema::RevisionKey({3, 0}), {},
             [&](std::string_view, std::string_view record) {
               next += record.ends_with(key(next));
               return true;
             });
  EXPECT_EQ(next, kCount);
}

}  // namespace
}  // namespace gatehouse::mvcc
