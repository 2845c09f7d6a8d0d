// When automatic mirrors are made and dropped, and what they cost the members.
#include <gtest/gtest.h>

#include <string>

#include "common/base/prefix.h"
#include "tests/proxy/api/automatic/fixtures.h"
#include "tests/proxy/api/watch_client.h"

namespace gatehouse::proxy::api::testing {
namespace {

TEST_F(Automatic, PollingCostsAFewRequestsPerSecond) { expect_cheap_polling(""); }

TEST_F(Automatic, AFewKeysDoNotLoadALargeDirectory) {
  for (int i = 0; i < 3000; ++i)
    member.put("/app/" + std::to_string(i), i < 9 ? "v" : std::string(1000, 'v'));
  for (int i = 0; i < 9; ++i) EXPECT_EQ(third_read("", "/app/" + std::to_string(i)), "cached v");
  EXPECT_LT(member.pairs_sent, 600);
  EXPECT_EQ(third_read("", "/app/", "/app0"), "cached v");
}

TEST_F(Automatic, OneWatcherDoesNotKeepAHotDirectory) {
  member.put("/app/k", "v");
  EXPECT_EQ(third_read("", "/app/", "/app0"), "cached v");
  WatchClient client(rig, *proxy);
  client.create("/app/k");
  for (int i = 0; i < 500; ++i) member.put("/app/x", "a burst");
  rig.sim.advance(30'000);
  EXPECT_EQ(read("", "/app/", "/app0"), "cached v");
  for (int i = 0; i < 400; ++i) {
    member.put("/app/x", std::string(200, 'v'));
    rig.sim.advance(200);
  }
  EXPECT_EQ(third_read("", "/app/", "/app0"), "v");
  EXPECT_EQ(forwarded(mirror::Forwarded::kHot), 3U);
  const int64_t revision = member.put("/app/k", "new");
  rig.sim.advance(10);
  EXPECT_EQ(client.told(), "0@" + std::to_string(revision) + " ");
}

TEST_F(ByUse, WhatIsReadOftenIsReadHere) {
  for (int i = 0; i < 20; ++i) member.put("/a/" + std::to_string(i), "old");
  for (int i = 0; i < kReads; ++i) read("/a/" + std::to_string(i % 20));
  EXPECT_EQ(member.reads, 3 * 20);  // each key twice, and its list
  EXPECT_EQ(mirrored().size(), 20U);
  read_much("/a/", "/a0");
  rig.sim.advance(mirror::Keeper::kLookMs);
  EXPECT_EQ(mirrored().size(), 21U);
  EXPECT_EQ(mirrored().front(), "/a/*");
  const int reads = member.reads;
  for (int i = 0; i < 20; ++i) EXPECT_EQ(read("/a/" + std::to_string(i)).kvs(0).value(), "old");
  EXPECT_EQ(read("/a/", "/a0").count(), 20);
  EXPECT_EQ(member.reads, reads);
  const int64_t revision = member.put("/a/3", "new");  // by nobody that the proxy knows of
  rig.sim.advance(10);
  const etcdserverpb::RangeResponse answer = read("/a/3");
  EXPECT_EQ(answer.kvs(0).value(), "new");
  EXPECT_EQ(answer.header().revision(), revision);
  EXPECT_EQ(member.reads, reads);
}

TEST_F(ByUse, OneHotKeyAmongManyIsMirroredAlone) {
  for (int i = 0; i < 2000; ++i) member.put("/many/" + std::to_string(i), "v");
  read_much("/many/7");
  EXPECT_EQ(mirrored(), Names{"/many/7"});
  EXPECT_LT(member.pairs_sent, 200);
  read_much("/many/8");
  read_much("/many/9");
  EXPECT_EQ(mirrored(), (Names{"/many/7", "/many/8", "/many/9"}));
  // The directory follows once its forwarded reads have cost twice its size.
  const int64_t sent = member.pairs_sent;
  for (int i = 0; i < 4000; ++i) {
    read("/many/" + std::to_string(i % 2000));
    rig.sim.advance(2);
  }
  EXPECT_EQ(mirrored().front(), "/many/*");
  EXPECT_LT(member.pairs_sent - sent, 4000);
}

TEST_F(ByUse, WhatNobodyReadsAnyMoreIsDropped) {
  member.put("/a/k", "v");
  read_much("/a/k");
  ASSERT_EQ(mirrored(), Names{"/a/k"});
  const uint64_t idle_ms = proxy->mirrors.options().idle_ms;
  for (int i = 0; i < 3; ++i) {
    rig.sim.advance(idle_ms - 5000);
    read("/a/k");
  }
  EXPECT_EQ(mirrored(), Names{"/a/k"});
  rig.sim.advance(idle_ms + 5000);
  EXPECT_EQ(mirrored(), Names{});
  EXPECT_EQ(dropped("idle"), 1);
  EXPECT_EQ(member.watchers(), 0u);
  EXPECT_EQ(read("/a/k").kvs(0).value(), "v");
}

TEST_F(ByUse, WhatIsTooLargePassesThroughAndIsNotReadToItsEnd) {
  for (int i = 0; i < 3000; ++i) member.put("/big/" + std::to_string(i), std::string(1000, 'v'));
  const int64_t sent = member.pairs_sent;
  for (int round = 0; round < 5; ++round) {
    for (int i = 0; i < kReads; ++i) read("/big/" + std::to_string(round * 100 + i));
    rig.sim.advance(mirror::Keeper::kLookMs + 10);
    EXPECT_EQ(mirrored(), Names{});
  }
  EXPECT_GE(dropped("large"), 1);
  EXPECT_LT(member.pairs_sent - sent, 5 * kReads + 10);
}

TEST_F(ByUse, TheLeastUsedGoesWhereThereIsNoRoom) {
  for (const char* directory : {"/a/", "/b/", "/c/"}) {
    for (int i = 0; i < 80; ++i)
      member.put(directory + std::to_string(i), std::string(10'000, 'v'));
  }
  const auto use = [&](const std::string& directory, int times) {
    for (int i = 0; i < times; ++i) read(directory + std::to_string(i % 80));
  };
  for (const char* directory : {"/a/", "/b/"}) {
    for (int i = 0; i < 2; ++i) read(directory, prefix_end(directory));
    use(directory, kReads);
    rig.sim.advance(mirror::Keeper::kLookMs + 10);
  }
  ASSERT_EQ(mirrored(), (Names{"/a/*", "/b/*"}));  // 1.6 of 2 MiB
  int64_t evicted = 0;
  for (int second = 1; second <= 10; ++second) {
    use("/a/", 500);
    read("/b/", "/b0");
    use("/c/", 100);
    rig.sim.advance(mirror::Keeper::kLookMs);
    if (second < 5) continue;
    EXPECT_EQ(mirrored(), (Names{"/a/*", "/c/*"}));
    if (second == 5) evicted = dropped("room");
  }
  EXPECT_GT(evicted, 0);
  EXPECT_EQ(dropped("room"), evicted) << "the directories keep evicting each other";
}

TEST_F(ByUse, OldValuesGoBeforeAMirrorDoes) {
  const std::string value(100'000, 'v');
  member.put("/setting", "v");
  read_much("/setting");
  for (int round = 0; round < 20; ++round) {
    for (int key = 0; key < 5; ++key) {
      const std::string name = "/" + std::to_string(key) + "/busy";
      member.put(name, value);
      member.put("/elsewhere", "v");
      for (int i = 0; i < 4; ++i) {
        rig.sim.advance(10);
        read(name);
      }
    }
  }
  EXPECT_EQ(dropped("room"), 0);
  EXPECT_EQ(mirrored().size(), 6U);
}

TEST_F(ByUse, WhatChangesMoreThanItIsReadIsDropped) {
  member.put("/hot/k", "v");
  read_much("/hot/k");
  ASSERT_EQ(mirrored(), Names{"/hot/k"});
  for (int second = 0; second < 30; ++second) {
    for (int i = 0; i < 100; ++i) member.put("/hot/k", std::to_string(i));
    read("/hot/k");
    rig.sim.advance(1000);
  }
  EXPECT_EQ(mirrored(), Names{});
  EXPECT_EQ(dropped("hot"), 1);
  read_much("/hot/k");
  EXPECT_EQ(mirrored(), Names{});
}

TEST_F(ByUse, MembersThatTellNoProgressAreLeftAlone) {
  member.version = "3.4.23";
  member.put("/a/k", "v");
  read_much("/a/k");
  EXPECT_EQ(mirrored(), Names{});
  rig.sim.advance(mirror::Keeper::kLookMs);
  EXPECT_EQ(dropped("old"), 1);
  read_much("/a/k");
  rig.sim.advance(mirror::Keeper::kLookMs);
  EXPECT_EQ(dropped("old"), 1);
}

TEST_F(ByUse, LargeDefaultReadsMakeMirrorsOfAnyRelease) {
  for (const auto& [version, key] :
       {std::pair("3.7.1", "/b/k"), std::pair("3.5.16", "/c/k"), std::pair("3.4.23", "/d/k")}) {
    member.version = version;
    rig.sim.advance(proxy->mirrors.options().idle_ms + 5000);
    member.put("/a/k", "v");
    member.put(key, std::string(2 * mirror::kSmallBytes, 'v'));
    read_much("/a/k");
    for (int i = 0; i < kReads; ++i) proxy->read(key, "", /*serializable=*/false);
    rig.sim.advance(mirror::Keeper::kLookMs + 10);
    EXPECT_EQ(mirrored().size(), member.version == "3.4.23" ? 1U : 2U) << version;
  }
}

TEST_F(NotByUse, ManyMirrorsAskForTheRevisionTogether) {
  rig.sim.advance(mirror::Feed::kCheckMs);
  member.revisions_asked = 0;
  const int64_t revision = member.put("/elsewhere", "v");
  rig.sim.advance(10 * mirror::Feed::kCheckMs);
  EXPECT_GE(member.revisions_asked, 9);
  EXPECT_LE(member.revisions_asked, 10);
  const auto list = proxy->mirrors.list();
  for (const auto& mirror : *list) {
    EXPECT_TRUE(mirror->serving());
    EXPECT_EQ(mirror->store.revision(), revision) << mirror->prefix();
  }
  // Authentication goes on, and off again: each learns it.
  member.denies = true;
  rig.sim.advance(2 * mirror::Feed::kCheckMs);
  for (const auto& mirror : *list) EXPECT_FALSE(mirror->serving()) << mirror->prefix();
  member.denies = false;
  rig.sim.advance(2 * mirror::Feed::kCheckMs);
  for (const auto& mirror : *list) EXPECT_TRUE(mirror->serving()) << mirror->prefix();
}

TEST_F(NotByUse, NothingIsMirroredUnasked) {
  member.put("/a/k", "v");
  read_much("/a/k");
  EXPECT_EQ(mirrored(), (Names{"/conf/*", "/data/*", "/lock/*"}));
}

TEST_F(HarmlessCache, QuietPrefixesShareOneProgressRequest) {
  for (int i = 0; i < 100; ++i) {
    const std::string prefix = "/w/" + std::to_string(i / 2) + "/";
    watcher(prefix, prefix_end(prefix));
  }
  ASSERT_EQ(proxy->metrics.mirror_watchers.value(), 100);
  const int before = member.progress_requests;
  for (int i = 0; i < 100; ++i) {
    member.put("/elsewhere", "v");
    rig.sim.advance(100);
  }
  EXPECT_LE(member.progress_requests - before, 2 * 10);  // each second, with that of /m/
}

TEST_F(HarmlessCache, APollerDoesNotKeepTheMirrorOfADump) {
  add_huge_keys("/d/");
  member.put("/d/small", "v");
  for (int i = 0; i < 2; ++i) round_trips(read("/d/", "/d0", /*serializable=*/true), 1);
  rig.sim.advance(10'000);
  ASSERT_GT(proxy->mirrors.bytes(), 40 * kHuge);
  for (uint64_t ms = 0; ms < proxy->mirrors.options().idle_ms + 10'000; ms += 1000) {
    read("/d/small", "", /*serializable=*/true);
    rig.sim.advance(1000);
  }
  EXPECT_LT(proxy->mirrors.bytes(), kHuge);
  EXPECT_EQ(round_trips(read("/d/small", "", /*serializable=*/true), 1), 0U);
}

TEST_F(HarmlessCache, AFewKeysDoNotLoadTheirSiblings) {
  add_huge_keys("/");
  for (const char* key : {"/a", "/b", "/c"}) {
    member.put(key, "v");
    attract(key);
    for (int i = 0; i < 3; ++i) watcher(key);
  }
  add_huge_keys("/");
  rig.sim.advance(3000);
  EXPECT_EQ(proxy->metrics.mirror_watchers.value(), 9);
  EXPECT_LT(member.payload_bytes, 1000U);
}

TEST_F(HarmlessCache, AWatchedPrefixIsLoadedOnlyOnceItsEventsHavePaidForIt) {
  add_huge_keys("/w/");
  for (int i = 0; i < 10; ++i) watcher("/w/", "/w0");
  EXPECT_LT(member.payload_bytes, 2 * kHuge);
  EXPECT_EQ(proxy->metrics.mirror_watchers.value(), 0);
  constexpr size_t kEvents = 40;
  for (size_t i = 0; i < kEvents; ++i) {
    member.put("/w/0", std::string(kHuge, 'v'));
    rig.sim.advance(2000);
  }
  EXPECT_EQ(proxy->metrics.mirror_watchers.value(), 10);
  EXPECT_LT(member.payload_bytes, kHuge * kEvents * 10 * 2 / 3);
}

TEST_F(HarmlessCache, ReadingEachKeyOnceLoadsNothing) {
  for (int i = 0; i < 400; ++i) member.put("/d/" + std::to_string(i), std::string(1000, 'v'));
  for (int i = 0; i < 400; ++i) round_trips(read("/d/" + std::to_string(i), "", true), 1);
  rig.sim.advance(3000);
  EXPECT_LT(member.payload_bytes, 420'000U);
}

TEST_F(HarmlessCache, ABusySiblingEndsTheMirrorOfItsDirectory) {
  member.put("/d/k", "v");
  attract("/d/", "/d0");
  for (int i = 0; i < 20; ++i) {
    member.put("/d/sibling", std::string(300'000, 'v'));
    round_trips(read("/d/k", "", /*serializable=*/true), 1);
    rig.sim.advance(500);
  }
  EXPECT_LT(member.payload_bytes, 310'000U);
  EXPECT_LT(wait_ms(read("/d/k", "", /*serializable=*/true)), kRoundTripMs / 2);
}

TEST_F(HarmlessCache, ALargeValueIsNotKeptForThoseWhoDoNotReadIt) {
  add_huge_keys("/d/");
  etcdserverpb::RangeRequest request;
  request.set_key("/d/0");
  request.set_serializable(true);
  request.set_count_only(true);
  for (int i = 0; i < 2; ++i) {
    round_trips(unary(*proxied, client::kRange.path, request.SerializeAsString()), 1);
    watcher("/d/1");
  }
  EXPECT_EQ(proxy->metrics.dropped.with({"large"}).value(), 2U);
  EXPECT_LT(proxy->mirrors.bytes(), 10'000U);
}

}  // namespace
}  // namespace gatehouse::proxy::api::testing
