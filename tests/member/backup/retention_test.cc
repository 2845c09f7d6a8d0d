// Retention, merging and checking, as a member performs them.
#include "member/backup/writer/retention.h"

#include "member/backup/clock.h"
#include "member/backup/reader/selection.h"
#include "tests/member/backup/model_cluster.h"

namespace gatehouse::backup {
namespace {

class BackupUpkeepTest : public testing::Test {
 protected:
  void SetUp() override { restart({{.id = 1}}); }

  void restart(const ModelDisk& disk) { member_.emplace(target_, now_ms_, disk, options_); }
  void run(uint64_t duration_ms, uint64_t step_ms = 20 * kMinuteMs, bool load = true) {
    for (const uint64_t end = now_ms_ + duration_ms; now_ms_ < end;) {
      if (load) member_->source.apply(std::to_string(now_ms_));
      now_ms_ += step_ms;
      member_->step();
    }
  }
  void idle_step() { run(kMinuteMs, kMinuteMs, /*load=*/false); }

  std::vector<Generation> catalog() { return *read_catalog(target_); }
  Generation own() { return *read_generation(target_, member_->state().generation); }
  uint64_t hours_kept() { return (now_ms_ - own().windows().back().first.time_ms) / kHourMs; }
  std::string select(const Goal& goal = {}) {
    const std::vector<Generation> all = catalog();
    const auto chosen = select_generation(all, goal, [](const std::string&) {});
    return chosen.ok() ? (*chosen)->name : chosen.status().message();
  }

  uint64_t now_ms_ = kTestStartMs;
  MemoryTarget target_;
  Options options_{.retention = std::chrono::hours(4)};
  std::optional<ModelMember> member_;
};

TEST_F(BackupUpkeepTest, KeepsTheSnapshotThatPrecedesTheWindowAcrossRestarts) {
  run(10 * kHourMs);
  EXPECT_EQ(hours_kept(), 4U);
  for (int i = 0; i < 10; ++i) {
    restart(member_->disk());
    run(3 * kHourMs);
    EXPECT_THAT(hours_kept(), testing::AllOf(testing::Ge(4U), testing::Le(7U)));
  }
}

// A versioned bucket, whose server reads the marker of every deleted object that a listing passes.
class VersionedBucketTest : public BackupUpkeepTest {
 protected:
  void SetUp() override {
    options_.keep_daily = 2;
    BackupUpkeepTest::SetUp();
    target_.before_remove = [this](const std::string& path) {
      if (target_.objects.contains(path)) deleted_[path] = target_.objects.at(path);
      return Status();
    };
    target_.on_list = [this](const std::string& prefix, const std::string& start_after) {
      if (prefix.empty()) return;  // the server skips from one generation to the next
      for (auto at = deleted_.upper_bound(prefix + start_after);
           at != deleted_.end() && at->first.starts_with(prefix); ++at) {
        ++markers_read_[prefix.substr(prefix.find('/'))];
      }
    };
  }

  // Manifests are always listed from the start, because they reveal undeleted objects.
  size_t markers_read_by_a_restarted_member() {
    restart(member_->disk());
    markers_read_.clear();
    run(3 * kHourMs);
    return markers_read_["/log/"] + markers_read_["/parts/"];
  }

  // As `gatehousectl backup prune` does it.
  void prune() {
    const std::vector<Generation> all = catalog();
    Ages ages([] { return uint64_t{0}; });
    Retention retention(target_, all, ages, {});
    ASSERT_TRUE(retention.update_ages().ok());
    const Retention::Paths expired = *retention.expired(all.front());
    for (const std::string& path : expired) ASSERT_TRUE(target_.remove(path).ok());
  }

  ptrdiff_t count_existing(const std::map<std::string, std::string>& objects) const {
    return std::ranges::count_if(
        objects, [this](const auto& each) { return target_.objects.contains(each.first); });
  }

