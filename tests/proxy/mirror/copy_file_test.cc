// A copy is read as it was written, or not at all: after a crash at any moment, and with any byte
// changed.
#include "proxy/mirror/copy_file.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <string>
#include <vector>

#include "proto/kv.pb.h"
#include "tests/common/sim/file_system.h"

namespace gatehouse::mirror {
namespace {

using env::SimFileSystem;

const std::string kPath = copy_path("dir", "/a/");

Copy copy_of(int keys, int64_t revision, size_t value_bytes = 10) {
  Copy copy{.prefix = "/a/",
            .cluster_id = 0xfedc'ba98'7654'3210,
            .member_id = 7,
            .raft_term = 3,
            .version = 3'007'001,
            .history_id = 9};
  for (int i = 0; i < keys; ++i) {
    mvccpb::KeyValue pair;
    pair.set_key("/a/" + std::to_string(i));
    pair.set_value(std::string(value_bytes, 'v') + std::to_string(revision));
    pair.set_create_revision(1);
    pair.set_mod_revision(revision);
    pair.set_version(1);
    copy.tree.put(EntryRef::parse(pair.SerializeAsString()));
  }
  copy.revision = revision;
  copy.time_ms = 1'797'000'000'000 + revision;
  return copy;
}

std::string text(const Copy& copy) {
  std::string all = copy.prefix + " " + std::to_string(copy.cluster_id) + " " +
                    std::to_string(copy.member_id) + " " + std::to_string(copy.raft_term) + " " +
                    std::to_string(copy.version) + " " + std::to_string(copy.revision) + " " +
                    std::to_string(copy.time_ms) + " " + std::to_string(copy.history_id);
  copy.tree.visit({std::string_view("\0", 1), std::string_view("\0", 1)}, [&](const Entry& entry) {
    all.append(entry.record());
    return true;
  });
  return all;
}

struct CopyFile : ::testing::Test {
  CopyFile() { EXPECT_TRUE(env::create_directories_durably(disk, "dir").ok()); }

  std::string read(SimFileSystem& from) {
    const Result<Copy> copy = read_copy(from, kPath, "/a/");
    return copy.ok() ? text(*copy) : copy.status().to_string();
  }

