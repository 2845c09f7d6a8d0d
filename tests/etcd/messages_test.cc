// What is written and read by hand, beside the generated classes.
#include <gtest/gtest.h>

#include <string>

#include "etcd/key_range.h"
#include "etcd/key_value.h"
#include "etcd/range_query.h"
#include "etcd/response_header.h"
#include "etcd/watch_frames.h"
#include "proto/rpc.pb.h"

namespace gatehouse::etcd {
namespace {

TEST(KeyRange, SaysWhichKeysLieWithin) {
  const KeyRange one{"b", ""};
  const KeyRange some{"b", "d"};
  const KeyRange rest{"b", kFromKey};
  const KeyRange none{"d", "b"};
  EXPECT_TRUE(one.contains("b") && !one.contains("ba"));
  EXPECT_TRUE(some.contains("b") && some.contains("cz") && !some.contains("d"));
  EXPECT_TRUE(rest.contains("zz") && !rest.contains("a"));
  EXPECT_TRUE(none.empty() && !none.contains("c"));
  EXPECT_FALSE(one.empty() || some.empty() || rest.empty());
  EXPECT_TRUE(rest.covers(some) && some.covers(one) && one.covers(one) && kAllKeys.covers(rest));
  EXPECT_FALSE(some.covers(rest) || one.covers(some) || some.covers({"a", "c"}));
}

TEST(KeyValue, HasTheBytesOfTheGeneratedClass) {
  mvccpb::KeyValue message;
  message.set_key("k");
  message.set_create_revision(7);
  message.set_mod_revision(300);
  message.set_version(2);
  message.set_value(std::string(200, 'v'));
  message.set_lease(-5);
  const std::string bytes = message.SerializeAsString();
  KeyValue pair;
  ASSERT_TRUE(parse_key_value(bytes, pair));
  EXPECT_EQ(pair.value, message.value());
  std::string written;
  append_key_value(written, pair);
  EXPECT_EQ(written, bytes);
  EXPECT_EQ(key_value_size(pair), bytes.size());
}

TEST(RangeQuery, NotesFieldsOfALaterVersion) {
  etcdserverpb::RangeRequest message;
  message.set_key("k");
  message.set_min_create_revision(9);
  RangeQuery query;
  ASSERT_TRUE(parse_range_request(message.SerializeAsString(), query));
  EXPECT_EQ(query.min_create_revision, 9);
  EXPECT_FALSE(query.has_unknown_fields);
  EXPECT_TRUE(query.passes(9, 9) && !query.passes(8, 9));
  const std::string later = message.SerializeAsString() + "\x70\x01";
  ASSERT_TRUE(parse_range_request(later, query));
  EXPECT_EQ(query.key, "k");
  EXPECT_TRUE(query.has_unknown_fields);
}

TEST(ResponseHeader, IsTheFirstFieldOfAResponse) {
  std::string bytes;
  append_header(bytes, {.cluster_id = UINT64_MAX, .member_id = 2, .revision = 3, .raft_term = 4});
  etcdserverpb::RangeResponse response;
  ASSERT_TRUE(response.ParseFromString(bytes));
  EXPECT_EQ(response.header().cluster_id(), UINT64_MAX);
  EXPECT_EQ(response.header().raft_term(), 4u);
  EXPECT_EQ(header_revision(bytes), 3);
  EXPECT_EQ(header_revision(""), 0);
  EXPECT_EQ(header_revision("\x10\x01"), 0);
  EXPECT_EQ(parse_header(response.header().SerializeAsString()).member_id, 2u);
}

TEST(EventFrames, GiveEachWatcherItsPart) {
  EventFrames frames;
  std::string pair;
  append_key_value(pair, {.key = "a", .modified = 5});
  frames.append({.revision = 5, .pair = pair});
  frames.append({.revision = 6, .deleted = true, .pair = pair, .previous = pair});
  frames.set_header({.member_id = 1, .revision = 6});
  etcdserverpb::WatchResponse response;
  ASSERT_TRUE(response.ParseFromString(std::string(frames.response(3, 1))));
  EXPECT_EQ(response.watch_id(), 3);
  EXPECT_EQ(response.header().revision(), 6);
  ASSERT_EQ(response.events_size(), 2);
  EXPECT_EQ(response.events(1).type(), mvccpb::Event::DELETE);
  EXPECT_EQ(response.events(1).prev_kv().key(), "a");
  ASSERT_TRUE(response.ParseFromString(std::string(frames.response(0, 6))));
  EXPECT_EQ(response.events_size(), 1);
  std::vector<std::string> pieces;
  frames.fragments(3, 5, 20, [&](std::string_view piece) { pieces.emplace_back(piece); });
  ASSERT_EQ(pieces.size(), 2u);
  ASSERT_TRUE(response.ParseFromString(pieces[0]));
  EXPECT_TRUE(response.fragment());
  ASSERT_TRUE(response.ParseFromString(pieces[1]));
  EXPECT_FALSE(response.fragment());
}

}  // namespace
}  // namespace gatehouse::etcd
