#include "member/peers/peer_proof.h"

#include <gtest/gtest.h>

namespace gatehouse::member {
namespace {

membership::HistoryReport report_of(uint64_t member_id, uint64_t history, uint64_t directory) {
  membership::HistoryReport report;
  report.member_id = member_id;
  report.record.history.id = history;
  report.record.directory = directory;
  return report;
}

TEST(PeerProof, NeedsTheMemberIdAndAKnownRandomId) {
  membership::HistoryRecord own;
  EXPECT_FALSE(proves_peer(own, 2, report_of(2, 0, 0))) << "nothing is known yet";
  own.history.id = 70;
  EXPECT_TRUE(proves_peer(own, 2, report_of(2, 70, 200)));
  own.directories = {{2, 200}, {3, 300}};
  EXPECT_TRUE(proves_peer(own, 2, report_of(2, 71, 200))) << "the peer after a force";
  EXPECT_FALSE(proves_peer(own, 2, report_of(3, 70, 300))) << "another member";
  EXPECT_FALSE(proves_peer(own, 2, report_of(2, 80, 900))) << "a cluster with the same IDs";
  EXPECT_FALSE(proves_peer(own, 2, report_of(2, 0, 900))) << "such a cluster before it has formed";
}

}  // namespace
}  // namespace gatehouse::member
