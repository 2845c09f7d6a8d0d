// Snapshots that SnapshotUploader writes, read by Replayer.
#include "member/backup/reader/replayer.h"

#include <cstdlib>
#include <filesystem>
#include <thread>

#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "member/backup/writer/log_merger.h"
#include "member/backup/writer/snapshot_uploader.h"
#include "member/schema/meta.h"
#include "tests/member/backup/support.h"

namespace gatehouse::backup {
namespace {

using testing::HasSubstr;

class BackupRoundTripTest : public testing::Test {
 protected:
  static constexpr uint64_t kQuotaBytes = 3 * kChunkBytes;

  void SetUp() override {
    ASSERT_NE(mkdtemp(directory_.data()), nullptr);
    backend::Options options;
    options.no_sync = true;
    backend_ = *backend::Backend::open(files_, directory_ + "/member.db", options);
    write_meta(schema::kConsistentIndex, schema::encode_number(1));
    member_.apply("first");
    ASSERT_TRUE(member_.shipper.step().ok());
    uploader_.emplace(
        Options(),
        SnapshotUploader::Deps{member_, member_.buffer, target_, *backend_, ages_, kQuotaBytes},
        log::Logger());
  }

  void TearDown() override {
    backend_.reset();
    std::filesystem::remove_all(directory_);
  }

  void write_meta(std::string_view key, std::string_view value) {
    backend_->writer().put(backend::Bucket::kMeta, key, value);
    backend_->writer().end();
  }

  Status upload(const Verdict& verdict = {}) {
    return uploader_->upload_if_due(member_.shipper.state(), verdict);
  }

  Record put_record(uint64_t index, uint64_t term) {
    if (index == 1) return *member_.buffer.at(1);
    std::string put;
    codec::append_bytes_field(put, etcd::fields::PutRequest::kKey, "key");
    return {index, term, static_cast<int64_t>(index), now_ms_,
            apply::make_payload({.kind = apply::Kind::kPut, .id = index, .body = put})};
  }

  std::string add_segment(uint64_t after, uint64_t last, uint64_t term = 1, uint64_t hash = 0) {
    std::vector<Record> records;
    for (uint64_t i = after + 1; i <= last; ++i) records.push_back(put_record(i, term));
    const Header header{.last = records.back().point(),
                        .after = put_record(after, term).point(),
                        .changes_hash = hash};
    const std::string& generation = member_.shipper.state().generation;
    std::string path = SegmentName{after, header.last}.path(generation);
    target_.objects[path] =
        encode_object(Kind::kSegment, header, encode_records(header.after, records));
    target_.objects[head_path(generation)] = encode_object(Kind::kHead, header);
    return path;
  }

  // "<revision reached> <status>"
  std::string replay(bool check_results = true) {
    const Generation generation = read_catalog(target_)->at(0);
    const auto quiet = [](uint64_t, uint64_t) {};
    Replayer replayer(target_, generation, {directory_ + "/db", false, check_results});
    Status status = replayer.load(generation.snapshots.at(0), quiet);
    if (status.ok()) status = replayer.advance({}, quiet);
    return std::to_string(replayer.point().revision) + " " + status.to_string();
  }

