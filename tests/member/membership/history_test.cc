#include <gtest/gtest.h>

#include "member/history/open_history.h"
#include "tests/common/sim/file_system.h"

namespace gatehouse::membership {
namespace {

using HistoryOrigin = etcd::History::Origin;

class HistoryTest : public testing::Test {
 protected:
  HistoryTest() { EXPECT_TRUE(disk_.create_directories("member/snap").ok()); }

  HistoryRecord open(const history::HistoryFacts& facts = {.last_index = 9, .revision = 5}) {
    return history::open_history(file_, facts, entropy_, {}).value();
  }
  HistoryRecord found() {
    HistoryRecord record = open({.blank = true, .last_index = 3});
    record.history.id = 7;
    record.blank = false;
    EXPECT_TRUE(file_.write(record).ok());
    return record;
  }
  // As the members 1 and 2.
  static bool conflict(const HistoryRecord& a, const HistoryRecord& b) {
    return in_conflict(*parse_claim(claim_text(make_claim(a, 1, 2))), make_claim(b, 2, 1));
  }

  env::SimFileSystem disk_;
  const HistoryFile file_{disk_, "member"};
  env::SystemEntropy entropy_;
};

TEST_F(HistoryTest, SurvivesARestartButNotAnotherProgram) {
  const HistoryRecord founded = found();
  EXPECT_EQ(open(), founded);
  ASSERT_TRUE(file_.unseal().ok());
  EXPECT_EQ(open().history, founded.history.child(HistoryOrigin::kAdopted, 5));
  EXPECT_FALSE(conflict(open(), founded));
}

TEST_F(HistoryTest, ADamagedRecordIsUnknownAndKeepsItsDirectory) {
  const HistoryRecord founded = found();
  const std::string intact = disk_.contents("member/history").value();
  for (size_t at = 0; at < intact.size(); ++at) {
    std::string damaged = intact;
    damaged[at] = static_cast<char>(damaged[at] ^ 1);
    ASSERT_TRUE(disk_.replace_contents("member/history", damaged).ok());
    EXPECT_EQ(open(), HistoryRecord{.directory = founded.directory}) << at;
  }
}

TEST_F(HistoryTest, ARestoredMemberJoinsOnlyItsOwnRestore) {
  const HistoryRecord parent = found();
  const HistoryRecord restored{parent.history.child(HistoryOrigin::kRestored, 5), 11};
  EXPECT_TRUE(conflict(restored, parent));
  EXPECT_TRUE(conflict(restored, {parent.history.child(HistoryOrigin::kRestored, 6)}));
  EXPECT_TRUE(conflict(restored, open({.blank = true, .last_index = 3})));
  HistoryRecord running = restored;
  running.history.id = 8;
  EXPECT_FALSE(conflict(restored, running));
  running.directories[1] = 13;
  EXPECT_TRUE(conflict(restored, running));
}

TEST_F(HistoryTest, ARestoreNeedsNoIdToRefuseOtherData) {
  HistoryRecord restored = open({.last_index = 3, .revision = 5, .restored = true});
  EXPECT_EQ(open({.last_index = 9, .revision = 8}), restored);
  restored.unstarted = {1, 2, 3};
  EXPECT_FALSE(conflict(restored, {.restored_revision = 5}));
  EXPECT_TRUE(conflict(restored, {.restored_revision = 1005}));
  EXPECT_TRUE(conflict(restored, {}));
  EXPECT_FALSE(conflict(restored, {.unstarted = {1}}));  // the others began under etcd
  restored.unstarted = {2};
  EXPECT_TRUE(conflict(restored, {}));
  EXPECT_FALSE(conflict(restored, {.directories = {{1, restored.directory}}}));
}

TEST(LandmarksTest, ProveAForkButNotALag) {
  // One entry per digit, which is its term.
  const auto sample = [](std::string_view terms, std::string_view data = "x") {
    Landmarks landmarks;
    LandmarkSampler sampler;
    for (size_t i = 0; i < terms.size(); ++i)
      sampler.observe(i + 1, static_cast<uint64_t>(terms[i] - '0'), terms[i] == '2' ? "" : data,
                      landmarks);
    return decode_landmarks(encode_landmarks(landmarks));
  };
  constexpr std::string_view kLog = "2222444455";
  for (size_t size = 0; size <= kLog.size(); ++size)
    EXPECT_EQ(find_fork(sample(kLog), sample(kLog.substr(0, size))), 0U);
  for (const char* other : {"22223", "22225", "2224", "2222224"})
    EXPECT_NE(find_fork(sample(kLog), sample(other)), 0U) << other;
  EXPECT_NE(find_fork(sample(kLog), sample(kLog, "y")), 0U);
}

TEST_F(HistoryTest, TheLongestHistoryFitsASnapshotUntilItChanges) {
  etcd::History history;
  for (int i = 0; i < 100; ++i) {
    history = history.child(HistoryOrigin::kForced, -1);
    history.id = history.start_unix_ms = UINT64_MAX;
  }
  std::string head(kSnapshotHeadBytes, 'x');
  stamp_snapshot(head, history);
  EXPECT_EQ(history_of_snapshot(head), history);
  head[64] = 'y';  // the transaction ID
  EXPECT_FALSE(history_of_snapshot(head).known());
}

}  // namespace
}  // namespace gatehouse::membership
