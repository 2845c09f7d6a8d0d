#include "common/http/body_queue.h"

#include <gtest/gtest.h>

#include <array>
#include <random>
#include <utility>

#include "tests/common/seed.h"

namespace gatehouse::http {
namespace {

TEST(BodyQueue, BehavesLikeAString) {
  const uint64_t seed = test_seed();
  SCOPED_TRACE("seed " + std::to_string(seed));
  std::mt19937_64 random(seed);
  std::string noise(200'000, '\0');
  for (char& byte : noise) byte = static_cast<char>(random());
  std::array<std::pair<BodyQueue, std::string>, 3> queues;  // they pass pieces to each other
  for (int i = 0; i < 9000; ++i) {
    auto& [queue, model] = queues[random() % queues.size()];
    const size_t size = random() % (random() % 4 == 0 ? 100'000 : 3);
    const uint64_t what = random() % 100;
    if (what < 45) {
      const std::string bytes = noise.substr(random() % (noise.size() - size), size);
      what < 30 ? queue.append(bytes) : queue.adopt(bytes);
      model += bytes;
    } else if (what < 99) {
      std::string out = "kept";
      queue.take(std::min(size, model.size()), out);
      ASSERT_TRUE(out == "kept" + model.substr(0, size));
      model.erase(0, size);
    } else {
      queue.reset();
      model.clear();
    }
    ASSERT_EQ(queue.size(), model.size());
  }
}

}  // namespace
}  // namespace gatehouse::http
