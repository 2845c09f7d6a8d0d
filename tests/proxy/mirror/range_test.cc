// A range in pieces beside the same as one. (What is in it is compared with members' answers:
// conformance/mirror-*.)
#include "proxy/mirror/range.h"

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <utility>

#include "proto/rpc.pb.h"
#include "tests/common/seed.h"

namespace gatehouse::mirror {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

constexpr size_t kRow = 60;  // none is larger

Tree tree_of(int keys) {
  Tree tree;
  for (int i = 0; i < keys; ++i) {
    mvccpb::KeyValue pair;
    pair.set_key("k" + std::to_string(i));
    pair.set_value(std::string(static_cast<size_t>(i % 40), 'v'));
    pair.set_mod_revision(i + 1);
    pair.set_lease(i % 3);
    tree.put(EntryRef::parse(pair.SerializeAsString()));
  }
  return tree;
}

RangeResponse response_of(const std::string& bytes) {
  RangeResponse response;
  EXPECT_TRUE(response.ParseFromString(bytes));
  return response;
}

TEST(RangePieces, AreTheWhole) {
  const uint32_t seed = test_seed();
  SCOPED_TRACE("seed " + std::to_string(seed));
  std::mt19937 random(seed);
  for (int i = 0; i < 400; ++i) {
    const int keys = i % 3 == 0 ? 3 : 2000;
    const Tree tree = tree_of(keys);
    const auto key = [&] { return "k" + std::to_string(random() % static_cast<unsigned>(keys)); };
    RangeRequest request;
    request.set_key(key());
    if (i % 5 != 0) request.set_range_end(i % 5 == 1 ? std::string(1, '\0') : key());
    request.set_limit(i % 2 == 0 ? 0 : static_cast<int64_t>(random() % 100));
    request.set_keys_only(i % 7 == 0);
    request.set_count_only(i % 11 == 0);
    SCOPED_TRACE(request.ShortDebugString());
    const std::string bytes = request.SerializeAsString();
    RangeQuery query;
    ASSERT_TRUE(parse_range_request(bytes, query) && streamable(query));

    std::string whole;
    append_range_fields(tree, query, i % 2 == 0, whole);
    const size_t enough = 1 + random() % 1000;
    RangePieces pieces(tree, query, i % 2 == 0);
    std::string all;
    std::string piece;
    while (pieces.next(enough, piece)) {
      EXPECT_GE(piece.size(), enough);
      EXPECT_LT(piece.size(), enough + kRow);
      all += std::exchange(piece, {});
    }
    EXPECT_LT(piece.size(), enough + kRow);
    all += piece;
    pieces.append_totals(all);
    ASSERT_EQ(response_of(all).ShortDebugString(), response_of(whole).ShortDebugString());
  }
}

TEST(RangeCursor, ReadsTheSameBytesAsTheWhole) {
  const Tree tree = tree_of(300);
  for (int i = 0; i < 500; ++i) {
    const RangeQuery query{.key = "k1",
                           .range_end = i % 17 == 0 ? "" : "k8",
                           .limit = i % 4 == 0 ? i : 0,
                           .sort_order = i % 3,
                           .sort_target = i % 5,
                           .keys_only = i % 7 < 2,
                           .count_only = i % 13 == 0,
                           .min_mod_revision = i % 11 == 0 ? i : 0};
    std::string whole;
    append_range_fields(tree, query, i % 2 == 0, whole);
    RangeCursor cursor(tree, query, i % 2 == 0);
    ASSERT_EQ(cursor.size(), whole.size()) << i;
    std::string parts;
    while (parts.size() < whole.size())
      cursor.read(parts.size() + 1 + static_cast<size_t>(i), parts);
    ASSERT_EQ(parts, whole) << i;
  }
}

TEST(RangePieces, WhatIsNotStreamed) {
  const auto can_stream = [](const RangeRequest& request) {
    const std::string bytes = request.SerializeAsString();
    RangeQuery query;
    EXPECT_TRUE(parse_range_request(bytes, query));
    return streamable(query);
  };
  RangeRequest request;
  request.set_key("a");
  request.set_limit(5);
  EXPECT_TRUE(can_stream(request));
  request.set_sort_order(RangeRequest::ASCEND);
  EXPECT_TRUE(can_stream(request));
  request.set_sort_order(RangeRequest::DESCEND);
  EXPECT_FALSE(can_stream(request));
  request.clear_sort_order();
  request.set_sort_target(RangeRequest::MOD);
  EXPECT_TRUE(can_stream(request));  // as a whole
  request.set_sort_order(RangeRequest::ASCEND);
  EXPECT_FALSE(can_stream(request));
  request.clear_sort_order();
  request.clear_sort_target();
  request.set_max_create_revision(3);
  EXPECT_FALSE(can_stream(request));
}

}  // namespace
}  // namespace gatehouse::mirror
