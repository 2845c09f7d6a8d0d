#include "proxy/host/checks/health.h"

#include <gtest/gtest.h>

#include <string>

namespace gatehouse::agent {
namespace {

// The state after each check: '+' passed, '-' failed; '?' unknown, 'h' healthy, 'u' unhealthy.
std::string states(const std::string& checks) {
  Health health(2, 3);
  std::string states;
  for (const char check : checks) {
    const Health::State before = health.state();
    const bool changed = health.observe(check == '+');
    EXPECT_EQ(changed, health.state() != before);
    states += "?hu"[static_cast<int>(health.state())];
  }
  return states;
}

TEST(Health, TakesSeveralChecksToChange) { EXPECT_EQ(states("+--+--+---+-++"), "hhhhhhhhhuuuuh"); }

TEST(Health, BeginsWithTheFirstSuccess) {
  EXPECT_EQ(states("--+"), "??h");
  EXPECT_EQ(states("---+"), "??uu");
}

}  // namespace
}  // namespace gatehouse::agent
