// Defragmentation while commits go on, and lookups of many keys: beside std::map, in trees that are
// three levels deep.
#include <gtest/gtest.h>

#include <atomic>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "tests/common/seed.h"
#include "tests/member/backend/backend_for_test.h"

namespace gatehouse::backend {
namespace {

class DeepTree : public ::testing::Test {
 protected:
  void SetUp() override { change(4000); }

  // One commit: new revisions, a stretch of old ones removed, rows of other buckets replaced.
  void change(uint64_t revisions) {
    Writer& writer = backend_->writer();
    for (uint64_t i = 0; i < revisions; ++i) {
      const std::string key = revision_key(++revision_);
      writer.append(Bucket::kKey, key, rows()[key] = std::string(random_() % 1500, 'v') + key);
    }
    auto row = rows().lower_bound(revision_key(random_() % revision_));
    for (uint64_t left = random_() % 40; left > 0 && row != rows().end(); --left) {
      writer.remove(Bucket::kKey, row->first);
      row = rows().erase(row);
    }
    for (const Bucket bucket : {Bucket::kMeta, Bucket::kLease}) {
      const std::string key = std::to_string(random_() % 3);
      writer.put(bucket, key, model_[static_cast<size_t>(bucket)][key] = std::to_string(random_()));
    }
    writer.end();
    ASSERT_TRUE(backend_->commit().ok());
  }

  Pairs& rows() { return model_[static_cast<size_t>(Bucket::kKey)]; }

  void expect_all_after_power_loss() {
    const auto wreck = disk_.crash(random_(), 0.5);
    EXPECT_TRUE(contents_of(*open_backend(*wreck)->read()) == model_);
    EXPECT_EQ(check_text(*wreck), "");
  }

  const uint64_t seed_ = test_seed();
  const ::testing::ScopedTrace trace_{__FILE__, __LINE__, "seed " + std::to_string(seed_)};
  std::mt19937_64 random_{seed_};
  env::SimFileSystem disk_;
  std::unique_ptr<Backend> backend_ = open_backend(disk_);
  Contents model_;
  uint64_t revision_ = 1;
};

// The commits are made from inside the copy's syncs: one that had to wait for the copy would hang.
TEST_F(DeepTree, CommitsGoOnWhileItIsDefragmented) {
  // Two during the copy; the rest while it catches up with these, in several steps.
  std::vector<uint64_t> commits = {1, 30, 2000, 2000};
  disk_.observe([&](uint64_t, const std::string& line) {
    if (line == "sync db.tmp.1" && !commits.empty()) {
      change(commits.back());
      commits.pop_back();
    }
    if (line.starts_with("rename") || line.starts_with("sync-dir")) expect_all_after_power_loss();
  });
  ASSERT_TRUE(backend_->defragment().ok());
  disk_.observe(nullptr);
  EXPECT_TRUE(commits.empty());
  EXPECT_TRUE(contents_of(*backend_->read()) == model_);
  change(10);
  expect_all_after_power_loss();
}

TEST_F(DeepTree, TwoThreadsDefragmentWhileAThirdCommits) {
  const std::unique_ptr<Reader> early = backend_->read();
  const Contents at_first = model_;
  std::atomic<int> running = 2;
  const auto defragment = [&] {
    for (int i = 0; i < 3; ++i) EXPECT_TRUE(backend_->defragment().ok());
    --running;
  };
  std::thread one(defragment);
  std::thread other(defragment);
  for (int i = 0; i < 300 && running > 0; ++i) change(20);
  one.join();
  other.join();
  EXPECT_TRUE(contents_of(*early) == at_first);
  expect_all_after_power_loss();
}

TEST_F(DeepTree, ManyKeysAtOnceAreFoundAsEachAlone) {
  for (int i = 0; i < 30; ++i) change(5);
  // Neither is committed.
  backend_->writer().put(Bucket::kKey, revision_key(7), rows()[revision_key(7)] = "buffered");
  backend_->writer().remove(Bucket::kKey, revision_key(9));
  rows().erase(revision_key(9));
  backend_->writer().end();
  const std::unique_ptr<Reader> reader = backend_->read();
  for (uint64_t next = 0; next < revision_ + 10;) {
    std::vector<std::string> keys(1 + random_() % Lookup::kBatch);
    std::vector<Lookup> lookups;
    for (std::string& key : keys) {
      key = random_() % 3 == 0 ? revision_key(random_() % revision_, random_() % 2)
                               : revision_key(next++);
      lookups.push_back({.key = key, .found = true});
    }
    reader->get_all(Bucket::kKey, lookups);
    for (size_t i = 0; i < keys.size(); ++i) {
      const std::string expected = rows().contains(keys[i]) ? rows()[keys[i]] : "none";
      std::string_view alone;
      ASSERT_EQ(lookups[i].found ? lookups[i].value : "none", expected);
      ASSERT_EQ(reader->get(Bucket::kKey, keys[i], alone) ? alone : "none", expected);
    }
  }
}

}  // namespace
}  // namespace gatehouse::backend
