#include "member/replica/apply_loop.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <fstream>
#include <memory>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "member/apply/reach.h"
#include "member/replica/snapshot_transfer.h"
#include "member/schema/meta.h"
#include "proto/rpc.pb.h"
#include "tests/member/backend/cold_cache.h"
#include "tests/member/replica/state_for_test.h"

namespace gatehouse::replica {
namespace {

class ApplyLoopTest : public ::testing::Test, public ApplyHandler, public env::BackgroundPool {
 protected:
  explicit ApplyLoopTest(size_t max_buffered_bytes = backend::Options().max_buffered_bytes)
      : state_(executor_, max_buffered_bytes) {}

  void start(uint64_t quota_bytes = 0, raft::LogPosition applied = {}) {
    apply::Parts parts = state_.parts();
    parts.quota_bytes = quota_bytes;
    loop_ = std::make_unique<ApplyLoop>(executor_, *this, ApplyLoop::Options{}, parts, 2, ids_,
                                        progress_, *state_.feed, applied, *this, log::Logger());
  }

  Result<raftpb::ConfState> change_configuration(const raftpb::ConfChangeV2&) override {
    return raftpb::ConfState();
  }
  void on_applied(uint64_t index) override { order_ += "applied " + std::to_string(index) + "\n"; }
  void on_term_began(uint64_t term) override { order_ += "term " + std::to_string(term) + "\n"; }
  void on_conf_change(uint64_t id, const Status& status) override {
    order_ += "change " + std::to_string(id) + (status.ok() ? " done\n" : " refused\n");
  }
  void on_unsupported(const Status& why) override { order_ += why.message() + "\n"; }
  void on_no_space() override { ++no_space_; }
  void on_removed() override {}
  void on_batch(uint64_t index, uint64_t term) override { reached_ = {index, term}; }
  void answer(size_t lane, std::vector<Answer> answers) override {
    for (Answer& each : answers) {
      order_ += "answer " + std::to_string(lane) + "\n";
      answers_.push_back(std::move(each));
    }
  }
  void restore(std::shared_ptr<const raft::Snapshot> /*snapshot*/,
               std::function<void()> done) override {
    // As a database of etcd 3.4 has none.
    state_.backend->writer().remove(backend::Bucket::kMeta, schema::kTerm);
    done();
  }

  void run(env::Executor&, std::function<void()> work, std::function<void()> then) override {
    background_work_ = std::move(work);
    then_ = std::move(then);
  }

  raft::Entry put(const std::string& key, const std::string& value) {
    return put(key, value, ids_.next(0));
  }
  raft::Entry put(const std::string& key, const std::string& value, uint64_t id) {
    etcdserverpb::PutRequest message;
    message.set_key(key);
    message.set_value(value);
    const std::string body = message.SerializeAsString();
    apply::Request request;
    request.kind = apply::Kind::kPut;
    request.id = id;
    request.body = body;
    return entry(apply::make_payload(request));
  }
  raft::Entry of_kind(apply::Kind kind) {
    apply::Request request;
    request.kind = kind;
    request.id = 7;
    return entry(apply::make_payload(request));
  }
  raft::Entry entry(raft::Payload data, raft::EntryType type = raft::EntryType::kNormal) {
    raft::Entry made;
    made.index = ++last_index_;
    made.term = 2;
    made.type = type;
    made.data = std::move(data);
    return made;
  }
  AppliedPosition stored() const { return applied_position(*state_.backend->read()); }

