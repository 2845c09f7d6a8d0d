#include "member/usage/disk_usage.h"

#include <gtest/gtest.h>

#include "tests/member/mvcc/store_for_test.h"

namespace gatehouse::usage {
namespace {

class DiskUsageTest : public ::testing::Test {
 protected:
  DiskUsageTest() {
    request_.set_depth(1);
    request_.set_limit(1);
  }

  env::SimFileSystem files_;
  mvcc::StoreForTest store_{files_, nullptr, 100'000};
  gatehousepb::DiskUsageRequest request_;
};

TEST_F(DiskUsageTest, IsExactAfterEvictions) {
  store_.put("/big/a", "");  // evicted before the prefix grows
  for (int i = 100; i < 200; ++i) store_.put("/" + std::to_string(i), "123456");
  store_.put("/big/a", std::string(994, 'x'));
  const auto sizes = measure_disk_usage(
      *store_, request_, [] { return true; }, 8);
  ASSERT_TRUE(sizes.ok());
  EXPECT_EQ(sizes->rows(0).prefix(), "/big/");
  EXPECT_EQ(sizes->rows(0).live_bytes(), 1000U);
  EXPECT_EQ(sizes->rows(0).history_bytes(), 6U);
  EXPECT_EQ(sizes->other().keys(), 100U);
  EXPECT_EQ(sizes->total().live_bytes(), 2000U);
}

TEST_F(DiskUsageTest, IgnoresWritesAndCompactionsDuringTheScan) {
  for (int round = 0; round < 75; ++round) {
    const auto txn = store_->write();
    for (int i = 0; i < 700; ++i) txn->put("/a/" + std::to_string(i), "v", 0);
    txn->finish();
  }
  store_->publish();
  int steps = 0;
  const auto sizes = measure_disk_usage(*store_, request_, [&] {
    store_.remove("/a/", "/a0");
    if (++steps == 2) store_.compact(store_.put("/b", ""));
    return true;
  });
  ASSERT_TRUE(sizes.ok());
  EXPECT_EQ(steps, 2);
  EXPECT_EQ(sizes->total().keys(), 700U);
  EXPECT_EQ(sizes->total().history_revisions(), 51'800U);
}

TEST_F(DiskUsageTest, StopsWhenTheCallerIsGone) {
  EXPECT_EQ(measure_disk_usage(*store_, request_, [] { return false; }).status().code(),
            StatusCode::kCanceled);
}

}  // namespace
}  // namespace gatehouse::usage
