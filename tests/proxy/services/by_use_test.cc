// Mirrors that make themselves: what members are asked for before one is there, while it is, and when
// it has gone; and that clients notice nothing but the speed.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/prefix.h"
#include "tests/proxy/services/fake_member.h"
#include "tests/proxy/services/small_proxy.h"
#include "tests/proxy/services/watch_client.h"

namespace gatehouse::services {
namespace {

using etcdserverpb::RangeResponse;
using etcdserverpb::WatchResponse;
using mirror::Keeper;
using rpc::testing::Recorder;
using rpc::testing::Rig;
using testing::FakeMember;
using testing::kMember;
using testing::SmallProxy;
using testing::WatchClient;

constexpr int kReads = 100;

struct ByUse : ::testing::Test {
  explicit ByUse(const mirror::MirrorsOptions& options = {.max_bytes = 8 << 20,
                                                          .automatic = true}) {
    member.add_to(rig.host(kMember).server);
    proxy = std::make_unique<SmallProxy>(rig, options);
    rig.sim.advance(10);
  }

  RangeResponse read(const std::string& key, const std::string& end = "") {
    const SmallProxy::Answer answer = proxy->read(key, end);
    EXPECT_TRUE(answer.status.ok()) << answer.status.to_string();
    return answer.response;
  }

  // So often that it is worth a mirror, and then a moment for that.
  void read_much(const std::string& key, const std::string& end = "") {
    for (int i = 0; i < kReads; ++i) read(key, end);
    rig.sim.advance(Keeper::kLookMs + 10);
  }

  std::vector<std::string> mirrored() const {
    std::vector<std::string> names;
    const auto list = proxy->mirrors.list();
    for (const auto& mirror : *list) {
      if (mirror->serving()) names.push_back(mirror->prefix() + (mirror->extent().one_key ? "" : "*"));
    }
    return names;
  }

  int64_t dropped(const char* reason) const {
    return static_cast<int64_t>(proxy->metrics.dropped.with({reason}).value());
  }

