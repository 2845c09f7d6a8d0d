#include "member/watch/parked_watchers.h"

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

#include "tests/common/seed.h"

namespace gatehouse::watch {
namespace {

TEST(ParkedWatchers, KeepsTheOrderWhoeverLeaves) {
  const uint64_t seed = test_seed();
  SCOPED_TRACE("seed " + std::to_string(seed));
  std::mt19937_64 random(seed);
  std::vector<Watcher> watchers(5);
  ParkedWatchers parked;
  std::vector<Watcher*> model;
  for (int i = 0; i < 5000; ++i) {
    Watcher& watcher = watchers[random() % watchers.size()];
    if (std::erase(model, &watcher) != 0) {
      parked.erase(watcher);
    } else {
      parked.push_back(watcher);
      model.push_back(&watcher);
    }
    ASSERT_EQ(parked.size(), model.size());
    ASSERT_EQ(parked.empty() ? nullptr : &parked.front(), model.empty() ? nullptr : model.front());
  }
}

}  // namespace
}  // namespace gatehouse::watch
