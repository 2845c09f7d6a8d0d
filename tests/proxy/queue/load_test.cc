// The queue in front of a simulated member, under the loads that it must withstand.
#include <gtest/gtest.h>

#include <array>

#include "tests/proxy/queue/simulation.h"

namespace gatehouse::queue::testing {
namespace {

constexpr Demand kSmallPut = {Kind::kWrite, 1, 1};
constexpr Demand kLargePut = {Kind::kWrite, 1, weight_of(4000)};
constexpr Demand kList = {Kind::kList, 1, kUnknownWeight};
constexpr Demand kLogin = {Kind::kLogin, 0, kUnknownWeight};

Application bystander(Demand demand = {Kind::kWrite, 2, 1}) {
  return {.demand = demand, .cost_us = 101, .interval_us = 100 * kMs, .timeout_us = 2 * kSecond};
}

struct Shape {
  size_t connections;
  size_t proxies;
};
constexpr std::array<Shape, 4> kShapes = {{{1, 1}, {500, 1}, {500, 4}, {20, 20}}};

TEST(QueueUnderLoad, APatientNeighborKeepsItsRateAndDelaysNobody) {
  const std::vector<Application> neighbors = {
      {.demand = kSmallPut, .cost_us = 200, .concurrency = 4000},
      {.demand = kLargePut, .cost_us = 2000, .concurrency = 1000},
      {.demand = kList, .cost_us = 5 * kMs, .response_bytes = 110'000, .concurrency = 500},
  };
  for (const uint64_t round_trip_us : {uint64_t{200}, 20 * kMs}) {
    for (const Shape shape : kShapes) {
      for (Application load : neighbors) {
        SCOPED_TRACE(::testing::Message()
                     << round_trip_us << " us, " << shape.connections << " connections, "
                     << shape.proxies << " proxies, cost " << load.cost_us);
        Simulation simulation;
        simulation.round_trip_us = round_trip_us;
        load.connections = shape.connections;
        load.proxies = shape.proxies;
        const Application& neighbor = simulation.add(load);
        const Application& other = simulation.add(bystander());
        simulation.run(12 * kSecond);
        EXPECT_GE(neighbor.successes.size(), 12 * kSecond / load.cost_us * 9 / 10);
        // Every window keeps a call in flight even while it drains, so many of them may reach the
        // delay that is considered harmful.
        const uint64_t delay_us = shape.proxies <= 4 ? 100 * kMs : 400 * kMs;
        EXPECT_LE(other.latency_us(0.99, 6 * kSecond), round_trip_us + delay_us);
      }
    }
  }
}

TEST(QueueUnderLoad, ALightClientOfTheSameKeysDoesNotWaitInTheProxy) {
  Simulation simulation;
  simulation.add({.demand = kSmallPut, .cost_us = 1000, .concurrency = 5000});
  const Application& other = simulation.add(bystander(kSmallPut));
  simulation.run(10 * kSecond);
  EXPECT_LE(other.latency_us(1, 4 * kSecond), 100 * kMs);
}

TEST(QueueUnderLoad, ClientsWithDeadlinesAndRetriesGetTheMembersCapacity) {
  constexpr uint64_t kCostUs = kSecond / 240;
  for (const uint64_t factor : {3, 10}) {
    for (const auto& [connections, hides_timeout] :
         {std::pair(1U, false), std::pair(500U, false), std::pair(1U, true),
          std::pair(100'000U, true)}) {
      SCOPED_TRACE(::testing::Message()
                   << factor << " times the capacity on " << connections << " connections");
      Simulation simulation;
      const Application& neighbor = simulation.add({.demand = kLargePut,
                                                    .cost_us = kCostUs,
                                                    .interval_us = kCostUs / factor,
                                                    .connections = connections,
                                                    .timeout_us = kSecond,
                                                    .hides_timeout = hides_timeout,
                                                    .retries = 2,
                                                    .until_us = 8 * kSecond});
      const Application& patient =
          simulation.add({.demand = kLargePut, .cost_us = 102, .concurrency = 1});
      Application later = bystander(kLargePut);
      later.from_us = 9 * kSecond;
      const Application& other = simulation.add(later);
      simulation.run(11 * kSecond);
      EXPECT_GE(neighbor.successes_in(0, 8 * kSecond), 8 * 240 * 9 / 10);
      EXPECT_LE(patient.latency_us(1), 3 * kSecond);
      EXPECT_EQ(other.failures, 0U);
      EXPECT_LE(other.latency_us(1), 100 * kMs);
    }
  }
}

TEST(QueueUnderLoad, ManyHostsThatBeginTogetherLeaveTimeForOthers) {
  constexpr uint64_t kCostUs = kSecond / 240;
  const std::vector<Application> neighbors = {
      {.demand = kLargePut, .cost_us = kCostUs, .concurrency = 2000},
      {.demand = kLargePut,
       .cost_us = kCostUs,
       .interval_us = kCostUs / 10,
       .timeout_us = 2 * kSecond,
       .retries = 2},
  };
  for (const uint64_t round_trip_us : {uint64_t{200}, 100 * kMs}) {
    for (Application load : neighbors) {
      SCOPED_TRACE(::testing::Message()
                   << round_trip_us << " us, " << load.concurrency << " calls");
      Simulation simulation;
      simulation.round_trip_us = round_trip_us;
      load.connections = load.proxies = 20;
      simulation.add(load);
      Application patient = bystander();
      patient.timeout_us = kNever;
      const Application& other = simulation.add(patient);
      simulation.run(12 * kSecond);
      EXPECT_LE(other.latency_us(1), 3 * kSecond);
    }
  }
}

TEST(QueueUnderLoad, AClientThatGivesUpAtOnceBuildsNoBacklog) {
  for (const size_t concurrency : {1, 100}) {
    Simulation simulation;
    simulation.add({.demand = kList,
                    .cost_us = 20 * kMs,
                    .concurrency = concurrency,
                    .connections = concurrency,
                    .timeout_us = 2 * kMs});
    const Application& other = simulation.add(bystander());
    simulation.run(10 * kSecond);
    EXPECT_EQ(other.failures, 0U);
    EXPECT_LE(other.latency_us(1), 250 * kMs);
  }
}

TEST(QueueUnderLoad, TheFirstBurstOfExpensiveCallsIsHeld) {
  for (const Demand demand : {kList, kLogin}) {
    Simulation simulation;
    simulation.cores = 2;
    const Application& neighbor = simulation.add(
        {.demand = demand, .cost_us = 60 * kMs, .concurrency = 200, .connections = 200});
    simulation.run(10 * kSecond);
    EXPECT_LE(simulation.peak_at_member, 12U);
    EXPECT_GE(neighbor.successes.size(), 10 * kSecond * 2 / (60 * kMs) * 9 / 10);
  }
}

TEST(QueueUnderLoad, ExpensiveCallsUseAllOfALargeMember) {
  Simulation simulation;
  simulation.cores = 32;
  const Application& neighbor =
      simulation.add({.demand = kList, .cost_us = 100 * kMs, .concurrency = 64});
  simulation.run(20 * kSecond);
  EXPECT_GE(neighbor.successes_in(4 * kSecond, 20 * kSecond), 32 * 16 * 10 * 9 / 10);
}

TEST(QueueUnderLoad, VerySlowCallsUseAllOfALargeMember) {
  Simulation simulation;
  simulation.cores = 32;
  const Application& client =
      simulation.add({.demand = kList, .cost_us = 500 * kMs, .concurrency = 16});
  simulation.run(60 * kSecond);
  EXPECT_GE(client.successes_in(20 * kSecond, 60 * kSecond), 16 * 2 * 40 / 2);
}

TEST(QueueUnderLoad, ABurstOfSmallCallsTakesNoFurtherRoundTrips) {
  for (const Demand demand : {kSmallPut, kList}) {
    Simulation simulation;
    simulation.round_trip_us = 20 * kMs;
    Application burst = {.demand = demand, .cost_us = 5, .concurrency = 1000, .max_calls = 1000};
    const Application& first = simulation.add(burst);
    burst.from_us = 5 * kSecond;
    const Application& second = simulation.add(burst);
    simulation.run(6 * kSecond);
    // The first answers show that these lists are small.
    EXPECT_LE(first.latency_us(1), (demand.kind == Kind::kList ? 50 : 30) * kMs);
    EXPECT_LE(second.latency_us(1), 30 * kMs);
  }
}

TEST(QueueUnderLoad, ADistantBurstOfSmallListsMeetsItsDeadline) {
  Simulation simulation;
  simulation.round_trip_us = 100 * kMs;
  simulation.sync_us = 5 * kMs;
  const Application& burst = simulation.add({.demand = kList,
                                             .cost_us = 100,
                                             .concurrency = 200,
                                             .max_calls = 200,
                                             .timeout_us = 300 * kMs});
  simulation.run(kSecond);
  EXPECT_EQ(burst.successes.size(), 200U);
}

// The rate of `load` through the proxy, as a percentage of its rate on a direct connection.
template <typename Prepare>
size_t percent_of_direct_rate(Application load, uint64_t from_us, uint64_t until_us,
                              Prepare prepare) {
  std::array<size_t, 2> successes = {};
  for (const size_t proxies : {0, 1}) {
    Simulation simulation;
    prepare(simulation);
    load.proxies = proxies;
    const Application& client = simulation.add(load);
    simulation.run(until_us);
    successes[proxies] = client.successes_in(from_us, until_us);
  }
  return 100 * successes[1] / successes[0];
}

TEST(QueueUnderLoad, ARivalThatConnectsDirectlyGainsLittle) {
  for (const auto& [own, rival] :
       {std::pair(64, 1000), std::pair(500, 500), std::pair(256, 256), std::pair(600, 300)}) {
    const size_t percent = percent_of_direct_rate(
        {.demand = kSmallPut, .cost_us = 200, .concurrency = static_cast<size_t>(own)}, 0,
        10 * kSecond, [rival = rival](Simulation& simulation) {
          simulation.add({.demand = kSmallPut,
                          .cost_us = 200,
                          .concurrency = static_cast<size_t>(rival),
                          .proxies = 0,
                          .from_us = kSecond / 3});
        });
    EXPECT_GE(percent, 80U) << own << " calls beside " << rival;
  }
}

TEST(QueueUnderLoad, ASlowDiskIsNotOverload) {
  for (const uint64_t sync_us : {10 * kMs, 30 * kMs, 100 * kMs}) {
    const size_t percent = percent_of_direct_rate(
        {.demand = kSmallPut, .cost_us = 10, .concurrency = 500}, 0, 20 * kSecond,
        [&](Simulation& simulation) { simulation.sync_us = sync_us; });
    EXPECT_GE(percent, 85U) << sync_us;
  }
}

TEST(QueueUnderLoad, FullSpeedReturnsWithinASecondOfAStall) {
  for (const uint64_t stall_us : {kSecond / 2, 3 * kSecond, 12 * kSecond}) {
    const uint64_t end_us = 2 * kSecond + stall_us;
    const auto stall = [&](Simulation& simulation) {
      simulation.round_trip_us = 20 * kMs;
      simulation.stall_from_us = 2 * kSecond;
      simulation.stall_until_us = end_us;
    };
    EXPECT_GE(percent_of_direct_rate({.demand = kSmallPut, .cost_us = 100, .concurrency = 300},
                                     end_us + kSecond, end_us + 2 * kSecond, stall),
              90U)
        << stall_us;

    std::array<size_t, 2> failures = {};
    for (const size_t proxies : {0, 1}) {
      Simulation simulation;
      stall(simulation);
      const Application& client = simulation.add({.demand = kSmallPut,
                                                  .cost_us = 10,
                                                  .interval_us = 2 * kMs,
                                                  .connections = 10,
                                                  .proxies = proxies,
                                                  .timeout_us = 2 * kSecond});
      simulation.run(end_us + 3 * kSecond);
      failures[proxies] = client.failures;
    }
    EXPECT_LE(failures[1], failures[0]) << stall_us;
  }
}

}  // namespace
}  // namespace gatehouse::queue::testing
