// Every part of a request's URL takes effect, or the request is refused.
#include "etcd/gateway/query_fields.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "common/base/protobuf_text.h"
#include "etcd/transcode/transcoder.h"

namespace gatehouse::gateway {
namespace {

using ::testing::StartsWith;

// The request in protobuf's text format, or the reason for its refusal.
std::string outcome_of(const transcode::Route& route, std::string_view query, std::string_view body,
                       const http::Headers& headers = {}) {
  const QueryFields fields = QueryFields::parse(route, query, headers);
  Result<std::string> request = transcode::Transcoder().json_to_proto(
      route, body, transcode::BytesAs::kText, fields.surplus());
  if (!request.ok()) return request.status().message();
  const Status status = fields.apply(*request);
  if (!status.ok()) return status.message();
  const std::unique_ptr<google::protobuf::Message> message(route.request->New());
  EXPECT_TRUE(message->ParseFromString(*request));
  return single_line_text(*message);
}

struct QueryCase {
  std::string url;
  std::string body;
  std::string expected;

  std::string outcome() const {
    const auto route = transcode::RouteTable::instance().find("POST", "/v3/" + url);
    return outcome_of(**route, url.substr(url.find('?') + 1), body);
  }
};

TEST(QueryFields, CombinesTheUrlAndTheBody) {
  const QueryCase cases[] = {
      {"kv/deleterange?key=a&prefix", "", R"(key: "a" range_end: "b")"},
      {"kv/deleterange?prefix=false&_=1&method=POST&encoding=text", R"({"key":"a"})",
       R"(key: "a")"},
      {"kv/put?key=a&lease=7", R"({"value":"v"})", R"(key: "a" value: "v" lease: 7)"},
      {"kv/put?", R"({"key":"a","comment":1})", R"(key: "a")"},
      {"kv/range?prefix&limit=1", R"({"key":"a"})", R"(key: "a" range_end: "b" limit: 1)"},
      {"kv/range?key=a&prefix&after=a1", "", R"(key: "a1\000" range_end: "b")"},
      {"kv/range?key=a&prefix&after=", "", R"(key: "a" range_end: "b")"},
      {"lease/grant?TTL=5", R"({"ID":7})", "TTL: 5 ID: 7"},
      {"watch?prefix", R"({"create_request":{"key":"a"}})",
       R"(create_request { key: "a" range_end: "b" })"},
  };
  for (const QueryCase& each : cases) EXPECT_EQ(each.outcome(), each.expected) << each.url;
}

TEST(QueryFields, NamesThePartThatItRefuses) {
  const std::string key = R"({"key":"a"})";
  const QueryCase cases[] = {
      {"kv/deleterange?prefix", key, "prefix: a write with key in its body"},
      {"kv/deleterange?from_key", key, "from_key: a write with key in its body"},
      {"kv/deleterange?range_end=z", key, "range_end: a write with key in its body"},
      {"kv/range?after=a", key, "after needs prefix, from_key or range_end"},
      {"kv/range?prefix&after=a&sort_order=DESCEND", key, "after needs the keys in ascending"},
      {"kv/deleterange?key=a&prefix&after=a", "", "after: not a parameter of this request"},
      {"kv/put?lease=7", key, "lease: a write with key in its body"},
      {"kv/put?ttl=5", key, "ttl: not a parameter of this request; use PUT /v3/key"},
      {"kv/put?key=b", key, "key is in both the URL and the body"},
      {"kv/put?key=a&value=v", R"({"value":""})", "value is in both"},
      {"kv/compaction?physical", R"({"revision":5})", "physical: a write with revision"},
      {"lease/revoke?ID=8", R"({"ID":7})", "ID is in both"},
      {"kv/range?prefx", key, "prefx: not a parameter"},
      {"kv/range?limit=x", key, "limit=x"},
      {"kv/range?key=a&key=b", "", "key: repeated parameter"},
      {"kv/range?key=a", R"({"prefix":true})", "JSON: field prefix is unknown to RangeRequest"},
      {"kv/range?prefix", R"({"key":"a","range_end":"z"})", "range_end excludes"},
      {"watch?key=b", R"({"create_request":{"key":"a"}})", "key is in both"},
      {"cluster/member/add?isLearner", R"({"peerURLs":["http://a:1"]})", "isLearner: not a"},
  };
  for (const QueryCase& each : cases) EXPECT_THAT(each.outcome(), StartsWith(each.expected));
}

TEST(QueryFields, OnlyAUrlForEtcdsGatewayMakesTheBodyLenient) {
  const QueryCase cases[] = {
      {"kv/put?_=1&method=POST", R"({"key":"a","ttl":30} x)", R"(key: "a")"},
      {"kv/put?encoding=text", "{\"key\":\"a\"} \r\n", R"(key: "a")"},
      {"kv/put?encoding=text", R"({"key":"a","ttl":30})",
       "JSON: field ttl is unknown to PutRequest (to store a document or to set a ttl, use PUT"},
      {"kv/put?encoding=base64", R"({"key":"a","vlaue":"v"})", "JSON: field vlaue is unknown"},
      {"kv/put?encoding=text", R"({"key":"a"}{"key":"b"})", "JSON: unexpected text after"},
      {"kv/range?encoding=text", R"({"key":"a","prefix":true})",
       "JSON: field prefix is unknown to RangeRequest (set range_end"},
      {"kv/txn?encoding=text", R"({"success":[{"request_put":{"key":"a","ttl":30}}]})",
       "JSON: field ttl is unknown to PutRequest"},
      {"kv/txn?encoding=text", R"({"success":[{"put":{"key":"a"}}]})",
       "JSON: field put is unknown to RequestOp"},
      {"watch?key=a", R"({"create_request":{"revision":5}})",
       "JSON: field revision is unknown to WatchCreateRequest"},
      {"watch?key=a", R"({"start_revision":5})", "JSON: field start_revision is unknown"},
  };
  for (const QueryCase& each : cases) EXPECT_THAT(each.outcome(), StartsWith(each.expected));
  for (const transcode::Route& route : transcode::RouteTable::instance().routes()) {
    EXPECT_THAT(outcome_of(route, "encoding=text", R"({"x":1})"), StartsWith("JSON: field x is"))
        << route.path;
  }
}

TEST(QueryFields, NoRouteIgnoresAParameterOrAPrecondition) {
  for (const transcode::Route& route : transcode::RouteTable::instance().routes()) {
    SCOPED_TRACE(route.path);
    EXPECT_THAT(outcome_of(route, "dry_run", "{}"), StartsWith("dry_run: not a parameter"));
    for (const char* name : {"if-match", "if-none-match", "if-unmodified-since"}) {
      http::Headers headers;
      headers.add(name, "*");
      EXPECT_THAT(outcome_of(route, "", "{}", headers), StartsWith(name));
    }
  }
}

}  // namespace
}  // namespace gatehouse::gateway
