#include "member/replica/screening.h"

#include <gtest/gtest.h>

#include <memory>
#include <utility>
#include <vector>

namespace gatehouse::replica {
namespace {

using enum raft::MessageType;
using enum Screened;
using Alone = Participation::Alone;
using Mode = Participation::Mode;

constexpr raft::NodeId kPeer = 2;
constexpr raft::NodeId kStranger = 9;

// Member 1 in term 3. Its log has three entries of term 2, of which two are committed.
std::unique_ptr<raft::Core> restarted_core(bool alone) {
  raft::Options options;
  options.id = 1;
  options.entropy = [] { return uint64_t{7}; };
  raft::Restored restored;
  restored.hard_state.term = 3;
  restored.hard_state.commit = 2;
  for (raft::NodeId id = 1; id <= (alone ? 1 : 3); ++id) restored.conf_state.add_voters(id);
  for (uint64_t index = 1; index <= 3; ++index) {
    restored.entries.push_back({2, index, raft::EntryType::kNormal, raft::Payload("own")});
  }
  return *raft::Core::create(std::move(options), std::move(restored));
}

// Of the current term, from a member whose log agrees.
struct Sent {
  raft::MessageType type = kHeartbeat;
  raft::NodeId from = kPeer;
  uint64_t term = 3;
  raft::LogPosition log = {.index = 3, .term = 2};
  uint64_t commit = 2;
  bool reject = false;
  std::vector<raft::Entry> entries;

