// What is read often comes out, whatever else is read meanwhile; what is not fades.
#include "proxy/mirror/census.h"

#include <gtest/gtest.h>

#include <functional>
#include <random>
#include <string>
#include <vector>

#include "common/base/prefix.h"

namespace gatehouse::mirror {
namespace {

const std::string kFromKey(1, '\0');

// The first report within a thousand responses, with "*" after a prefix.
std::string first_report(Census& census, const std::function<std::string(int)>& key, size_t bytes) {
  for (int i = 0; i < 1000; ++i) {
    if (const auto found = census.count({key(i), ""}, bytes, 0)) {
      return found->extent.prefix + (found->extent.one_key ? " " : "* ") +
             std::to_string(found->bytes);
    }
  }
  return "none";
}

TEST(Census, SiblingsAreOneCandidateAndOneHotKeyIsAnother) {
  Census census;
  const auto many = [](int i) { return "/many/" + std::to_string(i % 50); };
  EXPECT_EQ(first_report(census, many, 128), "/many/* 16384");
  EXPECT_EQ(first_report(census, many, 128), "none");  // within the same second
  const auto few = [](int i) { return "/few/" + std::to_string(i % 4 == 3 ? i : 0); };
  EXPECT_EQ(first_report(census, few, 128), "/few/0 16384");
  census.forget({"/many/", "/many0"});
  EXPECT_EQ(first_report(census, many, 100'000), "/many/* 800000");
}

TEST(Census, OnlyRepeatedEventsCount) {
  Census census;
  for (int64_t revision = 1; revision < 100; ++revision) {
    EXPECT_FALSE(census.count({"/w/", "/w0"}, 10'000, 0, revision));
  }
  for (int i = 1; i < Census::kMinCount; ++i)
    EXPECT_FALSE(census.count({"/w/", "/w0"}, 10'000, 0, 99));
  const auto found = census.count({"/w/", "/w0"}, 10'000, 0, 99);
  ASSERT_TRUE(found);
  EXPECT_EQ(found->extent, Extent{"/w/"});
  EXPECT_EQ(found->bytes, 80'000U);
}

TEST(Census, WhatIsHotIsFoundAmongAnyNumberOfOthers) {
  constexpr uint32_t kSeed = 20261217;
  std::mt19937 random(kSeed);
  Census census;
  for (uint64_t period = 0; period < 12; ++period) {
    std::vector<Extent> found;
    for (int i = 0; i < 20'000; ++i) {
      const uint32_t one = random();
      // One read in a hundred; all others are of a directory of their own.
      const bool hot = one % 100 == 0;
      const auto report = census.count({hot ? "/hot/k" : "/" + std::to_string(one) + "/k", ""},
                                       hot ? 200 : 20'000, period * Census::kReportMs);
      if (report) found.push_back(report->extent);
    }
    ASSERT_EQ(found, std::vector{(Extent{"/hot/k", true})}) << period;
    census.fade();
  }
}

TEST(Census, EvidenceFades) {
  Census census;
  const auto key = [](int i) { return "/d/" + std::to_string(i); };
  for (int i = 0; i < 7; ++i) census.count({key(i), ""}, 100'000, 0);
  for (int i = 0; i < 300; ++i) census.fade();
  EXPECT_EQ(first_report(census, key, 128), "/d/* 16384");
}

TEST(Census, WhatIsNoRangeIsNotCounted) {
  Census census;
  for (int i = 0; i < 100; ++i) {
    EXPECT_FALSE(census.count({"b", "a"}, 100'000, 0));
    EXPECT_FALSE(census.count({std::string(Census::kMaxKeyBytes + 1, 'k'), ""}, 100'000, 0));
  }
}

TEST(Census, TheDirectoryHasTheRange) {
  EXPECT_EQ(directory_of({"/a/b/c", ""}), "/a/b/");
  EXPECT_EQ(directory_of({"k", ""}), "");
  EXPECT_EQ(directory_of({"/a/", "/a0"}), "/a/");
  EXPECT_EQ(directory_of({"/a/b", "/a/c"}), "/a/b");
  EXPECT_EQ(directory_of({"/a/b", "/a/d"}), "/a/");
  EXPECT_EQ(directory_of({"/a/b", "/a/c/d"}), "/a/");
  EXPECT_EQ(directory_of({"/a", "/a/z"}), "/a");
  EXPECT_EQ(directory_of({"/a", kFromKey}), "");
  constexpr uint32_t kSeed = 20261218;
  std::mt19937 random(kSeed);
  const auto any = [&] {
    std::string key;
    for (uint32_t n = 1 + random() % 3; n > 0; --n) key += "ab/\xff"[random() % 4];
    return key;
  };
  for (int i = 0; i < 20'000; ++i) {
    const std::string key = any();
    const std::string end = any();
    if (end <= key) continue;
    const std::string prefix(directory_of({key, end}));
    const std::string prefix_till = prefix_end(prefix);
    const KeyRange all{prefix.empty() ? std::string_view(kFromKey) : prefix, prefix_till};
    ASSERT_TRUE(all.covers({key, end})) << i << ": " << key << " to " << end << " in " << prefix;
  }
}

}  // namespace
}  // namespace gatehouse::mirror
