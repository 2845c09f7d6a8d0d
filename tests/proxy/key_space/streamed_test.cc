// Stripping the namespace and converting to JSON give the same result in parts as on a whole
// message.
#include <gtest/gtest.h>

#include <random>
#include <string>

#include "common/codec/base64.h"
#include "etcd/transcode/json_stream.h"
#include "etcd/transcode/transcoder.h"
#include "proto/rpc.pb.h"
#include "proxy/key_space/prefix_stripper.h"
#include "proxy/key_space/rewrite.h"
#include "tests/common/seed.h"

namespace gatehouse::key_space {
namespace {

using etcdserverpb::TxnResponse;
using transcode::BytesAs;

class Streamed : public ::testing::Test {
 protected:
  std::string random_bytes(size_t size) {
    const unsigned range = random_() % 2 == 0 ? 128 : 256;
    std::string bytes(size, '\0');
    for (char& byte : bytes) byte = static_cast<char>(random_() % range);
    return bytes;
  }

  void fill(mvccpb::KeyValue& pair, const std::string& prefix) {
    pair.set_key(prefix + random_bytes(random_() % 130));
    pair.set_value(random_bytes(random_() % 4 == 0 ? 0 : random_() % 300));
    pair.set_create_revision(static_cast<int64_t>(random_() % 3));
    pair.set_lease(static_cast<int64_t>(random_()));
  }

  TxnResponse random_response(const std::string& prefix) {
    TxnResponse txn;
    txn.mutable_header()->set_cluster_id(random_());
    txn.set_succeeded(random_() % 2 == 0);
    auto& range = *txn.add_responses()->mutable_response_range();
    for (size_t i = random_() % 4; i > 0; --i) fill(*range.add_kvs(), prefix);
    range.set_count(range.kvs_size());
    TxnResponse& nested = *txn.add_responses()->mutable_response_txn();
    nested.mutable_header();
    fill(*nested.add_responses()->mutable_response_put()->mutable_prev_kv(), prefix);
    fill(*nested.add_responses()->mutable_response_delete_range()->add_prev_kvs(), prefix);
    return txn;
  }

  template <typename Stream>
  std::string feed_in_parts(Stream& stream, std::string_view bytes) {
    const size_t largest = random_() % 2 == 0 ? 3 : 500;
    std::string out;
    while (!bytes.empty()) {
      const std::string part(bytes.substr(0, 1 + random_() % largest));
      EXPECT_TRUE(stream.feed(part, out));
      bytes.remove_prefix(part.size());
    }
    return out;
  }

  const uint32_t seed_ = test_seed();
  const ::testing::ScopedTrace trace_{__FILE__, __LINE__, "seed " + std::to_string(seed_)};
  std::mt19937_64 random_{seed_};
};

TEST_F(Streamed, EqualsTheWholeConversion) {
  for (size_t length = 1; length <= 200; ++length) {
    const KeySpace keys(std::string(length, 'n'));
    // Fields 15, 14 and 13 are unknown.
    const std::string wire = random_response(keys.prefix()).SerializeAsString() + "z\2abp\1mabcd";
    PrefixStripper stripper(keys, *TxnResponse::descriptor(), wire.size());
    const std::string stripped = feed_in_parts(stripper, wire);
    ASSERT_EQ(stripped.size(), wire.size());
    TxnResponse decoded;
    ASSERT_TRUE(decoded.ParseFromString(stripped));
    ASSERT_EQ(decoded.SerializeAsString(),
              *rewrite_of("/etcdserverpb.KV/Txn").response(keys, wire));

    for (const BytesAs form : {BytesAs::kBase64, BytesAs::kText}) {
      transcode::JsonStream stream(*TxnResponse::descriptor(), stripped.size(), form);
      std::string json = feed_in_parts(stream, stripped);
      stream.finish(json);
      std::string expected;
      ASSERT_TRUE(transcode::Transcoder().proto_to_json(decoded, stripped, expected, form).ok());
      ASSERT_EQ(json, expected);
    }
  }
}

TEST_F(Streamed, VectorizedBase64EqualsNettle) {
  for (size_t size = 0; size < 300; ++size) {
    const std::string bytes = random_bytes(size);
    std::string text = "x";
    codec::append_base64(text, bytes);
    ASSERT_EQ(text, "x" + codec::base64_encode(bytes));
  }
}

TEST_F(Streamed, RefusesMalformedMessages) {
  // A truncated field, a length past the end, a field past its parent, a group, field 0.
  for (const std::string_view wire :
       {"\x10", "\x1a\x05xy", "\x0a\x01\x08\x01", "\x0b", "\x02\x01x"}) {
    transcode::JsonStream stream(*TxnResponse::descriptor(), wire.size(), BytesAs::kBase64);
    std::string json;
    EXPECT_FALSE(stream.feed(wire, json));
  }
}

}  // namespace
}  // namespace gatehouse::key_space
