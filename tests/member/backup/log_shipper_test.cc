#include <deque>
#include <random>
#include <set>

#include "member/apply/request.h"
#include "tests/common/seed.h"
#include "tests/member/backup/support.h"

namespace gatehouse::backup {
namespace {

// The parameter is the location.
class LogShipperTest : public testing::TestWithParam<std::string> {
 protected:
  void add_members(size_t count) {
    while (members_.size() < count) {
      members_.emplace_back(members_.size(), target_, now_ms_, LogBuffer::kDefaultMaxBytes,
                            options_);
    }
  }

  // All members apply one request per step, but those in busy_ do not run their shipper.
  void run(uint64_t duration_ms, bool load = true) {
    for (const uint64_t end = now_ms_ + duration_ms; now_ms_ < end;) {
      now_ms_ += LogShipper::kStepMs;
      for (FakeMember& member : members_) {
        if (load) member.apply(forked_ ? std::to_string(member.state.rank) : "put");
      }
      for (size_t rank = 0; rank < members_.size(); ++rank) step(rank);
    }
  }

  void step(size_t rank) {
    if (!busy_.insert(rank).second) return;
    static_cast<void>(members_[rank].shipper.step());
    busy_.erase(rank);
  }

  std::vector<Generation> catalog() { return *read_catalog(target_); }
  const std::string& generation(size_t rank) { return members_[rank].shipper.state().generation; }

  void expect_one_complete_log() {
    ASSERT_EQ(catalog().size(), 1u);
    Generation only = catalog()[0];
    only.snapshots.push_back({{.index = 1}});
    EXPECT_EQ(only.windows()[0].last.index, members_[0].state.applied_index);
    EXPECT_EQ(only.head.last.index, members_[0].state.applied_index);
  }

