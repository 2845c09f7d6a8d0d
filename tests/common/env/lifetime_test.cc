#include "common/env/lifetime.h"

#include <gtest/gtest.h>

#include <optional>
#include <thread>
#include <vector>

#include "tests/common/sim/executor.h"

namespace gatehouse::env {
namespace {

TEST(Lifetime, AGuardForwardsUntilItsOwnerIsDestroyed) {
  std::optional<Lifetime> lifetime(std::in_place);
  int sum = 0;
  auto add = lifetime->guard([&](std::unique_ptr<int> value) { sum += *value; });
  add(std::make_unique<int>(1));
  add(std::make_unique<int>(2));
  lifetime.reset();
  add(std::make_unique<int>(4));
  EXPECT_EQ(sum, 3);
}

TEST(Lifetime, CancelAffectsOnlyExistingGuards) {
  Lifetime lifetime;
  int sum = 0;
  auto before = lifetime.guard([&] { sum += 1; });
  const Lifetime::Observer observer = lifetime.observe();
  EXPECT_FALSE(observer.expired());
  lifetime.cancel();
  auto after = lifetime.guard([&] { sum += 2; });
  before();
  after();
  EXPECT_EQ(sum, 2);
  EXPECT_TRUE(observer.expired());
}

// Background work relies on this to keep its memory reserved after its call is canceled.
TEST(Lifetime, ExpiryKeepsTheCaptures) {
  const auto resource = std::make_shared<int>();
  auto guarded = Lifetime().guard([resource] { ++*resource; });
  guarded();
  EXPECT_EQ(*resource, 0);
  EXPECT_EQ(resource.use_count(), 2);
}

TEST(Lifetime, APostedCallbackIsCheckedWhenItRuns) {
  SimExecutor executor;
  std::optional<Lifetime> lifetime(std::in_place);
  std::vector<int> seen;
  const auto report = lifetime->guard_on(executor, [&](std::unique_ptr<int> value) {
    seen.push_back(*value);
    if (*value == 2) lifetime.reset();
  });
  std::thread([&] {
    for (const int value : {1, 2, 3}) report(std::make_unique<int>(value));
  }).join();
  EXPECT_TRUE(seen.empty());
  executor.advance(1);
  EXPECT_EQ(seen, (std::vector<int>{1, 2}));
}

}  // namespace
}  // namespace gatehouse::env