  SimFileSystem disk;
};

TEST_F(CopyFile, IsReadAsItWasWritten) {
  EXPECT_EQ(read_copy(disk, kPath, "/a/").status().code(), StatusCode::kNotFound);
  for (const Copy& copy : {copy_of(0, 5), copy_of(1, 6), copy_of(3000, 7, 1500)}) {
    ASSERT_TRUE(write_copy(disk, kPath, copy).ok());
    EXPECT_EQ(read(disk), text(copy));
  }
  Copy later = copy_of(3000, 7, 1500);
  later.revision = 900;
  later.time_ms += 5;
  ASSERT_TRUE(stamp_copy(disk, kPath, later.revision, later.time_ms).ok());
  EXPECT_EQ(read(disk), text(later));
}

// The worked example of format.md.
TEST_F(CopyFile, IsWhatTheFormatSays) {
  Copy copy{.prefix = "/a/", .cluster_id = 1, .member_id = 2, .raft_term = 3, .version = 3'007'001};
  copy.tree.put(EntryRef::parse("\x0a\x04/a/k\x10\x02\x18\x02\x20\x01\x2a\x01v"));
  copy.revision = 5;
  copy.time_ms = 1'797'000'000'000;
  ASSERT_TRUE(write_copy(disk, kPath, copy).ok());
  EXPECT_EQ(kPath, "dir/8290412f79ac2bb6.mirror");
  const std::string bytes = disk.contents(kPath).value();
  std::string hex;
  for (const char c : bytes) {
    constexpr char kDigits[] = "0123456789abcdef";
    hex += kDigits[static_cast<uint8_t>(c) >> 4];
    hex += kDigits[static_cast<uint8_t>(c) & 15];
  }
  EXPECT_EQ(hex,
                 "67617465686f7573652d6d6972726f72"
                 "01000000"
                 "00f28b65a2010000050000000000000044d720cf"
                 "12000000d0d454390a032f612f1001180220032899c4b7013001"
                 "110000005789e95c0a0f0a042f612f6b1002180220012a0176"
                 "000000005789e95c");
}

TEST_F(CopyFile, ACrashLeavesTheOldOneOrTheNewOne) {
  const Copy before = copy_of(20, 5);
  const Copy after = copy_of(30, 6, 100);
  ASSERT_TRUE(write_copy(disk, kPath, before).ok());
  int old_ones = 0;
  int new_ones = 0;
  disk.observe([&](uint64_t number, const std::string& line) {
    for (uint64_t seed = 1; seed <= 20; ++seed) {
      const auto crashed = disk.crash(number * 100 + seed, 0.5);
      const std::string found = read(*crashed);
      ASSERT_TRUE(found == text(before) || found == text(after)) << seed << " at " << line;
      ++(found == text(before) ? old_ones : new_ones);
    }
  });
  ASSERT_TRUE(write_copy(disk, kPath, after).ok());
  disk.observe(nullptr);
  EXPECT_GT(old_ones, 0);
  EXPECT_GT(new_ones, 0);
  EXPECT_EQ(read(*disk.crash(1, 0)), text(after));
}

TEST_F(CopyFile, AFailedWriteLeavesTheOldOne) {
  const Copy before = copy_of(20, 5);
  ASSERT_TRUE(write_copy(disk, kPath, before).ok());
  for (const auto kind : {SimFileSystem::Operation::kOpen, SimFileSystem::Operation::kTruncate,
                          SimFileSystem::Operation::kWrite, SimFileSystem::Operation::kSync,
                          SimFileSystem::Operation::kRename}) {
    disk.fail(kind, 1, ENOSPC);
    EXPECT_FALSE(write_copy(disk, kPath, copy_of(30, 6)).ok());
    EXPECT_EQ(read(disk), text(before));
  }
}

TEST_F(CopyFile, WhatIsDamagedIsToldByFileAndOffset) {
  const Copy copy = copy_of(4, 5);
  ASSERT_TRUE(write_copy(disk, kPath, copy).ok());
  const std::string good = disk.contents(kPath).value();
  for (size_t at = 0; at < good.size(); ++at) {
    std::string bad = good;
    bad[at] = static_cast<char>(bad[at] ^ (1 << at % 8));
    ASSERT_TRUE(disk.replace_contents(kPath, bad).ok());
    const Result<Copy> read = read_copy(disk, kPath, "/a/");
    ASSERT_FALSE(read.ok()) << at;
    EXPECT_EQ(read.status().code(), StatusCode::kDataLoss) << at;
    EXPECT_NE(read.status().message().find(kPath + " at offset "), std::string::npos);
  }
  for (size_t size = 0; size < good.size(); ++size) {
    ASSERT_TRUE(disk.replace_contents(kPath, good.substr(0, size)).ok());
    ASSERT_EQ(read_copy(disk, kPath, "/a/").status().code(), StatusCode::kDataLoss) << size;
  }
  ASSERT_TRUE(disk.replace_contents(kPath, good + "x").ok());
  EXPECT_EQ(read(disk), "DataLoss: " + kPath + " at offset " + std::to_string(good.size() - 8) +
                            ": unexpected data after the last frame");
  ASSERT_TRUE(disk.replace_contents(kPath, good).ok());
  EXPECT_EQ(read_copy(disk, kPath, "/b/").status().message(),
            kPath + " at offset 40: the file belongs to another prefix");
}

TEST_F(CopyFile, NamesOfCopies) {
  EXPECT_TRUE(is_copy_name("8290412f79ac2bb6.mirror"));
  EXPECT_TRUE(is_copy_name("8290412f79ac2bb6.mirror.tmp"));
  EXPECT_FALSE(is_copy_name("lock"));
  EXPECT_FALSE(is_copy_name("notes.tmp"));
}

}  // namespace
}  // namespace gatehouse::mirror
