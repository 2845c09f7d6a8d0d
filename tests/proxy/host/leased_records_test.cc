#include "proxy/host/registration/leased_records.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>

#include "tests/common/sim/executor.h"
#include "tests/common/sim/log_capture.h"
#include "tests/proxy/host/fake_cluster.h"

namespace gatehouse::agent {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

using Keys = std::map<std::string, std::string>;

class LeasedRecordsTest : public ::testing::Test {
 protected:
  void start(int64_t linger_s = 10) {
    records_.emplace(sim_, cluster_.target, LeasedRecords::Options{.linger_s = linger_s},
                     registry_.gauge("written", ""), log_.logger(), nullptr, hooks_);
  }
  void set(const std::string& key, const std::string& value) {
    records_->set(key, value);
    sim_.run_until_idle();
  }
  // Whether the withdrawal was over within its time.
  bool withdraw() {
    bool done = false;
    records_->withdraw([&] { done = true; });
    EXPECT_FALSE(done) << "from a later turn";
    sim_.advance(LeasedRecords::kWithdrawMs);
    return done;
  }

  env::SimExecutor sim_;
  testing::FakeCluster cluster_{sim_};
  metrics::Registry registry_;
  log::Capture log_;
  LeasedRecords::Hooks hooks_;
  std::optional<LeasedRecords> records_;
};

TEST_F(LeasedRecordsTest, LeaveALeaseWhoseIdAnotherClientHasTaken) {
  start();
  set("a", "1");
  for (const int64_t ttl_s : {15, 3600}) {
    const int64_t taken = cluster_.lease_of("a");
    cluster_.end_lease(taken);
    cluster_.grant(taken, ttl_s);
    cluster_.put("theirs", "2", taken);
    sim_.advance(31'000);
    EXPECT_EQ(cluster_.keys(), (Keys{{"a", "1"}, {"theirs", "2"}}));
    EXPECT_NE(cluster_.lease_of("a"), taken);
  }
}

TEST_F(LeasedRecordsTest, AfterALateRenewalATakenLeaseIsNeitherUsedNorRevoked) {
  for (const bool stops : {false, true}) {
    testing::FakeCluster cluster(sim_);
    // Its renewal is due only when the lease has expired, as if the process had been paused.
    LeasedRecords records(sim_, cluster.target, {.linger_s = 0, .renewals_per_ttl = 1},
                          metrics::Gauge(), log_.logger());
    records.set("a", "1");
    sim_.advance(14'000);
    const int64_t taken = cluster.lease_of("a");
    cluster.end_lease(taken);
    cluster.grant(taken, 15);
    cluster.put("theirs", "2", taken);
    sim_.advance(1500);
    EXPECT_EQ(cluster.keys(), (Keys{{"a", "1"}, {"theirs", "2"}}));
    stops ? records.withdraw([] {}) : records.set("b", "3");
    sim_.advance(LeasedRecords::kWithdrawMs);
    EXPECT_TRUE(cluster.keys().contains("theirs"));
    EXPECT_TRUE(stops || cluster.lease_of("b") != taken);
  }
}

TEST_F(LeasedRecordsTest, AskNothingWithoutKeys) {
  start();
  sim_.advance(60'000);
  EXPECT_EQ(cluster_.leases(), 0u);
}

TEST_F(LeasedRecordsTest, AnEmptyLeaseOfStatusRecordsIsNotRenewed) {
  LeasedRecords statuses(sim_, cluster_.target, {.optional = true}, registry_.gauge("statuses", ""),
                         log_.logger());
  for (int drain = 0; drain < 2; ++drain) {
    statuses.set("web", "drained");
    sim_.advance(60'000);
    EXPECT_TRUE(statuses.confirmed("web"));
    EXPECT_EQ(cluster_.leases(), 1U);
    statuses.erase("web");
    sim_.advance(20'000);
    EXPECT_EQ(cluster_.leases(), 0U);
  }
}

TEST_F(LeasedRecordsTest, ALeftoverIsTriedOnceWhileDeniedWritesBackOff) {
  LeasedRecords markers(sim_, cluster_.target, {.optional = true}, metrics::Gauge(), log_.logger());
  cluster_.read_only = true;
  markers.set("web", "1");
  sim_.run_until_idle();
  const int writes = cluster_.writes;
  markers.erase_inherited("db", "2");
  sim_.run_until_idle();
  EXPECT_FALSE(markers.has_inherited());
  EXPECT_EQ(cluster_.writes, writes + 1);
}

TEST_F(LeasedRecordsTest, AreAdoptedWithTheirLease) {
  start();
  for (const char* key : {"erased", "kept", "undeclared"}) set(key, "1");
  const Handover::Lease saved = records_->hand_over();
  start();
  records_->adopt(saved);
  records_->erase("erased");
  set("kept", "1");
  sim_.advance(1000);
  EXPECT_EQ(cluster_.keys(), (Keys{{"kept", "1"}, {"undeclared", "1"}}));
  EXPECT_EQ(cluster_.leases(), 1u);
  sim_.advance(20'000);
  EXPECT_EQ(cluster_.keys(), (Keys{{"kept", "1"}}));
}

TEST_F(LeasedRecordsTest, ComeBackAfterADeletionWhoseAnswerWasLost) {
  start();
  set("a", "1");
  cluster_.loses_answers = true;
  records_->erase("a");
  sim_.run_until_idle();
  cluster_.loses_answers = false;
  set("a", "1");
  sim_.advance(LeasedRecords::kRetryMs);
  EXPECT_EQ(cluster_.keys(), (Keys{{"a", "1"}}));
}

TEST_F(LeasedRecordsTest, AreKeptUnderOneLeaseWithoutFurtherWrites) {
  start();
  set("a", "1");
  set("b", "2");
  EXPECT_EQ(cluster_.keys(), (Keys{{"a", "1"}, {"b", "2"}}));
  const int writes = cluster_.writes;
  sim_.advance(600'000);
  EXPECT_EQ(cluster_.keys(), (Keys{{"a", "1"}, {"b", "2"}}));
  EXPECT_EQ(cluster_.leases(), 1u);
  EXPECT_EQ(cluster_.writes, writes);
  EXPECT_EQ(cluster_.renewals, 600 / 5);
  set("a", "1");
  EXPECT_EQ(cluster_.writes, writes) << "what is there already is not written again";
}

TEST_F(LeasedRecordsTest, ComeInBatches) {
  start();
  Keys all;
  for (int i = 0; i < 300; ++i) {
    all[std::to_string(i)] = "x";
    records_->set(std::to_string(i), "x");
  }
  sim_.run_until_idle();
  EXPECT_EQ(cluster_.keys(), all);
  EXPECT_EQ(cluster_.writes, 5);
}

TEST_F(LeasedRecordsTest, GoWhenTheyAreNotWanted) {
  start();
  set("a", "1");
  set("b", "2");
  records_->erase("a");
  sim_.run_until_idle();
  EXPECT_EQ(cluster_.keys(), (Keys{{"b", "2"}}));
}

TEST_F(LeasedRecordsTest, ThatOthersWroteMeanwhileStay) {
  start();
  set("a", "1");
  cluster_.put("a", "of another host with this name");
  records_->erase("a");
  sim_.run_until_idle();
  EXPECT_EQ(cluster_.keys().size(), 1u);
}

TEST_F(LeasedRecordsTest, ThatOthersDeleteComeBack) {
  start();
  Keys all;
  for (int i = 100; i < 300; ++i) set(std::to_string(i), all[std::to_string(i)] = "x");
  sim_.advance(1'000);
  for (const char* key : {"100", "163", "164", "299"}) cluster_.lose(key);
  cluster_.put("200", all["200"] = "of another host with this name");
  sim_.advance(30'000);
  EXPECT_EQ(cluster_.keys(), all);
  EXPECT_EQ(log_.count("somebody has deleted the record"), 4u);
  EXPECT_EQ(cluster_.reads, 4) << "200 keys, once";
}

TEST_F(LeasedRecordsTest, OutliveMembersThatAreAway) {
  start();
  set("a", "1");
  const int writes = cluster_.writes;
  cluster_.set_away(true);
  sim_.advance(60'000);
  cluster_.set_away(false);
  sim_.advance(60'000);
  EXPECT_THAT(cluster_.deleted, IsEmpty());
  EXPECT_EQ(cluster_.writes, writes);
}

TEST_F(LeasedRecordsTest, ThatChangeMeanwhileFollow) {
  start();
  set("a", "1");
  set("b", "2");
  cluster_.set_away(true);
  set("c", "3");
  set("a", "4");
  records_->erase("b");
  records_->erase("c");  // whose write may have come through
  sim_.advance(20'000);
  cluster_.set_away(false);
  sim_.advance(LeasedRecords::kRetryMs);
  EXPECT_EQ(cluster_.keys(), (Keys{{"a", "4"}}));
}

TEST_F(LeasedRecordsTest, AreWrittenAnewWhenTheLeaseHasEnded) {
  start();
  set("a", "1");
  set("b", "2");
  const int64_t first = cluster_.lease_of("a");
  cluster_.end_lease(first);
  sim_.advance(5'000);  // the next renewal
  EXPECT_EQ(cluster_.keys(), (Keys{{"a", "1"}, {"b", "2"}}));
  // The same when a write finds it out.
  cluster_.end_lease(cluster_.lease_of("a"));
  set("c", "3");
  EXPECT_EQ(cluster_.keys().size(), 3u);
  EXPECT_EQ(log_.count("the lease of this host's services has expired"), 2u);
}

TEST_F(LeasedRecordsTest, StayForARestartThatNobodyNotices) {
  start();
  set("a", "1");
  set("b", "2");
  EXPECT_TRUE(withdraw());
  sim_.advance(5'000);
  start();
  set("a", "1");
  sim_.advance(60'000);
  EXPECT_EQ(cluster_.keys(), (Keys{{"a", "1"}}));
  EXPECT_THAT(cluster_.deleted, ElementsAre("b")) << "which was not wanted again";
}

// A rolling restart may start the new proxy first.
TEST_F(LeasedRecordsTest, StayWithTheProcessThatWroteThemLast) {
  start();
  set("a", "1");
  LeasedRecords next(sim_, cluster_.target, {}, registry_.gauge("written", ""), log_.logger());
  next.set("a", "1");
  sim_.run_until_idle();
  EXPECT_TRUE(withdraw());
  sim_.advance(60'000);
  EXPECT_EQ(cluster_.keys().size(), 1u);
  EXPECT_THAT(cluster_.deleted, IsEmpty());
}

TEST_F(LeasedRecordsTest, GoAfterTheEndOfTheProcess) {
  start();
  set("a", "1");
  EXPECT_TRUE(withdraw());
  EXPECT_EQ(cluster_.leases(), 1u);
  sim_.advance(8'000);
  EXPECT_EQ(cluster_.keys().size(), 1u);
  sim_.advance(2'000);
  EXPECT_EQ(cluster_.keys().size(), 0u);
}

TEST_F(LeasedRecordsTest, GoAtOnceWhereNothingMayLinger) {
  start(/*linger_s=*/0);
  set("a", "1");
  EXPECT_TRUE(withdraw());
  EXPECT_EQ(cluster_.keys().size(), 0u);
  EXPECT_EQ(cluster_.leases(), 0u);
}

TEST_F(LeasedRecordsTest, DoNotHoldUpTheEndOfTheProcess) {
  start();
  EXPECT_TRUE(withdraw()) << "without any";
  start();
  set("a", "1");
  cluster_.set_away(true);
  EXPECT_TRUE(withdraw());
  EXPECT_EQ(log_.count("stay registered until their lease expires"), 1u);
}

TEST_F(LeasedRecordsTest, AreReconciledAfterARestore) {
  start();
  set("a", "new");
  cluster_.put("a", "old", cluster_.lease_of("a"));
  cluster_.put("drained", "old", cluster_.lease_of("a"));
  sim_.advance(31'000);
  EXPECT_EQ(cluster_.keys(), (Keys{{"a", "new"}}));
}

// Calls are made one at a time, so each is a round trip.
class ManyRecords : public LeasedRecordsTest {
 protected:
  static constexpr size_t kCount = 200;

  // Gives up the even keys if another host has them.
  ManyRecords() {
    hooks_.on_taken = [this](const std::string& key, const std::string&, bool) {
      if (std::stoi(key) % 2 == 0) records_->erase(key);
    };
  }

  void claim_all(const std::string& value) {
    cluster_.calls = 0;
    for (size_t i = 0; i < kCount; ++i) records_->set(std::to_string(i), value, /*claimed=*/true);
    sim_.advance(10);
  }
  void drain_all() {
    cluster_.calls = 0;
    for (size_t i = 0; i < kCount; ++i) records_->erase_inherited(std::to_string(i), "1");
    sim_.advance(10);
    EXPECT_THAT(cluster_.keys(), IsEmpty());
  }
};

TEST_F(ManyRecords, AreReclaimedAndDrainedInAFewRoundTrips) {
  start();
  claim_all("1");
  ASSERT_TRUE(withdraw());
  start();
  claim_all("1");
  EXPECT_LE(cluster_.calls, 9);
  sim_.advance(60'000);
  EXPECT_EQ(cluster_.keys().size(), kCount);
  EXPECT_THAT(cluster_.deleted, IsEmpty());
  drain_all();
  EXPECT_LE(cluster_.calls, 5);
}

TEST_F(ManyRecords, OfACrashedProcessAreDrainedInAFewRoundTrips) {
  start();
  claim_all("1");
  start();
  drain_all();
  EXPECT_LE(cluster_.calls, 5);
}

TEST_F(ManyRecords, AreEachOfferedBeforeTheyAreReplaced) {
  start();
  claim_all("theirs");
  start();
  claim_all("ours");
  EXPECT_LE(cluster_.calls, 40);
  ASSERT_EQ(cluster_.keys().size(), kCount);
  for (const auto& [key, value] : cluster_.keys()) {
    EXPECT_EQ(value, std::stoi(key) % 2 == 0 ? "theirs" : "ours") << key;
  }
}

TEST_F(ManyRecords, AreWrittenInTheBatchesThatTheMembersAccept) {
  cluster_.max_operations = 8;
  start();
  claim_all("1");
  EXPECT_LT(cluster_.writes, static_cast<int>(kCount) / 4);
  EXPECT_EQ(cluster_.keys().size(), kCount);
  drain_all();
}

TEST_F(ManyRecords, AreReadBackAndLingerInSmallerBatchesThanTheyWereWritten) {
  start();
  claim_all("1");
  cluster_.max_operations = 8;
  sim_.advance(60'000);
  EXPECT_GE(cluster_.reads, static_cast<int>(kCount) / 8);
  EXPECT_EQ(log_.count("not read back"), 0U);
  cluster_.max_operations = 3;
  ASSERT_TRUE(withdraw());
  EXPECT_EQ(log_.count("stay registered"), 0U);
  ASSERT_EQ(cluster_.keys().size(), kCount);
  EXPECT_EQ(cluster_.keys().begin()->second, "1");
}

}  // namespace
}  // namespace gatehouse::agent