  env::SimExecutor executor_;
  StateForTest state_;
  RequestIds ids_{1, 1'000'000, 2};
  Progress progress_;
  std::string order_;
  std::vector<Answer> answers_;
  int no_space_ = 0;
  uint64_t last_index_ = 0;
  raft::LogPosition reached_;  // of the last batch
  std::function<void()> background_work_;
  std::function<void()> then_;
  std::unique_ptr<ApplyLoop> loop_;
};

// Released builds logged the client's bytes unchanged.
TEST_F(ApplyLoopTest, NonCanonicalEntriesKeepTheirMeaning) {
  using namespace std::string_view_literals;
  const auto logged = [&](apply::Kind kind, std::string_view body) {
    return entry(apply::make_payload({.kind = kind, .id = ids_.next(0), .body = body}));
  };
  start();
  loop_->on_committed(
      nullptr, {put("k", "1"), put("l", "2"), put("m", "3"),
                // An empty range_end, also in a Txn, where the delete replaces a put in the oneof.
                logged(apply::Kind::kDeleteRange, "\x0a\x01k\x12\x00"sv),
                logged(apply::Kind::kTxn, "\x12\x0c\x12\x03\x0a\x01z\x1a\x05\x0a\x01l\x12\x00"sv),
                // Two keys, a lease of the wrong wire type and an unknown field.
                logged(apply::Kind::kPut, "\x0a\x01z\x0a\x81\x00n\x1a\x01\x07\x78\x01"sv)});
  EXPECT_EQ(state_.store->view()->revision(), 7);
  std::string present;
  for (const char* key : {"k", "l", "m", "n", "z"}) {
    std::vector<mvcc::Item> items;
    state_.store->view()->items(key, {}, 0, 0, items);
    if (!items.empty()) present += key;
  }
  EXPECT_EQ(present, "mn");
}

class ColdApplyTest : public ApplyLoopTest {
 protected:
  ColdApplyTest() {
    start();
    for (int i = 0; i < 20; ++i) loop_->on_committed(nullptr, {put(std::to_string(i), value_)});
    EXPECT_TRUE(state_.backend->commit().ok());
    answers_.clear();
    cache_.evict();
  }

  raft::Entry logged(apply::Kind kind, const google::protobuf::Message& message) {
    const std::string body = message.SerializeAsString();
    return entry(apply::make_payload({.kind = kind, .id = ids_.next(0), .body = body}));
  }

  const std::string value_ = std::string(3000, 'v');
  backend::ColdCache cache_;
};

TEST_F(ColdApplyTest, PreviousValuesAreLeftToTheClientsLoop) {
  etcdserverpb::DeleteRangeRequest del;
  del.set_key("1");
  del.set_prev_kv(true);
  loop_->on_committed(nullptr, {logged(apply::Kind::kDeleteRange, del), put("later", "v")});
  ASSERT_EQ(answers_.size(), 2U);
  EXPECT_NE(answers_[0].outcome.pending, nullptr);
}

TEST_F(ColdApplyTest, ComparedAndKeptValuesAreLoadedTogetherInTheBackground) {
  etcdserverpb::TxnRequest txn;
  etcdserverpb::Compare& compare = *txn.add_compare();
  compare.set_key("1");
  compare.set_target(etcdserverpb::Compare::VALUE);
  compare.set_value(value_);
  txn.add_success()->mutable_request_put()->set_key("equal");
  txn.add_failure()->mutable_request_put()->set_key("different");
  etcdserverpb::PutRequest keep;
  keep.set_key("15");
  keep.set_ignore_value(true);
  loop_->on_committed(nullptr, {logged(apply::Kind::kTxn, txn), logged(apply::Kind::kPut, keep)});
  EXPECT_TRUE(answers_.empty());
  cache_.load(background_work_);
  then_();
  ASSERT_EQ(answers_.size(), 2U);
  EXPECT_EQ(answers_[1].outcome.revision, 23);
  EXPECT_EQ(state_.store->view()->count("equal", {}, 0), 1);
  EXPECT_TRUE(state_.backend->damage().ok());
}

class DamagedApplyTest : public ApplyLoopTest {
 protected:
  DamagedApplyTest() {
    start();
    std::vector<raft::Entry> entries{put("k", "precious")};
    for (int i = 0; i < 300; ++i) entries.push_back(put("k" + std::to_string(i), "v"));
    loop_->on_committed(nullptr, std::move(entries));
    EXPECT_TRUE(state_.backend->commit().ok());
    const size_t at = state_.disk.contents("db")->find("precious");
    EXPECT_TRUE((*state_.disk.open("db", env::OpenMode::kReadWrite))->write_at(at, "X").ok());
    put_.set_key("k");
    put_.set_value("new");
  }

