#include "member/autopilot/directory.h"

#include <gtest/gtest.h>

#include "tests/common/sim/file_system.h"

namespace gatehouse::autopilot {
namespace {

constexpr const char* kSegments[] = {"/0000000000000000-0000000000000000.wal",
                                     "/0000000000000001-0000000000000009.wal"};

void put_file(env::SimFileSystem& disk, const std::string& directory, const std::string& name) {
  ASSERT_TRUE(env::create_directories_durably(disk, directory).ok());
  ASSERT_TRUE(disk.replace_contents(directory + name, name).ok());
  ASSERT_TRUE(disk.sync_directory(directory).ok());
}

Status rejoin(const DataDirectory& directory) {
  autopilotpb::Candidate record;
  record.set_replaces(7);
  GATEHOUSE_RETURN_IF_ERROR(directory.write_record(record));
  GATEHOUSE_RETURN_IF_ERROR(directory.set_aside().status());
  return directory.remove_record();
}

TEST(DataDirectoryTest, PowerLossAtAnyOperationLosesNoFile) {
  for (const std::string wal : {"", "/wal"}) {
    env::SimFileSystem disk;
    put_file(disk, "/data/member/snap", "/db");
    for (const char* name : kSegments) put_file(disk, wal.empty() ? "/data/member/wal" : wal, name);
    const std::string moved = wal.empty() ? "/data/set-aside-1/member/wal" : "/wal/set-aside-1";
    size_t crashes = 0;
    disk.observe([&](uint64_t, const std::string& operation) {
      for (uint64_t seed = 0; seed < 8; ++seed, ++crashes) {
        SCOPED_TRACE(operation + ", seed " + std::to_string(seed));
        const auto after = disk.crash(seed, 0.5);
        const DataDirectory directory(*after, "/data", wal);
        const auto record = directory.read_record();
        ASSERT_TRUE(record.ok());
        // Without the record, a start must find all of the data or none.
        EXPECT_TRUE(record->has_value() || *directory.has_log() == *directory.has_database());
        ASSERT_TRUE(rejoin(directory).ok());
        EXPECT_FALSE(*directory.has_log());
        EXPECT_TRUE(*after->exists("/data/set-aside-1/member/snap/db"));
        for (const char* name : kSegments) EXPECT_TRUE(*after->exists(moved + name));
      }
    });
    ASSERT_TRUE(rejoin(DataDirectory(disk, "/data", wal)).ok());
    EXPECT_GT(crashes, 80u);
  }
}

TEST(DataDirectoryTest, KeepsEarlierLogsAfterTheDataVolumeWasLost) {
  env::SimFileSystem disk;
  put_file(disk, "/wal/set-aside-1", kSegments[0]);
  put_file(disk, "/wal", kSegments[0]);
  EXPECT_EQ(*DataDirectory(disk, "/data", "/wal").set_aside(), "/data/set-aside-2");
}

TEST(DataDirectoryTest, StopsBeforeCopiesFillTheDisk) {
  env::SimFileSystem disk;
  const DataDirectory directory(disk, "/data", "");
  for (size_t i = 0; i <= DataDirectory::kMaxSetAside; ++i) {
    put_file(disk, "/data/member/snap", "/db");
    EXPECT_EQ(rejoin(directory).ok(), i < DataDirectory::kMaxSetAside);
  }
  EXPECT_FALSE(directory.read_record()->has_value());
}

}  // namespace
}  // namespace gatehouse::autopilot
