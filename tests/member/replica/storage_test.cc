#include "member/replica/storage.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "member/apply/request.h"
#include "member/membership/ids.h"
#include "member/replica/inherited_log.h"
#include "member/schema/meta.h"
#include "tests/common/sim/file_system.h"

namespace gatehouse::replica {
namespace {

StorageOptions options() {
  StorageOptions options;
  options.data_directory = "data";
  options.name = "m0";
  membership::Member self;
  self.id = 0xab;
  self.name = "m0";
  self.peer_urls = {"http://127.0.0.1:2380"};
  options.initial_members = {self};
  options.backend.initial_map_bytes = 1 << 20;
  options.backend.lock_timeout = std::chrono::milliseconds(1);
  options.wal.segment_bytes = 1 << 20;
  options.wal.prepare_ahead = false;
  return options;
}

class StorageTest : public ::testing::Test {
 protected:
  Result<Storage> open(const StorageOptions& with = options()) {
    return open_storage(disk_, with, log::Logger());
  }
  Status refusal() {
    Result<Storage> opened = open();
    return opened.ok() ? Status() : opened.status();
  }
  // The log of a member that joined, and of which the leader has not heard yet.
  void make_empty_log() {
    const wal::Identity identity{0xab, membership::cluster_id({0xab})};
    ASSERT_TRUE(wal::create(disk_, "data/member/wal", identity, options().wal).ok());
  }
  // A member that has written three entries and applied two of them.
  void make_a_member() {
    make_empty_log();
    Result<Storage> made = open();
    ASSERT_TRUE(made.ok()) << made.status().to_string();
    std::vector<raft::Entry> entries(3);
    for (size_t i = 0; i < entries.size(); ++i) {
      entries[i].index = i + 1;
      entries[i].term = 2;
      entries[i].data = raft::Payload("entry");
    }
    const raft::HardState state{2, 0xab, 3};
    ASSERT_TRUE(made->log->append(&state, entries, true).ok());
    made->backend->writer().put(backend::Bucket::kMeta, schema::kConsistentIndex,
                                schema::encode_number(2));
    made->backend->writer().end();
  }
  void write(const std::string& path, uint64_t offset, const std::string& bytes) {
    auto file = disk_.open(path, env::OpenMode::kReadWrite);
    ASSERT_TRUE(file.ok()) << path;
    ASSERT_TRUE((*file)->write_at(offset, bytes).ok());
  }
  // All files below "data" and what is in them.
  std::string contents(const std::string& directory = "data") {
    std::string text;
    auto entries = disk_.list(directory);
    if (!entries.ok()) return text;
    for (const env::DirectoryEntry& entry : *entries) {
      const std::string path = env::join_path(directory, entry.name);
      if (entry.directory) {
        text += path + "/\n" + contents(path);
        continue;
      }
      auto file = disk_.open(path, env::OpenMode::kRead);
      if (!file.ok()) continue;
      std::string bytes((*file)->size().value(), '\0');
      static_cast<void>((*file)->read_at(
          0, std::as_writable_bytes(std::span(bytes.data(), bytes.size()))));
      text += path + " " + std::to_string(std::hash<std::string>()(bytes)) + "\n";
    }
    return text;
  }
  // The member does not start, says why, and leaves all as it is.
  void expect_refused(StatusCode code, const std::string& why) {
    const std::string before = contents();
    const Status status = refusal();
    EXPECT_EQ(status.code(), code) << status.to_string();
    EXPECT_NE(status.message().find(why), std::string::npos) << status.message();
    EXPECT_EQ(contents(), before);
  }

  static constexpr const char* kSegment = "data/member/wal/0000000000000000-0000000000000000.wal";

