// The proxy makes up a Txn that reads only for members that are known to withstand one.
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "etcd/client/call.h"
#include "etcd/errors.h"
#include "proxy/host_cluster.h"
#include "proxy/upstream/releases.h"
#include "tests/proxy/api/distant_member.h"

namespace gatehouse::proxy::api {
namespace {

// A base class, so that the member outlives the rig.
struct SecondMember {
  testing::FakeMember second;
};

struct TxnReads : SecondMember, testing::DistantMember {
  static constexpr int kKeys = 200;

  TxnReads() {
    for (int i = 0; i < kKeys; ++i) {
      member.put("/m/" + std::to_string(i), "v");
      second.put("/m/" + std::to_string(i), "v");
    }
  }

  void restart(const std::string& version) {
    member.version = version;
    rig.network.reset_all(testing::kMember);
    rig.sim.advance(30'000);
  }
  // Returns the number of transactions that concurrent gets of different keys cause.
  int get_all() {
    member.transactions = second.transactions = 0;
    calls.clear();
    for (int i = 0; i < kKeys; ++i) get("/m/" + std::to_string(i));
    rig.sim.advance(10'000);
    for (const Recorder& call : calls) {
      etcdserverpb::RangeResponse response;
      EXPECT_TRUE(call.messages.size() == 1 && response.ParseFromString(call.messages[0]));
      EXPECT_EQ(response.kvs_size(), 1);
    }
    return member.transactions + second.transactions;
  }
  // Reads /a and /b in one transaction, as the host's agent does.
  void read_as_host() {
    etcdserverpb::TxnRequest request;
    client::then_get(request, "/a");
    client::then_get(request, "/b");
    member.transactions = 0;
    const auto call = client::call(host, client::kTxn, {}, request,
                                   [this](const rpc::CallResult& result, const auto& response) {
                                     status = result.status;
                                     txn = response;
                                   });
    txn.Clear();
    rig.sim.advance(1000);
  }
  std::string values() const {
    std::string all;
    for (const auto& each : txn.responses()) {
      for (const auto& pair : each.response_range().kvs()) all += pair.value();
    }
    return all;
  }

  proxy::HostCluster host{proxy->upstream, proxy->metrics.lost_events};
  Status status;
  etcdserverpb::TxnResponse txn;
};

TEST_F(TxnReads, DependOnTheRelease) {
  member.put("/a", "1");
  member.put("/b", "2");
  for (const auto& [version, withstands] :
       {std::pair("3.4.22", false), std::pair("3.4.23", true), std::pair("3.5.0", false),
        std::pair("3.5.7", true), std::pair("3.5.6", false), std::pair("3.7.1", true),
        std::pair("unknown", false)}) {
    SCOPED_TRACE(version);
    restart(version);
    EXPECT_EQ(get_all() > 0, withstands);
    read_as_host();
    EXPECT_EQ(values(), "12");
    EXPECT_EQ(member.transactions > 0, withstands);
  }
}

TEST_F(TxnReads, OnlyARecentReleaseWantsCredentialsForItsStatus) {
  EXPECT_TRUE(upstream::withstands_auth_status(proxy->upstream));
  restart("3.5.21");
  EXPECT_FALSE(upstream::withstands_auth_status(proxy->upstream));
  member.status_refusal = etcd::errors::kUserEmpty.status();
  restart("3.7.1");
  EXPECT_TRUE(upstream::withstands_txn_reads(proxy->upstream));
  EXPECT_FALSE(upstream::withstands_auth_status(proxy->upstream));
  member.status_refusal = internal_error("no status");
  restart("3.7.1");
  EXPECT_FALSE(upstream::withstands_txn_reads(proxy->upstream));
}

TEST_F(TxnReads, PauseWhileAnOldMemberIsConnected) {
  rig.network.set_link("client", "m2:1", {.delay_ms = kRoundTripMs / 2});
  second.member_id = 2;
  second.version = "3.5.4";
  second.add_to(rig.host("m2:1").server);
  proxy->upstream.set_endpoints({testing::kMember, "m2:1"});
  rig.sim.advance(5000);
  EXPECT_EQ(get_all(), 0);
  rig.hosts.at("m2:1")->stop_listening();
  rig.network.reset_all("m2:1");
  rig.sim.advance(30'000);
  EXPECT_GT(get_all(), 0);
  rig.hosts.at("m2:1")->listen();
  rig.sim.advance(5000);
  EXPECT_EQ(get_all(), 0);
}

TEST_F(TxnReads, ThatAreSplitStillShowOneRevision) {
  restart("3.5.4");
  member.put("/a", "1");
  member.put("/b", "1");
  bool written = false;
  member.authorize = [&](const rpc::Metadata&, const mirror::KeyRange& range) {
    if (range.key == "/b" && !std::exchange(written, true)) {
      member.put("/a", "2");
      member.put("/b", "2");
    }
    return Status();
  };
  read_as_host();
  EXPECT_EQ(values(), "22");
  EXPECT_TRUE(txn.succeeded());
  EXPECT_EQ(txn.header().revision(), member.revision);
  member.authorize = [](const rpc::Metadata&, const mirror::KeyRange& range) {
    return range.key == "/b" ? etcd::errors::kPermissionDenied.status() : Status();
  };
  read_as_host();
  EXPECT_EQ(status.code(), StatusCode::kPermissionDenied);
}

}  // namespace
}  // namespace gatehouse::proxy::api
