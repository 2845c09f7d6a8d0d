// Watchers beside a list of all events: each gets those of its range and shape from its start on,
// once, in order, whatever its client takes and when.
#include "proxy/mirror/watch_group.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "proto/rpc.pb.h"
#include "tests/common/sim/executor.h"

namespace gatehouse::mirror {
namespace {

using etcdserverpb::WatchResponse;

EntryRef pair_of(const std::string& key, const std::string& value, int64_t created,
                 int64_t revision) {
  mvccpb::KeyValue pair;
  pair.set_key(key);
  pair.set_value(value);
  pair.set_create_revision(created);
  pair.set_mod_revision(revision);
  pair.set_version(1);
  return EntryRef::parse(pair.SerializeAsString());
}

std::shared_ptr<const etcd::WatchedRange> watched(std::string key, std::string end = "") {
  return std::make_shared<const etcd::WatchedRange>(
      etcd::WatchedRange{std::move(key), std::move(end)});
}

using Left = std::vector<std::pair<int64_t, int64_t>>;  // id, next

class Client final : public WatchOwner {
 public:
  bool can_send() const override { return open; }
  void send(std::string_view bytes) override {
    WatchResponse response;
    ASSERT_TRUE(response.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
    ASSERT_GT(response.events_size(), 0);
    for (const mvccpb::Event& event : response.events()) {
      got[response.watch_id()].push_back(event.ShortDebugString());
      ASSERT_LE(event.kv().mod_revision(), response.header().revision());
    }
    // A revision is split by fragments only.
    const int64_t first = response.events(0).kv().mod_revision();
    if (!std::exchange(in_fragments, response.fragment())) {
      ASSERT_GT(first, last[response.watch_id()]);
    }
    EXPECT_GT(first, resumes_after[response.watch_id()]);
    if (!in_fragments) resumes_after[response.watch_id()] = response.header().revision();
    if (response.fragment()) ++fragments;
    largest = std::max(largest, bytes.size());
    last[response.watch_id()] = response.events(response.events_size() - 1).kv().mod_revision();
  }
  void send_large(std::unique_ptr<LargeResponse> response) override {
    ++streamed;
    while (!response->done()) {
      auto [message, remaining] = response->next_part();
      while (remaining > 0) {
        const LargeResponse::Part part = response->next_part();
        ASSERT_EQ(part.bytes.size() + part.remaining, remaining);
        remaining = part.remaining;
        message += part.bytes;
      }
      send(message);
    }
  }
  void on_left(Watcher& watcher) override { out.push_back({watcher.id, watcher.next}); }

  bool open = true;
  std::map<int64_t, std::vector<std::string>> got;
  std::map<int64_t, int64_t> last;
  std::map<int64_t, int64_t> resumes_after;  // as Node's etcd3 does
  Left out;
  bool in_fragments = false;
  int fragments = 0;
  int streamed = 0;
  size_t largest = 0;
};

struct Told {
  int64_t revision;
  bool deleted;
  std::string key;
  std::string with_previous;
  std::string without;
};

class WatchGroupTest : public ::testing::Test {
 protected:
  WatchGroupTest() { mirror.store.reset(Tree(), 1); }

  void put(const std::string& key) {
    const int64_t revision = next_;
    const auto found = living_.find(key);
    const int64_t created = found == living_.end() ? revision : found->second->revisions().created;
    change(false, key, pair_of(key, std::to_string(revision), created, revision));
  }
  void erase(const std::string& key) {
    if (living_.contains(key)) change(true, key, make_tombstone(key, next_));
  }
  void publish() {
    mirror.store.publish(next_);
    ++next_;
    group.on_changed();
  }

  void change(bool deleted, const std::string& key, EntryRef entry) {
    mvccpb::Event event;
    if (deleted) event.set_type(mvccpb::Event::DELETE);
    EXPECT_TRUE(event.mutable_kv()->ParseFromString(std::string(entry->record())));
    Told told{next_, deleted, key, "", event.ShortDebugString()};
    if (const auto before = living_.find(key); before != living_.end()) {
      EXPECT_TRUE(event.mutable_prev_kv()->ParseFromString(std::string(before->second->record())));
    }
    told.with_previous = event.ShortDebugString();
    all.push_back(std::move(told));
    if (deleted) {
      living_.erase(key);
      mirror.store.erase(next_, std::move(entry));
    } else {
      living_[key] = entry;
      mirror.store.put(next_, std::move(entry));
    }
  }