  raft::Message message() const {
    raft::Message message;
    message.type = type;
    message.from = from;
    message.term = term;
    message.index = log.index;
    message.log_term = log.term;
    message.commit = commit;
    message.reject = reject;
    message.entries = entries;
    return message;
  }
};

struct Receiver {
  Participation participation = {};
  bool alone = false;
  bool published = false;
  bool fit_to_lead = true;
};

struct Row {
  const char* name;
  Screened expected;
  Sent sent;
  Receiver receiver = {};
};

TEST(Screen, Table) {
  const auto entry = [](uint64_t index, uint64_t term, const char* data) {
    return std::vector<raft::Entry>{{term, index, raft::EntryType::kNormal, raft::Payload(data)}};
  };
  const Participation floor{.votes = {.floor = {.index = 5, .term = 2}}};
  const Participation unheard{.votes = {.unheard = {kPeer}}};
  const Participation forgotten{.votes = {.forgotten_term = 4}};
  const Participation wary{.alone = Alone::kIgnoreStrangers};
  const std::vector<Row> rows{
      {"a heartbeat", kDeliver, {}},
      {"an append", kDeliver, {.type = kAppend, .entries = entry(4, 3, "new")}},

      {"it has left", kIgnore, {}, {{.mode = Mode::kLeave}}},
      {"on standby", kIgnore, {}, {{.mode = Mode::kStandby}}},
      {"a snapshot on standby", kDeliver, {.type = kSnapshot}, {{.mode = Mode::kStandby}}},
      {"it abstains from votes", kIgnore, {.type = kPreVote}, {{.mode = Mode::kAbstain}}},
      {"it abstains from leading", kIgnore, {.type = kTimeoutNow}, {{.mode = Mode::kAbstain}}},
      {"it abstains but follows", kDeliver, {}, {{.mode = Mode::kAbstain}}},

      {"held alone", kIgnore, {}, {{.alone = Alone::kHold}, /*alone=*/true}},
      {"alone with a forgotten term", kIgnore, {.term = 9}, {forgotten, /*alone=*/true}},
      {"alone and wary of strangers", kIgnore, {.from = kStranger}, {wary, /*alone=*/true}},
      {"wary only when alone", kDeliver, {.from = kStranger}, {wary}},

      {"a candidate below the floor", kIgnore, {.type = kVote}, {floor}},
      {"one at the floor", kDeliver, {.type = kVote, .log = {.index = 5, .term = 2}}, {floor}},
      {"it is below the floor itself", kIgnore, {.type = kVoteResponse}, {floor}},
      {"a rejection counts", kDeliver, {.type = kVoteResponse, .reject = true}, {floor}},
      {"the floor has ended",
       kDeliver,
       {.type = kVote},
       {.participation = floor, .published = true}},
      {"an unheard candidate", kIgnore, {.type = kPreVote}, {unheard}},
      {"an unheard voter", kIgnore, {.type = kPreVoteResponse}, {unheard}},

      {"another committed term", kForked, {.type = kAppend, .log = {.index = 2, .term = 3}}},
      {"a committed entry is replaced", kForked, {.type = kAppend, .entries = entry(2, 3, "own")}},
      {"a term is used again", kForked, {.type = kAppend, .entries = entry(3, 2, "other")}},
      {"an uncommitted one is replaced",
       kDeliver,
       {.type = kAppend, .entries = entry(3, 3, "new")}},
      {"by a deposed leader", kDeliver, {.type = kAppend, .term = 2, .entries = entry(2, 1, "")}},
      {"by a stranger", kDeliver, {.type = kAppend, .from = kStranger, .entries = entry(2, 3, "")}},

      {"it has acknowledged more", kTruncated, {.commit = 4}},
      {"a member that it has forgotten says so", kTruncated, {.from = kStranger, .commit = 4}},
      {"it has acknowledged all", kDeliver, {.commit = 3}},
      {"a deposed leader says so", kDeliver, {.term = 2, .commit = 4}},
      {"it has caught up since", kDeliver, {.commit = 4}, {.published = true}},
      {"its former cluster says so", kDeliver, {.commit = 4}, {.alone = true}},

      {"a vote in a forgotten term", kIgnore, {.type = kVote, .term = 4}, {forgotten}},
      {"a vote in a later one", kDeliver, {.type = kVote, .term = 5}, {forgotten}},
      {"a leader of an earlier one", kIgnore, {}, {forgotten}},
      {"the leader of that term", kDeliver, {.term = 4}, {forgotten}},
      {"the core deposes a past leader", kDeliver, {.term = 2}, {forgotten}},

      {"an append that is ahead", kIgnore, {.type = kAppend, .log = {.index = 9}, .commit = 9}},
      {"asked to lead", kDeliver, {.type = kTimeoutNow}},
      {"unfit to lead", kIgnore, {.type = kTimeoutNow}, {.fit_to_lead = false}},
  };
  for (const auto& [name, expected, sent, receiver] : rows) {
    const std::unique_ptr<raft::Core> core = restarted_core(receiver.alone);
    const Standing standing{.core = *core,
                            .participation = receiver.participation,
                            .published = receiver.published,
                            .may_have_lost_entries = !receiver.published,
                            .fit_to_lead = receiver.fit_to_lead};
    Probation probation;
    EXPECT_EQ(screen(sent.message(), standing, probation), expected) << name;
  }
}

TEST(Screen, ACopyFollowsAnOlderLeaderOnlyAfterThreeElectionTimeouts) {
  const std::unique_ptr<raft::Core> core = restarted_core(/*alone=*/false);
  const Participation copy{.votes = {.floor = {.index = 5, .term = 6}, .copy = true}};
  Probation probation;
  const auto heartbeat = [&](uint64_t term, uint64_t timeouts) {
    const uint64_t now_ms = timeouts * core->options().election_ticks;
    return screen(Sent{.term = term}.message(),
                  {.core = *core, .participation = copy, .now_ms = now_ms, .tick_ms = 1},
                  probation);
  };
  EXPECT_EQ(heartbeat(3, 0), kIgnore);
  EXPECT_EQ(heartbeat(4, 2), kIgnore);
  EXPECT_EQ(heartbeat(4, 4), kIgnore);
  EXPECT_EQ(heartbeat(4, 5), kDeliver);
  EXPECT_EQ(heartbeat(3, 5), kIgnore);
  EXPECT_EQ(heartbeat(6, 5), kDeliver);
}

}  // namespace
}  // namespace gatehouse::replica
