// Which keys a write may change.
#include "proxy/api/write.h"

#include <gtest/gtest.h>

#include <string>

#include "proto/rpc.pb.h"

namespace gatehouse::proxy::api {
namespace {

const mirror::KeyRange kMirror{"/m/", "/m0"};

bool changes(const etcdserverpb::PutRequest& put) {
  return WrittenRanges("Put", put.SerializeAsString()).overlap(kMirror);
}
bool changes(const std::string& key, const std::string& end) {
  etcdserverpb::DeleteRangeRequest deletion;
  deletion.set_key(key);
  deletion.set_range_end(end);
  return WrittenRanges("DeleteRange", deletion.SerializeAsString()).overlap(kMirror);
}

TEST(MayChange, APutOfAKeyWithin) {
  etcdserverpb::PutRequest put;
  for (const char* key : {"/m/", "/m/a", "/m/~"}) {
    put.set_key(key);
    EXPECT_TRUE(changes(put)) << key;
  }
  for (const char* key : {"", "/m", "/m0", "/n/a"}) {
    put.set_key(key);
    put.set_value("/m/a");
    EXPECT_FALSE(changes(put)) << key;
  }
}

TEST(MayChange, ADeletionThatReachesIn) {
  EXPECT_TRUE(changes("/m/a", ""));
  EXPECT_TRUE(changes("/a", "/z"));
  EXPECT_TRUE(changes("/a", "/m/a"));
  EXPECT_TRUE(changes("/m/z", std::string(1, '\0')));
  EXPECT_FALSE(changes("/a", "/m/"));
  EXPECT_FALSE(changes("/m0", "/z"));
  EXPECT_FALSE(changes("/m", ""));
}

TEST(MayChange, ATransactionWithinTransactions) {
  etcdserverpb::TxnRequest txn;
  txn.add_compare()->set_key("/m/a");
  txn.add_success()->mutable_request_range()->set_key("/m/a");
  txn.add_failure()->mutable_request_put()->set_key("/elsewhere");
  EXPECT_FALSE(WrittenRanges("Txn", txn.SerializeAsString()).overlap(kMirror));
  etcdserverpb::TxnRequest* inner = txn.add_failure()->mutable_request_txn();
  inner->add_failure()->mutable_request_put()->set_key("/m/a");
  EXPECT_TRUE(WrittenRanges("Txn", txn.SerializeAsString()).overlap(kMirror));
}

}  // namespace
}  // namespace gatehouse::proxy::api
