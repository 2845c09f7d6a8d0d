#include "proxy/key_space/key_space.h"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>
#include <utility>

#include "tests/common/seed.h"

namespace gatehouse::key_space {
namespace {

using Pair = std::pair<std::string, std::string>;
const std::string kZero(1, '\0');

Pair added(const std::string& prefix, std::string key, std::string end) {
  KeySpace(prefix).add(key, end);
  return {key, end};
}

TEST(KeySpace, Intervals) {
  EXPECT_EQ(added("/ns/", "foo", ""), (Pair{"/ns/foo", ""}));
  EXPECT_EQ(added("/ns/", "foo", "fop"), (Pair{"/ns/foo", "/ns/fop"}));
  EXPECT_EQ(added("/ns/", "foo", kZero), (Pair{"/ns/foo", "/ns0"}));
  EXPECT_EQ(added("/ns/", kZero, kZero), (Pair{"/ns/" + kZero, "/ns0"}));
  EXPECT_EQ(added("a\xff\xff", "k", kZero), (Pair{"a\xff\xffk", "b"}));
  EXPECT_EQ(added("\xff", "k", kZero), (Pair{"\xffk", kZero})) << "there is nothing beyond";
  EXPECT_EQ(added("/ns/", "", ""), (Pair{"", ""})) << "never the prefix as a key";
}

TEST(KeySpace, WhatIsOutsideIsNotTold) {
  const KeySpace keys("/ns/");
  const auto stripped = [&](std::string key) {
    keys.strip(key);
    return key;
  };
  EXPECT_EQ(stripped("/ns/foo"), "foo");
  EXPECT_EQ(stripped("/other/foo"), "");
  EXPECT_EQ(stripped("/ns"), "");
  const auto end = [&](std::string key) {
    keys.strip_end(key);
    return key;
  };
  EXPECT_EQ(end("/ns/fop"), "fop");
  EXPECT_EQ(end("/ns0"), kZero);
  EXPECT_EQ(end(kZero), kZero);
  EXPECT_EQ(end(""), "");
}

// Beside a map that holds the namespace's keys alone.
TEST(KeySpace, AnIntervalHoldsTheSameKeysAsWithoutOthers) {
  const auto seed = test_seed();
  SCOPED_TRACE("seed " + std::to_string(seed));
  std::mt19937 random(seed);
  const auto bytes = [&](size_t most) {
    std::string out;
    for (size_t n = random() % (most + 1); n > 0; --n) out += "\0\1a\xfe\xff"[random() % 5];
    return out;
  };
  for (int round = 0; round < 2000; ++round) {
    std::string prefix = bytes(3);
    if (prefix.empty()) prefix = "p";
    const KeySpace keys(prefix);
    std::map<std::string, int> own;
    std::map<std::string, int> all;
    for (int i = 0; i < 20; ++i) {
      const std::string key = bytes(3);
      if (key.empty()) continue;
      if (random() % 2 == 0) {
        own[key] = i;
        all[prefix + key] = i;
      } else if (!key.starts_with(prefix)) {
        all[key] = i;
      }
    }
    std::string key = bytes(3);
    std::string end = bytes(2);
    if (key.empty()) continue;
    const auto within = [](const std::map<std::string, int>& in, const std::string& from,
                           const std::string& to) {
      std::vector<int> out;
      for (const auto& [each, value] : in) {
        const bool below = to.empty() ? each == from : to == kZero || each < to;
        if (each >= from && below) out.push_back(value);
      }
      return out;
    };
    const std::vector<int> wanted = within(own, key, end);
    keys.add(key, end);
    EXPECT_EQ(within(all, key, end), wanted);
  }
}

}  // namespace
}  // namespace gatehouse::key_space
