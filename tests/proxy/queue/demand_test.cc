#include "proxy/queue/demand.h"

#include <gtest/gtest.h>

#include <string>

#include "proto/rpc.pb.h"

namespace gatehouse::queue {
namespace {

Demand demand(const char* method, const google::protobuf::Message& request,
              size_t namespace_bytes = 0) {
  return demand_of(*etcd::find_rpc(std::string("/etcdserverpb.") + method),
                   request.SerializeAsString(), namespace_bytes);
}

Demand put(const std::string& key, size_t value_bytes = 1, size_t namespace_bytes = 0) {
  etcdserverpb::PutRequest request;
  request.set_key(key);
  request.set_value(std::string(value_bytes, 'v'));
  return demand("KV/Put", request, namespace_bytes);
}

TEST(Demand, DirectoriesLeaveOutNamesAndNumbers) {
  EXPECT_EQ(directory_of("/app/jobs/a", 1), "/app/");
  EXPECT_EQ(directory_of("/app/jobs/a/b", 2), "/app/jobs/");
  EXPECT_EQ(directory_of("/app/17/state", 2), "/app/");
  EXPECT_EQ(directory_of("/v2/pg15/leader", 2), "/v2/pg15/");
  EXPECT_EQ(directory_of("app/key", 2), "app/");
  EXPECT_EQ(directory_of("/key", 1), "");
  EXPECT_EQ(directory_of("", 1), "");
}

TEST(Demand, WritesWeighTheirSizeAndAreToldApartByDirectory) {
  EXPECT_EQ(put("/a/k").kind, Kind::kWrite);
  EXPECT_EQ(put("/a/k").weight, 1U);
  EXPECT_EQ(put("/a/k", 10'000).weight, 20U);
  EXPECT_EQ(put("/a/b/k").directory, put("/a/b/other/k").directory);
  EXPECT_NE(put("/a/b/k").directory, put("/a/c/k").directory);
  EXPECT_NE(put("/a/k").directory, put("/b/k").directory);
  EXPECT_EQ(put("/team//a/k", 1, 6).directory, put("/a/k").directory);
}

TEST(Demand, OnlyPutsAndLeasesAreStored) {
  const auto stored = [](const char* method, const std::string& request) {
    const Stored found =
        demand_of(*etcd::find_rpc(std::string("/etcdserverpb.") + method), request, 2).stored;
    return std::string(found.key) + " " + std::to_string(found.bytes / 1000) + " " +
           (found.bytes > 0 ? "kB" : "nothing");
  };
  etcdserverpb::PutRequest small;
  small.set_key("ns/index/k");
  small.set_value(std::string(1000, 'v'));
  etcdserverpb::PutRequest large;
  large.set_key("ns/jobs/k");
  large.set_value(std::string(5000, 'v'));
  EXPECT_EQ(stored("KV/Put", large.SerializeAsString()), "/jobs/k 5 kB");
  EXPECT_EQ(stored("KV/DeleteRange", large.SerializeAsString()), " 0 nothing");
  EXPECT_EQ(stored("Lease/LeaseGrant", ""), " 0 kB");
  EXPECT_EQ(stored("Lease/LeaseRevoke", ""), " 0 nothing");

  etcdserverpb::TxnRequest txn;
  txn.add_success()->mutable_request_delete_range()->set_key("ns/old");
  EXPECT_EQ(stored("KV/Txn", txn.SerializeAsString()), " 0 nothing");
  *txn.add_success()->mutable_request_put() = small;
  *txn.add_failure()->mutable_request_put() = small;
  *txn.add_failure()->mutable_request_txn()->add_success()->mutable_request_put() = large;
  EXPECT_EQ(stored("KV/Txn", txn.SerializeAsString()), "/jobs/k 6 kB");
}

TEST(Demand, ARangeAnywhereInATransactionMakesItAListUnlessItWrites) {
  etcdserverpb::RangeRequest range;
  range.set_key("/big/");
  EXPECT_EQ(demand("KV/Range", range).kind, Kind::kRead);
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = range;
  EXPECT_EQ(demand("KV/Txn", txn).kind, Kind::kRead);
  txn.add_success()->mutable_request_put()->set_key("/other/k");
  EXPECT_EQ(demand("KV/Txn", txn).kind, Kind::kWrite);

  range.set_range_end("/big0");
  const Demand list = demand("KV/Range", range);
  EXPECT_EQ(list.kind, Kind::kList);
  EXPECT_EQ(list.weight, kListWeight);
  *txn.add_failure()->mutable_request_txn()->add_success()->mutable_request_range() = range;
  EXPECT_EQ(demand("KV/Txn", txn).kind, Kind::kWrite);
  EXPECT_EQ(demand("KV/Txn", txn).weight, 1U);
  txn.clear_success();
  EXPECT_EQ(demand("KV/Txn", txn).kind, Kind::kList);
  EXPECT_EQ(demand("KV/Txn", txn).directory, list.directory);
  range.set_sort_target(etcdserverpb::RangeRequest::CREATE);
  EXPECT_EQ(demand("KV/Range", range).weight, kListWeight);
  range.set_sort_target(etcdserverpb::RangeRequest::VALUE);
  EXPECT_EQ(demand("KV/Range", range).weight, kScanWeight);
}

TEST(Demand, OtherCallsThatReadManyKeysAreLists) {
  etcdserverpb::LeaseTimeToLiveRequest lease;
  lease.set_id(7);
  EXPECT_EQ(demand("Lease/LeaseTimeToLive", lease).kind, Kind::kRead);
  lease.set_keys(true);
  EXPECT_EQ(demand("Lease/LeaseTimeToLive", lease).kind, Kind::kList);
  EXPECT_EQ(demand("Lease/LeaseLeases", etcdserverpb::LeaseLeasesRequest()).kind, Kind::kList);
  EXPECT_EQ(demand("Maintenance/HashKV", etcdserverpb::HashKVRequest()).weight, kScanWeight);
}

TEST(Demand, RenewalsAndAdministrationAreExempt) {
  for (const char* path : {"Lease/LeaseKeepAlive", "Watch/Watch", "Maintenance/Status",
                           "Maintenance/Alarm", "Cluster/MemberRemove", "KV/Compact"}) {
    EXPECT_EQ(etcd::find_rpc(std::string("/etcdserverpb.") + path)->work, etcd::Work::kExempt)
        << path;
  }
  EXPECT_EQ(demand("Auth/Authenticate", etcdserverpb::AuthenticateRequest()).kind, Kind::kLogin);
  EXPECT_EQ(demand("Lease/LeaseGrant", etcdserverpb::LeaseGrantRequest()).kind, Kind::kWrite);
}

}  // namespace
}  // namespace gatehouse::queue