  std::vector<std::string> expected(const Watcher& watcher, int64_t from) const {
    std::vector<std::string> events;
    for (const Told& told : all) {
      if (told.revision < from || watcher.shape.drops(told.deleted)) continue;
      if (!watcher.range->view().contains(told.key)) continue;
      events.push_back(watcher.shape.prev_kv ? told.with_previous : told.without);
    }
    return events;
  }

  env::SimExecutor executor;
  metrics::Registry registry;
  Metrics metrics{registry};
  Mirror mirror{Extent{}};
  WatchGroup group{executor, mirror, metrics};
  std::vector<Told> all;
  int64_t next_ = 2;

 private:
  std::map<std::string, EntryRef> living_;
};

TEST_F(WatchGroupTest, EachWatcherGetsWhatIsItsOwn) {
  constexpr uint32_t kSeed = 20261125;
  std::mt19937 random(kSeed);
  const auto below = [&](uint32_t n) { return random() % n; };
  const auto key = [&] { return "k" + std::to_string(below(30)); };
  Client clients[4];
  std::vector<std::unique_ptr<Watcher>> watchers;
  std::vector<int64_t> from;
  for (int round = 0; round < 3000; ++round) {
    const uint32_t what = below(20);
    if (what < 3 && watchers.size() < 120) {
      auto watcher = std::make_unique<Watcher>();
      watcher->owner = &clients[below(4)];
      watcher->id = static_cast<int64_t>(watchers.size());
      etcd::WatchedRange range{key(), ""};
      const uint32_t shape = below(4);
      if (shape == 0) range.end = std::string(1, '\0');
      if (shape == 1) range.end = range.key + "~";
      if (shape == 2) range.end = "l";
      watcher->range = std::make_shared<const etcd::WatchedRange>(std::move(range));
      watcher->shape = {below(5) == 0, below(5) == 0, below(2) == 0};
      const int64_t now = mirror.store.revision();
      if (below(2) == 0) watcher->start = 2 + below(static_cast<uint32_t>(now) + 20);
      ASSERT_TRUE(group.reaches(watcher->start));
      ASSERT_EQ(group.add(*watcher), now);
      from.push_back(watcher->start > 0 ? watcher->start : now + 1);
      watchers.push_back(std::move(watcher));
    } else if (what < 5) {
      Client& client = clients[below(4)];
      client.open = !client.open;
      for (auto& watcher : watchers) {
        if (client.open && watcher->owner == &client && watcher->parked) group.unpark(*watcher);
      }
    } else if (what < 8) {
      executor.advance(1);
    } else {
      std::vector<std::string> touched;
      for (uint32_t n = 1 + below(3); n > 0; --n) {
        const std::string k = key();
        if (std::find(touched.begin(), touched.end(), k) != touched.end()) continue;
        touched.push_back(k);
        below(4) == 0 ? erase(k) : put(k);
      }
      publish();
    }
  }
  for (Client& client : clients) client.open = true;
  for (auto& watcher : watchers) {
    if (watcher->parked) group.unpark(*watcher);
  }
  executor.advance(1000);
  for (size_t i = 0; i < watchers.size(); ++i) {
    auto* client = static_cast<Client*>(watchers[i]->owner);
    EXPECT_TRUE(group.synced(*watchers[i])) << i;
    ASSERT_EQ(client->got[watchers[i]->id], expected(*watchers[i], from[i])) << "watcher " << i;
    group.remove(*watchers[i]);
  }
}

TEST_F(WatchGroupTest, WhoHasFallenOutOfTheWindowIsGivenBackWhenItReadsAgain) {
  Client client;
  Watcher watcher;
  watcher.owner = &client;
  watcher.range = watched("k");
  group.add(watcher);
  client.open = false;
  for (size_t i = 0; i < Store::kMaxSteps + 10; ++i) {
    put("k");
    publish();
  }
  executor.advance(10);
  EXPECT_TRUE(client.out.empty());
  client.open = true;
  group.unpark(watcher);
  executor.advance(10);
  EXPECT_EQ(client.out, (Left{{0, 2}}));
  EXPECT_TRUE(client.got.empty());
}

TEST_F(WatchGroupTest, WhenTheMirrorGoesEachIsGivenBackWithItsPlace) {
  Client reading;
  Client stalled;
  Watcher synced;
  synced.owner = &reading;
  synced.id = 1;
  synced.range = watched("k");
  Watcher parked = {};
  parked.owner = &stalled;
  parked.id = 2;
  parked.range = watched("k");
  Watcher later = {};
  later.owner = &reading;
  later.id = 3;
  later.range = watched("k");
  later.start = 1000;
  group.add(synced);
  group.add(parked);
  group.add(later);
  stalled.open = false;
  for (int i = 0; i < 3; ++i) {
    put("k");  // at 2, 3, 4
    publish();
  }
  EXPECT_EQ(mirror.watchers(), 3);
  group.dismiss();
  EXPECT_EQ(reading.out, (Left{{1, 5}, {3, 1000}}));
  EXPECT_EQ(stalled.out, (Left{{2, 2}}));
  EXPECT_EQ(reading.got[1].size(), 3u);
  EXPECT_EQ(mirror.watchers(), 0);
}

TEST_F(WatchGroupTest, OfAnotherClusterThereIsNoPlace) {
  Client client;
  Watcher watcher;
  watcher.owner = &client;
  watcher.range = watched("k");
  for (int i = 0; i < 3; ++i) {
    put("k");
    publish();
  }
  group.add(watcher);
  mirror.store.reset(Tree(), 2);
  group.on_changed();
  executor.advance(10);
  EXPECT_EQ(client.out, (Left{{0, 0}}));
}

TEST_F(WatchGroupTest, WhatWasBeforeIsAsOfTheRevisionBeforeAndNotOfACompactedOne) {
  Client client;
  Watcher watcher;
  watcher.owner = &client;
  watcher.range = watched("k");
  watcher.shape.prev_kv = true;
  group.add(watcher);
  put("k");  // at 2
  publish();
  client.open = false;
  for (int i = 0; i < 3; ++i) {
    put("k");  // at 3, 4, 5
    publish();
  }
  mirror.store.compact(3);
  EXPECT_FALSE(group.reaches(3));
  EXPECT_TRUE(group.reaches(4));
  client.open = true;
  group.unpark(watcher);
  executor.advance(10);
  // At 3 the pair of 2 is gone; at 4 that of 3 can still be read.
  EXPECT_EQ(client.got[0], (std::vector<std::string>{all[0].with_previous, all[1].without,
                                                     all[2].with_previous, all[3].with_previous}));
  group.remove(watcher);
}

TEST_F(WatchGroupTest, AListMadeAnewEndsThoseWhoMissedSomething) {
  Client client;
  Watcher now;
  now.owner = &client;
  now.id = 1;
  now.range = watched("k");
  Watcher later = {};
  later.owner = &client;
  later.id = 2;
  later.range = watched("k");
  later.start = 1000;
  group.add(now);
  group.add(later);
  mirror.store.reset(Tree(), 500);
  group.on_changed();
  executor.advance(10);
  EXPECT_EQ(client.out, (Left{{1, 2}}));
  EXPECT_TRUE(group.synced(later));
  group.remove(later);
}

TEST_F(WatchGroupTest, LargeResponsesComeInFragmentsWhereAskedFor) {
  Client client;
  Watcher whole;
  whole.owner = &client;
  whole.id = 1;
  whole.range = watched("a", "z");
  group.add(whole);
  const std::string value(700'000, 'v');
  for (const char* key : {"b", "c", "d", "e"}) {
    change(false, key, pair_of(key, value, next_, next_));
  }
  publish();
  executor.advance(10);
  EXPECT_EQ(client.got[1].size(), 4u);
  EXPECT_EQ(client.fragments, 0);
  EXPECT_GT(client.largest, WatchGroup::kFragmentBytes);
  group.remove(whole);

  Client other;
  whole.owner = &other;
  whole.fragment = true;
  whole.start = 2;
  group.add(whole);
  executor.advance(10);
  EXPECT_EQ(other.got[1], client.got[1]);
  EXPECT_EQ(other.fragments, 1);
  EXPECT_LT(other.largest, WatchGroup::kFragmentBytes);
  group.remove(whole);
}

TEST_F(WatchGroupTest, ALargeRevisionIsStreamedOnlyToWatchersWithALargeShare) {
  const auto key = [](int i) { return "k" + std::to_string(1000 + i); };
  Client client;
  Watcher watchers[4];
  for (int i = 0; i < 4; ++i) {
    watchers[i].owner = &client;
    watchers[i].id = i;
    watchers[i].range = watched(key(10), key(i == 0 ? 20 : 990));
    watchers[i].shape = {.no_put = i == 1, .prev_kv = i != 2};
    watchers[i].fragment = i == 3;
    group.add(watchers[i]);
  }
  for (int i = 0; i < 1000; ++i) {
    change(false, key(i), pair_of(key(i), std::string(2000 + i, 'v'), next_, next_));
  }
  publish();
  put(key(15));
  publish();
  for (int i = 0; i < 1000; ++i) erase(key(i));
  publish();
  put(key(15));
  publish();
  executor.advance(10);
  EXPECT_EQ(client.streamed, 4);
  for (Watcher& watcher : watchers) {
    EXPECT_TRUE(client.got[watcher.id] == expected(watcher, 2)) << watcher.id;
    EXPECT_TRUE(group.synced(watcher));
    group.remove(watcher);
  }
}

struct OneWatcherTest : WatchGroupTest {
  OneWatcherTest() {
    watcher.owner = &client;
    watcher.range = watched("w", "x");
    group.add(watcher);
  }
  ~OneWatcherTest() override {
    if (watcher.group != nullptr) group.remove(watcher);
    client_memory::configure({});
  }

  // The compaction arrives before the group has seen the deletion.
  void delete_and_compact(int keys, size_t value_bytes) {
    group.remove(watcher);
    watcher.shape.no_put = true;
    group.add(watcher);
    const std::string value(value_bytes, 'v');
    const auto key = [](int i) { return "w" + std::to_string(i); };
    for (int i = 0; i < keys; ++i) mirror.store.put(2, pair_of(key(i), value, 2, 2));
    for (int i = 0; i < keys; ++i) mirror.store.erase(3, make_tombstone(key(i), 3));
    mirror.store.publish(4);
    mirror.store.compact(4);
    group.on_changed();
    executor.advance(10);
  }
  void read_on() {
    client.open = true;
    group.unpark(watcher);
    executor.advance(10);
  }

  Client client;
  Watcher watcher;
};

TEST_F(OneWatcherTest, NoHeaderOfABacklogCoversUnsentEvents) {
  client.open = false;
  for (int i = 0; i < 30; ++i) {
    change(false, "w", pair_of("w", std::string(50'000, 'v'), 2, next_));
    publish();
  }
  read_on();
  EXPECT_EQ(client.got[0].size(), 30U);
}

TEST_F(OneWatcherTest, AMirrorThatGrowsTooLargeGivesTheWatcherBackWithItsPosition) {
  client.open = false;
  put("w");
  publish();
  mirror.set_condition({Contents::kTooLarge}, 1);
  mirror.store.reset(Tree(), 0);
  group.on_changed();
  EXPECT_EQ(client.out, (Left{{0, 2}}));
}

TEST_F(OneWatcherTest, ManyDeletionsSurviveACompaction) {
  client_memory::configure({.max_bytes = size_t{64} << 20});
  delete_and_compact(40'000, 1);
  EXPECT_EQ(client.got[0].size(), 40'000U);
  EXPECT_EQ(mirror.store.oldest(), 3);
}

TEST_F(OneWatcherTest, ARevisionBeyondTheWindowIsClientMemoryUntilItIsSent) {
  const size_t held = client_memory::held_bytes();
  client.open = false;
  delete_and_compact(70, 1 << 20);
  EXPECT_GT(client_memory::held_bytes(), held + Store::kMaxWindowBytes);
  EXPECT_FALSE(group.reaches(3));
  EXPECT_FALSE(mirror.store.at(3).has_value());
  read_on();
  EXPECT_EQ(client.got[0].size(), 70U);
  EXPECT_EQ(client_memory::held_bytes(), held);
}

TEST_F(OneWatcherTest, AWatcherThatLeavesReleasesItsRevision) {
  const size_t held = client_memory::held_bytes();
  client.open = false;
  delete_and_compact(70, 1 << 20);
  group.remove(watcher);
  EXPECT_EQ(client_memory::held_bytes(), held);
}

TEST_F(OneWatcherTest, WithoutMemoryForTheRevisionTheWatcherIsGivenBack) {
  client_memory::configure({.max_bytes = size_t{64} << 20});
  delete_and_compact(70, 1 << 20);
  EXPECT_EQ(client.out, (Left{{0, 2}}));
}

}  // namespace
}  // namespace gatehouse::mirror
