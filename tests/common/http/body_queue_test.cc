#include "common/http/body_queue.h"

#include <gtest/gtest.h>

#include <random>

namespace gatehouse::http {
namespace {

TEST(BodyQueue, BehavesLikeAString) {
  const uint64_t seed = std::random_device{}();
  SCOPED_TRACE("seed " + std::to_string(seed));
  std::mt19937_64 random(seed);
  BodyQueue queue;
  std::string model;
  for (int i = 0; i < 3000; ++i) {
    const size_t size = random() % (random() % 4 == 0 ? 100'000 : 3);
    const uint64_t what = random() % 100;
    if (what < 45) {
      const std::string bytes(size, static_cast<char>(i));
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
