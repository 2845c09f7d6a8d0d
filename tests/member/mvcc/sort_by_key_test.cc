// sort_by_key beside std::stable_sort, on keys that share prefixes of any length and hold zeros.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <random>
#include <string>
#include <vector>

#include "member/mvcc/index.h"
#include "tests/common/seed.h"

namespace gatehouse::mvcc {
namespace {

std::vector<std::string> related_keys(std::mt19937& random, size_t shared_bytes) {
  std::vector<std::string> keys = {std::string(shared_bytes, 'p')};
  while (keys.size() < 500) {
    std::string key = keys[random() % keys.size()];
    const char byte = "\0a\xff"[random() % 3];
    keys.push_back(key.append(random() % 20, byte));
  }
  std::shuffle(keys.begin(), keys.end(), random);
  return keys;
}

TEST(SortByKey, OrdersByKeyAndThenByRevision) {
  const unsigned seed = test_seed();
  SCOPED_TRACE("seed " + std::to_string(seed));
  std::mt19937 random(seed);
  for (size_t shared_bytes = 0; shared_bytes <= 40; ++shared_bytes) {
    std::vector<const KeyVersion*> versions;
    int64_t revision = 0;
    for (const std::string& key : related_keys(random, shared_bytes)) {
      versions.push_back(KeyVersion::make(key, Revision{++revision, 0}, 1, 1, nullptr));
    }
    std::vector<const KeyVersion*> expected = versions;
    std::stable_sort(expected.begin(), expected.end(),
                     [](const KeyVersion* a, const KeyVersion* b) { return a->key() < b->key(); });
    sort_by_key(versions);
    EXPECT_EQ(versions, expected) << shared_bytes << " shared bytes";
    for (const KeyVersion* version : expected) std::free(const_cast<KeyVersion*>(version));
  }
}

}  // namespace
}  // namespace gatehouse::mvcc