  std::map<std::string, std::string> deleted_;
  std::map<std::string, size_t> markers_read_;  // by directory
};

TEST_F(VersionedBucketTest, ListingsOfTheLogAndPartsDoNotGrowWithAge) {
  run(5 * kDayMs - 3 * kHourMs);
  const size_t young = markers_read_by_a_restarted_member();
  run(25 * kDayMs - 3 * kHourMs);
  EXPECT_LE(markers_read_by_a_restarted_member(), young);
  ASSERT_GT(deleted_.size(), 3'000U);
  EXPECT_EQ(member_->verdict().state, Verdict::State::kPassed);

  markers_read_.clear();
  const Generation listed = own();
  EXPECT_LT(markers_read_["/log/"] + markers_read_["/parts/"], 30U);
  // Nothing is left behind below the floors.
  const Generation whole = *read_generation(target_, listed.name, Floors());
  EXPECT_EQ(Retention::all_objects(listed), Retention::all_objects(whole));
  EXPECT_LE(hours_kept(), 7U);
}

TEST_F(VersionedBucketTest, AReaderFindsUndeletedObjects) {
  run(20 * kHourMs);
  ASSERT_GT(own().floors.log, 0U);
  target_.objects.merge(deleted_);
  EXPECT_EQ(own().windows().size(), 1U);
  EXPECT_EQ(hours_kept(), 19U);
}

TEST_F(VersionedBucketTest, RetentionLeavesNoGapAboveUndeletedObjects) {
  run(20 * kHourMs);
  target_.objects.merge(deleted_);
  for (int hour = 0; hour < 6; ++hour) {
    run(kHourMs);
    const Generation whole = *read_generation(target_, own().name, Floors());
    EXPECT_EQ(whole.windows().size(), 1U) << hour;
  }
  EXPECT_LE(hours_kept(), 7U);
}

TEST_F(VersionedBucketTest, ObjectsThatAreUndeletedLongAfterTheirExpiryExpireAgain) {
  run(20 * kHourMs);
  const auto undeleted = deleted_;
  run(20 * kHourMs);
  target_.objects.insert(undeleted.begin(), undeleted.end());
  ASSERT_EQ(own().windows().size(), 2U);
  run(8 * kHourMs);
  EXPECT_EQ(own().windows().size(), 1U);
  EXPECT_EQ(count_existing(undeleted), 0);
}

TEST_F(VersionedBucketTest, PruneDeletesUndeletedObjectsIfMembersNeverDelete) {
  options_.never_delete = true;
  restart({{.id = 1}});
  run(20 * kHourMs);
  prune();
  run(kHourMs);
  const auto undeleted = deleted_;
  ASSERT_FALSE(undeleted.empty());
  target_.objects.merge(deleted_);
  run(8 * kHourMs);
  prune();
  EXPECT_EQ(count_existing(undeleted), 0);
  EXPECT_LE(hours_kept(), 7U);
}

TEST_F(VersionedBucketTest, AnInterruptedExpiryOfUndeletedObjectsLeavesNoneBehind) {
  run(20 * kHourMs);
  const auto undeleted = deleted_;
  target_.objects.merge(deleted_);
  const auto remove = std::exchange(target_.before_remove, [](const std::string& path) {
    return path.ends_with(".log") ? unavailable("interrupted") : Status();
  });
  run(8 * kHourMs);
  target_.before_remove = remove;
  restart(member_->disk());
  run(2 * kHourMs);
  EXPECT_EQ(count_existing(undeleted), 0);
}

TEST_F(VersionedBucketTest, AReaderListsTheSnapshotsOnce) {
  run(20 * kHourMs);
  size_t listings = 0;
  target_.on_list = [&](const std::string& prefix, const std::string& /*start_after*/) {
    if (prefix.ends_with("/snapshots/")) ++listings;
  };
  ASSERT_GT(own().floors.snapshots, 0U);
  EXPECT_EQ(listings, 1U);
}

TEST_F(VersionedBucketTest, ChecksListOnlyTheEndOfAMergedLog) {
  options_.retention = std::chrono::hours(24);
  options_.log_interval = std::chrono::minutes(5);  // batches of 12 segments
  restart({{.id = 1}});
  for (int step = 0; step < 200; ++step) {
    run(6 * kMinuteMs, 6 * kMinuteMs);
    ASSERT_NE(member_->verdict().state, Verdict::State::kDamaged) << step;
  }
  ASSERT_GT(deleted_.size(), 50U);
  markers_read_.clear();
  now_ms_ += kMinuteMs;
  ASSERT_TRUE(
      member_->maintainer.check_if_due(member_->state(), member_->uploader.latest().index).ok());
  EXPECT_EQ(member_->verdict().time_ms, now_ms_);
  EXPECT_LE(markers_read_["/log/"], 12U);
}

TEST_F(BackupUpkeepTest, RemovesAGenerationOnlyOnceItIsSuperseded) {
  run(2 * kHourMs);
  restart({{.id = 1}, /*index=*/100});
  run(4 * kHourMs);
  EXPECT_EQ(catalog().size(), 2U);
  EXPECT_EQ(select(), own().name);
  run(2 * kHourMs);
  EXPECT_EQ(target_.list("", "")->size(), 1U);
}

TEST_F(BackupUpkeepTest, LeavesOtherHistoriesUnknownOnesAndTheOriginalOfACloneAlone) {
  for (const auto& [first, second] : {std::pair(1U, 2U), {1U, 1U}, {1U, 0U}, {0U, 1U}, {0U, 0U}}) {
    target_.objects.clear();
    restart({{.id = first}});
    run(3 * kHourMs);
    const auto before = target_.objects;
    restart({{.id = second, .origin = etcd::History::Origin::kFounded}});
    run(8 * kHourMs);
    restart({member_->disk().history, /*index=*/500});
    run(8 * kHourMs);
    EXPECT_TRUE(std::ranges::includes(target_.objects, before)) << first << second;
    EXPECT_TRUE(second == 0 || select().find("choose one") != std::string::npos) << first << second;
  }
}

TEST_F(BackupUpkeepTest, ACloneThatContinuesTheGenerationCannotShortenItsRetention) {
  run(3 * kHourMs);
  const std::set<uint64_t> points = restorable_points(target_);
  options_.retention = options_.snapshot_interval = std::chrono::seconds(1);
  restart(member_->disk());
  run(kHourMs);
  ASSERT_EQ(catalog().size(), 1U);
  EXPECT_TRUE(std::ranges::includes(restorable_points(target_), points));
  run(5 * kHourMs);
  EXPECT_EQ(hours_kept(), 0U);
}

TEST_F(BackupUpkeepTest, AnOldCopyThatContinuesAnEarlierGenerationIsABranch) {
  run(3'000, 1'000);
  const ModelDisk copy = member_->disk();
  restart({copy.history, copy.index + 2});
  run(6'000, 1'000);
  ASSERT_EQ(select(), catalog().at(1).name);
  restart(copy);
  for (int i = 0; i < 4; ++i) {
    run(4'000, 1'000);
    EXPECT_THAT(select(), testing::HasSubstr("copies of one cluster"));
  }
}

TEST_F(BackupUpkeepTest, ACopyThatIsAheadIsReportedByBothWithinAMinute) {
  run(3'000, 1'000);
  ModelMember copy(target_, now_ms_, {{.id = 1}, /*index=*/500}, options_);
  for (int second = 0; second < 58; ++second) {
    run(1'000, 1'000, /*load=*/false);
    copy.step();
  }
  EXPECT_EQ(member_->maintainer.other_writers(), 1U);
  EXPECT_EQ(copy.maintainer.other_writers(), 1U);
  EXPECT_THAT(select(), testing::HasSubstr("copies of one cluster"));
}

TEST_F(BackupUpkeepTest, AnOlderStateDoesNotStandInForALostOne) {
  run(kHourMs);
  const uint64_t gap_ms = now_ms_ + 1;
  restart({{.id = 1}, /*index=*/100});
  run(kHourMs);
  EXPECT_THAT(select({.time_ms = gap_ms}), testing::HasSubstr("between two generations"));
  const Generation latest = own();
  for (const SnapshotName& each : latest.snapshots) target_.objects.erase(each.path(latest.name));
  EXPECT_THAT(select(), testing::HasSubstr("no complete snapshot"));
}

TEST_F(BackupUpkeepTest, TheNextCheckFindsATruncatedObject) {
  for (size_t kind = 0; kind < 3; ++kind) {
    run(5 * kMinuteMs, kMinuteMs);
    ASSERT_EQ(member_->verdict().state, Verdict::State::kPassed);
    const Generation before = own();
    const std::vector<std::string> paths{before.parts.back().path,
                                         before.snapshots.back().path(before.name),
                                         before.segments.back().path(before.name)};
    target_.objects[paths[kind]].pop_back();
    idle_step();
    EXPECT_EQ(member_->verdict().state, Verdict::State::kDamaged) << paths[kind];
  }
}

TEST_F(BackupUpkeepTest, AnExpiredTimeDoesNotRestoreTheAncestor) {
  run(2 * kHourMs);
  restart({{.id = 2, .origin = etcd::History::Origin::kRestored, .ancestors = {{1, 5}}}});
  run(10 * kHourMs);
  EXPECT_EQ(select(), own().name);
  EXPECT_THAT(select({.time_ms = now_ms_ - 8 * kHourMs}),
              testing::HasSubstr("does not reach back"));
}

TEST_F(BackupUpkeepTest, AnExpiredPointDoesNotRestoreARetiredCluster) {
  run(2 * kHourMs);
  const Generation retired = own();
  restart({{.id = 2, .origin = etcd::History::Origin::kFounded}});
  run(10 * kHourMs);
  for (const Goal& goal :
       {Goal{.time_ms = now_ms_ - 8 * kHourMs}, Goal{.time_ms = retired.updated_ms() + 1},
        Goal{.revision = retired.end().revision}})
    EXPECT_THAT(select(goal), testing::HasSubstr("choose one with --generation"));
  EXPECT_EQ(select({.time_ms = retired.snapshots[0].point.time_ms}), retired.name);
  EXPECT_EQ(select({.revision = own().end().revision}), own().name);
}

TEST_F(BackupUpkeepTest, AnUnreadableGenerationIsKeptAndDoesNotStopTheRetention) {
  for (const char* objects : {"", "/snapshots/"}) {
    target_.objects.clear();
    restart({{.id = 1}});
    run(2 * kHourMs);
    const auto before = target_.objects;
    target_.before_read = [prefix = own().name + objects](const std::string& path) {
      return path.starts_with(prefix) ? Status(StatusCode::kPermissionDenied, path) : Status();
    };
    restart({{.id = 1}, /*index=*/100});
    run(10 * kHourMs);
    EXPECT_EQ(hours_kept(), 4U);
    EXPECT_TRUE(std::ranges::includes(target_.objects, before));
  }
}

TEST_F(BackupUpkeepTest, ClockJumpsExpireNothingAndAmbiguousTimesAreRefused) {
  run(kHourMs);
  const uint64_t before_ms = now_ms_ - 30 * kMinuteMs;
  const std::set<uint64_t> points = restorable_points(target_);
  member_->source.skew_ms = 400 * kDayMs;
  run(kHourMs);
  member_->source.skew_ms = 0;
  run(kHourMs);
  EXPECT_TRUE(std::ranges::includes(restorable_points(target_), points));
  EXPECT_EQ(select({.time_ms = before_ms}), own().name);
  EXPECT_THAT(select({.time_ms = now_ms_}), testing::HasSubstr("ambiguous"));
  run(8 * kHourMs);
  EXPECT_EQ(hours_kept(), 4U);
}

TEST_F(BackupUpkeepTest, RemovesAbandonedPartsButNotAnUploadInProgress) {
  run(kHourMs);
  const std::string part = SnapshotName{{1000, 2, 2}}.part_path(own().name, 0);
  target_.objects[part] = "";
  run(5 * kHourMs);
  EXPECT_TRUE(target_.objects.contains(part));
  run(2 * kHourMs);
  EXPECT_FALSE(target_.objects.contains(part));
}

TEST_F(BackupUpkeepTest, ADamagedSnapshotDoesNotReplaceItsPredecessor) {
  run(10 * kHourMs);
  const Generation before = own();
  target_.objects[before.snapshots[1].part_path(before.name, 0)][200] ^= 1;
  run(kHourMs);
  EXPECT_EQ(own().snapshots[0], before.snapshots[0]);
  run(kHourMs);
  EXPECT_EQ(own().snapshots[0], before.snapshots[2]);
}

TEST_F(BackupUpkeepTest, KeepsDailyAndWeeklySnapshots) {
  options_.keep_daily = 3;
  options_.keep_weekly = 2;
  restart(member_->disk());
  run(39 * kDayMs, 12 * kHourMs);  // until a Saturday
  const Generation generation = own();
  std::vector<uint64_t> days;
  days.reserve(generation.archive.size());
  for (const SnapshotName& each : generation.archive)
    days.push_back((now_ms_ - each.point.time_ms) / kDayMs);
  EXPECT_THAT(days, testing::ElementsAre(19, 12, 5, 3, 2, 1, 0));
  EXPECT_EQ(generation.parts.size(), days.size() + generation.snapshots.size());
  const int64_t revision = generation.archive[0].point.revision;
  EXPECT_EQ(select({.revision = revision}), generation.name);
  EXPECT_THAT(select({.revision = revision + 1}), testing::HasSubstr("does not contain"));
}

TEST_F(BackupUpkeepTest, MergesTheLogUnderARunningRestoreAndLimitsWritesPerKey) {
  std::map<std::string, uint64_t> written_ms;
  target_.before_put = [&](const std::string& path) {
    EXPECT_GE(now_ms_ - std::exchange(written_ms[path], now_ms_), 1'000U) << path;
    return Status();
  };
  run(2 * kMinuteMs, 250);
  const Generation listed = own();
  LogReader restore(target_, listed, {.prefetch = 4});
  run(28 * kMinuteMs, 250);
  EXPECT_LT(own().segments.size(), 1'400U);  // of 3,600
  size_t requests = 0;
  for (Point at = listed.snapshots[0].point; at.index < member_->state().shipped.index;
       ++requests) {
    const Result<Segment> segment = restore.next(at);
    ASSERT_TRUE(segment.ok()) << segment.status().message();
    ASSERT_EQ(segment->records.size(), segment->header.last.index - at.index);
    at = segment->header.last;
  }
  EXPECT_LT(requests, 830U);
}

TEST_F(BackupUpkeepTest, KeepsTheSourcesOfADamagedMergedSegment) {
  size_t damaged = 0;
  target_.after_change = [&](const std::string& path) {
    const auto object = read_object(target_, Kind::kSegment, path);
    if (object.ok() && object->header.bytes > 0) target_.objects[path].resize(++damaged);
    return Status();
  };
  run(30 * kMinuteMs, 1'000);
  EXPECT_GT(damaged, 0U);
  EXPECT_EQ(restorable_points(target_).size(), 1'800U);
}

TEST_F(BackupUpkeepTest, ReportsDamageAndRepairsItWhileIdle) {
  for (const bool in_log : {false, true}) {
    run(5 * kMinuteMs, kMinuteMs);
    const Generation before = own();
    target_.objects.erase(in_log ? before.segments.back().path(before.name)
                                 : before.parts.back().path);
    idle_step();
    EXPECT_EQ(member_->verdict().state, Verdict::State::kDamaged);
    EXPECT_EQ(member_->verdict().passed.index, in_log ? before.end().index - 1 : 0);
    idle_step();
    EXPECT_EQ(member_->verdict().state, Verdict::State::kPassed);
    EXPECT_GE(member_->verdict().passed.index, before.end().index);
  }
  const Generation before = own();
  target_.objects[before.parts.back().path][200] ^= 1;
  run(65 * kMinuteMs, kMinuteMs, /*load=*/false);
  EXPECT_EQ(own().snapshots.size(), before.snapshots.size() + 1);
}

TEST_F(BackupUpkeepTest, AnUnreadableBackupPassesOnNoMember) {
  run(2 * kMinuteMs, kMinuteMs);
  target_.before_read = [](const std::string& path) {
    return path.ends_with(".log") ? unavailable("denied") : Status();
  };
  const Point passed = member_->verdict().passed;
  run(2 * kMinuteMs, kMinuteMs);
  ModelMember standby(target_, now_ms_, member_->disk(), options_, /*rank=*/1);
  standby.step();
  for (const Verdict& verdict : {member_->verdict(), standby.verdict()}) {
    EXPECT_EQ(verdict.state, Verdict::State::kUnknown);
    EXPECT_EQ(verdict.passed, passed);
  }
}

}  // namespace
}  // namespace gatehouse::backup
