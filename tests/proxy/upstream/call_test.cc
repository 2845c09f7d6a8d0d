// One call to the members: the order of a client's writes, repetition, and the status at its end.
#include <gtest/gtest.h>

#include <array>
#include <string>
#include <string_view>

#include "etcd/client/methods.h"
#include "tests/proxy/upstream/cluster.h"

namespace gatehouse::upstream::testing {
namespace {

rpc::CallOptions from_client(std::string_view address) {
  return {.metadata = usage::forwarded_metadata({}, address)};
}

TEST(Call, RestoresCodesThatEtcdsProxyLosesOnlyInTheProxysOwnCalls) {
  Cluster cluster;
  for (const bool own : {true, false}) {
    rpc::CallOptions options = own ? rpc::CallOptions() : from_client("a");
    options.metadata.emplace_back("status", "2");
    Recorder recorder;
    cluster.begin(recorder, kRead, "/test.Echo/Unary", options);
    recorder.call->send(etcd::errors::kCompacted.status().message());
    recorder.call->half_close();
    cluster.rig.sim.run_until_idle();
    EXPECT_EQ(recorder.code(), own ? StatusCode::kOutOfRange : StatusCode::kUnknown);
  }
}

TEST(Call, AWriteDoesNotOvertakeOneThatItsClientAbandonedOnTheSecondConnection) {
  Cluster cluster(Balancer::kRoundRobin, {"m1:1"});
  // More lists than the queue admits at once open the second connection.
  etcdserverpb::RangeRequest list;
  list.set_key("/a/");
  list.set_range_end("/a0");
  std::array<Recorder, 20> lists;
  for (Recorder& recorder : lists) {
    cluster.begin(recorder, kRead, client::kRange.path, from_client("lister"));
    recorder.call->send(list.SerializeAsString());
  }
  for (Recorder& recorder : lists) recorder.call->half_close();
  cluster.rig.sim.advance(100);
  ASSERT_EQ(cluster.rig.hosts.at("m1:1")->connections, 2);

  Recorder abandoned;
  cluster.begin_put(abandoned, "writer");
  abandoned.call.reset();
  cluster.rig.sim.advance(1);

  // A large write takes the first connection, after a round trip on the second.
  etcdserverpb::PutRequest large;
  large.set_value(std::string(100'000, 'v'));
  const int probes = cluster.statuses["m1:1"];
  Recorder next;
  cluster.begin(next, kWrite, "/etcdserverpb.KV/Put", from_client("writer"));
  next.call->send(large.SerializeAsString());
  next.call->half_close();
  cluster.rig.sim.run_until_idle();
  for (int ms = 0; ms < 1000 && !next.finished(); ++ms) cluster.rig.sim.advance(1);
  EXPECT_EQ(next.status(), "OK");
  EXPECT_GT(cluster.statuses["m1:1"], probes);
}

TEST(Call, AWatchWhoseTokenOneMemberDoesNotKnowYetIsTriedAtAnother) {
  Cluster cluster;
  int attempts = 0;
  for (const std::string& member : kMembers) {
    rpc::add_unary<etcdserverpb::WatchRequest, etcdserverpb::WatchResponse>(
        cluster.rig.hosts.at(member)->server, "etcdserverpb.Watch", "Watch",
        [&attempts](auto&, const auto&, etcdserverpb::WatchResponse& response) {
          response.set_created(true);
          if (++attempts > 1) return Status();
          response.set_canceled(true);
          response.set_cancel_reason(etcd::errors::kInvalidToken.status().message());
          return Status();
        });
  }
  Recorder recorder;
  cluster.begin(recorder, kStream, client::kWatch.path,
                {.metadata = {{"token", "AbCdEfGhIjKlMnOp.12"}}});
  recorder.call->send("");
  recorder.call->half_close();
  cluster.rig.sim.run_until_idle();
  etcdserverpb::WatchResponse response;
  ASSERT_EQ(recorder.messages.size(), 1U);
  ASSERT_TRUE(response.ParseFromString(recorder.messages[0]));
  EXPECT_FALSE(response.canceled());
  EXPECT_EQ(attempts, 2);
}

}  // namespace
}  // namespace gatehouse::upstream::testing
