// Who is told what, and how often a member is asked for it: beside a member in memory that knows
// which token may read which keys.
#include "proxy/api/authorizer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/prefix.h"
#include "proxy/mirror/metrics.h"
#include "tests/proxy/upstream/one_member.h"

namespace gatehouse::proxy::api {
namespace {

using mirror::KeyRange;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

struct Reader final : Authorizer::Waiter {
  void on_authorized(const etcd::ResponseHeader& header) override {
    const int64_t revision = header.revision;
    ++answers;
    told = revision;
  }
  void on_stale_permission() override { on_authorized({.revision = kStale}); }
  static constexpr int64_t kStale = -2;
  int answers = 0;
  int64_t told = -1;
};

rpc::Metadata token(const std::string& value) { return {{"user-id", "7"}, {"token", value}}; }

class AuthorizerTest : public ::testing::Test {
 protected:
  AuthorizerTest() {
    rpc::add_unary<etcdserverpb::TxnRequest, etcdserverpb::TxnResponse>(
        member_.host.server, "etcdserverpb.KV", "Txn",
        [this](rpc::ServerCall& call, const etcdserverpb::TxnRequest& request,
               etcdserverpb::TxnResponse& response) { return answer(call, request, response); });
  }

  Status answer(rpc::ServerCall& call, const etcdserverpb::TxnRequest& request,
                etcdserverpb::TxnResponse& response) {
    EXPECT_EQ(request.compare_size() + request.success_size(), 0);
    std::vector<KeyRange> ranges;
    asked_.emplace_back();
    for (const etcdserverpb::RequestOp& operation : request.failure()) {
      const etcdserverpb::RangeRequest& read = operation.request_range();
      ranges.push_back({read.key(), read.range_end()});
      asked_.back() +=
          (ranges.size() > 1 ? " " : "") + read.key() + (ranges.back().point() ? "" : "*");
    }
    EXPECT_THAT(ranges.size(), ::testing::AllOf(::testing::Ge(1U), ::testing::Le(128U)));
    if (!failure_.ok()) return failure_;
    EXPECT_EQ(call.metadata().size(), 3U);  // nothing else of the client is a member's business
    EXPECT_EQ(rpc::find(call.metadata(), "x-gatehouse-purpose"), "permission check");
    const auto found = may_read_.find(call.metadata()[0].second);
    if (found == may_read_.end()) {
      return Status(StatusCode::kUnauthenticated, "etcdserver: invalid auth token");
    }
    const bool allowed = std::ranges::all_of(ranges, [&](const KeyRange& wanted) {
      return std::ranges::any_of(found->second, [&](const std::string& prefix) {
        const std::string key = prefix.empty() ? std::string(1, '\0') : prefix;
        const std::string end = prefix_end(prefix);
        return KeyRange{key, end}.covers(wanted);
      });
    });
    if (!allowed) return Status(StatusCode::kPermissionDenied, "etcdserver: permission denied");
    response.mutable_header()->set_revision(++revision_);
    return Status();
  }

  void begin(Reader& reader, const rpc::Metadata& metadata, const KeyRange& range,
             bool serializable = false) {
    authorizer_.ask(metadata, mirror_, range, serializable, reader);
  }
  // The revision; 0: no.
  int64_t ask(const rpc::Metadata& metadata, const KeyRange& range, bool serializable = false) {
    Reader reader;
    begin(reader, metadata, range, serializable);
    EXPECT_EQ(reader.answers, 0);
    member_.rig.sim.run_until_idle();
    EXPECT_EQ(reader.answers, 1);
    return reader.told;
  }
  std::vector<std::string> asked() { return std::exchange(asked_, {}); }