  std::string directory_ = testing::TempDir() + "backup-XXXXXX";
  uint64_t now_ms_ = kTestStartMs;
  env::DiskFileSystem files_;
  MemoryTarget target_;
  FakeMember member_{0, target_, now_ms_};
  std::unique_ptr<backend::Backend> backend_;
  Ages ages_{[this] { return now_ms_; }};
  std::optional<SnapshotUploader> uploader_;
};

TEST_F(BackupRoundTripTest, OverlappingSegmentsApplyOnceAndReplaceDamagedOnes) {
  ASSERT_TRUE(upload().ok());
  add_segment(1, 3);
  const std::string redundant = add_segment(1, 5);
  add_segment(3, 8);
  EXPECT_EQ(replay(), "8 OK");
  target_.objects[redundant].pop_back();
  EXPECT_EQ(replay(), "8 OK");
}

TEST_F(BackupRoundTripTest, RefusesASegmentOfAnotherHistory) {
  ASSERT_TRUE(upload().ok());
  add_segment(1, 4);
  for (const uint64_t after : {4, 2}) {
    const std::string path = add_segment(after, 6, /*term=*/2);
    EXPECT_EQ(replay(), "4 DataLoss: " + path + " belongs to a different history");
    target_.objects.erase(path);
  }
}

TEST_F(BackupRoundTripTest, SkipsWhatTheWritingReleaseSkipped) {
  ASSERT_TRUE(upload().ok());
  const raft::Payload with_group =
      apply::make_payload({.kind = apply::Kind::kPut, .body = "\x0a\x01k{|"});
  member_.apply(with_group.view());
  now_ms_ += 60'000;
  ASSERT_TRUE(member_.shipper.step().ok());
  EXPECT_EQ(replay(), "2 OK");

  // The same request, from a release that left the revision unchanged.
  const std::vector<Record> records{{3, 1, 2, now_ms_, with_group}};
  const Header header{.last = records[0].point(), .after = member_.shipper.state().shipped};
  target_.objects[SegmentName{2, header.last}.path(member_.shipper.state().generation)] =
      encode_object(Kind::kSegment, header, encode_records(header.after, records));
  EXPECT_EQ(replay(), "2 OK");
}

TEST_F(BackupRoundTripTest, ComparesTheMembersHash) {
  ASSERT_TRUE(upload().ok());
  add_segment(1, 4);
  const std::string path = add_segment(4, 6, 1, /*hash=*/uint64_t{1} << 32);
  EXPECT_THAT(replay(), HasSubstr("4 DataLoss: replaying " + path + " does not produce the hash"));
  EXPECT_EQ(replay(/*check_results=*/false), "6 OK");
}

TEST_F(BackupRoundTripTest, AMergedSegmentKeepsTheHashesOfItsSources) {
  ASSERT_TRUE(upload().ok());
  for (uint64_t i = 1; i < 12; ++i) add_segment(i, i + 1, 1, i == 3 ? uint64_t{1} << 32 : 0);
  const Generation sources = read_catalog(target_)->at(0);
  ASSERT_TRUE(LogMerger(target_, 6).merge(sources).ok());
  for (size_t i = 0; i < 6; ++i) target_.objects.erase(sources.segments[i].path(sources.name));
  EXPECT_THAT(replay(), testing::MatchesRegex("3 DataLoss: .* does not produce the hash.*"));
  EXPECT_EQ(replay(/*check_results=*/false), "12 OK");
}

TEST_F(BackupRoundTripTest, FollowsTheBranchThatContinues) {
  ASSERT_TRUE(upload().ok());
  add_segment(1, 2, /*term=*/2);
  add_segment(1, 4, /*term=*/2);
  add_segment(1, 3);
  add_segment(3, 6);
  EXPECT_EQ(replay(), "6 OK");
}

TEST_F(BackupRoundTripTest, AGapInTheLogCausesANewSnapshot) {
  ASSERT_TRUE(upload().ok());
  add_segment(3, 4);
  EXPECT_THAT(replay(), HasSubstr("missing the segments with entries 2 to 3"));
  EXPECT_TRUE(is_damage(ChainChecker(target_).check(read_catalog(target_)->at(0))));
  while (member_.state.applied_index < 4) member_.apply("put");
  write_meta(schema::kConsistentIndex, schema::encode_number(4));
  now_ms_ += 1'000;
  ASSERT_TRUE(upload({.state = Verdict::State::kDamaged, .snapshot_index = 1}).ok());
  EXPECT_EQ(read_catalog(target_)->at(0).windows().back().last.index, 4u);
}

TEST_F(BackupRoundTripTest, ASlowUploadGivesUpBeforeTheDatabaseReachesItsQuota) {
  const std::string filler(kChunkBytes + kChunkBytes / 4, 'x');
  write_meta("filler", filler);
  target_.before_put = [&](const std::string&) {
    EXPECT_GT(backend_->open_readers(), 0U);
    write_meta("filler", filler);
    Status committed = backend_->commit();
    // The request stalls until the copy is dropped.
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (backend_->open_readers() > 0 && std::chrono::steady_clock::now() < deadline)
      std::this_thread::yield();
    EXPECT_EQ(backend_->open_readers(), 0U);
    return committed;
  };
  EXPECT_THAT(upload().message(), HasSubstr("quota"));
  EXPECT_THAT(read_catalog(target_)->at(0).parts, testing::IsEmpty());
  EXPECT_EQ(backend_->open_readers(), 0u);
}

TEST_F(BackupRoundTripTest, TakesNoSnapshotDuringACorruptAlarm) {
  member_.state.corrupt = true;
  EXPECT_THAT(upload().message(), HasSubstr("CORRUPT"));
  EXPECT_EQ(uploader_->latest().index, 0U);
}

}  // namespace
}  // namespace gatehouse::backup
