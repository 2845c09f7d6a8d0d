#include "member/backup/reader/own_backup.h"

#include <gtest/gtest.h>

#include "tests/member/backup/memory_target.h"

namespace gatehouse::backup {
namespace {

class OwnBackupTest : public testing::Test {
 protected:
  static constexpr uint64_t kOwn = 7;
  static constexpr uint64_t kOther = 8;

  // Each is later than the previous one.
  std::string add(const Header& head) {
    std::string name = generation_name(++seconds_ * 1000, 1);
    target_.objects[head_path(name)] = encode_object(Kind::kHead, head);
    target_.objects[SnapshotName{{1, 1, 1}, 1}.path(name)] = "manifest";
    return name;
  }

  std::string find() {
    const Result<std::optional<std::string>> found = find_own_generation(target_, kOwn);
    return found.ok() ? found->value_or("none") : "unknown";
  }

  MemoryTarget target_;
  uint64_t seconds_ = 0;
};

TEST_F(OwnBackupTest, IsRecognizedByTheClusterIdOrByTheWritersFlags) {
  EXPECT_EQ(find(), "none");
  add({.cluster_id = kOther, .configured_id = kOther});
  EXPECT_EQ(find(), "none");
  const std::string founded = add({.cluster_id = kOwn});
  EXPECT_EQ(find(), founded);
  const std::string restored = add({.cluster_id = kOther, .configured_id = kOwn});
  add({.cluster_id = kOther});
  EXPECT_EQ(find(), restored);
}

TEST_F(OwnBackupTest, AGenerationWithoutAHeadMattersOnlyIfItHasASnapshot) {
  const std::string name = add({.cluster_id = kOther});
  target_.objects[head_path(name)] = "damaged";
  EXPECT_EQ(find(), "unknown");
  target_.objects.erase(head_path(name));
  EXPECT_EQ(find(), "unknown");
  target_.objects = {{label_path(name), "left over"}};
  EXPECT_EQ(find(), "none");
}

TEST_F(OwnBackupTest, WhatCannotBeReadIsNotTakenForAbsent) {
  target_.before_read = [](const std::string&) { return unavailable("down"); };
  EXPECT_EQ(find(), "unknown");

  const std::string earlier = add({.cluster_id = kOther});
  const std::string forbidden = add({.cluster_id = kOther});
  target_.before_read = [&](const std::string& path) {
    return path.starts_with(forbidden) ? Status(StatusCode::kPermissionDenied, "403") : Status();
  };
  EXPECT_EQ(find(), "unknown");
  target_.objects[head_path(earlier)] = encode_object(Kind::kHead, {.cluster_id = kOwn});
  EXPECT_EQ(find(), earlier);
}

}  // namespace
}  // namespace gatehouse::backup