  std::map<std::string, std::vector<std::string>> may_read_{
      {"root", {""}}, {"alice", {"/a/"}}, {"bob", {}}};
  Status failure_;
  int64_t revision_ = 100;
  std::vector<std::string> asked_;
  upstream::testing::OneMember member_;
  mirror::Metrics metrics_{member_.registry};
  mirror::Mirror mirror_{mirror::Extent{}};
  upstream::Questions questions_{*member_.upstream, metrics_.authorizations, metrics_.probes};
  Authorizer authorizer_{*member_.upstream, questions_};
};

TEST_F(AuthorizerTest, OneYesIsForAllThatIsWithinIt) {
  EXPECT_FALSE(authorizer_.allows(token("root"), {"/a/1", ""}));
  EXPECT_EQ(ask(token("root"), {"/a/1", ""}), 101);
  EXPECT_THAT(asked(), ElementsAre(std::string("\0*", 2)));
  EXPECT_TRUE(authorizer_.allows(token("root"), {"/b/", "/b0"}));
  EXPECT_TRUE(authorizer_.allows(token("root"), {std::string_view("\0", 1), {"\0", 1}}));
  EXPECT_FALSE(authorizer_.allows(token("alice"), {"/a/1", ""}));
  EXPECT_FALSE(authorizer_.allows({{"authorization", "root"}}, {"/a/1", ""}));
  EXPECT_FALSE(authorizer_.allows({}, {"/a/1", ""}));
}

TEST_F(AuthorizerTest, AYesIsOverAfterAMoment) {
  EXPECT_EQ(ask(token("alice"), {"/a/1", ""}, true), 101);
  member_.rig.sim.advance(Authorizer::kValidMs - 1);
  EXPECT_TRUE(authorizer_.allows(token("alice"), {"/a/2", ""}));
  member_.rig.sim.advance(1);
  EXPECT_FALSE(authorizer_.allows(token("alice"), {"/a/2", ""}));
}

TEST_F(AuthorizerTest, AsksForDirectoriesBeforeKeysAndLearns) {
  EXPECT_EQ(ask(token("alice"), {"/a/b/1", ""}), 101);
  EXPECT_THAT(asked(), ElementsAre(std::string("\0*", 2), "/*", "/a/*"));
  EXPECT_TRUE(authorizer_.allows(token("alice"), {"/a/c/2", ""}));
  EXPECT_FALSE(authorizer_.allows(token("alice"), {"/a/", "/b0"}));
  EXPECT_EQ(ask(token("alice"), {"/a/c/2", ""}), 102);
  EXPECT_THAT(asked(), ElementsAre("/a/*"));

  // What is refused is refused by a member, each time.
  EXPECT_EQ(ask(token("alice"), {"/b/1", ""}), 0);
  EXPECT_THAT(asked(), ElementsAre("/b/*", "/b/1"));
  EXPECT_EQ(ask(token("alice"), {"/b/1", ""}), 0);
  EXPECT_THAT(asked(), ElementsAre("/b/1"));
  EXPECT_EQ(ask(token("alice"), {"/b/", "/b0"}), 0);
  EXPECT_THAT(asked(), ElementsAre("/b/*"));

  may_read_["alice"].push_back("/");
  EXPECT_EQ(ask(token("alice"), {"/b/1", ""}), 103);
  member_.rig.sim.advance(Authorizer::kNarrowMs);
  asked();
  EXPECT_EQ(ask(token("alice"), {"/b/1", ""}), 104);
  EXPECT_THAT(asked(), ElementsAre(std::string("\0*", 2), "/*"));
}

TEST_F(AuthorizerTest, OneCheckRenewsAllRangesOfATokenUntilOneIsRevoked) {
  authorizer_.set_stale_permissions(std::make_shared<StalePermissions>(60'000));
  may_read_["alice"] = {"/a/", "/b/", "/c/"};
  for (const char* key : {"/a/1", "/b/1", "/c/1"})
    EXPECT_GT(ask(token("alice"), {key, ""}, true), 0);
  member_.rig.sim.advance(Authorizer::kValidMs);
  asked();
  EXPECT_GT(ask(token("alice"), {"/b/2", ""}, true), 0);
  EXPECT_THAT(asked(), ElementsAre("/a/* /b/* /c/*"));
  EXPECT_TRUE(authorizer_.allows(token("alice"), {"/c/2", ""}));

  may_read_["alice"].pop_back();
  member_.rig.sim.advance(Authorizer::kValidMs);
  EXPECT_GT(ask(token("alice"), {"/a/1", ""}, true), 0);
  EXPECT_FALSE(authorizer_.allows(token("alice"), {"/c/2", ""}));
  member_.rig.network.partition("client", "m1:1");
  member_.rig.sim.advance(20'000);
  EXPECT_TRUE(authorizer_.allows_in_outage(token("alice"), mirror_, {"/a/2", ""}));
  EXPECT_FALSE(authorizer_.allows_in_outage(token("alice"), mirror_, {"/c/2", ""}));
}

TEST_F(AuthorizerTest, RenewalsFitATransactionAndOmitUnusedRanges) {
  const auto read = [this](int directories) {
    for (int i = 0; i < directories; ++i) {
      const std::string key = std::to_string(i) + "/k";
      if (authorizer_.allows(token("alice"), {key, ""})) continue;
      EXPECT_GT(ask(token("alice"), {key, ""}, true), 0);
    }
    member_.rig.sim.advance(Authorizer::kValidMs);
    return asked();
  };
  for (int i = 0; i < 200; ++i) may_read_["alice"].push_back(std::to_string(i) + "/");
  read(200);
  EXPECT_EQ(read(200).size(), 2U);
  for (uint64_t ms = 0; ms <= PermissionCache::kInUseMs; ms += Authorizer::kValidMs) read(2);
  EXPECT_THAT(read(2), ElementsAre("0/* 1/*"));
}

TEST_F(AuthorizerTest, ManySlashesAreNotManyQuestions) {
  EXPECT_EQ(ask(token("bob"), {std::string(1000, '/'), ""}), 0);
  EXPECT_EQ(asked().size(), 1 + Authorizer::kMaxDirectories + 1);
}

TEST_F(AuthorizerTest, WhatHasBeenTakenBackIsSeenByTheNextQuestion) {
  EXPECT_EQ(ask(token("alice"), {"/a/1", ""}), 101);
  may_read_["alice"].clear();
  EXPECT_TRUE(authorizer_.allows(token("alice"), {"/a/1", ""}));
  EXPECT_EQ(ask(token("alice"), {"/a/1", ""}), 0);
  EXPECT_FALSE(authorizer_.allows(token("alice"), {"/a/1", ""}));
}

TEST_F(AuthorizerTest, AnAnswerIsForThoseWhoCameBeforeItsQuestion) {
  Reader first;
  std::vector<std::unique_ptr<Reader>> later;
  env::Timer next_turn(member_.rig.sim, [&] {
    for (const auto& reader : later) begin(*reader, token("root"), {"/a/2", ""});
  });
  begin(first, token("root"), {"/a/1", ""});
  next_turn.arm(1);
  member_.rig.network.set_link("client", "m1:1", {.delay_ms = 5});
  for (int i = 0; i < 100; ++i) {
    later.push_back(std::make_unique<Reader>());
  }
  member_.rig.sim.advance(100);
  EXPECT_EQ(first.told, 101);
  for (const auto& reader : later) EXPECT_EQ(reader->told, 102);
  EXPECT_EQ(asked().size(), 2U);
  EXPECT_EQ(metrics_.authorizations.value(), 2U);
}

TEST_F(AuthorizerTest, NothingIsLearntWhereNobodyHasSaidAnything) {
  EXPECT_EQ(ask(token("mallory"), {"/a/1", ""}), 0);
  EXPECT_EQ(asked().size(), 1U);
  failure_ = Status(StatusCode::kResourceExhausted, "etcdserver: mvcc: database space exceeded");
  EXPECT_EQ(ask(token("root"), {"/a/1", ""}), 0);
  EXPECT_FALSE(authorizer_.allows(token("root"), {"/a/1", ""}));
  failure_ = Status();
  EXPECT_NE(ask(token("root"), {"/a/1", ""}), 0);
}

TEST_F(AuthorizerTest, AMemberThatSaysNothingIsNotWaitedForForEver) {
  member_.rig.network.partition("client", "m1:1");
  Reader reader;
  begin(reader, token("root"), {"/a/1", ""});
  member_.rig.sim.advance(upstream::Questions::kTimeoutMs);
  EXPECT_EQ(reader.told, 0);
}

TEST_F(AuthorizerTest, StalePermissionsHoldOnlyAsLastVerified) {
  authorizer_.set_stale_permissions(std::make_shared<StalePermissions>(60'000));
  may_read_["revoked"] = may_read_["expired"] = {"/a/"};
  for (const char* user : {"alice", "revoked", "expired"})
    EXPECT_GT(ask(token(user), {"/a/1", ""}), 0);
  may_read_["revoked"].clear();
  may_read_.erase("expired");
  for (const char* user : {"revoked", "expired"})
    EXPECT_EQ(ask(token(user), {"/a/1", ""}, true), 0);

  member_.rig.network.partition("client", "m1:1");
  const auto read = [&](const char* user, const char* key, bool serializable = true) {
    Reader reader;
    begin(reader, token(user), {key, ""}, serializable);
    member_.rig.sim.advance(upstream::Questions::kTimeoutMs);
    return reader.told;
  };
  EXPECT_EQ(read("alice", "/a/2"), Reader::kStale);
  EXPECT_EQ(read("alice", "/a/2", /*serializable=*/false), 0);
  EXPECT_EQ(read("alice", "/b/1"), 0);
  for (const char* user : {"revoked", "expired", "root"}) EXPECT_EQ(read(user, "/a/1"), 0) << user;
  EXPECT_TRUE(authorizer_.allows_in_outage(token("alice"), mirror_, {"/a/2", ""}));
  member_.rig.sim.advance(60'000);
  EXPECT_FALSE(authorizer_.allows_in_outage(token("alice"), mirror_, {"/a/2", ""}));
  EXPECT_EQ(read("alice", "/a/2"), 0);
}

TEST_F(AuthorizerTest, WhoGivesUpIsNotTold) {
  Reader gone;
  Reader stays;
  begin(gone, token("root"), {"/a/1", ""});
  begin(stays, token("root"), {"/a/1", ""});
  authorizer_.cancel(gone);
  authorizer_.cancel(gone);
  member_.rig.sim.run_until_idle();
  EXPECT_EQ(gone.answers, 0);
  EXPECT_NE(stays.told, 0);
}

TEST_F(AuthorizerTest, ForgetsWhoHasNotBeenHereForLongest) {
  const auto name = [](size_t i) { return "token" + std::to_string(i); };
  for (size_t i = 0; i <= PermissionCache::kMaxClients; ++i) {
    may_read_[name(i)] = {""};
    EXPECT_NE(ask(token(name(i)), {"k", ""}), 0);
    EXPECT_TRUE(authorizer_.allows(token(name(0)), {"k", ""}));
  }
  EXPECT_TRUE(authorizer_.allows(token(name(0)), {"k", ""}));
  EXPECT_FALSE(authorizer_.allows(token(name(1)), {"k", ""}));
  EXPECT_TRUE(authorizer_.allows(token(name(2)), {"k", ""}));
}

TEST_F(AuthorizerTest, RangesOfOneClientAreBounded) {
  for (size_t i = 0; i < 3 * PermissionCache::kMaxRanges; ++i) {
    const std::string key = "k" + std::to_string(i) + "/";
    may_read_["alice"].push_back(key);
    EXPECT_NE(ask(token("alice"), {key + "1", ""}), 0);
    EXPECT_TRUE(authorizer_.allows(token("alice"), {key, ""}));
  }
  const std::string largest(PermissionCache::kMaxRangeBytes, 'k');
  const std::string larger = largest + "k";
  may_read_["alice"].push_back("kk");
  EXPECT_NE(ask(token("alice"), {largest, ""}), 0);
  EXPECT_TRUE(authorizer_.allows(token("alice"), {largest, ""}));
  EXPECT_NE(ask(token("alice"), {larger, ""}), 0);
  EXPECT_FALSE(authorizer_.allows(token("alice"), {larger, ""}));
}

}  // namespace
}  // namespace gatehouse::proxy::api
