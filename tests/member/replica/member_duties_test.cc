#include "member/replica/member_duties.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "proto/membership.pb.h"
#include "proto/rpc.pb.h"
#include "tests/member/replica/state_for_test.h"

namespace gatehouse::replica {
namespace {

class MemberDutiesTest : public ::testing::Test, public Host {
 protected:
  void on_ready() override { ++published_; }
  void on_fatal(const Status& why) override { ADD_FAILURE() << why.to_string(); }
  std::string lowest_version() override { return lowest_; }
  void on_leases_expired(size_t count) override { expired_ += count; }
  uint64_t entropy() override { return 0; }
  uint64_t unix_ms() override { return 0; }

  struct Proposed {
    apply::Kind kind;
    uint64_t id;
    std::string body;
  };

  Lane::Options lane_options() {
    Lane::Options options;
    options.timeout_ms = 7000;
    return options;
  }
  void take(LaneBatch batch) {
    if (batch.read_ticket != 0 && has_quorum_) {
      executor_.post([this, ticket = batch.read_ticket] { lane_.on_read(ticket); });
    }
    for (const raft::Payload& payload : batch.proposals) {
      const auto request = apply::parse_request(payload.view());
      ASSERT_TRUE(request);
      proposed_.push_back({request->kind, request->id, std::string(request->body)});
    }
  }
  void start() {
    MemberDuties::Options options;
    options.member_id = 1;
    options.name = "m0";
    options.client_urls = {"http://c:1"};
    duties_ = std::make_unique<MemberDuties>(lane_, options, state_.lessor, state_.alarms,
                                             state_.cluster, state_.users, *this, log::Logger());
    duties_->start();
    executor_.run_until_idle();
  }
  void answer(const Proposed& proposal, Status status = Status()) {
    std::vector<Answer> answers;
    answers.push_back({proposal.id, apply::Outcome(std::move(status))});
    lane_.on_answers(std::move(answers));
    executor_.run_until_idle();
  }
  const Proposed& last(apply::Kind kind) const {
    size_t i = proposed_.size();
    while (proposed_[--i].kind != kind) CHECK(i > 0);
    return proposed_[i];
  }
  size_t count(apply::Kind kind) const {
    size_t found = 0;
    for (const Proposed& each : proposed_) found += each.kind == kind ? 1 : 0;
    return found;
  }