  env::SimFileSystem disk_;
};

TEST_F(StorageTest, TheInheritedLogEndsWhereItDidAtTheFirstStart) {
  ASSERT_TRUE(env::create_directories_durably(disk_, "old").ok());
  EXPECT_EQ(*last_inherited_index(disk_, "old", 41), 41U);
  EXPECT_EQ(*last_inherited_index(disk_, "old", 90), 41U);
  ASSERT_TRUE(open().ok());
  EXPECT_EQ(*last_inherited_index(disk_, "data/member", 90), 1U);  // the founding entry
}

TEST_F(StorageTest, AFirstStartBeginsWithTheInitialMembers) {
  const Result<Storage> made = open();
  ASSERT_TRUE(made.ok()) << made.status().to_string();
  EXPECT_TRUE(made->first_start);
  EXPECT_EQ(made->identity.node_id, 0xabU);
  EXPECT_EQ(made->identity.cluster_id, membership::cluster_id({0xab}));
  ASSERT_EQ(made->restored.entries.size(), 1U);
  EXPECT_EQ(made->restored.entries[0].type, raft::EntryType::kConfChange);
  EXPECT_EQ(made->restored.hard_state, (raft::HardState{1, raft::kNoNode, 1}));
  EXPECT_TRUE(made->bootstrap.empty());
}

TEST_F(StorageTest, AStartThatEndedBeforeItServedNeedsNoFlagsToGoOn) {
  ASSERT_TRUE(open().ok());
  StorageOptions without = options();
  without.initial_members[0].id = 0xcd;  // what other URLs make of it
  for (const bool any : {true, false}) {
    if (!any) without.initial_members.clear();
    const Result<Storage> again = open(without);
    ASSERT_TRUE(again.ok()) << again.status().to_string();
    EXPECT_FALSE(again->first_start);
    EXPECT_EQ(again->identity.node_id, 0xabU);
    EXPECT_EQ(again->restored.entries.size(), 1U);
    EXPECT_TRUE(again->bootstrap.empty());
  }
}

// Made by an earlier version, which wrote the first entries when all was open; or by a member that
// joins, whom the leader tells.
TEST_F(StorageTest, AnEmptyLogTakesItsFirstEntriesFromFlagsOfTheSameClusterOnly) {
  make_empty_log();
  StorageOptions other = options();
  other.initial_members[0].id = 0xcd;
  EXPECT_TRUE(open(other)->bootstrap.empty());
  other = options();
  other.initial_members.push_back({.id = 0xcd});
  EXPECT_TRUE(open(other)->bootstrap.empty());
  const Result<Storage> same = open();
  ASSERT_TRUE(same.ok());
  EXPECT_TRUE(same->first_start);
  ASSERT_EQ(same->bootstrap.size(), 1U);
  EXPECT_EQ(same->bootstrap[0].id, 0xabU);
}

TEST_F(StorageTest, ARestartHasItsEntriesAndKnowsWhatIsApplied) {
  make_a_member();
  const Result<Storage> again = open();
  ASSERT_TRUE(again.ok()) << again.status().to_string();
  EXPECT_FALSE(again->first_start);
  EXPECT_TRUE(again->bootstrap.empty());
  EXPECT_EQ(again->restored.entries.size(), 3U);
  EXPECT_EQ(again->restored.applied, 2U);
  EXPECT_EQ(again->restored.hard_state.term, 2U);
  EXPECT_EQ(again->identity.node_id, 0xabU);
}

TEST_F(StorageTest, ALostDatabaseIsMadeAgainFromTheLog) {
  make_a_member();
  ASSERT_TRUE(disk_.remove_file("data/member/snap/db").ok());
  const Result<Storage> again = open();
  ASSERT_TRUE(again.ok()) << again.status().to_string();
  EXPECT_EQ(again->restored.applied, 0U);
  EXPECT_EQ(again->restored.entries.size(), 3U);
}

TEST_F(StorageTest, FilesOfOthersStayWhereTheyAre) {
  ASSERT_TRUE(disk_.create_directories("data/wal/lost+found").ok());
  ASSERT_TRUE(disk_.replace_contents("data/config", "name: m0").ok());
  StorageOptions with = options();
  with.wal_directory = "data/wal";
  for (int start = 0; start < 2; ++start) {
    const Result<Storage> opened = open(with);
    ASSERT_TRUE(opened.ok()) << opened.status().to_string();
    EXPECT_EQ(opened->restored.entries.size(), 1U);
  }
  EXPECT_EQ(*disk_.contents("data/config"), "name: m0");
  EXPECT_TRUE(*disk_.exists("data/wal/lost+found"));
}

TEST_F(StorageTest, ARestoreThatDidNotFinishIsNoEmptyDirectory) {
  ASSERT_TRUE(disk_.create_directories("data/member.unfinished/snap").ok());
  expect_refused(StatusCode::kFailedPrecondition, "data/member.unfinished: a `snapshot restore`");
}

TEST_F(StorageTest, ADirectoryOfAV2ProxyIsRefused) {
  make_a_member();
  ASSERT_TRUE(disk_.create_directories("data/proxy").ok());
  expect_refused(StatusCode::kFailedPrecondition, "proxy");
}

TEST_F(StorageTest, ADatabaseWithoutALogIsRefused) {
  make_a_member();
  ASSERT_TRUE(disk_.remove_tree("data/member/wal").ok());
  expect_refused(StatusCode::kFailedPrecondition, "db: there is a database, but no write-ahead log");
}

TEST_F(StorageTest, ADatabaseAheadOfItsLogIsRefused) {
  make_a_member();
  {
    Result<Storage> opened = open();
    ASSERT_TRUE(opened.ok());
    opened->backend->writer().put(backend::Bucket::kMeta, schema::kConsistentIndex,
                                  schema::encode_number(9));
    opened->backend->writer().end();
  }
  expect_refused(StatusCode::kDataLoss, "the log ends at index 3, but the database holds 9");
}

TEST_F(StorageTest, ARequestOfALaterVersionIsSeenInTheLog) {
  // Only an id, and a field that nobody knows yet.
  const std::string later("\x08\x01\xfa\xff\x03\x00", 6);
  make_empty_log();
  {
    Result<Storage> made = open();
    ASSERT_TRUE(made.ok());
    const std::vector<raft::Entry> entries = {
        {.term = 2, .index = 1}, {.term = 2, .index = 2, .data = raft::Payload(later)}};
    const raft::HardState state{2, 0xab, 1};
    ASSERT_TRUE(made->log->append(&state, entries, true).ok());
  }
  {
    Result<Storage> opened = open();
    ASSERT_TRUE(opened.ok());
    EXPECT_TRUE(check_supported(*opened).ok()) << "it may never be committed";
    const raft::HardState state{2, 0xab, 2};
    ASSERT_TRUE(opened->log->append(&state, {}, true).ok());
  }
  const Result<Storage> opened = open();
  ASSERT_TRUE(opened.ok());
  EXPECT_TRUE(check_supported(*opened).message().starts_with("data/member/wal, entry 2: "))
      << check_supported(*opened).message();
}

TEST_F(StorageTest, AFlippedBitInTheLogIsRefused) {
  make_a_member();
  auto file = disk_.open(kSegment, env::OpenMode::kRead);
  ASSERT_TRUE(file.ok());
  std::string bytes(400, '\0');
  ASSERT_TRUE((*file)->read_at(0, std::as_writable_bytes(std::span(bytes.data(), bytes.size()))).ok());
  const size_t at = bytes.find("entry");
  ASSERT_NE(at, std::string::npos);
  write(kSegment, at, "f");
  expect_refused(StatusCode::kDataLoss, kSegment);
}

TEST_F(StorageTest, ADamagedDatabaseIsRefused) {
  make_a_member();
  write("data/member/snap/db", 0, std::string(8192, 'x'));
  expect_refused(StatusCode::kDataLoss, "db: page 0 at offset 0");
}

TEST_F(StorageTest, ADirectoryThatCannotBeWrittenIsTold) {
  disk_.fail(env::SimFileSystem::Operation::kOpen, 1, EACCES, true);
  EXPECT_FALSE(refusal().ok());
}

TEST_F(StorageTest, ADatabaseWithMuchRoomIsPackedAtTheStartWhenAskedTo) {
  {
    Result<Storage> made = open();
    ASSERT_TRUE(made.ok());
    backend::Writer& writer = made->backend->writer();
    for (int i = 0; i < 64; ++i) {
      writer.put(backend::Bucket::kLease, std::to_string(i), std::string(64 << 10, 'x'));
    }
    writer.end();
    ASSERT_TRUE(made->backend->commit().ok());
    for (int i = 0; i < 64; ++i) writer.remove(backend::Bucket::kLease, std::to_string(i));
    writer.end();
  }
  StorageOptions with = options();
  with.defragment_from_bytes = 16 << 20;
  uint64_t size = 0;
  {
    const Result<Storage> opened = open(with);
    ASSERT_TRUE(opened.ok());
    size = opened->backend->size_bytes();
    EXPECT_GT(size, uint64_t{4} << 20) << "less is free than is asked for";
  }
  with.defragment_from_bytes = 1 << 20;
  const Result<Storage> opened = open(with);
  ASSERT_TRUE(opened.ok());
  EXPECT_LT(opened->backend->size_bytes(), uint64_t{1} << 20);
}

TEST_F(StorageTest, EntriesMayHaveOutlivedTheStateThatWasWrittenWithThem) {
  make_empty_log();
  {
    Result<Storage> first = open();
    ASSERT_TRUE(first.ok()) << first.status().to_string();
    const raft::HardState voted{3, 9, 0};
    ASSERT_TRUE(first->log->append(&voted, {}, /*must_sync=*/true).ok());
    // What a torn write leaves of {entry of term 4, state of term 4}.
    const std::vector<raft::Entry> entries = {{.term = 4, .index = 1}};
    ASSERT_TRUE(first->log->append(nullptr, entries, /*must_sync=*/true).ok());
  }
  Result<Storage> again = open();
  ASSERT_TRUE(again.ok()) << again.status().to_string();
  EXPECT_EQ(again->restored.hard_state, (raft::HardState{4, raft::kNoNode, 0}));

  raft::Options core;
  core.id = 0xab;
  core.entropy = [] { return uint64_t{0}; };
  EXPECT_TRUE(raft::Core::create(std::move(core), std::move(again->restored)).ok());
}

TEST_F(StorageTest, AVoteIsRestored) {
  const raft::HardState voted{3, 9, 0};
  make_empty_log();
  {
    Result<Storage> first = open();
    ASSERT_TRUE(first.ok()) << first.status().to_string();
    ASSERT_TRUE(first->log->append(&voted, {}, /*must_sync=*/true).ok());
  }
  const auto after = disk_.crash(/*seed=*/1, /*survival=*/0);
  Result<Storage> again = open_storage(*after, options(), {});
  ASSERT_TRUE(again.ok()) << again.status().to_string();
  EXPECT_EQ(again->restored.hard_state, voted);
}

}  // namespace
}  // namespace gatehouse::replica
