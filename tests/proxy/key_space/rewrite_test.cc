#include "proxy/key_space/rewrite.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include "etcd/rpcs.h"
#include "proto/rpc.pb.h"
#include "proto/v3election.pb.h"
#include "proto/v3lock.pb.h"
#include "proxy/api/methods.h"

namespace gatehouse::key_space {
namespace {

using namespace etcdserverpb;

template <typename Message>
Message message(const std::string& text) {
  Message out;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &out)) << text;
  return out;
}

const KeySpace kKeys("/n/");

template <typename Message>
void expect(Rewrite::Function function, const std::string& before, const std::string& after) {
  ASSERT_NE(function, nullptr);
  const auto done = function(kKeys, message<Message>(before).SerializeAsString());
  ASSERT_TRUE(done.ok()) << done.status().message();
  Message told;
  ASSERT_TRUE(told.ParseFromString(*done));
  EXPECT_EQ(told.ShortDebugString(), message<Message>(after).ShortDebugString());
}

TEST(Rewrite, EveryRpcIsDecidedUpon) {
  for (const proxy::api::Rpc& rpc : proxy::api::all_rpcs()) {
    const std::string path = "/" + std::string(rpc.service) + "/" + std::string(rpc.name);
    EXPECT_EQ(rewrite_of(path).refused, rpc.name == "Snapshot" || rpc.name == "LeaseLeases")
        << path;
    EXPECT_EQ(rewrite_of(path).passes(), etcd::find_rpc(path)->keys == etcd::KeysIn::kNone)
        << path << " has keys, and nothing in proxy/key_space rewrites them";
  }
  EXPECT_TRUE(rewrite_of("/etcdserverpb.KV/OfALaterRelease").refused);
}

TEST(Rewrite, Keys) {
  const Rewrite range = rewrite_of("/etcdserverpb.KV/Range");
  expect<RangeRequest>(range.request, R"(key: "a" range_end: "b" limit: 5)",
                       R"(key: "/n/a" range_end: "/n/b" limit: 5)");
  expect<RangeResponse>(range.response, R"(header { revision: 7 } kvs { key: "/n/a" value: "v" } count: 1)",
                        R"(header { revision: 7 } kvs { key: "a" value: "v" } count: 1)");
  expect<RangeStreamResponse>(rewrite_of("/etcdserverpb.KV/RangeStream").response,
                              R"(range_response { kvs { key: "/n/a" } })",
                              R"(range_response { kvs { key: "a" } })");
  const Rewrite put = rewrite_of("/etcdserverpb.KV/Put");
  expect<PutRequest>(put.request, R"(key: "a" value: "/n/")", R"(key: "/n/a" value: "/n/")");
  expect<PutResponse>(put.response, R"(prev_kv { key: "/n/a" })", R"(prev_kv { key: "a" })");
  const Rewrite del = rewrite_of("/etcdserverpb.KV/DeleteRange");
  expect<DeleteRangeRequest>(del.request, R"(key: "a" range_end: "\000")",
                             R"(key: "/n/a" range_end: "/n0")");
  expect<DeleteRangeResponse>(del.response, R"(deleted: 1 prev_kvs { key: "/n/a" })",
                              R"(deleted: 1 prev_kvs { key: "a" })");
}

TEST(Rewrite, TransactionsInTransactions) {
  const Rewrite txn = rewrite_of("/etcdserverpb.KV/Txn");
  expect<TxnRequest>(
      txn.request,
      R"(compare { target: VERSION key: "c" range_end: "d" version: 1 }
         success { request_put { key: "p" } }
         success { request_txn { compare { key: "x" } failure { request_range { key: "r" } } } }
         failure { request_delete_range { key: "q" range_end: "\000" } })",
      R"(compare { target: VERSION key: "/n/c" range_end: "/n/d" version: 1 }
         success { request_put { key: "/n/p" } }
         success { request_txn { compare { key: "/n/x" } failure { request_range { key: "/n/r" } } } }
         failure { request_delete_range { key: "/n/q" range_end: "/n0" } })");
  expect<TxnResponse>(
      txn.response,
      R"(succeeded: true responses { response_put { prev_kv { key: "/n/p" } } }
         responses { response_txn { responses { response_range { kvs { key: "/n/r" } } } } }
         responses { response_delete_range { prev_kvs { key: "/n/q" } } })",
      R"(succeeded: true responses { response_put { prev_kv { key: "p" } } }
         responses { response_txn { responses { response_range { kvs { key: "r" } } } } }
         responses { response_delete_range { prev_kvs { key: "q" } } })");
}

