// The tables of docs/design/rules.md, checked over all combinations of facts.
#include "member/history/decision.h"

#include <gtest/gtest.h>

#include <array>
#include <functional>
#include <set>
#include <vector>

namespace gatehouse::history {
namespace {

using Mode = replica::Participation::Mode;
using Alone = replica::Participation::Alone;
using enum CallerEvidence;

// Every assignment of `flags`, starting from `base`.
template <typename T, size_t kCount>
std::vector<T> combinations(const std::array<bool T::*, kCount>& flags, const T& base = {}) {
  std::vector<T> all(size_t{1} << kCount, base);
  for (size_t bits = 0; bits < all.size(); ++bits) {
    for (size_t i = 0; i < kCount; ++i) all[bits].*flags[i] = ((bits >> i) & 1U) != 0;
  }
  return all;
}

constexpr uint64_t kNewestIndex = 40;

const std::vector<Facts>& all_facts() {
  static const std::vector<Facts> kAll = [] {
    constexpr std::array kFlags = {&Facts::contradicted,    &Facts::former_cluster_calls,
                                   &Facts::abandoned,       &Facts::disk_low,
                                   &Facts::has_leader,      &Facts::peer_conflicts,
                                   &Facts::may_be_old_copy, &Facts::listening,
                                   &Facts::surveyed,        &Facts::copy,
                                   &Facts::conclusive,      &Facts::newest_cannot_win,
                                   &Facts::assumed_alone,   &Facts::founding};
    std::vector<Facts> all;
    for (const CallerEvidence callers : {kNone, kLater, kAhead, kContinuing}) {
      Facts base;
      base.callers = callers;
      base.votes.floor = {.index = kNewestIndex, .term = 3};
      for (Facts& facts : combinations(kFlags, base)) all.push_back(std::move(facts));
    }
    return all;
  }();
  return kAll;
}

struct TableRow {
  Row row;
  Mode mode;
  std::function<bool(const Facts&)> applies;
};

TEST(Decision, TheFirstRowThatAppliesWins) {
  const std::vector<TableRow> table = {
      {Row::kLostWrites, Mode::kLeave, &Facts::contradicted},
      {Row::kSecondFounding, Mode::kLeave, &Facts::former_cluster_calls},
      {Row::kSupersededCopy, Mode::kLeave, [](const Facts& f) { return f.callers == kContinuing; }},
      {Row::kOutdatedCopy, Mode::kFull, [](const Facts& f) { return f.callers == kAhead; }},
      {Row::kAbandoned, Mode::kAbstain, &Facts::abandoned},
      {Row::kStandby, Mode::kStandby, &Facts::disk_low},
      {Row::kServing, Mode::kFull, &Facts::has_leader},
      {Row::kOtherHistory, Mode::kFull, &Facts::peer_conflicts},
      {Row::kPredatesPeer, Mode::kFull, [](const Facts& f) { return f.callers == kLater; }},
      {Row::kUnconfirmedCopy, Mode::kFull, &Facts::assumed_alone},
      {Row::kUnconfirmedCopy, Mode::kFull,
       [](const Facts& f) {
         return f.copy && f.surveyed && (!f.conclusive || f.newest_cannot_win);
       }},
      {Row::kServing, Mode::kFull, [](const Facts&) { return true; }},
  };
  std::set<size_t> reached;
  for (const Facts& facts : all_facts()) {
    size_t first = 0;
    while (!table[first].applies(facts)) ++first;
    reached.insert(first);
    const Decision decision = decide(facts);
    ASSERT_EQ(decision.row, table[first].row) << "row " << first;
    ASSERT_EQ(decision.participation.mode, table[first].mode) << "row " << first;
  }
  EXPECT_EQ(reached.size(), table.size());
}

TEST(Decision, ACopyNeverVotesForALogThatMayLackAcknowledgedWrites) {
  for (const Facts& facts : all_facts()) {
    if (!facts.copy) continue;
    const replica::VoteLimits votes = decide(facts).participation.votes;
    ASSERT_TRUE(votes.copy);
    ASSERT_EQ(votes.floor.index, facts.surveyed && facts.conclusive ? kNewestIndex : UINT64_MAX);
  }
}

TEST(Decision, OtherMembersSupportTheNewestLogUnlessItCannotWin) {
  for (const Facts& facts : all_facts()) {
    if (facts.copy) continue;
    const uint64_t after_survey = facts.newest_cannot_win ? 0 : kNewestIndex;
    ASSERT_EQ(decide(facts).participation.votes.floor.index,
              facts.surveyed ? after_survey : UINT64_MAX);
  }
}

TEST(Decision, ASoleVoterLeadsOnlyAfterListeningAndWithoutEvidenceAgainstIt) {
  for (const Facts& facts : all_facts()) {
    const Alone alone = decide(facts).participation.alone;
    ASSERT_EQ(alone == Alone::kHold, facts.listening || facts.callers != kNone);
    ASSERT_FALSE(alone == Alone::kLead && (facts.may_be_old_copy || facts.founding));
  }
}

TEST(Decision, AMemberWithoutFindingsTakesPartWithoutLimits) {
  const Decision decision = decide({});
  EXPECT_EQ(decision.row, Row::kServing);
  EXPECT_EQ(decision.participation.alone, Alone::kLead);
  EXPECT_EQ(decision.participation.votes.floor.index, 0);
}

TEST(Fork, OnlyMembersThatLostTheirQuorumOrTheirLeaderYield) {
  constexpr std::array kFlags = {&ForkFacts::kept_quorum, &ForkFacts::has_leader,
                                 &ForkFacts::sole_voter, &ForkFacts::caught_up,
                                 &ForkFacts::patience_over};
  for (const ForkFacts& facts : combinations(kFlags)) {
    const std::optional<Verdict> verdict = judge_fork(facts);
    EXPECT_EQ(verdict == Verdict::kContinued,
              facts.sole_voter || (facts.kept_quorum && facts.has_leader));
    EXPECT_TRUE(verdict.has_value() || !facts.patience_over);
    // A running member, or one whose cluster is merely electing, first waits for evidence.
    EXPECT_FALSE(verdict == Verdict::kAbandoned && !facts.patience_over &&
                 (facts.caught_up || facts.kept_quorum));
  }
}

TEST(Fork, RepeatedForcesAreOneFork) {
  using Origin = etcd::History::Origin;
  membership::HistoryRecord peer;
  peer.history.id = 30;
  peer.history.origin = Origin::kForced;
  peer.history.ancestors = {{.id = 20, .revision = 9, .term = 6},
                            {.id = 10, .revision = 7, .term = 4}};
  const Fork fork = find_fork(peer, 10).value_or(Fork());
  EXPECT_EQ(fork.id, 20);
  EXPECT_EQ(fork.left_at.term, 4);
  EXPECT_FALSE(find_fork(peer, 11).has_value());
  peer.history.origin = Origin::kRestored;
  EXPECT_FALSE(find_fork(peer, 10).has_value());
}

TEST(Fork, TheTermOfAForceByTheLastReleaseComesFromItsLog) {
  membership::HistoryRecord peer;
  peer.history.id = 20;
  peer.history.origin = etcd::History::Origin::kForced;
  peer.history.ancestors = {{.id = 10, .revision = 7}};
  peer.start_index = 50;
  peer.landmarks = {{10, {2}}, {45, {5}}, {51, {6}}};
  EXPECT_EQ(find_fork(peer, 10).value_or(Fork()).left_at.term, 5);
}

TEST(Caller, DataIsGivenUpOnlyIfItIsAPrefixOfTheCallersLog) {
  constexpr std::array kFlags = {&CallerFacts::unknown,      &CallerFacts::campaigned,
                                 &CallerFacts::attached,     &CallerFacts::answered,
                                 &CallerFacts::logs_differ,  &CallerFacts::calls_but_never_answers,
                                 &CallerFacts::logs_overlap, &CallerFacts::ahead};
  for (const CallerFacts& f : combinations(kFlags)) {
    const CallerEvidence found = judge_caller(f);
    EXPECT_EQ(found == kAhead, f.answered && f.ahead && f.logs_overlap && !f.logs_differ &&
                                   !f.campaigned && !(f.unknown && f.attached));
    const bool suspicious = f.unknown || (f.answered && (f.logs_differ || f.ahead));
    EXPECT_TRUE(suspicious || found == kNone);
    EXPECT_FALSE(suspicious && f.answered && found == kNone);
  }
}

membership::HistoryReport rival(uint64_t member, std::vector<uint64_t> voters,
                                uint64_t history = 7) {
  membership::HistoryReport report;
  report.record.history.id = history;
  report.member_id = member;
  report.voters = std::move(voters);
  return report;
}

TEST(SecondFounding, NeedsAClusterAndNotAForgottenMember) {
  const auto stops = [](const std::vector<membership::HistoryReport>& callers) {
    return is_second_founding(callers);
  };
  EXPECT_FALSE(stops({}));
  EXPECT_FALSE(stops({rival(2, {1, 2, 3})}));
  EXPECT_TRUE(stops({rival(2, {1, 2, 3}), rival(3, {1, 2, 3})}));
  EXPECT_FALSE(stops({rival(2, {1, 2, 3}), rival(3, {1, 2, 3}, 8)}));
  EXPECT_FALSE(stops({rival(2, {1, 2, 3}), rival(4, {1, 2, 3})}));  // a learner
  EXPECT_FALSE(stops({rival(2, {1, 2, 3, 4, 5}), rival(3, {1, 2, 3, 4, 5})}));
  EXPECT_FALSE(stops({rival(2, {1, 2})}));
  EXPECT_FALSE(stops({rival(2, {})}));
  membership::HistoryReport led = rival(2, {1, 2});
  led.has_leader = true;  // as it believes after a suspension
  EXPECT_FALSE(stops({led}));
}

}  // namespace
}  // namespace gatehouse::history
