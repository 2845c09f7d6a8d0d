// `bytes` fields as text: what a shell user writes and reads, and what is no text.
#include "etcd/transcode/text_bytes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/protobuf_text.h"
#include "proto/rpc.pb.h"
#include "tests/etcd/transcode/transcode_testing.h"

namespace gatehouse::transcode {
namespace {

using etcdserverpb::LeaseTimeToLiveResponse;
using etcdserverpb::PutRequest;
using etcdserverpb::RangeResponse;
using etcdserverpb::TxnRequest;
using testing::HasSubstr;

template <typename M>
std::string read_text(std::string_view json) {
  const auto bytes = transcoder().json_to_proto(M::default_instance(), json, BytesAs::kText);
  if (!bytes.ok()) return bytes.status().to_string();
  M message;
  EXPECT_TRUE(message.ParseFromString(*bytes)) << json;
  return single_line_text(message);
}

std::string print_text(const google::protobuf::Message& message) {
  std::string json = "before ";
  const Status status =
      transcoder().proto_to_json(message, message.SerializeAsString(), json, BytesAs::kText);
  return status.ok() ? json.substr(7) : status.to_string();
}

TEST(TextBytes, AreReadAsTheyStand) {
  EXPECT_EQ(read_text<PutRequest>(R"({"key":"food","value":"a \"b\"\n\u00e4\ud83d\ude00","lease":7})"),
            R"(key: "food" value: "a \"b\"\n\303\244\360\237\230\200" lease: 7)");
  EXPECT_EQ(read_text<PutRequest>(R"({"key":"","value":null})"), "");
  EXPECT_EQ(read_text<etcdserverpb::RangeRequest>(R"({"key":"\u0000","rangeEnd":"\u0000"})"),
            R"(key: "\000" range_end: "\000")");
  EXPECT_EQ(read_text<TxnRequest>(
                R"({"compare":[{"key":"a","target":"VALUE","value":"x"}],
                    "success":[{"request_put":{"key":"b","value":"c"}}]})"),
            R"(compare { target: VALUE key: "a" value: "x" } )"
            R"(success { request_put { key: "b" value: "c" } })");
}

TEST(TextBytes, WhatIsNoTextComesInAnObject) {
  EXPECT_EQ(read_text<PutRequest>(R"({"key":"k","value":{"base64":"/w=="}})"),
            R"(key: "k" value: "\377")");
  EXPECT_EQ(read_text<PutRequest>("{\"key\" : { \"base64\" : \"_x\\n\" } , \"value\":\"v\"}"),
            R"(key: "\377" value: "v")");
  EXPECT_EQ(read_text<LeaseTimeToLiveResponse>(R"({"keys":["a",{"base64":"/w=="},"b"]})"),
            R"(keys: "a" keys: "\377" keys: "b")");
}

TEST(TextBytes, TheRestIsRefusedByName) {
  const auto forms = HasSubstr(R"(field value must be a string, or {"base64":"…"} at offset)");
  for (const char* value : {"5", "{}", "[]", "true", R"({"base64":5})", R"({"text":"a"})",
                            R"({"base64":"YQ==","text":"a"})"}) {
    EXPECT_THAT(read_text<PutRequest>(std::string(R"({"value":)") + value + "}"), forms);
  }
  EXPECT_THAT(read_text<PutRequest>(R"({"value":{"base64":"?"}})"),
              HasSubstr("field value is not valid base64"));
  EXPECT_THAT(read_text<PutRequest>("{\"value\":\"\xff\"}"),
              HasSubstr("field value is not valid UTF-8"));
  EXPECT_THAT(read_text<PutRequest>(R"({"value":{"base64":"YQ==")"), HasSubstr("unexpected end"));
  // Without the wish an object is what it was: wrong.
  EXPECT_THAT(read<PutRequest>(R"({"value":{"base64":"YQ=="}})"),
              HasSubstr("field value is a string"));
}

TEST(TextBytes, ArePrintedAsTextWhereTheyAre) {
  RangeResponse response;
  response.mutable_header()->set_revision(5);
  auto* kv = response.add_kvs();
  kv->set_key("/motd");
  kv->set_value("Gr\u00fc\u00df \"Gott\"\n");
  kv->set_mod_revision(4);
  response.add_kvs()->set_key("\xff");
  response.set_count(2);
  EXPECT_EQ(print_text(response),
            R"({"header":{"revision":"5"},"kvs":[{"key":"/motd","mod_revision":"4",)"
            R"("value":"Grüß \"Gott\"\n"},{"key":{"base64":"/w=="}}],"count":"2"})");
  EXPECT_EQ(print_text(RangeResponse()), "{}");
  LeaseTimeToLiveResponse lease;
  lease.add_keys("a");
  lease.add_keys("\xc3");
  EXPECT_EQ(print_text(lease), R"({"keys":["a",{"base64":"ww=="}]})");
  // A string field stays one, whatever it says.
  etcdserverpb::WatchResponse watch;
  watch.set_cancel_reason("YQ==");
  watch.add_events()->mutable_kv()->set_key("YQ==");
  EXPECT_EQ(print_text(watch), R"({"cancel_reason":"YQ==","events":[{"kv":{"key":"YQ=="}}]})");
}

TEST(TextBytes, EveryByteComesBack) {
  for (int byte = 0; byte < 256; ++byte) {
    for (const char* rest : {"", "a", "\x80"}) {
      PutRequest put;
      put.set_key(std::string(1, static_cast<char>(byte)) + rest);
      EXPECT_EQ(read_text<PutRequest>(print_text(put)), single_line_text(put));
    }
  }
}

}  // namespace
}  // namespace gatehouse::transcode