  // Returns how many of the transaction and a put after it took effect.
  uint64_t apply_both() {
    const uint64_t index = last_index_;
    const int64_t revision = state_.store->view()->revision();
    const std::string body = txn_.SerializeAsString();
    loop_->on_committed(
        nullptr,
        {entry(apply::make_payload({.kind = apply::Kind::kTxn, .id = ids_.next(0), .body = body})),
         put("later", "v")});
    if (background_work_) {
      background_work_();
      then_();
    }
    EXPECT_EQ(static_cast<uint64_t>(state_.store->view()->revision() - revision),
              stored().index - index);
    EXPECT_EQ(progress_.damage.stuck, stored().index == index);
    EXPECT_FALSE(state_.backend->damage().ok());
    return stored().index - index;
  }

  void compare_values(const char* end) {
    etcdserverpb::Compare& compare = *txn_.add_compare();
    compare.set_key("k");
    compare.set_range_end(end);
    compare.set_target(etcdserverpb::Compare::VALUE);
  }

  etcdserverpb::TxnRequest txn_;
  etcdserverpb::PutRequest& put_ = *txn_.add_success()->mutable_request_put();
};

TEST_F(DamagedApplyTest, StopsBeforeACompare) {
  compare_values("");
  EXPECT_EQ(apply_both(), 0U);
  EXPECT_EQ(answers_.back().outcome.status.code(), StatusCode::kUnavailable);
}

TEST_F(DamagedApplyTest, StopsBeforeACompareInTheBackground) {
  compare_values("l");
  EXPECT_EQ(apply_both(), 0U);
  EXPECT_TRUE(background_work_);
}

TEST_F(DamagedApplyTest, StopsBeforeKeepingTheValue) {
  put_.set_ignore_value(true);
  EXPECT_EQ(apply_both(), 0U);
}

TEST_F(DamagedApplyTest, AppliesAWriteThatOnlyReturnsTheValue) {
  put_.set_prev_kv(true);
  EXPECT_EQ(apply_both(), 2U);
  EXPECT_NE(answers_[answers_.size() - 2].outcome.pending, nullptr);
}

TEST_F(ApplyLoopTest, ABatchIsOneChangeAndIsAnsweredWhenItCanBeRead) {
  start();
  loop_->on_committed(nullptr, {entry(raft::Payload()), put("a", "1"), put("b", "2", ids_.next(1))});
  EXPECT_EQ(order_, "term 2\nanswer 0\nanswer 1\napplied 3\n");
  EXPECT_EQ(answers_[0].outcome.revision, 2);
  EXPECT_EQ(answers_[1].outcome.revision, 3);
  EXPECT_EQ(progress_.applied, 3U);
  EXPECT_EQ(state_.store->view()->revision(), 3);
  EXPECT_EQ(stored().index, 3U) << "together with what it is the index of";
}

TEST_F(ApplyLoopTest, TheDatabaseHasTheTermOfItsIndex) {
  const auto term_stored_after = [&](uint64_t term) {
    raft::Entry next = put("a", "1");
    next.term = term;
    loop_->on_committed(nullptr, {next});
    return stored().term;
  };
  start(0, {.term = 2});
  EXPECT_EQ(term_stored_after(2), 2U) << "though the log alone knew it at the start";
  EXPECT_EQ(term_stored_after(2), 2U);
  EXPECT_EQ(term_stored_after(3), 3U);

  auto snapshot = std::make_shared<raft::Snapshot>();
  snapshot->index = last_index_ = 10;
  snapshot->term = 3;
  loop_->on_committed(snapshot, {});
  EXPECT_EQ(term_stored_after(3), 3U) << "in a database that came without";
}

TEST_F(ApplyLoopTest, RequestsOfOthersAreCarriedOutAndAnsweredByNobody) {
  start();
  RequestIds others(2, 1'000'000, 2);
  loop_->on_committed(nullptr, {put("a", "1", others.next(0))});
  EXPECT_TRUE(answers_.empty());
  EXPECT_EQ(state_.store->view()->revision(), 2);
}

TEST_F(ApplyLoopTest, AMembershipChangeIsAppliedInItsPlace) {
  start();
  raftpb::ConfChange change;
  change.set_id(77);
  change.set_type(raftpb::ConfChangeRemoveNode);
  change.set_node_id(5);
  const raft::Entry changes =
      entry(raft::Payload(change.SerializeAsString()), raft::EntryType::kConfChange);
  loop_->on_committed(nullptr, {changes, put("a", "1")});
  loop_->on_committed(nullptr, {put("b", "2")});
  EXPECT_EQ(order_, "change 77 refused\nanswer 0\napplied 2\nanswer 0\napplied 3\n")
      << "member 5 was none";
  EXPECT_EQ(stored().index, 3U);
}

// Others, and the pump, have their thread meanwhile.
TEST_F(ApplyLoopTest, ManyKeysAreDeletedInTheBackground) {
  start();
  std::vector<raft::Entry> puts;
  for (int i = 0; i <= apply::kManyKeys; ++i) puts.push_back(put("k" + std::to_string(i), ""));
  loop_->on_committed(nullptr, std::move(puts));
  const uint64_t before = last_index_;
  order_.clear();
  EXPECT_FALSE(background_work_);

  etcdserverpb::DeleteRangeRequest message;
  message.set_key("k");
  message.set_range_end("l");
  const std::string body = message.SerializeAsString();
  apply::Request request;
  request.kind = apply::Kind::kDeleteRange;
  request.id = ids_.next(0);
  request.body = body;
  const raft::Entry before_it = put("a", "1");
  const raft::Entry deletion = entry(apply::make_payload(request));
  loop_->on_committed(nullptr, {before_it, deletion, put("b", "2")});
  loop_->run_writer_tasks();
  ASSERT_TRUE(background_work_);
  EXPECT_EQ(order_, "answer 0\napplied " + std::to_string(before + 1) + "\n")
      << "what comes before it does not wait";
  background_work_();
  EXPECT_EQ(progress_.applied, before + 1);
  EXPECT_EQ(stored().index, before + 2) << "whatever becomes of this thread";
  order_.clear();
  then_();
  EXPECT_EQ(order_, "answer 0\napplied " + std::to_string(before + 2) + "\nanswer 0\napplied " +
                        std::to_string(before + 3) + "\n");
  EXPECT_EQ(state_.store->view()->count("k", "l", 0), 0);
  EXPECT_EQ(state_.store->view()->count("a", "c", 0), 2);
}

// The store's thread asks once, and waits.
TEST_F(ApplyLoopTest, WhatTheStoreAskedForMeanwhileIsDoneAfterwards) {
  std::atomic<int> asked{0};
  mvcc::StoreOptions options;
  options.wake_writer = [&asked] { ++asked; };
  state_.store = std::move(*mvcc::Store::open(*state_.backend, options));
  start();
  std::vector<raft::Entry> puts;
  for (int i = 0; i <= apply::kManyKeys; ++i) puts.push_back(put("k" + std::to_string(i), ""));
  puts.push_back(put("k1", "again"));
  loop_->on_committed(nullptr, std::move(puts));

  etcdserverpb::DeleteRangeRequest message;
  message.set_key("k");
  message.set_range_end("l");
  const std::string body = message.SerializeAsString();
  apply::Request request;
  request.kind = apply::Kind::kDeleteRange;
  request.body = body;
  loop_->on_committed(nullptr, {entry(apply::make_payload(request))});
  ASSERT_TRUE(background_work_);
  std::atomic<bool> compacted{false};
  const int64_t now = state_.store->read().revision();
  ASSERT_TRUE(state_.store->compact(now, [&] { compacted = true; }).ok());
  background_work_();
  while (asked == 0) std::this_thread::yield();
  loop_->run_writer_tasks();  // which is too early
  then_();
  const auto give_up = std::chrono::steady_clock::now() + std::chrono::seconds(20);
  while (!compacted && std::chrono::steady_clock::now() < give_up) std::this_thread::yield();
  EXPECT_TRUE(compacted);
}

// From 3.6 on, as in etcd, whatever the feature gate says.
TEST_F(ApplyLoopTest, TheClustersVersionMakesCheckpointsOfLeasesDurable) {
  const auto left_after_a_restart = [this](const std::string& version) {
    backend::Writer& writer = state_.backend->writer();
    EXPECT_TRUE(state_.cluster.set_version(writer, version).ok());
    EXPECT_TRUE(state_.lessor.grant(writer, 5, 2000).ok());
    writer.end();
    apply::Parts parts = state_.parts();
    parts.durable_checkpoints = false;
    const auto applier = apply::make_applier(parts);
    etcdserverpb::LeaseCheckpointRequest message;
    message.add_checkpoints()->set_id(5);
    message.mutable_checkpoints(0)->set_remaining_ttl(1250);
    const std::string body = message.SerializeAsString();
    apply::Request request;
    request.kind = apply::Kind::kLeaseCheckpoint;
    request.body = body;
    EXPECT_TRUE(applier->apply(request).status.ok());
    writer.end();
    lease::Lessor restarted(lease::Options(), [this] { return executor_.now_ms(); });
    EXPECT_TRUE(restarted.restore(*state_.backend->read()).ok());
    restarted.promote(0);
    const int64_t left = restarted.time_to_live(5, false)->remaining;
    EXPECT_TRUE(state_.lessor.revoke(writer, 5).ok());
    writer.end();
    return left;
  };
  EXPECT_EQ(left_after_a_restart("3.5.0"), 2000);
  EXPECT_EQ(left_after_a_restart("3.6.0"), 1250);
  EXPECT_EQ(left_after_a_restart("3.7.0"), 1250);
}

class SlowDiskTest : public ApplyLoopTest {
 protected:
  SlowDiskTest() : ApplyLoopTest(/*max_buffered_bytes=*/0) {}
};

TEST_F(SlowDiskTest, BatchesRestUntilTheBackendHasRoom) {
  start();
  loop_->on_committed(nullptr, {put("a", "1")});
  loop_->on_committed(nullptr, {put("b", "2")});
  EXPECT_EQ(order_, "answer 0\napplied 1\n") << "and nobody waits for the disk";
  while (progress_.applied < 2) {  // the backend's thread tells of it
    std::this_thread::yield();
    executor_.run_until_idle();
  }
  EXPECT_EQ(order_, "answer 0\napplied 1\nanswer 0\napplied 2\n");
}

TEST_F(ApplyLoopTest, ACompactionThatGoesOnBeforeAnyEntryEndsWhereTheDatabaseIs) {
  start(0, {7, 3});
  loop_->run_writer_tasks();
  EXPECT_EQ(reached_.index, 7U);
  EXPECT_EQ(reached_.term, 3U) << "a snapshot may be taken of this point";
}

TEST_F(ApplyLoopTest, OverTheQuotaEveryWriteAsksForTheAlarm) {
  start(/*quota_bytes=*/64 << 10);
  loop_->on_committed(nullptr, {put("a", std::string(1000, 'x'))});
  EXPECT_TRUE(answers_.back().outcome.status.ok());
  EXPECT_EQ(no_space_, 0);
  loop_->on_committed(nullptr, {put("b", std::string(60 << 10, 'x'))});
  EXPECT_EQ(answers_.back().outcome.status.code(), StatusCode::kResourceExhausted);
  EXPECT_EQ(no_space_, 1);
  EXPECT_EQ(state_.store->view()->revision(), 3) << "carried out, as on members with more room";
  // What waits for the next commit counts.
  loop_->on_committed(nullptr, {put("c", std::string(1000, 'x'))});
  EXPECT_EQ(no_space_, 2);
}

// Neither guessed at nor passed over: the other members may have understood it.
TEST_F(ApplyLoopTest, NothingIsAppliedFromAnEntryOnThatThisVersionDoesNotKnow) {
  for (const bool readable : {false, true}) {
    last_index_ = 0;
    order_.clear();
    progress_.applied = 0;
    start();
    const raft::Entry before = put("a", "1");
    const raft::Entry unknown = entry(raft::Payload(
        readable ? std::string("\x82\xf4\x03\x00", 4) : std::string("\xff\xff\xff garbage")));
    loop_->on_committed(nullptr, {before, unknown, put("b", "2")});
    loop_->on_committed(nullptr, {put("c", "3")});
    loop_->run_writer_tasks();
    EXPECT_TRUE(order_.starts_with("answer 0\napplied 1\nthe log's entry 2: a request of a kind"))
        << order_;
    EXPECT_EQ(progress_.applied, 1U);
    EXPECT_EQ(stored().index, 1U) << "a version that knows it begins there";
  }
}

TEST_F(ApplyLoopTest, WhatIsNotKnownIsNotPassedOver) {
  start();
  loop_->on_committed(nullptr, {put("a", "1"), of_kind(apply::Kind::kNone), put("a", "2")});
  EXPECT_TRUE(order_.find("the log's entry 2: a request of a kind") != std::string::npos) << order_;
  EXPECT_EQ(stored().index, 1U);
  EXPECT_EQ(state_.store->view()->revision(), 2);
}

TEST(ApplyTimes, TellOfSlowRequestsInEtcdsWords) {
  const std::string path = ::testing::TempDir() + "/slow." + std::to_string(getpid());
  log::Options log_options;
  log_options.outputs = {path};
  const Result<log::Logger> logger = log::create(log_options);
  ASSERT_TRUE(logger.ok());
  metrics::Registry registry;
  const Metrics counted(registry);
  env::SimExecutor executor;
  ApplyTimes times(executor, std::chrono::milliseconds(100), counted, *logger);
  etcdserverpb::PutRequest put;
  put.set_key("a");
  put.set_value("secret");
  const std::string body = put.SerializeAsString();
  apply::Request request;
  request.kind = apply::Kind::kPut;
  request.id = 7;
  request.body = body;
  apply::Outcome outcome;
  outcome.revision = 5;
  times.begin();
  executor.advance(100);
  times.done(request, outcome);  // as long as it may take
  executor.advance(101);
  times.done(request, outcome);
  executor.advance(5);
  times.begin();
  executor.advance(150);
  request.kind = apply::Kind::kLeaseRevoke;
  request.body = "";
  times.done(request, not_found("etcdserver: requested lease not found"));
  EXPECT_EQ(counted.slow_applies.value(), 2U);
  std::ifstream file(path);
  std::stringstream text;
  text << file.rdbuf();
  std::remove(path.c_str());
  EXPECT_NE(text.str().find(
                R"("msg":"apply request took too long","took":"101ms","expected-duration":"100ms",)"
                R"("prefix":"","request":"header:<ID:7> put:<key:\"a\" value_size:6 >",)"
                R"("response":"size:4")"),
            std::string::npos)
      << text.str();
  EXPECT_NE(text.str().find(R"("request":"header:<ID:7> lease_revoke:<id:0000000000000000>",)"
                            R"("response":"","error":"etcdserver: requested lease not found")"),
            std::string::npos)
      << text.str();
  const std::string scrape = registry.serialize();
  EXPECT_NE(scrape.find("etcd_server_apply_duration_seconds_count{op=\"Put\",success=\"true\","
                        "version=\"v3\"} 2"),
            std::string::npos)
      << scrape;
  EXPECT_NE(scrape.find("etcd_server_apply_duration_seconds_count{op=\"LeaseRevoke\","
                        "success=\"false\",version=\"v3\"} 1"),
            std::string::npos);
}

}  // namespace
}  // namespace gatehouse::replica