TEST(Rewrite, Watches) {
  const Rewrite watch = rewrite_of("/etcdserverpb.Watch/Watch");
  expect<WatchRequest>(watch.request, R"(create_request { key: "a" range_end: "\000" })",
                       R"(create_request { key: "/n/a" range_end: "/n0" })");
  expect<WatchRequest>(watch.request, R"(create_request { range_end: "\000" })",
                       R"(create_request { key: "/n/\000" range_end: "/n0" })");
  expect<WatchRequest>(watch.request, "cancel_request { watch_id: 3 }", "cancel_request { watch_id: 3 }");
  expect<WatchRequest>(watch.request, "progress_request {}", "progress_request {}");
  expect<WatchResponse>(
      watch.response,
      R"(watch_id: 3 events { kv { key: "/n/a" } prev_kv { key: "/n/a" } } events { type: DELETE kv { key: "/n/b" } })",
      R"(watch_id: 3 events { kv { key: "a" } prev_kv { key: "a" } } events { type: DELETE kv { key: "b" } })");
}

TEST(Rewrite, LeasesTellOfOwnKeysOnly) {
  expect<LeaseTimeToLiveResponse>(rewrite_of("/etcdserverpb.Lease/LeaseTimeToLive").response,
                                  R"(ID: 5 TTL: 3 keys: "/a" keys: "/n/k" keys: "/z")",
                                  R"(ID: 5 TTL: 3 keys: "k")");
}

TEST(Rewrite, LocksAndElections) {
  const Rewrite lock = rewrite_of("/v3lockpb.Lock/Lock");
  expect<v3lockpb::LockRequest>(lock.request, R"(name: "l" lease: 3)", R"(name: "/n/l" lease: 3)");
  expect<v3lockpb::LockResponse>(lock.response, R"(key: "/n/l/3")", R"(key: "l/3")");
  expect<v3lockpb::UnlockRequest>(rewrite_of("/v3lockpb.Lock/Unlock").request, R"(key: "l/3")",
                                  R"(key: "/n/l/3")");
  const Rewrite campaign = rewrite_of("/v3electionpb.Election/Campaign");
  expect<v3electionpb::CampaignRequest>(campaign.request, R"(name: "e" value: "v")",
                                        R"(name: "/n/e" value: "v")");
  expect<v3electionpb::CampaignResponse>(campaign.response,
                                         R"(leader { name: "/n/e" key: "/n/e/3" rev: 4 lease: 3 })",
                                         R"(leader { name: "e" key: "e/3" rev: 4 lease: 3 })");
  for (const char* path : {"/v3electionpb.Election/Leader", "/v3electionpb.Election/Observe"}) {
    expect<v3electionpb::LeaderRequest>(rewrite_of(path).request, R"(name: "e")", R"(name: "/n/e")");
    expect<v3electionpb::LeaderResponse>(rewrite_of(path).response, R"(kv { key: "/n/e/3" })",
                                         R"(kv { key: "e/3" })");
  }
  expect<v3electionpb::ProclaimRequest>(rewrite_of("/v3electionpb.Election/Proclaim").request,
                                        R"(leader { name: "e" key: "e/3" } value: "w")",
                                        R"(leader { name: "/n/e" key: "/n/e/3" } value: "w")");
  expect<v3electionpb::ResignRequest>(rewrite_of("/v3electionpb.Election/Resign").request, "", "");
}

TEST(Rewrite, Permissions) {
  expect<AuthRoleGrantPermissionRequest>(
      rewrite_of("/etcdserverpb.Auth/RoleGrantPermission").request,
      R"(name: "r" perm { permType: READ key: "a" range_end: "\000" })",
      R"(name: "r" perm { permType: READ key: "/n/a" range_end: "/n0" })");
  expect<AuthRoleGetResponse>(
      rewrite_of("/etcdserverpb.Auth/RoleGet").response,
      R"(perm { key: "/n/a" range_end: "/n0" } perm { key: "/o/a" } perm { key: "/n/b" })",
      R"(perm { key: "a" range_end: "\000" } perm { key: "b" })");
}

TEST(Rewrite, WhatIsNoMessageIsNotPassedOn) {
  EXPECT_EQ(rewrite_of("/etcdserverpb.KV/Range").request(kKeys, "\xff").status().code(),
            StatusCode::kInvalidArgument);
}

}  // namespace
}  // namespace gatehouse::key_space