  env::SimExecutor executor_;
  StateForTest state_{executor_};
  RequestIds ids_{1, 1'000'000, 1};
  Progress progress_;
  std::vector<Proposed> proposed_;
  Lane lane_{executor_, lane_options(), ids_, progress_,
             [this](LaneBatch batch) { take(std::move(batch)); }};
  std::string lowest_ = "3.7.0";
  bool has_quorum_ = true;
  int published_ = 0;
  size_t expired_ = 0;
  std::unique_ptr<MemberDuties> duties_;
};

TEST_F(MemberDutiesTest, PublishesUntilItIsHeard) {
  start();
  ASSERT_EQ(proposed_.size(), 1U);
  membershippb::ClusterMemberAttrSetRequest message;
  ASSERT_TRUE(message.ParseFromString(proposed_[0].body));
  EXPECT_EQ(message.member_attributes().name(), "m0");
  EXPECT_EQ(message.member_attributes().client_urls(0), "http://c:1");
  executor_.advance(7000);  // nobody answers
  EXPECT_EQ(published_, 0);
  executor_.advance(1000);
  ASSERT_EQ(proposed_.size(), 2U);
  answer(proposed_[1]);
  EXPECT_EQ(published_, 1);
  executor_.advance(20'000);
  EXPECT_EQ(proposed_.size(), 2U);
}

TEST_F(MemberDutiesTest, PublishesAgainAtOnceAfterASnapshotThatMayHoldTheAnswer) {
  start();
  duties_->on_restored();
  executor_.run_until_idle();
  ASSERT_EQ(proposed_.size(), 2U);
  answer(proposed_[0]);  // it came after the snapshot, after all
  answer(proposed_[1]);
  EXPECT_EQ(published_, 1);
  duties_->on_restored();
  executor_.advance(20'000);
  EXPECT_EQ(proposed_.size(), 2U);
}

TEST_F(MemberDutiesTest, RaisesAnAlarmOnceHoweverOftenItIsAskedTo) {
  start();
  for (int i = 0; i < 10; ++i) duties_->raise_no_space();
  executor_.run_until_idle();
  ASSERT_EQ(count(apply::Kind::kAlarm), 1U);
  etcdserverpb::AlarmRequest message;
  ASSERT_TRUE(message.ParseFromString(proposed_.back().body));
  EXPECT_EQ(message.action(), etcdserverpb::AlarmRequest::ACTIVATE);
  EXPECT_EQ(message.memberid(), 1U);
  EXPECT_EQ(message.alarm(), etcdserverpb::NOSPACE);
  duties_->raise_corrupt(1);
  executor_.run_until_idle();
  EXPECT_EQ(count(apply::Kind::kAlarm), 2U) << "another alarm is another matter";
  for (int i = 0; i < 10; ++i) duties_->raise_corrupt(3);
  executor_.run_until_idle();
  EXPECT_EQ(count(apply::Kind::kAlarm), 3U) << "and so is another member's";
  ASSERT_TRUE(message.ParseFromString(proposed_.back().body));
  EXPECT_EQ(message.memberid(), 3U);
  EXPECT_EQ(message.alarm(), etcdserverpb::CORRUPT);
  // It is on.
  state_.alarms.activate(state_.backend->writer(), {1, alarm::kNoSpace});
  answer(proposed_[1]);
  duties_->raise_no_space();
  executor_.run_until_idle();
  EXPECT_EQ(count(apply::Kind::kAlarm), 3U);
  // It is off again, and the database full again.
  state_.alarms.deactivate(state_.backend->writer(), {1, alarm::kNoSpace});
  duties_->raise_no_space();
  executor_.run_until_idle();
  EXPECT_EQ(count(apply::Kind::kAlarm), 4U);
}

TEST_F(MemberDutiesTest, AnAlarmThatWasLostIsRaisedAtTheNextWrite) {
  start();
  duties_->raise_no_space();
  executor_.run_until_idle();
  ASSERT_EQ(count(apply::Kind::kAlarm), 1U);
  executor_.advance(7000);
  duties_->raise_no_space();
  executor_.run_until_idle();
  EXPECT_EQ(count(apply::Kind::kAlarm), 2U);
}

TEST_F(MemberDutiesTest, OnlyALeaderRevokesExpiredLeases) {
  start();
  ASSERT_TRUE(state_.lessor.grant(state_.backend->writer(), 5, 10).ok());
  executor_.advance(60'000);
  EXPECT_EQ(count(apply::Kind::kLeaseRevoke), 0U);
  duties_->on_leading();
  executor_.advance(9'000);
  EXPECT_EQ(count(apply::Kind::kLeaseRevoke), 0U) << "a new leader gives leases their whole time";
  executor_.advance(4'000);
  EXPECT_EQ(count(apply::Kind::kLeaseRevoke), 1U);
  EXPECT_EQ(expired_, 1U);
  duties_->on_not_leading();
  executor_.advance(60'000);
  EXPECT_EQ(count(apply::Kind::kLeaseRevoke), 1U);
}

TEST_F(MemberDutiesTest, ADeposedLeaderRevokesNothing) {
  start();
  ASSERT_TRUE(state_.lessor.grant(state_.backend->writer(), 5, 10).ok());
  duties_->on_leading();
  has_quorum_ = false;
  executor_.advance(13'000);
  duties_->on_not_leading();
  lane_.on_read(UINT64_MAX);  // answered by the successor
  executor_.advance(1'000);
  EXPECT_EQ(count(apply::Kind::kLeaseRevoke), 0U);
}

TEST_F(MemberDutiesTest, ALeaderSettlesTheClustersVersion) {
  lowest_.clear();
  start();
  duties_->on_leading();
  executor_.advance(20'000);
  EXPECT_EQ(count(apply::Kind::kClusterVersionSet), 0U) << "not all members can be asked";
  lowest_ = "3.6.0";
  executor_.advance(4'000);
  ASSERT_EQ(count(apply::Kind::kClusterVersionSet), 1U);
  membershippb::ClusterVersionSetRequest message;
  const Proposed settled = last(apply::Kind::kClusterVersionSet);
  ASSERT_TRUE(message.ParseFromString(settled.body));
  EXPECT_EQ(message.ver(), "3.6.0");
  ASSERT_TRUE(state_.cluster.set_version(state_.backend->writer(), "3.6.0").ok());
  answer(settled);
  executor_.advance(20'000);
  EXPECT_EQ(count(apply::Kind::kClusterVersionSet), 1U) << "it is so";
  lowest_ = "3.7.0";
  executor_.advance(4'000);
  EXPECT_EQ(count(apply::Kind::kClusterVersionSet), 2U);
}

TEST_F(MemberDutiesTest, ALeaderCarriesOutADowngradeAndUndoesNone) {
  start();
  ASSERT_TRUE(state_.cluster.set_version(state_.backend->writer(), "3.7.0").ok());
  duties_->on_leading();
  state_.cluster.set_downgrade(state_.backend->writer(), {.enabled = true, .target = "3.5.0"});
  executor_.advance(20'000);
  EXPECT_EQ(count(apply::Kind::kClusterVersionSet), 0U) << "one minor at a time";
  state_.cluster.set_downgrade(state_.backend->writer(), {.enabled = true, .target = "3.6.0"});
  executor_.advance(4'000);
  ASSERT_EQ(count(apply::Kind::kClusterVersionSet), 1U);
  membershippb::ClusterVersionSetRequest message;
  const Proposed lowered = last(apply::Kind::kClusterVersionSet);
  ASSERT_TRUE(message.ParseFromString(lowered.body));
  EXPECT_EQ(message.ver(), "3.6.0");
  ASSERT_TRUE(state_.cluster.set_version(state_.backend->writer(), "3.6.0").ok());
  answer(lowered);
  executor_.advance(20'000);
  EXPECT_EQ(count(apply::Kind::kClusterVersionSet), 1U) << "though all could do 3.7";
  state_.cluster.set_downgrade(state_.backend->writer(), {});
  executor_.advance(4'000);
  ASSERT_EQ(count(apply::Kind::kClusterVersionSet), 2U);
  ASSERT_TRUE(message.ParseFromString(last(apply::Kind::kClusterVersionSet).body));
  EXPECT_EQ(message.ver(), "3.7.0");
}

}  // namespace
}  // namespace gatehouse::replica
