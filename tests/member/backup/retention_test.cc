#include "member/backup/retention.h"

#include "tests/member/backup/support.h"

namespace gatehouse::backup {
namespace {

constexpr uint64_t kHourMs = 3'600'000;

// One snapshot and one revision per hour.
Generation hourly(const std::string& name, uint64_t first, uint64_t last, int64_t revision) {
  Generation generation{name};
  for (uint64_t hour = first; hour <= last; ++hour) {
    generation.head.last = {hour, revision++, hour * kHourMs};
    generation.snapshots.push_back({generation.head.last});
    if (hour > first) generation.segments.push_back({hour - 1, generation.head.last});
  }
  return generation;
}

TEST(BackupRetention, KeepsTheSnapshotThatPrecedesTheWindow) {
  const Generation g = hourly("g", 1, 4, 1);
  EXPECT_THAT(expired_objects({g}, 4 * kHourMs, kHourMs * 3 / 2),
              testing::ElementsAre(g.snapshots[0].path("g"), g.segments[0].path("g")));
}

TEST(BackupRetention, RemovesAGenerationOnlyOnceItIsSuperseded) {
  const Generation old = hourly("old", 1, 1, 500);
  const auto expired = [&](const Generation& next) {
    return expired_objects({old, next}, 100 * kHourMs, 24 * kHourMs);
  };
  EXPECT_THAT(expired(hourly("new", 50, 50, 600)), testing::Contains("old/head"));
  EXPECT_THAT(expired(hourly("recent", 99, 99, 600)), testing::IsEmpty());
  EXPECT_THAT(expired(hourly("wiped", 50, 50, 1)), testing::IsEmpty());
}

TEST(BackupRetention, RemovesAbandonedPartsButNotAnUploadInProgress) {
  Generation g = hourly("g", 1, 1, 1);
  const std::string part = SnapshotName{{2, 2, 2 * kHourMs}}.part_path("g", 0);
  g.parts = {part.substr(part.rfind('/') + 1)};
  EXPECT_THAT(expired_objects({g}, 3 * kHourMs, 1), testing::IsEmpty());
  EXPECT_THAT(expired_objects({g}, 9 * kHourMs, 1), testing::ElementsAre(part));
}

}  // namespace
}  // namespace gatehouse::backup
