#include "member/peers/corruption_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <utility>
#include <vector>

#include "etcd/errors.h"
#include "tests/common/sim/executor.h"

namespace gatehouse::member {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using Answers = std::vector<Result<mvcc::HashResult>>;

constexpr uint64_t kSelf = 1;

mvcc::HashResult hash(uint32_t value, int64_t compacted = -1, int64_t revision = 5) {
  return {value, compacted, revision};
}

PeerHash peer(uint64_t member, const mvcc::HashResult& hash, int64_t newest = 5) {
  return {member, Status(), hash, newest};
}

PeerHash silent(uint64_t member) { return {member, unavailable("refused"), {}, 0}; }

std::vector<uint64_t> members(const std::vector<Mismatch>& mismatches) {
  std::vector<uint64_t> out;
  for (const Mismatch& each : mismatches) out.push_back(each.member);
  return out;
}

TEST(CompareStates, OnlyWhatIsComparedAlikeCanDiffer) {
  const auto differ = [](const std::vector<PeerHash>& peers) {
    return members(compare_states({hash(7, 3)}, 5, 3, peers));
  };
  EXPECT_THAT(differ({peer(2, hash(7, 3)), peer(3, hash(7, 3))}), IsEmpty());
  EXPECT_THAT(differ({peer(2, hash(8, 3)), peer(3, hash(7, 3))}), ElementsAre(2));
  EXPECT_THAT(differ({peer(2, hash(8, 2)), silent(3)}), IsEmpty()) << "it is compacted otherwise";
  EXPECT_THAT(differ({peer(2, hash(7, 3), 6)}), ElementsAre(2)) << "nobody is ahead of the leader";
  EXPECT_THAT(differ({peer(2, hash(7, 4))}), ElementsAre(2)) << "nor with compactions";
}

TEST(CompareStates, AMemberThatHasAppliedAsMuchMustNotBeBehind) {
  for (PeerHash behind :
       {PeerHash{2, etcd::errors::kFutureRevision.status(), {}}, peer(2, hash(8, 2))}) {
    behind.applied = 39;
    EXPECT_THAT(compare_states({hash(7, 3), 40}, 5, 3, {behind}), IsEmpty());
    behind.applied = 40;
    EXPECT_THAT(members(compare_states({hash(7, 3), 40}, 5, 3, {behind})), ElementsAre(2));
  }
}

TEST(CompareCompactions, MostAreRight) {
  const auto differ = [](const std::vector<PeerHash>& peers) {
    const auto found = compare_compactions(kSelf, hash(7, 3), peers);
    return found ? members(*found) : std::vector<uint64_t>{UINT64_MAX};
  };
  EXPECT_THAT(differ({}), IsEmpty());
  EXPECT_THAT(differ({peer(2, hash(7, 3)), peer(3, hash(7, 3))}), IsEmpty());
  EXPECT_THAT(differ({peer(2, hash(8, 3)), peer(3, hash(7, 3))}), ElementsAre(2));
  EXPECT_THAT(differ({peer(2, hash(8, 3)), peer(3, hash(8, 3))}), ElementsAre(kSelf));
  EXPECT_THAT(differ({peer(2, hash(8, 3)), peer(3, hash(9, 3))}), ElementsAre(0));
  EXPECT_THAT(differ({peer(2, hash(8, 3))}), ElementsAre(0)) << "one of two is no majority";
  EXPECT_THAT(differ({peer(2, hash(8, 3)), silent(3)}), ElementsAre(UINT64_MAX));
  EXPECT_THAT(differ({peer(2, hash(8, 2)), peer(3, hash(7, 3))}), ElementsAre(UINT64_MAX))
      << "its compaction before was another";
}

TEST(HashAnswer, OlderMembersDoNotTellOfWhichRevision) {
  const transcode::Transcoder transcoder(1 << 20);
  const auto now = parse_hash_answer(
      transcoder,
      R"({"header":{"cluster_id":1,"member_id":9,"revision":12,"raft_term":2},"hash":77,)"
      R"("compact_revision":3,"hash_revision":11})",
      10);
  ASSERT_TRUE(now.ok()) << now.status().message();
  EXPECT_EQ(now->newest, 12);
  EXPECT_EQ(now->hash.hash, 77U);
  EXPECT_EQ(now->hash.compact_revision, 3);
  EXPECT_EQ(now->hash.revision, 11);
  const auto before = parse_hash_answer(transcoder, R"({"header":{"revision":12},"hash":77})", 10);
  ASSERT_TRUE(before.ok());
  EXPECT_EQ(before->hash.revision, 10);
  EXPECT_FALSE(parse_hash_answer(transcoder, "{\"hash\":", 10).ok());
  EXPECT_FALSE(parse_hash_answer(transcoder, R"({"hash":"many"})", 10).ok());
}

class CorruptionCheckTest : public ::testing::Test,
                            public CorruptionCheck::Host,
                            public env::BackgroundPool {
 protected:
  Result<mvcc::HashResult> hash_at(int64_t revision) override { return next(revision); }
  std::vector<mvcc::HashResult> compactions() override { return compactions_; }
  void read_revisions(Read then) override { then(Status(), 5, -1); }
  void ask_peers(int64_t revision, PeerHashes::Done done) override {
    peers_asked_.push_back(revision);
    peers_done_ = std::move(done);
  }
  bool hash_is_stable(int64_t) override { return true; }
  uint64_t commit_index() override { return 40; }
  void verify(const std::set<uint64_t>& peers, std::function<void(const Status&)> then) override {
    verified_ = peers;
    then(own_damage_);
  }
  void on_agreement(const std::set<uint64_t>&) override {}
  bool is_leader() override { return leader_; }
  void raise_corrupt(uint64_t member) override { raised_.push_back(member); }
  void run(env::Executor&, std::function<void()> work, std::function<void()> then) override {
    work();
    then_ = std::move(then);
  }

  Result<mvcc::HashResult> next(int64_t revision) {
    asked_.push_back(revision);
    return answers_.at(asked_.size() - 1);
  }
  void start(CorruptionCheck::Options options = {kSelf, 1000, 0}) {
    check_ = std::make_unique<CorruptionCheck>(executor_, *this, options, *this, log::Logger());
  }
  void hashed() { std::exchange(then_, nullptr)(); }
  void answered(std::vector<PeerHash> peers) {
    std::exchange(peers_done_, nullptr)(std::move(peers));
  }

  env::SimExecutor executor_;
  Answers answers_;
  std::vector<mvcc::HashResult> compactions_;
  std::vector<int64_t> asked_;
  std::vector<int64_t> peers_asked_;
  std::function<void()> then_;
  PeerHashes::Done peers_done_;
  bool leader_ = true;
  std::set<uint64_t> verified_;
  Status own_damage_;
  std::vector<uint64_t> raised_;
  std::unique_ptr<CorruptionCheck> check_;
};

TEST_F(CorruptionCheckTest, AtStartTheStateIsReadTwiceAtOneRevision) {
  const auto at_start = [this](Answers answers, std::vector<PeerHash> peers = {}) {
    answers_ = std::move(answers);
    asked_.clear();
    return CorruptionCheck::at_start(
               kSelf, [this](int64_t revision) { return next(revision); },
               [&](int64_t revision) {
                 EXPECT_EQ(revision, 5);
                 return peers;
               },
               log::Logger())
        .code();
  };
  EXPECT_EQ(at_start({hash(7), hash(7)}), StatusCode::kOk);
  EXPECT_EQ(asked_, (std::vector<int64_t>{0, 5}));
  EXPECT_EQ(at_start({hash(7), hash(8)}), StatusCode::kDataLoss);
  EXPECT_EQ(at_start({hash(7, 1), hash(8, 2)}), StatusCode::kOk) << "a compaction came in between";
  EXPECT_EQ(at_start({hash(7), etcd::errors::kCompacted.status()}), StatusCode::kOk);
  EXPECT_EQ(at_start({internal_error("no")}), StatusCode::kInternal);
  EXPECT_EQ(at_start({hash(7), hash(7)}, {peer(2, hash(7)), silent(3)}), StatusCode::kOk);
  EXPECT_EQ(at_start({hash(7), hash(7)}, {peer(2, hash(8))}), StatusCode::kDataLoss);
  EXPECT_EQ(at_start({hash(7), hash(7)}, {peer(2, hash(8, 3))}), StatusCode::kOk)
      << "it is compacted otherwise";
}

TEST_F(CorruptionCheckTest, ALeaderChecksEveryIntervalAndOneAtATime) {
  answers_ = {hash(7), hash(7), hash(7), hash(7), hash(7),
              hash(7), hash(7), hash(8), hash(7), hash(8)};
  leader_ = false;
  start();
  executor_.advance(1000);
  EXPECT_TRUE(asked_.empty());
  leader_ = true;
  executor_.advance(1000);
  EXPECT_EQ(asked_.size(), 2U);
  hashed();
  EXPECT_THAT(peers_asked_, ElementsAre(5));
  executor_.advance(5000);
  EXPECT_EQ(asked_.size(), 2U) << "the first is under way";
  answered({peer(2, hash(7)), peer(3, hash(7))});
  EXPECT_THAT(raised_, IsEmpty());
  executor_.advance(1000);
  hashed();
  answered({peer(2, hash(7)), peer(3, hash(6))});
  EXPECT_THAT(raised_, IsEmpty());
  hashed();
  answered({peer(2, hash(7)), peer(3, hash(6))});
  EXPECT_THAT(raised_, ElementsAre(3));
  executor_.advance(1000);
  hashed();
  hashed();
  EXPECT_THAT(raised_, ElementsAre(3, kSelf)) << "its own state reads in two ways";
  EXPECT_EQ(peers_asked_.size(), 3U);
}

TEST_F(CorruptionCheckTest, ALeaderThatDiffersFromAMajorityBlamesItself) {
  answers_.assign(12, hash(7));
  start();
  const auto blamed = [this](const std::vector<PeerHash>& peers) {
    executor_.advance(1000);
    for (int round = 0; round < 2; ++round) {
      hashed();
      answered(peers);
    }
    return std::exchange(raised_, {});
  };
  EXPECT_THAT(blamed({peer(2, hash(6)), peer(3, hash(6))}), ElementsAre(kSelf));
  EXPECT_THAT(blamed({peer(2, hash(7), 6), peer(3, hash(7), 6)}), ElementsAre(kSelf));
  EXPECT_THAT(blamed({peer(2, hash(5)), peer(3, hash(6))}), ElementsAre(2, 3));
}

TEST_F(CorruptionCheckTest, AMemberThatFindsItsOwnDamageCausesNoAlarm) {
  answers_.assign(6, hash(7));
  start();
  executor_.advance(1000);
  hashed();
  answered({peer(2, hash(7)), peer(3, hash(6))});
  EXPECT_THAT(verified_, ElementsAre(3));
  hashed();
  answered({peer(2, hash(7)), silent(3)});
  own_damage_ = Status(StatusCode::kDataLoss, "damaged");
  executor_.advance(1000);
  hashed();
  answered({peer(2, hash(6)), peer(3, hash(6))});
  EXPECT_FALSE(then_);
  EXPECT_THAT(raised_, IsEmpty());
}

TEST_F(CorruptionCheckTest, TheNewestCompactionThatAllHaveCounts) {
  start({kSelf, 0, 1000});
  executor_.advance(1000);
  EXPECT_THAT(peers_asked_, IsEmpty()) << "there was no compaction";
  compactions_ = {hash(9, 20, 30), hash(8, 10, 20)};
  executor_.advance(1000);
  EXPECT_THAT(peers_asked_, ElementsAre(30));
  answered({peer(2, hash(9, 20)), silent(3)});
  EXPECT_THAT(peers_asked_, ElementsAre(30, 20));
  answered({peer(2, hash(8, 10)), peer(3, hash(8, 10))});
  EXPECT_THAT(raised_, IsEmpty());
  executor_.advance(1000);
  EXPECT_THAT(peers_asked_, ElementsAre(30, 20, 30));
  answered({peer(2, hash(9, 20)), peer(3, hash(6, 20))});
  EXPECT_THAT(verified_, ElementsAre(2, 3));
  answered({peer(2, hash(9, 20)), peer(3, hash(6, 20))});
  EXPECT_THAT(raised_, ElementsAre(3));
  executor_.advance(1000);
  EXPECT_EQ(peers_asked_.size(), 4U) << "all are known";
}

TEST_F(CorruptionCheckTest, MayEndWhileOneIsUnderWay) {
  answers_ = {hash(7), hash(8), hash(7), hash(7)};
  start();
  executor_.advance(1000);
  check_.reset();
  hashed();
  EXPECT_THAT(raised_, IsEmpty());
  start();
  executor_.advance(1000);
  hashed();
  check_.reset();
  answered({peer(2, hash(8))});
  EXPECT_THAT(raised_, IsEmpty());
}

}  // namespace
}  // namespace gatehouse::member
