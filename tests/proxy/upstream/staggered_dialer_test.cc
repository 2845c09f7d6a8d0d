// How a proxy reconnects after a restart of all members.
#include <gtest/gtest.h>

#include "tests/proxy/upstream/cluster.h"

namespace gatehouse::upstream {
namespace {

struct RestartedCluster : testing::Cluster {
  explicit RestartedCluster(uint64_t interval_ms)
      : Cluster(Balancer::kRoundRobin, testing::kMembers, {.probe_interval_ms = interval_ms}) {
    EXPECT_EQ(connections_after(1000), 3U);
    for (const std::string& member : testing::kMembers) stop(member);
    EXPECT_EQ(connections_after(5000), 0U);
  }

  size_t connections_after(uint64_t ms) {
    rig.sim.advance(ms);
    size_t open = 0;
    for (const std::string& member : testing::kMembers)
      open += rig.network.open_connections(member);
    return open;
  }
};

TEST(StaggeredDialer, ConnectsToOneMemberFirst) {
  RestartedCluster cluster(10'000);
  for (const std::string& member : testing::kMembers) cluster.rig.hosts.at(member)->listen();
  EXPECT_EQ(cluster.connections_after(2000), 1U);
  EXPECT_EQ(cluster.put_once(), StatusCode::kOk);
  EXPECT_EQ(cluster.connections_after(9000), 3U);
}

TEST(StaggeredDialer, DoesNotWaitForMembersThatAreStillDown) {
  RestartedCluster cluster(10'000);
  cluster.rig.hosts.at("m3:1")->listen();
  EXPECT_EQ(cluster.connections_after(2000), 1U);
}

TEST(StaggeredDialer, DelaysNothingByDefault) {
  RestartedCluster cluster(Options().probe_interval_ms);
  for (const std::string& member : testing::kMembers) cluster.rig.hosts.at(member)->listen();
  EXPECT_EQ(cluster.connections_after(1300), 3U);
}

}  // namespace
}  // namespace gatehouse::upstream
