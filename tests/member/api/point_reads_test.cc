// The gets of a turn: who is told what, and when.
#include "member/api/point_reads.h"

#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "etcd/key_value.h"
#include "tests/common/sim/executor.h"
#include "tests/member/backend/cold_cache.h"
#include "tests/member/mvcc/store_for_test.h"

namespace gatehouse::api {
namespace {

struct Get final : PointReads::Read {
  Get(PointReads& reads, std::string its_key) : key(std::move(its_key)) { reads.add(*this, key); }

  void on_read(const PointReads::Outcome& outcome) override {
    EXPECT_EQ(told, std::nullopt);
    EXPECT_EQ(std::exchange(outcome.scratch, "a response"), "");
    etcd::KeyValue pair;
    EXPECT_TRUE(etcd::parse_key_value(outcome.record, pair));
    told = std::string(pair.value) + "@" + std::to_string(outcome.revision);
    if (then) then();
  }

  const std::string key;
  std::optional<std::string> told;
  std::function<void()> then;
};

struct PointReadsTest : ::testing::Test {
  void put(const std::string& key, const std::string& value) {
    store.put(key, value);
    ++progress.applied;
  }

  env::SimFileSystem disk;
  mvcc::StoreForTest store{disk};
  env::SimExecutor executor;
  replica::Progress progress;
  ViewCache views{executor, *store, progress};
  backend::ColdCache cache;
  PointReads reads{executor, views, cache};
};

TEST_F(PointReadsTest, EachHearsOfItsKeyAtTheEndOfTheTurn) {
  constexpr size_t kGets = 2 * mvcc::View::kKeysAtOnce + 3;
  std::deque<Get> gets;
  for (size_t i = 0; i < kGets; ++i) gets.emplace_back(reads, std::to_string(i));
  for (size_t i = 0; i < kGets; i += 2) put(std::to_string(i), "v" + std::to_string(i));
  EXPECT_EQ(gets.front().told, std::nullopt);
  executor.run_until_idle();
  const std::string at = "@" + std::to_string(store->view()->revision());
  for (size_t i = 0; i < kGets; ++i) {
    EXPECT_EQ(gets[i].told, (i % 2 == 0 ? "v" + std::to_string(i) : "") + at);
  }
}

TEST_F(PointReadsTest, OneMayGoBeforeTheLookupOrWhileOthersAreTold) {
  put("k", "v");
  auto early = std::make_unique<Get>(reads, std::string(100, 'k'));
  Get first(reads, "k");
  auto late = std::make_unique<Get>(reads, "k");
  Get last(reads, "k");
  early.reset();
  late->then = [] { ADD_FAILURE() << "it has gone"; };
  first.then = [&] { late.reset(); };
  executor.run_until_idle();
  EXPECT_EQ(first.told, "v@2");
  EXPECT_EQ(last.told, "v@2");
}

TEST_F(PointReadsTest, OneThatComesWhileOthersAreToldSeesWhatWasAppliedBeforeIt) {
  put("k", "old");
  Get first(reads, "k");
  Get second(reads, "k");
  std::unique_ptr<Get> third;
  first.then = [&] {
    put("k", "new");
    views.get();
    third = std::make_unique<Get>(reads, "k");
  };
  executor.run_until_idle();
  EXPECT_EQ(second.told, "old@2");
  EXPECT_EQ(third->told, "new@3");
}

TEST_F(PointReadsTest, OnlyThoseThatNeedTheDiskWait) {
  const std::string value(5000, 'v');
  for (int i = 0; i < 20; ++i) put(std::to_string(i), value + std::to_string(i));
  ASSERT_TRUE(store.backend().commit().ok());
  put("buffered", "v");
  cache.evict();
  auto gone = std::make_unique<Get>(reads, "0");
  Get buffered(reads, "buffered");
  std::deque<Get> cold;
  for (int i = 0; i < 20; ++i) cold.emplace_back(reads, std::to_string(i));
  executor.run_until_idle();
  EXPECT_EQ(buffered.told, "v@22");
  EXPECT_EQ(cold.front().told, std::nullopt);
  gone.reset();
  put("1", "later");
  EXPECT_EQ(cache.finish_jobs(), 2U);
  for (const Get& get : cold) EXPECT_EQ(get.told, value + get.key + "@22");
  EXPECT_TRUE(store.backend().damage().ok());
}

}  // namespace
}  // namespace gatehouse::api
