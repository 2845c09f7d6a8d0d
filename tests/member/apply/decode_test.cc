#include "member/apply/decode.h"

#include <gtest/gtest.h>

#include <string>

#include "common/codec/proto_fields.h"
#include "member/apply/cost.h"
#include "member/apply/reach.h"
#include "member/apply/txn.h"
#include "tests/member/mvcc/store_for_test.h"

namespace gatehouse::apply {
namespace {

// A put of "k" inside `depth` transactions. Built backwards, in linear time.
std::string deep_txn(int depth) {
  std::string reversed = "k\x01\x0a";
  const auto wrap = [&](uint32_t number) {
    std::string prefix;
    codec::append_tag(prefix, number, codec::WireType::kBytes);
    codec::append_varint(prefix, reversed.size());
    reversed.append(prefix.rbegin(), prefix.rend());
  };
  for (int i = 0; i < depth; ++i) {
    wrap(i == 0 ? 2 : 4);
    wrap(2);
  }
  return {reversed.rbegin(), reversed.rend()};
}

TEST(DecodeEntry, ATransactionOfAnyDepthIsApplied) {
  for (const int depth : {50, 51, 200'000}) {
    const std::string body = deep_txn(depth);
    const Request request{.kind = Kind::kTxn, .body = body};
    EXPECT_EQ(decodes_strictly(request), depth <= 50);
    const DecodedTxn txn(request);
    ASSERT_TRUE(txn.ok());
    EXPECT_EQ(txn_cost(*txn), put_cost({.key = "k"}));
    env::SimFileSystem disk;
    mvcc::StoreForTest store(disk);
    EXPECT_EQ(txn_reach(store->read(), body), 0);
    TxnRun run(*txn);
    run.decide(store->read());
    ASSERT_TRUE(run.check(store->read(), [](int64_t) { return true; }).ok());
    Results results;
    std::string response;
    const auto write = store->write();
    run.execute(*write, write.get(), results, response);
    write->finish();
    store->publish();
    EXPECT_EQ(store->read().count("k", {}, 0), 1);
  }
}

TEST(DecodeEntry, MalformedBodiesAreRejected) {
  // An unclosed and an unopened group, wire type 7, field 0, and three truncated values.
  for (const char* body : {"{", "|", "\x7f", "\x05zzzz", "\x0a\x02k", "\x78\x80", "\x7dzzz"}) {
    PutView put;
    EXPECT_FALSE(parse_put(body, put)) << body;
    EXPECT_FALSE(DecodedTxn({.kind = Kind::kTxn, .body = body}).ok()) << body;
  }
}

TEST(DecodeEntry, WhatAReleaseProposedAndRejectedStaysRejected) {
  const std::string body = "\x08\x07" + std::string(101, '{') + std::string(101, '|');
  etcdserverpb::LeaseRevokeRequest revoke;
  EXPECT_FALSE(
      decode({.kind = Kind::kLeaseRevoke, .body = body, .dialect = Dialect::kInherited}, revoke));
  ASSERT_TRUE(decode({.kind = Kind::kLeaseRevoke, .body = body}, revoke));
  EXPECT_EQ(revoke.id(), 7);
}

TEST(DecodeEntry, AWideTagIsUnknownOnlyBesideEtcd36) {
  const auto lease = [](Dialect dialect) {
    etcdserverpb::LeaseRevokeRequest revoke;
    EXPECT_TRUE(decode({.kind = Kind::kLeaseRevoke,
                        .body = "\x08\x07\x88\x80\x80\x80\x10\x09",
                        .dialect = dialect},
                       revoke));
    return revoke.id();
  };
  EXPECT_EQ(lease(dialect_of_cluster("3.6.0")), 7);
  EXPECT_EQ(lease(dialect_of_cluster("3.7.0")), 9);
  EXPECT_EQ(lease(Dialect::kInherited), 9);
}

}  // namespace
}  // namespace gatehouse::apply
