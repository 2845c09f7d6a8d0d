#include "member/backup/writer/seen_backup.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "tests/common/loop/support.h"
#include "tests/member/backup/memory_target.h"

namespace gatehouse::backup {
namespace {

class SeenBackupTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kCluster = 7;
  static constexpr uint64_t kIndex = 100;

  void SetUp() override { ASSERT_TRUE(open("/mnt/a b")->remember(seen_, kCluster, kIndex).ok()); }

  // As after a restart of the member.
  std::unique_ptr<Target> open(const std::string& location,
                               std::map<std::string, std::string> objects = {}) {
    auto target = std::make_unique<MemoryTarget>();
    target->objects = std::move(objects);
    return require_seen_backup(std::move(target), location, record_);
  }

  static std::string head(uint64_t cluster_id, uint64_t index) {
    return encode_object(Kind::kHead, {.cluster_id = cluster_id, .last = {.index = index}});
  }

  const loop::TempDirectory directory_;
  const std::string record_ = directory_.file("seen-backup");
  const std::string seen_ = generation_name(1000, 1);
  const std::string other_ = generation_name(2000, 1);
};

TEST_F(SeenBackupTest, TheDirectoryMustReachAsFarAsTheMemberHasSeen) {
  const std::pair lagging_head(head_path(seen_), head(kCluster, kIndex - 2));
  const auto segment = [this](uint64_t index) {
    return std::pair(SegmentName{kIndex - 2, {.index = index}}.path(seen_), std::string());
  };
  const struct {
    const char* what;
    std::string location;
    std::map<std::string, std::string> objects;
    bool usable;
  } cases[] = {
      {"empty", "/mnt/a b", {}, false},
      {"empty, spelled differently", "/mnt/./a b/", {}, false},
      {"another location", "/mnt/a", {}, true},
      {"the generation", "/mnt/a b", {{head_path(seen_), head(kCluster, kIndex)}}, true},
      {"a damaged head", "/mnt/a b", {{head_path(seen_), "damaged"}}, true},
      {"a stale copy", "/mnt/a b", {lagging_head, segment(kIndex - 1)}, false},
      {"a lagging head", "/mnt/a b", {lagging_head, segment(kIndex)}, true},
      {"a successor", "/mnt/a b", {{head_path(other_), head(kCluster, kIndex)}}, true},
      {"an older backup", "/mnt/a b", {{head_path(other_), head(kCluster, kIndex - 1)}}, false},
      {"another cluster", "/mnt/a b", {{head_path(other_), head(kCluster + 1, kIndex)}}, false},
      {"an unknown generation", "/mnt/a b", {{head_path(other_), "damaged"}}, false},
  };
  for (const auto& [what, location, objects, usable] : cases) {
    const std::unique_ptr<Target> target = open(location, objects);
    const StatusCode code = usable ? StatusCode::kOk : StatusCode::kUnavailable;
    EXPECT_EQ(target->list("", "").status().code(), code) << what;
    EXPECT_EQ(target->get("absent", 0).status().code(), usable ? StatusCode::kNotFound : code)
        << what;
    EXPECT_EQ(target->put("object", "bytes").code(), code) << what;
  }
}

TEST_F(SeenBackupTest, ATruncatedRecordFailsUntilItIsDeleted) {
  const std::unique_ptr<Target> target = open("/mnt/a b", {{head_path(seen_), "head"}});
  for (uintmax_t size = std::filesystem::file_size(record_); size-- > 0;) {
    std::filesystem::resize_file(record_, size);
    EXPECT_EQ(target->put("object", "bytes").code(), StatusCode::kUnavailable) << size;
  }
  std::filesystem::remove(record_);
  EXPECT_TRUE(target->put("object", "bytes").ok());
}

}  // namespace
}  // namespace gatehouse::backup
