#include "member/mvcc/key_version.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <vector>

namespace gatehouse::mvcc {
namespace {

// Walked one by one, the versions of all these searches would outlast the test's time.
TEST(KeyVersion, AnyOfVeryManyVersionsIsFewStepsAway) {
  constexpr int64_t kVersions = 500'000;
  std::vector<const KeyVersion*> versions;
  for (int64_t i = 1; i <= kVersions; ++i) {
    versions.push_back(
        KeyVersion::make("key", {2 * i, 0}, 2, i, versions.empty() ? nullptr : versions.back()));
  }
  int64_t wrong = 0;
  for (int64_t i = 1; i <= kVersions; ++i) {
    wrong += versions.back()->at(2 * i + i % 2) == versions[i - 1] ? 0 : 1;
  }
  EXPECT_EQ(wrong, 0);
  EXPECT_EQ(versions.back()->at(1), nullptr);
  for (const KeyVersion* version : versions) std::free(const_cast<KeyVersion*>(version));
}

}  // namespace
}  // namespace gatehouse::mvcc
