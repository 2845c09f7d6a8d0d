// The proxy's own calls at a member that wants a name: who signs in when, and what callers see of it.
#include "proxy/upstream/account.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "etcd/errors.h"
#include "proxy/upstream/sign_in.h"
#include "tests/proxy/upstream/one_member.h"

namespace gatehouse::upstream {
namespace {

constexpr CallKind kOwn{.repeat = Repeat::kUntilAnswered, .own = true};
constexpr CallKind kClients{.repeat = Repeat::kUntilAnswered};

class AccountTest : public ::testing::Test {
 protected:
  AccountTest() {
    rpc::add_unary<etcdserverpb::AuthenticateRequest, etcdserverpb::AuthenticateResponse>(
        member_.host.server, "etcdserverpb.Auth", "Authenticate",
        [this](rpc::ServerCall&, const etcdserverpb::AuthenticateRequest& request,
               etcdserverpb::AuthenticateResponse& response) {
          ++sign_ins_;
          if (while_signing_in_) while_signing_in_();
          if (learner_) return etcd::errors::kNotForLearner.status();
          if (!refusal_.ok()) return refusal_;
          if (!auth_) {
            return Status(StatusCode::kFailedPrecondition,
                          "etcdserver: authentication is not enabled");
          }
          if (request.name() != "proxy" || request.password() != password_) {
            return invalid_argument(
                "etcdserver: authentication failed, invalid user ID or password");
          }
          response.set_token("token." + std::to_string(sign_ins_));
          tokens_.insert(response.token());
          return Status();
        });
    rpc::add_unary<etcdserverpb::RangeRequest, etcdserverpb::RangeResponse>(
        member_.host.server, "etcdserverpb.KV", "Range",
        [this](rpc::ServerCall& call, const etcdserverpb::RangeRequest& request,
               etcdserverpb::RangeResponse& response) {
          ++reads_;
          const auto token = rpc::find(call.metadata(), "token");
          if (token && !tokens_.contains(std::string(*token))) {
            return Status(StatusCode::kUnauthenticated, "etcdserver: invalid auth token");
          }
          if (auth_ && !token) return invalid_argument("etcdserver: user name is empty");
          response.add_kvs()->set_key(request.key());
          return Status();
        });
  }

  struct Read {
    std::unique_ptr<rpc::ClientCall> call;
    int answers = 0;
    std::string error;
  };
  std::unique_ptr<Read> begin(CallKind kind) {
    auto read = std::make_unique<Read>();
    Target target(*member_.upstream, kind);
    read->call = rpc::call_unary(
        target, "/etcdserverpb.KV/Range", {}, "\x0a\x01k",
        [at = read.get()](const rpc::CallResult& result, std::string_view response) {
          ++at->answers;
          at->error = result.status.message();
          EXPECT_EQ(response.empty(), !result.status.ok());
        });
    return read;
  }
  // Its error; "" when it was answered.
  std::string read(CallKind kind) {
    const std::unique_ptr<Read> read = begin(kind);
    member_.rig.sim.run_until_idle();
    EXPECT_EQ(read->answers, 1);
    return read->error;
  }

