#include "member/replica/pump.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/common/sim/executor.h"

namespace gatehouse::replica {
namespace {

constexpr raft::NodeId kSelf = 1;
constexpr raft::NodeId kOther = 2;
constexpr raft::NodeId kSuccessor = 3;

// What the pump does, in the order in which it does it.
class PumpTest : public ::testing::Test,
                 public wal::LogWriter,
                 public PeerSender,
                 public CommitSink,
                 public PumpHandler {
 protected:
  void start(const std::vector<raft::NodeId>& voters) {
    create(voters);
    pump_->start();
    executor_.run_until_idle();
  }

  void create(const std::vector<raft::NodeId>& voters) {
    raft::Options options;
    options.id = kSelf;
    options.pre_vote = false;
    options.max_backlog_bytes = 100;
    options.entropy = [] { return uint64_t{7}; };
    raft::Restored restored;
    restored.hard_state.term = 1;
    for (const raft::NodeId id : voters) restored.conf_state.add_voters(id);
    auto core = raft::Core::create(std::move(options), std::move(restored));
    ASSERT_TRUE(core.ok()) << core.status().to_string();
    pump_ = std::make_unique<Pump>(
        executor_, Pump::Options{.max_held_proposals = 3, .max_held_bytes = 1000}, std::move(*core),
        *this, *this, *this, progress_, *this, log::Logger());
  }

  void become_leader_of_one() {
    start({kSelf});  // who is alone campaigns at once
    finish_writes();
    ASSERT_TRUE(progress_.is_leader);
    finish_writes();
    order_.clear();
  }

  void on_soft_state(const raft::SoftState&, const raft::SoftState&) override {}
  void on_tick() override { ++ticks_; }
  void on_lost(size_t, uint64_t id) override { lost_up_to_ = id; }
  void on_appended(const std::vector<raft::Entry>& entries) override {
    appended_ += entries.size();
  }
  void on_log_truncated(uint64_t acknowledged) override {
    order_.push_back("truncated " + std::to_string(acknowledged));
  }
  bool may_have_lost_entries() const override { return true; }
  void release_reads(size_t lane, uint64_t ticket) override {
    order_.push_back("read " + std::to_string(lane) + "/" + std::to_string(ticket));
  }

  bool append(wal::Batch batch, uint64_t sequence) override {
    std::string line = "write";
    for (const raft::Entry& entry : batch.entries) line += " " + std::to_string(entry.index);
    if (batch.state) line += " state " + std::to_string(batch.state->term);
    if (batch.owner_has_peers) line += " aside";
    for (const auto& snapshot : batch.snapshots)
      line += " snapshot " + std::to_string(snapshot.index);
    order_.push_back(line);
    if (!durable_at_once_) unwritten_.push_back(sequence);
    return durable_at_once_;
  }
  void send(std::vector<raft::Message> messages) override {
    for (const raft::Message& message : messages) {
      order_.push_back("send " + std::to_string(message.to));
      sent_.push_back(message);
    }
  }
  void on_committed(std::shared_ptr<const raft::Snapshot> snapshot,
                    std::vector<raft::Entry> entries) override {
    std::string line = snapshot ? "install " + std::to_string(snapshot->index) : "apply";
    for (const raft::Entry& entry : entries) line += " " + std::to_string(entry.index);
    order_.push_back(line);
    if (!entries.empty()) to_apply_ = entries.back().index;
  }

  // The disk is done with all that it was given, and the state machine with all that it was.
  void finish_writes() {
    while (!unwritten_.empty() || to_apply_ > progress_.applied) {
      if (!unwritten_.empty()) {
        const uint64_t last = unwritten_.back();
        unwritten_.clear();
        pump_->on_durable(last);
        executor_.run_until_idle();
      }
      if (to_apply_ > progress_.applied) {
        progress_.applied = to_apply_;
        pump_->on_applied(to_apply_);
        executor_.run_until_idle();
      }
    }
  }

  void propose(std::initializer_list<const char*> texts) {
    LaneBatch batch;
    for (const char* text : texts) batch.proposals.emplace_back(std::string(text));
    pump_->submit(std::move(batch));
  }
  void receive(raft::MessageType type, raft::NodeId from, uint64_t term) {
    raft::Message message;
    message.type = type;
    message.from = from;
    message.to = kSelf;
    message.term = term;
    if (type == raft::MessageType::kVote) message.context = raft::kCampaignTransfer;
    if (type == raft::MessageType::kPropose) message.entries.resize(1);
    pump_->step(std::move(message));
    executor_.run_until_idle();
    finish_writes();
  }
  static raft::Message from_leader(raft::MessageType type) {
    raft::Message message;
    message.type = type;
    message.from = kOther;
    message.to = kSelf;
    message.term = 2;
    return message;
  }
  static raft::Message first_entry() {
    raft::Message message = from_leader(raft::MessageType::kAppend);
    message.entries = {{2, 1, raft::EntryType::kNormal, raft::Payload("a")}};
    return message;
  }
  // Entry 1 of term 2 is a membership change, and entry 2 a write. Neither is committed.
  void store_membership_change() {
    start({kSelf, kOther, kSuccessor});
    raft::Message message;
    message.type = raft::MessageType::kAppend;
    message.from = kOther;
    message.to = kSelf;
    message.term = 2;
    message.entries = {{2, 1, raft::EntryType::kConfChange, raft::Payload("change")},
                       {2, 2, raft::EntryType::kNormal, raft::Payload("a")}};
    pump_->step(std::move(message));
    executor_.run_until_idle();
    finish_writes();
  }
  void receive_commit(raft::MessageType type, raft::LogPosition committed) {
    raft::Message message;
    message.type = type;
    message.from = kOther;
    message.to = kSelf;
    message.term = 2;
    message.commit = committed.index;
    message.reject_hint = committed.term;
    pump_->step(std::move(message));
    executor_.run_until_idle();
  }
  void forward_proposal(uint64_t id) {
    start({kSelf, kOther, kSuccessor});
    receive(raft::MessageType::kHeartbeat, kOther, 2);
    pump_->submit({.proposals = {raft::Payload("a")}, .last_id = id});
    executor_.run_until_idle();
  }
  int64_t proposals_sent_to(raft::NodeId to) const {
    return std::count_if(sent_.begin(), sent_.end(), [&](const raft::Message& message) {
      return message.type == raft::MessageType::kPropose && message.to == to;
    });
  }
  void read(size_t lane, uint64_t ticket) {
    LaneBatch batch;
    batch.lane = lane;
    batch.read_ticket = ticket;
    pump_->submit(std::move(batch));
  }

  env::SimExecutor executor_;
  Progress progress_;
  std::vector<std::string> order_;
  std::vector<raft::Message> sent_;
  std::deque<uint64_t> unwritten_;
  uint64_t to_apply_ = 0;
  uint64_t ticks_ = 0;
  size_t appended_ = 0;
  bool durable_at_once_ = false;
  uint64_t lost_up_to_ = 0;
  std::unique_ptr<Pump> pump_;
};

using Lines = std::vector<std::string>;

// The commit index of what went before rides along with each write ("state").

TEST_F(PumpTest, NothingIsAppliedBeforeItIsDurable) {
  become_leader_of_one();
  propose({"a", "b"});
  executor_.run_until_idle();
  EXPECT_EQ(order_, (Lines{"write 2 3 state 2"}));
  finish_writes();
  EXPECT_EQ(order_, (Lines{"write 2 3 state 2", "apply 2 3"}));
  EXPECT_EQ(progress_.committed, 3U);
}

TEST_F(PumpTest, AMembershipChangeWaitsForADurableCommitIndex) {
  store_membership_change();
  receive_commit(raft::MessageType::kHeartbeat, {.index = 1});
  EXPECT_EQ(order_.back(), "write state 2 aside");
  receive_commit(raft::MessageType::kHeartbeat, {.index = 2});
  order_.clear();
  finish_writes();
  EXPECT_EQ(order_, (Lines{"apply 1", "apply 2"}));
}

TEST_F(PumpTest, ALeaderCanRecordACommitBeforeItAppliesIt) {
  start({kSelf, kOther, kSuccessor});
  pump_->record_commits_promptly();
  pump_->campaign();
  receive(raft::MessageType::kVoteResponse, kOther, 2);
  ASSERT_TRUE(progress_.is_leader);
  order_.clear();
  raft::Message stored;
  stored.type = raft::MessageType::kAppendResponse;
  stored.from = kOther;
  stored.to = kSelf;
  stored.term = 2;
  stored.index = 1;
  pump_->step(std::move(stored));
  executor_.run_until_idle();
  std::erase_if(order_, [](const std::string& line) { return line.starts_with("send"); });
  EXPECT_EQ(order_, (Lines{"write state 2", "apply 1"}));
}

TEST_F(PumpTest, VoteRequestsSpreadTheCommitOfAMembershipChange) {
  store_membership_change();
  receive_commit(raft::MessageType::kPreVote, {.index = 1, .term = 1});  // another entry
  receive_commit(raft::MessageType::kPreVote, {.index = 3, .term = 2});
  EXPECT_EQ(progress_.committed, 0U);
  receive_commit(raft::MessageType::kPreVote, {.index = 1, .term = 2});
  finish_writes();
  EXPECT_EQ(progress_.applied, 1U);

  pump_->campaign();
  executor_.run_until_idle();
  finish_writes();
  EXPECT_EQ(sent_.back().type, raft::MessageType::kVote);
  EXPECT_EQ(sent_.back().commit, 1U);
  EXPECT_EQ(sent_.back().reject_hint, 2U);
}

TEST_F(PumpTest, ACopyFollowsOnlyALeaderThatLastsWithoutIt) {
  start({kSelf, kOther, kSuccessor});
  pump_->participate({.votes = {.floor = {UINT64_MAX, UINT64_MAX}, .copy = true}});
  receive(raft::MessageType::kHeartbeat, kOther, 20);
  EXPECT_EQ(progress_.leader, 0U);
  executor_.advance(3'000);
  receive(raft::MessageType::kHeartbeat, kOther, 20);
  EXPECT_EQ(progress_.leader, kOther);
}

TEST_F(PumpTest, AnAssumedCopyNeverFollowsALeaderThatItMayHaveDeposed) {
  start({kSelf, kOther, kSuccessor});
  pump_->participate({.votes = {.copy = true, .forgotten_term = 21}});
  receive(raft::MessageType::kHeartbeat, kOther, 20);
  executor_.advance(5'000);
  receive(raft::MessageType::kHeartbeat, kOther, 20);
  EXPECT_EQ(progress_.leader, 0U);
  receive(raft::MessageType::kHeartbeat, kSuccessor, 21);
  EXPECT_EQ(progress_.leader, kSuccessor);
}

TEST_F(PumpTest, AnAssumedCopyDoesNotVoteTwiceInATerm) {
  start({kSelf, kOther, kSuccessor});
  pump_->participate({.votes = {.copy = true, .forgotten_term = 21}});
  receive(raft::MessageType::kVote, kOther, 21);
  EXPECT_EQ(pump_->core().hard_state().vote, raft::kNoNode);
  receive(raft::MessageType::kVote, kOther, 22);
  EXPECT_EQ(pump_->core().hard_state().vote, kOther);
}

TEST_F(PumpTest, AForkedSoleVoterStopsLeading) {
  become_leader_of_one();
  pump_->report_contradiction();
  executor_.advance(5'000);
  finish_writes();
  EXPECT_FALSE(progress_.is_leader);
  EXPECT_FALSE(progress_.leads_alone);
}

TEST_F(PumpTest, WhatATurnBringsIsOneWrite) {
  become_leader_of_one();
  propose({"a"});
  propose({"b"});
  propose({"c"});
  executor_.run_until_idle();
  EXPECT_EQ(order_, (Lines{"write 2 3 4 state 2"}));
}

// What a leader sends goes out while its own disk writes the same.
TEST_F(PumpTest, FollowersDoNotWaitForTheLeadersDisk) {
  start({kSelf, kOther});
  pump_->campaign();
  executor_.run_until_idle();
  finish_writes();
  raft::Message vote;
  vote.type = raft::MessageType::kVoteResponse;
  vote.from = kOther;
  vote.to = kSelf;
  vote.term = 2;
  pump_->step(vote);
  executor_.run_until_idle();
  ASSERT_TRUE(progress_.is_leader);
  EXPECT_EQ(order_.back(), "write 1 aside");
  order_.clear();
  raft::Message answer = vote;
  answer.type = raft::MessageType::kAppendResponse;
  answer.index = 1;
  pump_->step(answer);
  propose({"a"});
  executor_.run_until_idle();
  EXPECT_EQ(order_, (Lines{"send 2", "write 2 aside"}));
}

TEST_F(PumpTest, AVoteIsToldOnlyWhenItIsDurable) {
  start({kSelf, kOther});
  order_.clear();
  raft::Message ask;
  ask.type = raft::MessageType::kVote;
  ask.from = kOther;
  ask.to = kSelf;
  ask.term = 2;
  ask.index = 5;
  ask.log_term = 1;
  pump_->step(ask);
  executor_.run_until_idle();
  EXPECT_EQ(order_, (Lines{"write state 2 aside"}));
  finish_writes();
  EXPECT_EQ(order_, (Lines{"write state 2 aside", "send 2"}));
  EXPECT_EQ(sent_.back().type, raft::MessageType::kVoteResponse);
  EXPECT_FALSE(sent_.back().reject);
}

TEST_F(PumpTest, ProposalsWaitForALeaderUpToABound) {
  start({kSelf});
  order_.clear();
  propose({"a", "b", "c", "one too many"});
  executor_.run_until_idle();
  EXPECT_TRUE(order_.empty());
  EXPECT_EQ(pump_->held_proposals(), 3U);
  pump_->campaign();
  executor_.run_until_idle();
  finish_writes();
  EXPECT_EQ(pump_->held_proposals(), 0U);
  EXPECT_EQ(pump_->core().log().last_index(), 4U) << "the term's first entry, and three";
  EXPECT_EQ(progress_.committed, 4U);
}

TEST_F(PumpTest, ProposalsWaitForALeaderThatIsBehind) {
  become_leader_of_one();
  const std::string much(200, 'x');
  propose({much.c_str()});
  executor_.run_until_idle();
  pump_->on_durable(unwritten_.back());  // committed, not applied
  unwritten_.clear();
  executor_.run_until_idle();
  propose({"a"});
  executor_.run_until_idle();
  EXPECT_EQ(pump_->held_proposals(), 1U);
  finish_writes();
  EXPECT_EQ(pump_->held_proposals(), 0U);
  EXPECT_EQ(progress_.committed, 3U);
}

TEST_F(PumpTest, ReadsOfATurnAreAskedForOnceAndWaitForTheStateMachine) {
  become_leader_of_one();
  read(0, 5);
  read(1, 9);
  executor_.run_until_idle();
  EXPECT_EQ(order_, (Lines{"read 0/5", "read 1/9"})) << "all that is committed is applied";
  order_.clear();
  propose({"a"});
  executor_.run_until_idle();
  pump_->on_durable(unwritten_.back());  // committed, not applied
  unwritten_.clear();
  executor_.run_until_idle();
  read(0, 6);
  executor_.run_until_idle();
  EXPECT_EQ(order_, (Lines{"write 2 state 2", "apply 2"}));
  finish_writes();
  EXPECT_EQ(order_, (Lines{"write 2 state 2", "apply 2", "read 0/6"}));
}

TEST_F(PumpTest, AReadWithoutALeaderIsAskedForWhenThereIsOne) {
  start({kSelf});
  order_.clear();
  read(0, 1);
  executor_.run_until_idle();
  executor_.advance(150);
  EXPECT_TRUE(order_.empty());
  pump_->campaign();
  executor_.run_until_idle();
  finish_writes();
  executor_.advance(100);
  EXPECT_EQ(std::count(order_.begin(), order_.end(), "read 0/1"), 1);
}

TEST_F(PumpTest, ALostReadIndexIsAskedForAgain) {
  start({kSelf, kOther});
  raft::Message heartbeat;
  heartbeat.type = raft::MessageType::kHeartbeat;
  heartbeat.from = kOther;
  heartbeat.to = kSelf;
  heartbeat.term = 2;
  pump_->step(heartbeat);
  executor_.run_until_idle();
  finish_writes();
  ASSERT_EQ(progress_.leader, kOther);
  const auto asked = [this] {
    std::vector<std::string> contexts;
    for (const raft::Message& message : sent_) {
      if (message.type == raft::MessageType::kReadIndex) {
        contexts.emplace_back(message.entries.at(0).data.view());
      }
    }
    return contexts;
  };
  read(0, 1);
  executor_.run_until_idle();
  ASSERT_EQ(asked().size(), 1U);
  // The leader answers heartbeats, so it stays the leader, but the question was lost.
  for (int i = 0; i < 5; ++i) {
    pump_->step(heartbeat);
    executor_.advance(100);
  }
  ASSERT_EQ(asked().size(), 2U);
  EXPECT_NE(asked()[0], asked()[1]);
  // The late answer to the first is nobody's; the second's is taken.
  order_.clear();
  raft::Message answer;
  answer.type = raft::MessageType::kReadIndexResponse;
  answer.from = kOther;
  answer.to = kSelf;
  answer.term = 2;
  answer.index = 0;
  for (const std::string& context : asked()) {
    EXPECT_EQ(order_, Lines{});
    raft::Entry entry;
    entry.data = raft::Payload(context);
    answer.entries = {entry};
    pump_->step(answer);
    executor_.run_until_idle();
  }
  EXPECT_EQ(order_, (Lines{"read 0/1"}));
}

TEST_F(PumpTest, ProposalsToACrashedLeaderFailAtOnce) {
  forward_proposal(7);
  pump_->report_gone(kOther);
  receive(raft::MessageType::kAppend, kSuccessor, 3);
  pump_->on_term_began(3);
  EXPECT_EQ(lost_up_to_, 7U);
}

TEST_F(PumpTest, ProposalsToATransferringLeaderGetTimeAndAreNotRepeated) {
  forward_proposal(7);
  receive(raft::MessageType::kVote, kSuccessor, 3);
  receive(raft::MessageType::kAppend, kSuccessor, 3);
  pump_->on_term_began(3);
  executor_.advance(400);
  EXPECT_EQ(lost_up_to_, 0U);
  executor_.advance(200);
  EXPECT_EQ(lost_up_to_, 7U);
  EXPECT_EQ(proposals_sent_to(kSuccessor), 0);
}

TEST_F(PumpTest, ALeaderThatSteppedDownForwardsProposalsToItsSuccessor) {
  start({kSelf, kOther, kSuccessor});
  pump_->campaign();
  executor_.run_until_idle();
  finish_writes();
  receive(raft::MessageType::kVoteResponse, kOther, 2);
  ASSERT_TRUE(progress_.is_leader);
  pump_->transfer_leader(kSuccessor);
  receive(raft::MessageType::kPropose, kOther, 0);
  receive(raft::MessageType::kVote, kSuccessor, 3);
  receive(raft::MessageType::kPropose, kOther, 0);
  receive(raft::MessageType::kHeartbeat, kSuccessor, 3);
  EXPECT_EQ(proposals_sent_to(kSuccessor), 2);
}

TEST_F(PumpTest, TicksKeepTheirGrid) {
  start({kSelf, kOther});
  ticks_ = 0;
  executor_.advance(1000);
  EXPECT_EQ(ticks_, 10U);
  executor_.advance(99);
  EXPECT_EQ(ticks_, 10U);
  executor_.advance(1);
  EXPECT_EQ(ticks_, 11U);
}

TEST_F(PumpTest, ALostLeaderIsTold) {
  start({kSelf, kOther});
  raft::Message heartbeat;
  heartbeat.type = raft::MessageType::kHeartbeat;
  heartbeat.from = kOther;
  heartbeat.to = kSelf;
  heartbeat.term = 2;
  pump_->step(heartbeat);
  executor_.run_until_idle();
  EXPECT_EQ(progress_.leader, kOther);
  EXPECT_EQ(progress_.leader_lost_ms, 0U);
  executor_.advance(3000);
  EXPECT_EQ(progress_.leader, raft::kNoNode);
  EXPECT_GT(progress_.leader_lost_ms, 1000U);
}

TEST_F(PumpTest, IgnoresPeersUntilItHasStarted) {
  create({kSelf, kOther, kSuccessor});
  receive(raft::MessageType::kVote, kOther, 2);
  EXPECT_EQ(pump_->core().hard_state().vote, raft::kNoNode);
  EXPECT_EQ(order_, Lines{});
}

TEST_F(PumpTest, AcknowledgesNothingOnceItsLogIsKnownToBeTruncated) {
  start({kSelf, kOther, kSuccessor});
  pump_->step(first_entry());
  executor_.run_until_idle();
  order_.clear();
  pump_->submit({.proposals = {raft::Payload("b")}, .last_id = 1});
  receive_commit(raft::MessageType::kHeartbeat, {.index = 9});
  finish_writes();
  receive_commit(raft::MessageType::kHeartbeat, {.index = 9});
  receive(raft::MessageType::kVote, kSuccessor, 3);
  EXPECT_EQ(order_, Lines{"truncated 9"});
}

TEST_F(PumpTest, NeverReturnsAfterAFork) {
  start({kSelf, kOther, kSuccessor});
  pump_->report_contradiction();
  pump_->participate({});
  receive(raft::MessageType::kVote, kOther, 2);
  EXPECT_TRUE(progress_.forked);
  EXPECT_EQ(order_, Lines{});
}

TEST_F(PumpTest, ASoleVoterLeadsAsSoonAsItIsReleased) {
  create({kSelf});
  pump_->participate({.alone = Participation::Alone::kHold});
  pump_->start();
  executor_.advance(5'000);
  finish_writes();
  EXPECT_FALSE(progress_.is_leader);
  pump_->participate({});
  executor_.run_until_idle();
  finish_writes();
  EXPECT_TRUE(progress_.is_leader);
}

TEST_F(PumpTest, ASnapshotIsInstalledAndAcknowledgedOnlyWhenTheLogRecordsIt) {
  start({kSelf, kOther, kSuccessor});
  raft::Snapshot snapshot{.index = 7, .term = 2};
  snapshot.conf_state.add_voters(kOther);
  snapshot.conf_state.add_learners(kSelf);
  raft::Message message = from_leader(raft::MessageType::kSnapshot);
  message.snapshot = std::make_shared<const raft::Snapshot>(snapshot);
  pump_->step(std::move(message));
  executor_.run_until_idle();
  EXPECT_EQ(order_, Lines{"write state 2 aside snapshot 7"});
  EXPECT_TRUE(progress_.is_learner);
  order_.clear();
  finish_writes();
  EXPECT_EQ(order_, (Lines{"install 7", "send 2"}));
}

TEST_F(PumpTest, AsksForTheLastSharedEntryAgainUntilItHasCaughtUp) {
  store_membership_change();
  for (const bool published : {false, true}) {
    progress_.published = published;
    raft::Message later = from_leader(raft::MessageType::kAppend);
    later.index = 5;
    later.log_term = 2;
    pump_->step(std::move(later));
    executor_.run_until_idle();
    finish_writes();
    ASSERT_TRUE(sent_.back().reject);
    EXPECT_EQ(sent_.back().reject_hint, published ? 2U : 1U);
  }
}

TEST_F(PumpTest, AWriteThatIsDurableAtOnceIsAcknowledgedAtOnce) {
  start({kSelf, kOther, kSuccessor});
  durable_at_once_ = true;
  pump_->step(first_entry());
  executor_.run_until_idle();
  EXPECT_EQ(order_, (Lines{"write 1 state 2 aside", "send 2"}));
  EXPECT_EQ(appended_, 1U);
}

TEST_F(PumpTest, TheNextTickRecordsACommitIndex) {
  become_leader_of_one();
  executor_.advance(300);
  EXPECT_EQ(order_, Lines{"write state 2"});
}

TEST_F(PumpTest, PublishesALaterTermOfTheSameLeader) {
  start({kSelf, kOther, kSuccessor});
  receive(raft::MessageType::kHeartbeat, kOther, 2);
  receive(raft::MessageType::kHeartbeat, kOther, 4);
  EXPECT_EQ(progress_.term, 4U);
}

TEST_F(PumpTest, AProposalToTheNewLeaderIsNotLostWithThoseBeforeIt) {
  forward_proposal(7);
  pump_->report_gone(kOther);
  receive(raft::MessageType::kAppend, kSuccessor, 3);
  pump_->submit({.proposals = {raft::Payload("b")}, .last_id = 8});
  pump_->on_term_began(3);
  EXPECT_EQ(lost_up_to_, 7U);
}

TEST_F(PumpTest, TheTargetOfATransferGivesItsOwnProposalsTime) {
  forward_proposal(7);
  receive(raft::MessageType::kTimeoutNow, kOther, 2);
  receive(raft::MessageType::kVoteResponse, kOther, 3);
  ASSERT_TRUE(progress_.is_leader);
  pump_->on_term_began(3);
  EXPECT_EQ(lost_up_to_, 0U);
}

TEST_F(PumpTest, HeldProposalsAreBoundedInBytesForEachWait) {
  start({kSelf, kOther, kSuccessor});
  const std::string large(1001, 'x');
  for (const uint64_t term : {2, 3}) {
    propose({large.c_str()});
    propose({"dropped"});
    EXPECT_EQ(pump_->held_proposals(), 1U);
    receive(raft::MessageType::kHeartbeat, kOther, term);
    EXPECT_EQ(pump_->held_proposals(), 0U);
    pump_->report_gone(kOther);
  }
}

TEST_F(PumpTest, AWaitingReadGoesToANewLeaderAtOnce) {
  start({kSelf, kOther, kSuccessor});
  receive(raft::MessageType::kHeartbeat, kOther, 2);
  read(0, 1);
  executor_.run_until_idle();
  receive(raft::MessageType::kHeartbeat, kSuccessor, 3);
  EXPECT_TRUE(std::ranges::any_of(sent_, [](const raft::Message& message) {
    return message.type == raft::MessageType::kReadIndex && message.to == kSuccessor;
  }));
}

TEST_F(PumpTest, AMembershipChangeWaitsUntilThePreviousOneIsApplied) {
  become_leader_of_one();
  raftpb::ConfChange change;
  change.set_type(raftpb::ConfChangeAddLearnerNode);
  change.set_node_id(kOther);
  ASSERT_TRUE(pump_->propose_conf_change(change).ok());
  executor_.run_until_idle();
  pump_->on_durable(unwritten_.back());  // committed, not applied
  executor_.run_until_idle();
  ASSERT_TRUE(pump_->core().applying_conf_change());
  change.set_node_id(kSuccessor);
  ASSERT_TRUE(pump_->propose_conf_change(change).ok());
  executor_.run_until_idle();
  EXPECT_EQ(pump_->core().log().last_index(), 2U);
  finish_writes();
  EXPECT_EQ(pump_->core().log().at(3).type, raft::EntryType::kConfChange);
}

}  // namespace
}  // namespace gatehouse::replica
