#include "member/replica/file_monitor.h"

#include <gtest/gtest.h>

namespace gatehouse::replica {
namespace {

TEST(LostSegment, OnlySegmentsThatAStartNeedsCount) {
  const std::vector<wal::SegmentName> all{{0, 0}, {1, 100}, {2, 200}};
  EXPECT_FALSE(lost_segment({}, all, 0));
  EXPECT_TRUE(lost_segment(all, {}, 250));
  EXPECT_TRUE(lost_segment(all, {all[0], all[1]}, 250));
  EXPECT_TRUE(lost_segment(all, {all[0], all[2]}, 199));
  EXPECT_FALSE(lost_segment(all, {all[0], all[2]}, 200));
  EXPECT_TRUE(lost_segment(all, {all[1], all[2]}, 99));
  EXPECT_FALSE(lost_segment(all, {all[1], all[2]}, 100));
}

}  // namespace
}  // namespace gatehouse::replica
