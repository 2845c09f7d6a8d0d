// Calls of certificate users at a member that accepts only a current token.
#include "proxy/upstream/signed_call.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "etcd/errors.h"
#include "tests/proxy/upstream/one_member.h"

namespace gatehouse::upstream {
namespace {

class SignedCallTest : public ::testing::Test {
 protected:
  SignedCallTest() {
    namespace pb = etcdserverpb;
    rpc::add_unary<pb::TxnRequest, pb::TxnResponse>(
        member_.host.server, "etcdserverpb.KV", "Txn", [this](auto&, const auto&, auto&) {
          const bool current = probe_lags_ || voucher_->revision() == revision_;
          return current ? Status() : etcd::errors::kOldAuthRevision.status();
        });
    rpc::add_unary<pb::AuthStatusRequest, pb::AuthStatusResponse>(
        member_.host.server, "etcdserverpb.Auth", "AuthStatus",
        [this](auto&, const auto&, auto& response) {
          ++auth_statuses_;
          response.set_authrevision(revision_);
          return Status();
        });
    rpc::add_unary<pb::RangeRequest, pb::RangeResponse>(
        member_.host.server, "etcdserverpb.KV", "Range",
        [this](auto& call, const auto& request, auto&) {
          // The search for the revision reads the key that has the name of its user.
          for (uint64_t revision = 1; revision < revision_; ++revision) {
            if (rpc::find(call.metadata(), "token") == voucher_->sign(request.key(), revision)) {
              return etcd::errors::kOldAuthRevision.status();
            }
          }
          return etcd::errors::kPermissionDenied.status();
        });
    rpc::add_unary<pb::PutRequest, pb::PutResponse>(
        member_.host.server, "etcdserverpb.KV", "Put",
        [this](auto& call, const auto&, auto&) { return on_put(call.metadata()); });
  }

  std::unique_ptr<identity::Voucher> open_voucher() {
    const std::string path = ::testing::TempDir() + "token-key-" + std::to_string(getpid());
    std::ofstream(path) << std::string(32, 'k');
    auto voucher = identity::Voucher::open({"HS256", path}, [this] { return now_s_; });
    std::filesystem::remove(path);
    return *std::move(voucher);
  }

  Status on_put(const rpc::Metadata& metadata) {
    received_ = metadata;
    if (attempts_++ < changes_) ++revision_;
    for (uint64_t revision = 1; revision <= revision_; ++revision) {
      if (rpc::find(metadata, "token") != voucher_->sign("app", revision)) continue;
      return revision == revision_ ? outcome_ : etcd::errors::kOldAuthRevision.status();
    }
    return etcd::errors::kInvalidToken.status();
  }

  void start(const std::string& ticket, std::optional<uint64_t> deadline_ms = std::nullopt) {
    Target target(*member_.upstream, {});
    status_ = internal_error("not finished");
    call_ = rpc::call_unary(
        target, "/etcdserverpb.KV/Put",
        {.metadata = {{"authorization", ticket}, {"grpcgateway-authorization", ticket}},
         .deadline_ms = deadline_ms},
        "", [this](const rpc::CallResult& result, std::string_view) { status_ = result.status; });
  }

  Status put(const std::string& ticket) {
    start(ticket);
    member_.rig.sim.advance(10'000);
    return status_;
  }

  int64_t now_s_ = 1'000'000;
  uint64_t revision_ = 1;
  int attempts_ = 0;
  int auth_statuses_ = 0;
  int changes_ = 0;  // the users change just before this many attempts
  bool probe_lags_ = false;
  Status outcome_;  // of a Put with a current token
  Status status_;
  rpc::Metadata received_;
  const std::unique_ptr<identity::Voucher> voucher_ = open_voucher();
  const std::string ticket_ = voucher_->ticket_for("app");
  testing::OneMember member_{nullptr, voucher_.get()};
  std::unique_ptr<rpc::ClientCall> call_;
};

TEST_F(SignedCallTest, AStoredTicketOutlastsTokensAndNeverReachesTheMember) {
  EXPECT_TRUE(put(ticket_).ok());
  now_s_ += 86'400;
  ++revision_;
  EXPECT_TRUE(put(ticket_).ok());
  EXPECT_EQ(received_, (rpc::Metadata{{"token", voucher_->sign("app", revision_)},
                                      {"x-gatehouse-purpose", "proxy"}}));
  EXPECT_EQ(voucher_->ticket_for("app"), ticket_);
}

TEST_F(SignedCallTest, AMemberOfAnUnknownReleaseGetsNoAuthStatus) {
  revision_ += 3;
  EXPECT_TRUE(put(ticket_).ok());
  EXPECT_EQ(auth_statuses_, 0);
}

TEST_F(SignedCallTest, AcceptsOnlyItsOwnTickets) {
  EXPECT_TRUE(etcd::errors::kInvalidToken.matches(put(open_voucher()->ticket_for("app"))));
  for (size_t i = 0; i < ticket_.size(); ++i) {
    std::string changed = ticket_;
    ++changed[i];
    EXPECT_FALSE(voucher_->user_of(changed)) << changed;
    EXPECT_FALSE(voucher_->user_of(ticket_.substr(0, i))) << i;
  }
  EXPECT_EQ(voucher_->user_of(voucher_->ticket_for("a:b\n\xff")), "a:b\n\xff");
}

TEST_F(SignedCallTest, RepeatsForAsLongAsUsersChange) {
  changes_ = 3 * SignedCall::kMaxRepeatsOfToken;
  EXPECT_TRUE(put(ticket_).ok());
  EXPECT_EQ(attempts_, changes_ + 1);
}

TEST_F(SignedCallTest, GivesUpIfItCannotLearnTheRevision) {
  changes_ = 1;
  probe_lags_ = true;
  EXPECT_TRUE(etcd::errors::kOldAuthRevision.matches(put(ticket_)));
  EXPECT_EQ(attempts_, SignedCall::kMaxRepeatsOfToken + 1);
}

TEST_F(SignedCallTest, DoesNotRepeatAWriteThatMayHaveBeenExecuted) {
  outcome_ = etcd::errors::kTimedOut.status();
  EXPECT_TRUE(etcd::errors::kTimedOut.matches(put(ticket_)));
  EXPECT_EQ(attempts_, 1);
}

TEST_F(SignedCallTest, EndsAtItsDeadline) {
  changes_ = 1000;
  start(ticket_, member_.rig.sim.now_ms() + 500);
  member_.rig.sim.advance(510);
  EXPECT_EQ(status_.code(), StatusCode::kDeadlineExceeded);
}

}  // namespace
}  // namespace gatehouse::upstream
