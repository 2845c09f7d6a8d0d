#include "proxy/host/sources/port_probes.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/common/sim/executor.h"
#include "tests/common/sim/memory_network.h"

namespace gatehouse::agent {
namespace {

TEST(PortProbes, AStallOfThisProcessFailsNoProbe) {
  struct Manual final : net::Dialer {
    std::unique_ptr<net::Dial> dial(const std::string&, Done done) override {
      finish = std::move(done);
      return std::make_unique<net::Dial>();
    }
    Done finish;
  } dialer;
  env::SimExecutor sim;
  sources::PortProbes probes(sim, dialer);
  std::optional<bool> result;
  const auto probe = probes.start("a:1", [&](bool accepted) { result = accepted; });
  sim.advance(1);
  // An event loop runs its timers before it polls its sockets.
  sim.skip(2 * sources::PortProbes::kTimeoutMs);
  sim.run_until_idle();
  ASSERT_EQ(result, std::nullopt);
  dialer.finish(net::make_memory_pair(sim, sim).first);
  sim.advance(1);
  EXPECT_EQ(result, true);
}

TEST(PortProbes, AreBoundedAndAllFinish) {
  struct Silent final : net::Dialer {
    std::unique_ptr<net::Dial> dial(const std::string&, Done) override {
      ++dials;
      return std::make_unique<net::Dial>();
    }
    size_t dials = 0;
  } dialer;
  env::SimExecutor sim;
  sources::PortProbes probes(sim, dialer);
  size_t failed = 0;
  std::vector<std::shared_ptr<sources::PortProbes::Probe>> all(3 *
                                                               sources::PortProbes::kMaxRunning);
  for (auto& probe : all)
    probe = probes.start("a:1", [&](bool accepted) { failed += accepted ? 0 : 1; });
  sim.advance(1);
  EXPECT_EQ(dialer.dials, sources::PortProbes::kMaxRunning);
  sim.advance(3 * sources::PortProbes::kTimeoutMs);
  EXPECT_EQ(failed, all.size());
}

}  // namespace
}  // namespace gatehouse::agent