  bool auth_ = true;
  bool learner_ = false;
  Status refusal_;
  std::string password_ = "secret";
  std::set<std::string> tokens_;
  int sign_ins_ = 0;
  std::function<void()> while_signing_in_;
  int reads_ = 0;
  Account account_{"proxy", "secret"};
  testing::OneMember member_{&account_};
};

TEST_F(AccountTest, OwnCallsSignInOnceAndGoOn) {
  std::vector<std::unique_ptr<Read>> reads;
  for (int i = 0; i < 5; ++i) reads.push_back(begin(kOwn));
  member_.rig.sim.run_until_idle();
  for (const auto& read : reads) {
    EXPECT_EQ(read->answers, 1);
    EXPECT_EQ(read->error, "");
  }
  EXPECT_EQ(sign_ins_, 1);
  EXPECT_EQ(read(kOwn), "");
  EXPECT_EQ(sign_ins_, 1);
  EXPECT_EQ(member_.log.count("secret"), 0U);
}

TEST_F(AccountTest, ClientsCallsHaveNothingOfIt) {
  EXPECT_EQ(read(kOwn), "");
  EXPECT_EQ(read(kClients), "etcdserver: user name is empty");
  EXPECT_EQ(reads_, 3);
}

TEST_F(AccountTest, ATokenThatIsGoneIsReplaced) {
  EXPECT_EQ(read(kOwn), "");
  tokens_.clear();  // as after a restart of the member
  EXPECT_EQ(read(kOwn), "");
  EXPECT_EQ(sign_ins_, 2);
  account_.on_refused("rpc error: code = Unauthenticated desc = etcdserver: invalid auth token");
  EXPECT_EQ(account_.token(), "");
  EXPECT_EQ(read(kOwn), "");
  account_.on_refused("rpc error: code = PermissionDenied desc = etcdserver: permission denied");
  EXPECT_NE(account_.token(), "");
}

TEST_F(AccountTest, ATokenThatAnotherLoopGotIsTaken) {
  const std::unique_ptr<Read> read = begin(kOwn);
  tokens_.insert("of another loop");
  account_.set_token("of another loop");
  member_.rig.sim.run_until_idle();
  EXPECT_EQ(read->error, "");
  EXPECT_EQ(sign_ins_, 0);
}

TEST_F(AccountTest, ATokenThatAnotherCallHasClearedIsReplaced) {
  account_.set_token("expired");
  const std::unique_ptr<Read> read = begin(kOwn);
  account_.set_token("");
  member_.rig.sim.run_until_idle();
  EXPECT_EQ(read->error, "");
  EXPECT_EQ(sign_ins_, 1);
}

TEST_F(AccountTest, AWrongPasswordIsNotTriedAllTheTime) {
  password_ = "another";
  for (int i = 0; i < 5; ++i) EXPECT_EQ(read(kOwn), "etcdserver: user name is empty");
  EXPECT_EQ(sign_ins_, 1);
  EXPECT_EQ(member_.log.count("the members do not let the proxy sign in"), 1U);
  password_ = "secret";
  member_.rig.sim.advance(SignIn::kPauseMs);
  EXPECT_EQ(read(kOwn), "");
}

TEST_F(AccountTest, ANewPasswordIsTriedAtOnce) {
  password_ = "another";
  EXPECT_NE(read(kOwn), "");
  account_.change("proxy", "another");
  EXPECT_EQ(read(kOwn), "");
  EXPECT_TRUE(account_.verified());
}

TEST_F(AccountTest, TheTokenStaysUntilNewCredentialsAreAccepted) {
  EXPECT_EQ(read(kOwn), "");
  account_.change("proxy", "a typo");
  EXPECT_FALSE(member_.upstream->check_account());
  EXPECT_EQ(read(kOwn), "");
  EXPECT_NE(account_.refusal(), "");
  EXPECT_EQ(account_.token(), "token.1");
  account_.change("proxy", "secret");
  EXPECT_FALSE(member_.upstream->check_account());
  member_.rig.sim.run_until_idle();
  EXPECT_EQ(account_.token(), "token.3");
}

TEST_F(AccountTest, AVerdictOnFormerCredentialsIsDiscarded) {
  password_ = "another";
  while_signing_in_ = [this] { account_.change("proxy", "another"); };
  EXPECT_EQ(read(kOwn), "cannot sign in: the proxy's user or password has changed");
  EXPECT_EQ(account_.refusal(), "");
  while_signing_in_ = nullptr;
  EXPECT_EQ(read(kOwn), "");
}

TEST_F(AccountTest, WithoutAuthenticationThereIsNoToken) {
  auth_ = false;
  EXPECT_EQ(read(kOwn), "");
  EXPECT_EQ(sign_ins_, 0);
  auth_ = true;
  EXPECT_EQ(read(kOwn), "");
  EXPECT_NE(account_.token(), "");
  auth_ = false;
  tokens_.clear();
  EXPECT_EQ(read(kOwn), "");
  EXPECT_EQ(account_.token(), "");
}

TEST_F(AccountTest, IsAcceptedWhenAuthenticationIsOff) {
  auth_ = false;
  account_.set_token("stale");
  EXPECT_EQ(read(kOwn), "");
  EXPECT_EQ(account_.token(), "");
  EXPECT_TRUE(member_.upstream->check_account());
}

TEST_F(AccountTest, ALearnersRefusalNeitherAcceptsTheAccountNorPausesLogins) {
  learner_ = true;
  EXPECT_EQ(read(kOwn), "cannot sign in: etcdserver: rpc not supported for learner");
  EXPECT_FALSE(member_.upstream->check_account());
  learner_ = false;
  EXPECT_EQ(read(kOwn), "");
  EXPECT_TRUE(member_.upstream->check_account());
}

TEST_F(AccountTest, ABusyOrLeaderlessMemberDoesNotPauseLogins) {
  for (const Status& refusal :
       {etcd::errors::kTooManyRequests.status(), etcd::errors::kNoLeader.status()}) {
    tokens_.clear();
    refusal_ = refusal;
    EXPECT_NE(read(kOwn), "");
    refusal_ = Status();
    EXPECT_EQ(read(kOwn), "");
  }
}

TEST_F(AccountTest, ALearnersRefusalKeepsTheTokenOfAnotherLoop) {
  learner_ = true;
  while_signing_in_ = [this] { account_.set_token("of another loop"); };
  read(kOwn);
  EXPECT_EQ(account_.token(), "of another loop");
}

TEST_F(AccountTest, ACallMayBeGivenUpWhileItWaits) {
  std::unique_ptr<Read> given_up = begin(kOwn);
  const std::unique_ptr<Read> kept = begin(kOwn);
  while_signing_in_ = [&] { given_up.reset(); };
  member_.rig.sim.run_until_idle();
  EXPECT_EQ(given_up, nullptr);
  EXPECT_EQ(kept->error, "");
}

}  // namespace
}  // namespace gatehouse::upstream
