// The queue in front of a simulated member, under the loads that it must withstand.
#include <gtest/gtest.h>

#include <array>

#include "tests/proxy/queue/simulation.h"

namespace gatehouse::queue::testing {
namespace {

constexpr Demand kSmallPut = {Kind::kWrite, 1, 1};
constexpr Demand kLargePut = {Kind::kWrite, 1, weight_of(4000)};
constexpr Demand kList = {Kind::kList, 1, kListWeight};
constexpr Demand kLogin = {Kind::kLogin, 0, kLoginWeight};
// A first burst passes as it would directly. The targets apply after it.
constexpr uint64_t kFirstBurstUs = 2 * kSecond;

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
        // Several queues take each other's calls for base, and so reach the longest allowed delay.
        const uint64_t delay_us = shape.proxies == 1 ? 100 * kMs : Limit::kOfWrites.max_us * 5 / 4;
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
      EXPECT_GE(neighbor.successes_in(kFirstBurstUs, 8 * kSecond), 6 * 240 * 9 / 10);
      EXPECT_LE(patient.latency_us(1, kFirstBurstUs), 3 * kSecond);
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
      simulation.run(16 * kSecond);
      EXPECT_LE(other.latency_us(1, 5 * kSecond), 3 * kSecond);
    }
  }
}

// The last host hears nothing for seconds.
TEST(QueueUnderLoad, HostsWhoseBurstsAreServedInOrderSendOnlyOne) {
  constexpr size_t kHosts = 20;
  Simulation simulation;
  for (size_t host = 0; host < kHosts; ++host) {
    simulation.add(
        {.demand = kLargePut, .cost_us = kSecond / 240, .concurrency = 500, .first_proxy = host});
  }
  Application patient = bystander();
  patient.timeout_us = kNever;
  const Application& other = simulation.add(patient);
  simulation.run(30 * kSecond);
  EXPECT_LE(other.latency_us(1, 6 * kSecond), 3 * kSecond) << "the bursts are 5.3 s of work";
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
    EXPECT_LE(other.latency_us(1, kFirstBurstUs), 250 * kMs);
  }
}

