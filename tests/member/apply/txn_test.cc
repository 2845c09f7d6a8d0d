// What is odd in a transaction has one result on every member, etcd's among them. The generator of
// tests/conformance/odd_session.py asks for more of the kind.
#include "member/apply/txn.h"

#include <gtest/gtest.h>

#include <string>

#include "etcd/errors.h"
#include "tests/member/mvcc/store_for_test.h"

namespace gatehouse::apply {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::TxnRequest;

class TxnTest : public ::testing::Test {
 protected:
  bool holds(const TxnRequest& txn) {
    TxnRun run(txn);
    run.decide(store_->read());
    std::string fields;
    Results results;
    run.execute(store_->read(), nullptr, results, fields);
    etcdserverpb::TxnResponse response;
    EXPECT_TRUE(response.ParseFromString(fields));
    return response.succeeded();
  }
  Status check(int64_t revision) {
    TxnRequest txn;
    txn.add_success()->mutable_request_put()->set_key("a");
    txn.add_success()->mutable_request_range()->set_key("a");
    txn.mutable_success(1)->mutable_request_range()->set_revision(revision);
    TxnRun run(txn);
    run.decide(store_->read());
    return run.check(store_->read(), [](int64_t) { return true; });
  }

  env::SimFileSystem disk_;
  mvcc::StoreForTest store_{disk_};
};

TEST_F(TxnTest, ARangeBelowZeroIsCompactedOnceAnythingIs) {
  store_.put("a", "1");
  EXPECT_TRUE(check(0).ok());
  EXPECT_TRUE(check(-1).ok());
  EXPECT_FALSE(check(-2).ok());
  EXPECT_FALSE(check(3).ok());
  store_.compact(2);
  EXPECT_TRUE(check(0).ok());
  EXPECT_TRUE(check(2).ok());
  EXPECT_EQ(check(-1), etcd::errors::kCompacted.status());
}

TEST_F(TxnTest, WhatIsComparedWithAnUnknownTargetIsEqual) {
  store_.put("a", "1");
  for (const char* key : {"a", "absent"}) {
    for (const Compare::CompareResult result :
         {Compare::EQUAL, Compare::NOT_EQUAL, Compare::GREATER, Compare::LESS}) {
      TxnRequest txn;
      Compare* compare = txn.add_compare();
      compare->set_key(key);
      compare->set_target(static_cast<Compare::CompareTarget>(9));
      compare->set_result(result);
      compare->set_version(7);
      EXPECT_EQ(holds(txn), result == Compare::EQUAL) << txn.ShortDebugString();
      compare->set_result(static_cast<Compare::CompareResult>(9));
      EXPECT_TRUE(holds(txn)) << "and a result of a later version holds";
    }
  }
}

TEST_F(TxnTest, ANestedTransactionGoesThroughTheLog) {
  TxnRequest txn;
  EXPECT_TRUE(is_read_only(txn));
  EXPECT_TRUE(is_serializable(txn));
  etcdserverpb::RangeRequest* range = txn.add_success()->mutable_request_range();
  EXPECT_TRUE(is_read_only(txn));
  EXPECT_FALSE(is_serializable(txn));
  range->set_serializable(true);
  EXPECT_TRUE(is_serializable(txn));
  *txn.add_failure()->mutable_request_txn()->add_success()->mutable_request_range() = *range;
  EXPECT_FALSE(is_read_only(txn));
  EXPECT_FALSE(is_serializable(txn));
}

}  // namespace
}  // namespace gatehouse::apply