  const Options options_{.target = {GetParam()}};
  uint64_t now_ms_ = kTestStartMs;
  MemoryTarget target_;
  std::deque<FakeMember> members_;
  std::set<size_t> busy_;
  bool forked_ = false;
};

TEST_P(LogShipperTest, OneMemberWritesAndAllKnowTheAge) {
  add_members(3);
  run(10'000);
  run(60'000, /*load=*/false);
  expect_one_complete_log();
  EXPECT_LE(catalog()[0].segments.size(), 20u);
  for (const FakeMember& member : members_) {
    EXPECT_EQ(member.shipper.state().writer, member.state.rank == 0);
    EXPECT_LE(now_ms_ - member.shipper.state().complete_ms, 1'000u);
    EXPECT_LT(member.buffer.bytes(), 100u);
  }
}

TEST_P(LogShipperTest, LimitsRewritesAndNamesEverySegmentInAHead) {
  constexpr uint64_t kSeconds = 700;  // every slot is reused
  add_members(3);
  run(3'000);
  std::map<std::string, uint64_t> versions;
  target_.before_put = [&](const std::string& path) {
    if (!path.ends_with(".log")) ++versions[path];
    return Status();
  };
  for (uint64_t second = 0; second < kSeconds; ++second) {
    run(1'000);
    std::erase_if(target_.objects, [](const auto& each) { return each.first.ends_with(".log"); });
    ASSERT_TRUE(members_[0].shipper.state().writer);
    ASSERT_EQ(catalog()[0].end(), members_[0].shipper.state().shipped);
  }
  const bool bucket = options_.target.location.starts_with("s3://");
  for (const auto& [path, count] : versions)
    EXPECT_LE(count, bucket ? kSeconds / 10 : kSeconds) << path;
}

// A restarted member has only its last entry, and continues the generation only from there.
TEST_P(LogShipperTest, AFlushEndsWithAHeadHoweverRecentlyOneWasWritten) {
  add_members(1);
  run(3'000);
  for (int i = 0; i < 5; ++i) {
    members_[0].apply("put");
    ASSERT_TRUE(members_[0].shipper.flush().ok());
    expect_one_complete_log();
  }
}

TEST_P(LogShipperTest, CopiesOfOneMemberSeparate) {
  add_members(2);
  members_[1].state.member_id = members_[0].state.member_id;
  run(3'000);
  ASSERT_EQ(generation(0), generation(1));
  forked_ = true;
  run(3'000);
  EXPECT_NE(generation(0), generation(1));
}

TEST_P(LogShipperTest, OmitsLoginsButContinuesAHeadThatNamesOne) {
  add_members(1);
  run(3'000);
  run(3'000, /*load=*/false);
  FakeMember& member = members_[0];
  const raft::Payload login =
      apply::make_payload({.kind = apply::Kind::kAuthenticate, .body = "token"});
  member.apply(login.view());
  member.apply(login.view());
  const uint64_t index = member.state.applied_index;
  const Point head = Record{index, 1, static_cast<int64_t>(index), now_ms_, login}.point();
  target_.objects[head_path(generation(0))] = encode_object(Kind::kHead, {1, 2, now_ms_, head});
  run(3'000, /*load=*/false);
  for (int i = 0; i < 70'000; ++i) member.apply(login.view());
  member.apply("put");
  run(3'000, /*load=*/false);
  ASSERT_EQ(catalog().size(), 1U);
  const Object last =
      *read_object(target_, Kind::kSegment, catalog()[0].segments.back().path(generation(0)));
  EXPECT_EQ(last.header.after, head);
  EXPECT_EQ(decode_records(last)->size(), 1U);
}

TEST_P(LogShipperTest, TheBackupStaysRecentWhileWritersFail) {
  add_members(5);
  run(3'000);
  for (size_t rank = 0; rank < 4; ++rank) {
    busy_.insert(rank);
    for (int i = 0; i < 60; ++i) {
      run(LogShipper::kStepMs);
      ASSERT_LE(now_ms_ - catalog()[0].end().time_ms, 1'500u);
    }
  }
  run(2'000, /*load=*/false);
  expect_one_complete_log();
}

TEST_P(LogShipperTest, ADamagedWriterYieldsButStillShipsIfNoOtherDoes) {
  add_members(3);
  run(3'000);
  ASSERT_TRUE(members_[0].shipper.state().writer);
  members_[0].state.damaged = true;
  run(3'000);
  EXPECT_FALSE(members_[0].shipper.state().writer);
  busy_ = {1, 2};
  run(3'000);
  run(3'000, /*load=*/false);
  expect_one_complete_log();
}

TEST_P(LogShipperTest, SlowAndFailingWritesOverlapButLeaveNoGap) {
  const unsigned seed = test_seed();
  SCOPED_TRACE("seed " + std::to_string(seed));
  std::mt19937 random(seed);
  add_members(3);
  run(2'000);
  target_.before_put = [&](const std::string&) {
    if (random() % 3 == 0) run(random() % 2'000);  // the others go on meanwhile
    return random() % 4 == 0 ? unavailable("injected") : Status();
  };
  run(120'000);
  target_.before_put = nullptr;
  run(3'000, /*load=*/false);
  expect_one_complete_log();
}

TEST_P(LogShipperTest, HistoriesWithEqualIndexesAndTermsSeparate) {
  add_members(2);
  run(2'000);
  ASSERT_EQ(generation(0), generation(1));
  forked_ = true;
  run(10'000);
  EXPECT_NE(generation(0), generation(1));
  EXPECT_EQ(catalog().size(), 2u);
}

TEST_P(LogShipperTest, GenerationsThatStartedTogetherMerge) {
  add_members(2);
  target_.before_put = [&](const std::string&) {
    if (busy_.size() == 1 && target_.objects.empty()) run(600);
    return Status();
  };
  run(700);
  ASSERT_EQ(catalog().size(), 2u);
  target_.objects[SnapshotName{{.index = 1}}.path(generation(0))] = "";
  run(10'000);
  EXPECT_EQ(generation(0), generation(1));
}

TEST_P(LogShipperTest, AnOutageThatOverflowsTheBufferStartsAGeneration) {
  members_.emplace_back(0, target_, now_ms_, 4'000, options_);
  run(2'000);
  target_.before_put = [](const std::string&) { return unavailable("down"); };
  run(10'000);
  EXPECT_LT(members_[0].buffer.bytes(), 4'100u);
  EXPECT_GE(now_ms_ - members_[0].shipper.state().complete_ms, 10'000u);
  target_.before_put = nullptr;
  run(1'000);
  ASSERT_EQ(catalog().size(), 2u);
  EXPECT_EQ(generation(0), catalog()[1].name);
}

TEST_P(LogShipperTest, ARaftSnapshotOnAnIdleMemberStartsAGeneration) {
  add_members(1);
  run(2'000);
  members_[0].state.applied_index += 100;
  run(5'000, /*load=*/false);
  ASSERT_EQ(catalog().size(), 2u);
  EXPECT_EQ(catalog()[1].head.last.index, members_[0].state.applied_index);
}

TEST_P(LogShipperTest, SurvivesAClockThatIsSetBackAndADamagedHead) {
  add_members(1);
  run(2'000);
  members_[0].skew_ms -= 3'600'000;
  target_.objects[head_path(generation(0))] = "garbage";
  run(1'000);
  run(1'000, /*load=*/false);
  expect_one_complete_log();
}

TEST_P(LogShipperTest, ALongerIntervalMeansFewerRequests) {
  add_members(2);
  const Options options{.target = options_.target, .log_interval = std::chrono::seconds(30)};
  std::deque<LogShipper> shippers;
  for (FakeMember& member : members_)
    shippers.emplace_back(member, member.buffer, target_, log::Logger(), options);
  size_t requests = 0;
  target_.before_put = target_.before_read = [&](const std::string&) {
    ++requests;
    return Status();
  };
  busy_ = {0, 1};
  while (now_ms_ < kTestStartMs + 310'000) {
    run(LogShipper::kStepMs);
    for (LogShipper& shipper : shippers) ASSERT_TRUE(shipper.step().ok());
    ASSERT_FALSE(shippers[1].state().writer);
  }
  EXPECT_LT(requests, 120U);
  EXPECT_EQ(catalog()[0].segments.size(), 10U);
}

TEST_P(LogShipperTest, AnIsolatedMemberDoesNotReportARecentBackup) {
  add_members(1);
  run(2'000);
  members_[0].state.current = false;
  run(5'000, /*load=*/false);
  expect_one_complete_log();
  EXPECT_GE(now_ms_ - members_[0].shipper.state().complete_ms, 5'000u);
}

INSTANTIATE_TEST_SUITE_P(Targets, LogShipperTest, testing::Values("directory", "s3://bucket"));

}  // namespace
}  // namespace gatehouse::backup