TEST(QueueUnderLoad, TheFirstBurstOfExpensiveCallsIsHeld) {
  constexpr uint64_t kCostUs = 60 * kMs;
  for (const Demand demand : {kList, kLogin}) {
    const Application load = {
        .demand = demand, .cost_us = kCostUs, .concurrency = 200, .connections = 200};
    Simulation at_first;
    at_first.cores = 2;
    at_first.add(load);
    at_first.run(400 * kMs);
    EXPECT_LE(at_first.peak_at_member, Limit::kCredit / kListWeight);

    Simulation simulation;
    simulation.cores = 2;
    const Application& neighbor = simulation.add(load);
    simulation.run(10 * kSecond);
    EXPECT_LE(simulation.peak_at_member * kCostUs / 2, Limit::kOfReads.max_us * 5 / 4);
    EXPECT_GE(neighbor.successes.size(), 10 * kSecond * 2 / kCostUs * 9 / 10);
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

TEST(QueueUnderLoad, ABurstOfSmallCallsTakesAtMostOneMoreRoundTrip) {
  for (const Demand demand : {kSmallPut, kList}) {
    Simulation simulation;
    simulation.round_trip_us = 20 * kMs;
    Application burst = {.demand = demand, .cost_us = 5, .concurrency = 1000, .max_calls = 1000};
    const Application& first = simulation.add(burst);
    burst.from_us = 5 * kSecond;
    const Application& second = simulation.add(burst);
    simulation.run(6 * kSecond);
    // The first answers show that these lists are small.
    const uint64_t allowed_us = (demand.kind == Kind::kList ? 50 : 30) * kMs;
    EXPECT_LE(first.latency_us(1), allowed_us);
    EXPECT_LE(second.latency_us(1), allowed_us);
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

TEST(QueueUnderLoad, AnOrdinaryClientIsNotHeldWhileOthersDelayTheMember) {
  Simulation simulation;
  simulation.add(
      {.demand = kSmallPut, .cost_us = 200, .concurrency = 7500, .proxies = 0, .from_us = kSecond});
  const Application& writer = simulation.add(bystander());
  const Application& lister = simulation.add(bystander(kList));
  simulation.run(20 * kSecond);
  EXPECT_EQ(writer.failures, 0U);
  EXPECT_EQ(lister.failures, 0U);
}

TEST(QueueUnderLoad, SmallCallsDoNotWaitForUploadsInCountlessDirectories) {
  Simulation simulation;
  for (size_t directory = 10; directory < 310; ++directory) {
    simulation.add({.demand = {Kind::kWrite, directory, weight_of(30'000)},
                    .cost_us = 12 * kMs + directory % 30,
                    .concurrency = 1});
  }
  const Application& other = simulation.add(bystander());
  simulation.run(10 * kSecond);
  EXPECT_LE(other.latency_us(1, kFirstBurstUs), kSecond) << "directly, it is 3.6 s";
}

TEST(QueueUnderLoad, ABystandersBurstDoesNotWaitForAFloodOfItsKind) {
  for (const size_t connections : {1, 200}) {
    Simulation simulation;
    simulation.cores = 8;
    simulation.add({.demand = kList,
                    .cost_us = 900 * kMs,
                    .response_bytes = 14'000'000,
                    .concurrency = 200,
                    .connections = connections});
    const Application& other = simulation.add({.demand = {Kind::kList, 2, kListWeight},
                                               .concurrency = 10,
                                               .max_calls = 10,
                                               .from_us = 10 * kSecond});
    simulation.run(30 * kSecond);
    EXPECT_LE(other.latency_us(1), 100 * kMs) << connections;
  }
}

TEST(QueueUnderLoad, ImpatientListsOfManyHostsDoNotStarveTheMemberForLong) {
  Simulation simulation;
  simulation.cores = 2;
  simulation.probes = true;
  simulation.add({.demand = {Kind::kList, 1, kScanWeight},
                  .cost_us = 100 * kMs,
                  .concurrency = 500,
                  .connections = 20,
                  .proxies = 20,
                  .timeout_us = kSecond});
  Application patient = bystander();
  patient.timeout_us = kNever;
  const Application& other = simulation.add(patient);
  simulation.run(60 * kSecond);
  EXPECT_LE(other.latency_us(1, 20 * kSecond), 5 * kSecond);
}

TEST(QueueUnderLoad, ABystandersQuickListsDoNotLetAFloodOfLargeOnesPass) {
  const Application in_same_directory = bystander(kList);
  const Application in_bursts = {.demand = {Kind::kList, 2, kListWeight}, .concurrency = 8};
  for (const Application& other : {in_same_directory, in_bursts}) {
    Simulation simulation;
    simulation.cores = 32;
    simulation.round_trip_us = 100 * kMs;
    simulation.add(other);
    simulation.add({.demand = kList,
                    .cost_us = kSecond,
                    .response_bytes = 14'000'000,
                    .concurrency = 200,
                    .from_us = 2050 * kMs});
    simulation.run(2500 * kMs);
    EXPECT_LE(simulation.peak_at_member, 20U + other.concurrency) << other.concurrency;
  }
}

TEST(QueueUnderLoad, DownloadsOnASlowLinkDoNotPileUp) {
  Simulation simulation;
  simulation.add({.demand = kList,
                  .cost_us = 5 * kSecond,
                  .response_bytes = 14'000'000,
                  .streams = true,
                  .concurrency = 200});
  simulation.run(60 * kSecond);
  EXPECT_LE(simulation.peak_at_member, 20U);
}

TEST(QueueUnderLoad, ABurstPassesAfterOneLongList) {
  for (const size_t beside : {0, 1}) {
    Simulation simulation;
    simulation.cores = 4;
    simulation.round_trip_us = 100 * kMs;
    simulation.add({.demand = kList,
                    .cost_us = 2 * kSecond,
                    .response_bytes = 14'000'000,
                    .concurrency = 1,
                    .max_calls = 1});
    simulation.add({.demand = kList, .concurrency = 3 * beside});
    const Application& burst = simulation.add({.demand = kList,
                                               .cost_us = 5,
                                               .concurrency = 200,
                                               .max_calls = 200,
                                               .from_us = 5 * kSecond});
    simulation.run(7 * kSecond);
    EXPECT_LE(burst.latency_us(1), 250 * kMs) << beside;
  }
}

TEST(QueueUnderLoad, AFirstBurstOnASlowDiskIsNotLate) {
  const size_t percent =
      percent_of_direct_rate({.demand = kSmallPut, .cost_us = 10, .concurrency = 1000}, 0, kSecond,
                             [](Simulation& simulation) { simulation.sync_us = 100 * kMs; });
  EXPECT_GE(percent, 80U);
}

TEST(QueueUnderLoad, AConnectionForEachDirectoryIsNoWayAroundTheLimit) {
  Simulation simulation;
  for (size_t directory = 10; directory < 310; ++directory) {
    simulation.add(
        {.demand = {Kind::kWrite, directory, 8}, .cost_us = 4 * kMs + directory, .concurrency = 1});
  }
  const Application& other = simulation.add(bystander());
  simulation.run(10 * kSecond);
  EXPECT_LE(other.latency_us(1, kFirstBurstUs), 400 * kMs) << "directly, it is 1.2 s";
}

TEST(QueueUnderLoad, ListsThatAreLateEvenAloneStillUseTwoCores) {
  const size_t percent = percent_of_direct_rate(
      {.demand = kList, .cost_us = 2 * kSecond / 3, .response_bytes = 14'000'000, .concurrency = 8},
      0, 60 * kSecond, [](Simulation& simulation) { simulation.cores = 2; });
  EXPECT_GE(percent, 85U);
}

TEST(QueueUnderLoad, AClientThatGivesUpDoesNotTakeThePlacesOfAPatientOne) {
  Simulation simulation;
  simulation.add({.demand = kLargePut,
                  .cost_us = 4001,
                  .interval_us = 20 * kMs,
                  .connections = 1000,
                  .timeout_us = 30 * kMs});
  const Application& patient =
      simulation.add({.demand = kLargePut, .cost_us = 4 * kMs, .concurrency = 1000});
  simulation.run(12 * kSecond);
  EXPECT_GE(patient.successes_in(kFirstBurstUs, 12 * kSecond), 10 * 200 * 85 / 100U);
}

TEST(QueueUnderLoad, ASlowDiskIsNotOverload) {
  for (const uint64_t sync_us : {10 * kMs, 30 * kMs, 100 * kMs}) {
    const size_t percent = percent_of_direct_rate(
        {.demand = kSmallPut, .cost_us = 10, .concurrency = 500}, 0, 20 * kSecond,
        [&](Simulation& simulation) { simulation.sync_us = sync_us; });
    EXPECT_GE(percent, 85U) << sync_us;
  }
}

TEST(QueueUnderLoad, ASteadyWriterOnASlowDiskMeetsItsDeadlines) {
  Simulation simulation;
  simulation.sync_us = 100 * kMs;
  simulation.more_syncs = 5;
  const Application& writer = simulation.add(
      {.demand = kLargePut, .cost_us = 10, .interval_us = 10 * kMs, .timeout_us = kSecond});
  simulation.run(15 * kSecond);
  EXPECT_EQ(writer.failures, 0U);
}

TEST(QueueUnderLoad, OneQuickAnswerDoesNotMakeASlowDiskLookLikeOverload) {
  for (const auto& [demand, ending] :
       {std::pair(kList, Ending::kAnswered), std::pair(kLargePut, Ending::kFailed)}) {
    Simulation simulation;
    simulation.sync_us = 100 * kMs;
    simulation.add(
        {.demand = demand, .skips_sync = true, .ending = ending, .concurrency = 1, .max_calls = 1});
    const Application& client = simulation.add({.demand = demand,
                                                .cost_us = 10,
                                                .interval_us = 5 * kMs,
                                                .timeout_us = 500 * kMs,
                                                .from_us = kSecond});
    simulation.run(10 * kSecond);
    EXPECT_EQ(client.failures, 0U) << name_of(demand.kind);
  }
}

TEST(QueueUnderLoad, AClientThatHasCanceledABurstCanSendAnother) {
  for (const uint64_t pause_us : {100 * kMs, 5 * kSecond}) {
    Simulation simulation;
    simulation.round_trip_us = 20 * kMs;
    Application burst = {.demand = kList, .concurrency = 20, .max_calls = 20, .timeout_us = kMs};
    simulation.add(burst);
    burst.timeout_us = kNever;
    burst.from_us = pause_us;
    const Application& again = simulation.add(burst);
    simulation.run(pause_us + 2 * kSecond);
    EXPECT_LE(again.latency_us(1), 70 * kMs) << pause_us;
  }
}

TEST(QueueUnderLoad, AFloodOfSmallListsDelaysNobody) {
  Simulation simulation;
  simulation.add({.demand = kList, .cost_us = 500, .concurrency = 3000});
  const Application& other = simulation.add(bystander());
  simulation.run(10 * kSecond);
  EXPECT_LE(other.latency_us(0.99, kFirstBurstUs), 100 * kMs);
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