  using Names = std::vector<std::string>;
  FakeMember member;
  Rig rig;
  std::unique_ptr<SmallProxy> proxy;
};

TEST_F(ByUse, WhatIsReadOftenIsReadHere) {
  for (int i = 0; i < 20; ++i) member.put("/a/" + std::to_string(i), "old");
  for (int i = 0; i < kReads; ++i) read("/a/" + std::to_string(i % 20));
  EXPECT_EQ(member.reads, 3 * 20);  // each key twice, and its list
  EXPECT_EQ(mirrored().size(), 20U);
  read_much("/a/", "/a0");
  rig.sim.advance(Keeper::kLookMs);
  EXPECT_EQ(mirrored().size(), 21U);
  EXPECT_EQ(mirrored().front(), "/a/*");
  const int reads = member.reads;
  for (int i = 0; i < 20; ++i) EXPECT_EQ(read("/a/" + std::to_string(i)).kvs(0).value(), "old");
  EXPECT_EQ(read("/a/", "/a0").count(), 20);
  EXPECT_EQ(member.reads, reads);
  const int64_t revision = member.put("/a/3", "new");  // by nobody that the proxy knows of
  rig.sim.advance(10);
  const RangeResponse answer = read("/a/3");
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
    rig.sim.advance(Keeper::kLookMs + 10);
    EXPECT_EQ(mirrored(), Names{});
  }
  EXPECT_GE(dropped("large"), 1);
  EXPECT_LT(member.pairs_sent - sent, 5 * kReads + 10);
}

TEST_F(ByUse, TheLeastUsedGoesWhereThereIsNoRoom) {
  for (const char* directory : {"/a/", "/b/", "/c/"}) {
    for (int i = 0; i < 80; ++i) member.put(directory + std::to_string(i), std::string(10'000, 'v'));
  }
  const auto use = [&](const std::string& directory, int times) {
    for (int i = 0; i < times; ++i) read(directory + std::to_string(i % 80));
  };
  for (const char* directory : {"/a/", "/b/"}) {
    for (int i = 0; i < 2; ++i) read(directory, prefix_end(directory));
    use(directory, kReads);
    rig.sim.advance(Keeper::kLookMs + 10);
  }
  ASSERT_EQ(mirrored(), (Names{"/a/*", "/b/*"}));  // 1.6 of 2 MiB
  int64_t evicted = 0;
  for (int second = 1; second <= 10; ++second) {
    use("/a/", 500);
    read("/b/", "/b0");
    use("/c/", 100);
    rig.sim.advance(Keeper::kLookMs);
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
  rig.sim.advance(Keeper::kLookMs);
  EXPECT_EQ(dropped("old"), 1);
  read_much("/a/k");
  rig.sim.advance(Keeper::kLookMs);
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
    rig.sim.advance(Keeper::kLookMs + 10);
    EXPECT_EQ(mirrored().size(), member.version == "3.4.23" ? 1U : 2U) << version;
  }
}

TEST_F(ByUse, MembersThatDoNotStreamRangesGetNoStreamsFromThis) {
  etcdserverpb::RangeRequest request;
  request.set_key("/a/k");
  request.set_serializable(true);
  const auto stream = [&] {
    Recorder recorder;
    recorder.call = proxy->target.start("/etcdserverpb.KV/RangeStream", {}, recorder);
    recorder.call->send(request.SerializeAsString());
    recorder.call->half_close();
    rig.sim.run_until_idle();
    return recorder.code();
  };
  for (const auto& [version, with_mirror] :
       {std::pair("3.6.5", StatusCode::kUnimplemented), std::pair("3.7.1", StatusCode::kOk)}) {
    SCOPED_TRACE(version);
    member.version = version;
    rig.sim.advance(2500);  // for the next status probe
    member.put("/a/k", "v");
    EXPECT_EQ(stream(), StatusCode::kUnimplemented);  // this member has none, whatever its version
    read_much("/a/k");
    ASSERT_EQ(mirrored(), Names{"/a/k"});
    EXPECT_EQ(stream(), with_mirror);
    rig.sim.advance(proxy->mirrors.options().idle_ms + 5000);
    ASSERT_EQ(mirrored(), Names{});
  }
}

// What a client has written through the proxy it does not read older, also from a mirror that was
// listed before and became known after it.
TEST_F(ByUse, ANewMirrorIsNotOlderThanWhatWasSeenBefore) {
  member.put("/a/k", "v");
  for (int i = 0; i < kReads; ++i) read("/a/k");
  const int64_t seen = member.put("/elsewhere", "v");
  EXPECT_EQ(read("/other").header().revision(), seen);
  for (int i = 0; i < 200; ++i) {
    ASSERT_GE(read("/a/k").header().revision(), seen);
    rig.sim.advance(10);
  }
  EXPECT_EQ(mirrored(), Names{"/a/k"});
}

// ---- watchers

TEST_F(ByUse, ManyWatchersOfAKeyBecomeOneAtTheMember) {
  std::vector<std::unique_ptr<WatchClient>> clients;
  for (int i = 0; i < 6; ++i) {
    clients.push_back(std::make_unique<WatchClient>(rig, *proxy));
    clients.back()->create("/w/k");
    clients.back()->create("/w/k", 5);
  }
  EXPECT_EQ(member.watchers(), 3U);  // the first two, and the mirror's
  rig.sim.advance(Keeper::kLookMs + 10);
  EXPECT_EQ(mirrored(), Names{"/w/k"});
  // Existing watchers have moved without an event, and new ones begin on the mirror.
  WatchClient late(rig, *proxy);
  late.create("/w/k");
  EXPECT_EQ(member.watchers(), 1U);
  std::string expected;
  for (int i = 0; i < 4; ++i) {
    const std::string revision = std::to_string(member.put("/w/k", std::to_string(i)));
    rig.sim.advance(10);
    expected += "0@" + revision + " 5@" + revision + " ";
    EXPECT_EQ(member.watchers(), 1u) << i;
    for (const auto& client : clients) EXPECT_EQ(client->told(), expected);
  }
  EXPECT_EQ(late.told().size(), expected.size() / 2);

  // And back, when there is no mirror any more; what happens meanwhile is told, too.
  proxy->keeper.reset();
  const auto list = proxy->mirrors.list();
  const std::string meanwhile = std::to_string(member.put("/w/k", "unseen"));
  (*list->begin())->set_condition({}, rig.sim.now_ms());
  proxy->mirrors.remove(**list->begin());
  rig.sim.run_until_idle();
  EXPECT_EQ(member.watchers(), 13u);
  const std::string last = std::to_string(member.put("/w/k", "last"));
  rig.sim.advance(10);
  for (const std::string& revision : {meanwhile, last}) {
    expected += "0@" + revision + " 5@" + revision + " ";
  }
  for (const auto& client : clients) {
    // The two watchers of a stream catch up one after the other.
    EXPECT_EQ(client->told().size(), expected.size());
    for (const char* id : {"0@", "5@"}) {
      const std::string told = client->told();
      EXPECT_LT(told.find(id + meanwhile), told.find(id + last));
    }
  }
}

TEST_F(ByUse, AnIdThatIsTakenIsRefusedWhoeverFeedsIt) {
  WatchClient client(rig, *proxy);
  client.create("/w/k", 7);
  member.put("/elsewhere", "v");
  client.create("/other", 7);
  const std::vector<WatchResponse> responses = client.responses();
  ASSERT_EQ(responses.size(), 2u);
  EXPECT_EQ(responses[0].watch_id(), 7);
  EXPECT_TRUE(responses[1].created() && responses[1].canceled());
  EXPECT_EQ(responses[1].watch_id(), -1);
  EXPECT_EQ(responses[1].header().revision(), member.revision);
  EXPECT_NE(responses[1].cancel_reason().find("duplicate"), std::string::npos);
  member.put("/w/k", "v");
  member.put("/other", "v");
  rig.sim.advance(10);
  EXPECT_EQ(client.responses().size(), 3u);
}

struct NotByUse : ByUse {
  NotByUse() : ByUse({.prefixes = {"/conf/", "/data/", "/lock/"}}) {}
};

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

}  // namespace
}  // namespace gatehouse::services
