#include "etcd/v2keys/expiry.h"

#include <gtest/gtest.h>

#include <optional>

#include "common/rpc/local_target.h"
#include "common/rpc/typed.h"
#include "etcd/v2keys/clock.h"
#include "etcd/v2keys/lifetime.h"
#include "proto/rpc.pb.h"
#include "tests/common/sim/executor.h"

namespace gatehouse::v2keys {
namespace {

namespace pb = etcdserverpb;

// Watches that stay open and report nothing.
class QuietWatches final : public rpc::CallTarget {
 public:
  std::unique_ptr<rpc::ClientCall> start(std::string_view, const rpc::CallOptions&,
                                         rpc::ClientHandler&) override {
    return std::make_unique<Quiet>();
  }

 private:
  struct Quiet final : rpc::ClientCall {
    void send(std::string_view) override {}
    bool can_send() const override { return true; }
    void half_close() override {}
    void want_message() override {}
  };
};

// A store with one node, which is written at time 0. It has no Watch service.
class ExpiryTest : public ::testing::Test {
 protected:
  static constexpr int64_t kTtlMs = 60'000;
  static constexpr int64_t kLeaseMs = kTtlMs + kGraceSeconds * 1000;
  static constexpr int64_t kHourMs = 3'600'000;

  ExpiryTest() {
    serve<pb::RangeRequest, pb::RangeResponse>("KV", "Range", [this](pb::RangeResponse& response) {
      response.mutable_header()->set_revision(2);
      if (!deleted_ms_) *response.add_kvs() = node_;
    });
    serve<pb::TxnRequest, pb::TxnResponse>("KV", "Txn",
                                           [this](pb::TxnResponse&) { deleted_ms_ = now(); });
    serve<pb::LeaseTimeToLiveRequest, pb::LeaseTimeToLiveResponse>(
        "Lease", "LeaseTimeToLive", [this](pb::LeaseTimeToLiveResponse& response) {
          ++questions_;
          response.set_ttl(lease_known_ ? (lease_ends_ms_ - now()) / 1000 : -1);
          response.set_grantedttl(lease_known_ ? kLeaseMs / 1000 : 0);
        });
  }

  template <typename Request, typename Response, typename Answer>
  void serve(const std::string& service, const std::string& method, Answer answer) {
    rpc::add_unary<Request, Response>(
        server_, "etcdserverpb." + service, method,
        [answer](rpc::ServerCall&, const Request&, Response& response) {
          answer(response);
          return Status();
        });
  }

  int64_t now() const { return static_cast<int64_t>(sim_.now_ms()); }
  void run_until(int64_t ms) { sim_.advance(static_cast<uint64_t>(ms - now())); }
  void elect() { lease_ends_ms_ = now() + 1000 + kLeaseMs; }

  // Starts a server whose clock is `ahead_ms` ahead of the writer's.
  void start(int64_t ahead_ms, const char* key = "/v2/a", rpc::CallTarget* watches = nullptr) {
    node_.set_key(key);
    node_.set_mod_revision(2);
    node_.set_lease(*lease_for("/a", unix_ms() - now() + kTtlMs - ahead_ms));
    expiry_.emplace(sim_, entropy_, store_, watches != nullptr ? *watches : quiet_, "/v2");
  }

  void expect_deleted(int64_t earliest_ms, int64_t slack_ms = 500) {
    run_until(earliest_ms + slack_ms);
    ASSERT_TRUE(deleted_ms_.has_value());
    EXPECT_GE(*deleted_ms_, earliest_ms);
    EXPECT_EQ(expiry_->nodes(), 0U);
  }

  env::SimExecutor sim_{0};
  env::SeededEntropy entropy_{1};
  rpc::Server server_;
  rpc::LocalTarget store_{server_, sim_};
  QuietWatches quiet_;
  mvccpb::KeyValue node_;
  int64_t lease_ends_ms_ = kLeaseMs;
  bool lease_known_ = true;
  int questions_ = 0;
  std::optional<int64_t> deleted_ms_;
  std::optional<Expiry> expiry_;
};

TEST_F(ExpiryTest, IsOnTimeWithEqualClocks) {
  start(0);
  expect_deleted(kTtlMs);
}

TEST_F(ExpiryTest, IsOnTimeWithAClockThatIsAhead) {
  start(kHourMs);
  expect_deleted(kTtlMs);
  EXPECT_EQ(questions_, 2);
}

TEST_F(ExpiryTest, OfADirectoryIsOnTimeWithAClockThatIsBehind) {
  start(-kHourMs, "/v2/a/");
  expect_deleted(kTtlMs);
}

TEST_F(ExpiryTest, IsNotDelayedByAnElection) {
  start(0);
  run_until(kTtlMs - 5000);
  elect();
  expect_deleted(kTtlMs);
}

TEST_F(ExpiryTest, IsNotDelayedByAnElectionThatBreaksTheWatch) {
  start(kHourMs, "/v2/a", &store_);
  run_until(kTtlMs - 5000);
  elect();
  expect_deleted(kTtlMs);
}

TEST_F(ExpiryTest, FollowsTheLeaseOnAServerThatStartedLater) {
  run_until(30'300);
  start(0);
  expect_deleted(kTtlMs);
}

TEST_F(ExpiryTest, RemembersWhatTheLeaseSaidBeforeAnElection) {
  run_until(30'300);
  start(kHourMs);
  run_until(kTtlMs - 5000);
  elect();
  expect_deleted(kTtlMs, 1500);
}

TEST_F(ExpiryTest, CountsFromItsOwnStartIfAnElectionCameFirst) {
  run_until(30'000);
  elect();
  start(kHourMs);
  expect_deleted(30'000 + kTtlMs);
}

TEST_F(ExpiryTest, WaitsWhileTheLeaderDoesNotKnowTheLease) {
  lease_known_ = false;
  start(kHourMs);
  run_until(5000);
  lease_known_ = true;
  expect_deleted(kTtlMs);
}

}  // namespace
}  // namespace gatehouse::v2keys
