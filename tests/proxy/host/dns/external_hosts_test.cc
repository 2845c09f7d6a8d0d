#include "proxy/host/dns/external_hosts.h"

#include <gtest/gtest.h>

#include <utility>

#include "tests/common/sim/executor.h"

namespace gatehouse::dns {
namespace {

TEST(ExternalHosts, SharesLookupsAndKeepsAddressesThroughAnOutage) {
  env::SimExecutor sim;
  std::vector<ExternalHosts::Done> lookups;
  const auto resolve = [&](const std::string&, ExternalHosts::Done done) {
    lookups.push_back(std::move(done));
    return std::make_unique<loop::Attempt>();
  };
  ExternalHosts hosts(sim, resolve, log::Logger());
  int ready = 0;
  const auto wait = [&] {
    ASSERT_TRUE(hosts.refresh("a"));
    hosts.wait("a", [&] { ++ready; });
  };
  wait();
  wait();
  ASSERT_EQ(lookups.size(), 1U);
  lookups.back()(loop::HostRecords{{"1234"}, 10});
  EXPECT_EQ(ready, 2);
  sim.advance(4000);
  EXPECT_FALSE(hosts.refresh("a"));
  EXPECT_EQ(hosts.find("a").ttl_s, 6U);

  sim.advance(6000);
  wait();
  sim.advance(ExternalHosts::kMaxWaitMs);
  EXPECT_EQ(ready, 3);
  lookups.back()(unavailable("timeout"));
  sim.advance(60'000);
  EXPECT_FALSE(hosts.refresh("a")) << "nobody waits during an outage";
  EXPECT_EQ(hosts.find("a").addresses.size(), 1U);

  ASSERT_EQ(lookups.size(), 3U);
  lookups.back()(not_found("deleted"));
  EXPECT_TRUE(hosts.find("a").addresses.empty());
}

}  // namespace
}  // namespace gatehouse::dns
