// Which mirror a range is read from, beside a search through all of them.
#include <gtest/gtest.h>

#include <memory>
#include <random>
#include <set>
#include <string>

#include "proxy/mirror/mirror.h"

namespace gatehouse::mirror {
namespace {

TEST(MirrorList, FindsTheSmallestThatServes) {
  for (uint32_t seed = 1; seed <= 300; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937 random(seed);
    const auto any = [&](uint32_t longest) {
      std::string key;
      for (uint32_t n = random() % (longest + 1); n > 0; --n) key += "ab\xff"[random() % 3];
      return key;
    };
    MirrorList::Items mirrors;
    std::set<std::pair<std::string, bool>> extents;
    for (uint32_t n = random() % 12; n > 0; --n) {
      const std::string prefix = any(4);
      const bool one_key = !prefix.empty() && random() % 3 == 0;
      if (!extents.emplace(prefix, one_key).second) continue;
      mirrors.push_back(std::make_shared<Mirror>(Extent{prefix, one_key}));
      mirrors.back()->clear_suspicions(mirrors.back()->suspicions());
      if (random() % 2 == 0)
        mirrors.back()->set_condition({Contents::kProven, Audience::kAnyone}, 1);
    }
    const MirrorList list(mirrors);
    for (int i = 0; i < 200; ++i) {
      const std::string key = any(5) + "a";
      const std::string end = random() % 2 == 0 ? "" : any(3);
      if (!end.empty() && end <= key) continue;
      const KeyRange range{key, end};
      const Mirror* expected = nullptr;
      for (const auto& mirror : mirrors) {
        if (!mirror->range().covers(range)) continue;
        const bool smaller = expected == nullptr || expected->range().covers(mirror->range());
        const bool same = expected != nullptr && expected->serving() == mirror->serving();
        if (expected == nullptr || (same ? smaller : mirror->serving())) expected = mirror.get();
      }
      ASSERT_EQ(list.find(range), expected) << key << " to " << end;
    }
  }
}

TEST(Mirror, AWriteIsAwaitedWhileTheMembersCanTellOfIt) {
  constexpr uint64_t kNow = 10'000;
  constexpr uint64_t kLater = kNow + Mirror::kDeliveryMs;
  Mirror mirror({.prefix = "/m/"});
  mirror.set_version(etcd::version_number("3.7.1"));
  EXPECT_EQ(mirror.written(kNow), 0);
  mirror.note_write(7, kNow);
  mirror.note_write(5, kNow);  // answered later
  EXPECT_EQ(mirror.written(kLater), 7);

  mirror.set_version(etcd::version_number("3.4.23"));  // tells of events only
  EXPECT_EQ(mirror.written(kLater - 1), 7);
  EXPECT_EQ(mirror.written(kLater), 0) << "it was none to the range";

  mirror.set_version(etcd::version_number("3.7.1"));
  EXPECT_TRUE(mirror.awaits_change(kLater - 1));
  EXPECT_FALSE(mirror.awaits_change(kLater)) << "reads go on while no member answers";

  mirror.mark();
  mirror.settle({});
  EXPECT_EQ(mirror.written(kNow), 0);
}

TEST(Mirrors, WhatOneMayHaveIsWhatTheOthersLeave) {
  Mirrors mirrors({.prefixes = {"/a/", "/b/"}, .max_bytes = 4 << 20, .automatic = true});
  const auto automatic = std::make_shared<Mirror>(Extent{"/c/"}, Origin::kReads);
  mirrors.add(automatic);
  const auto before = mirrors.list();
  Mirror& configured = *before->find({"/a/k", ""});
  EXPECT_EQ(mirrors.room_for(configured), 4u << 20);
  EXPECT_EQ(mirrors.room_for(*automatic), 1u << 20);
  Tree tree;
  std::string pair = "\x0a\x04/a/k\x10\x01\x18\x01\x20\x01\x2a\x80\x80\xe0\x01";  // 3.5 MiB
  pair.append(3'670'016, 'v');
  tree.put(EntryRef::parse(pair));
  configured.store.reset(std::move(tree), 1);
  EXPECT_LT(mirrors.room_for(*automatic), 600'000u);
  EXPECT_EQ(mirrors.room_for(configured), 4u << 20);
  const auto candidates_after_two_reads = [&](Mirror* found) {
    for (int i = 0; i < 2; ++i)
      mirrors.note_forwarded(Demand::Use::kRead, {"/a/k", ""}, 0, found, {}, 0);
    return mirrors.demand.take().size();
  };
  EXPECT_EQ(candidates_after_two_reads(&configured), 0U);
  EXPECT_EQ(candidates_after_two_reads(nullptr), 1U);
  mirrors.remove(*automatic);
  EXPECT_EQ(mirrors.list()->size(), 2u);
  EXPECT_TRUE(before->has(*automatic));
}

}  // namespace
}  // namespace gatehouse::mirror
