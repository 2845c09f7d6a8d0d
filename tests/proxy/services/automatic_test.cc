// Automatic mirrors at low rates and with authentication: what they serve, and what they cost.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/prefix.h"
#include "etcd/errors.h"
#include "tests/proxy/services/fake_member.h"
#include "tests/proxy/services/small_proxy.h"
#include "tests/proxy/services/watch_client.h"

namespace gatehouse::services {
namespace {

struct Automatic : ::testing::Test {
  explicit Automatic(const mirror::MirrorsOptions& options = {.automatic = true}) {
    member.add_to(rig.host(testing::kMember).server);
    proxy = std::make_unique<testing::SmallProxy>(rig, options);
    rig.sim.advance(10);
  }

  void enable_authentication() {
    member.authorize = [this](const rpc::Metadata& metadata, const mirror::KeyRange& range) {
      const std::string token(rpc::find(metadata, "token").value_or(""));
      if (token.empty()) return etcd::errors::kUserEmpty.status();
      used_ms[token] = rig.sim.now_ms();
      if (!grants.contains(token)) return etcd::errors::kInvalidToken.status();
      for (const std::string& prefix : grants[token]) {
        if (mirror::KeyRange{prefix, prefix_end(prefix)}.covers(range)) return Status();
      }
      return etcd::errors::kPermissionDenied.status();
    };
  }

  static rpc::CallOptions as(const std::string& token) {
    return token.empty() ? rpc::CallOptions() : rpc::CallOptions{.metadata = {{"token", token}}};
  }
  // The first value, with "cached " in front if a mirror served it; or "refused".
  std::string read(const std::string& token, const std::string& key, const std::string& end = "") {
    const auto hits = proxy->metrics.cache_hits.value();
    const auto answer = proxy->read(key, end, /*serializable=*/true, as(token));
    rig.sim.advance(5);
    if (!answer.status.ok()) return "refused";
    return (proxy->metrics.cache_hits.value() > hits ? "cached " : "") +
           answer.response.kvs(0).value();
  }
  std::string third_read(const std::string& token, const std::string& key,
                         const std::string& end = "") {
    read(token, key, end);
    read(token, key, end);
    return read(token, key, end);
  }
  uint64_t forwarded(mirror::Forwarded reason) const {
    return proxy->metrics.forwarded[static_cast<size_t>(reason)].value();
  }

  // 200 keys in 50 directories, each read every five seconds, beside writes to other keys.
  void expect_cheap_polling(const std::string& token) {
    const auto key = [](int i) {
      return "/app/" + std::to_string(i % 50) + "/" + std::to_string(i);
    };
    const auto requests = [this] {
      return member.reads + member.revisions_asked + member.progress_requests + member.transactions;
    };
    for (int i = 0; i < 200; ++i) member.put(key(i), "v");
    int before = 0;
    for (int round = 0; round < 5; ++round) {
      before = requests();
      for (int i = 0; i < 200; ++i) {
        const std::string value = read(token, key(i));
        ASSERT_TRUE(round < 2 || value == "cached v") << round << " " << key(i);
        if (i % 20 == 0) member.put("/elsewhere", "v");
        rig.sim.advance(20);
      }
    }
    // Per second: the revision, progress, and the token's permissions.
    EXPECT_LE(requests() - before, 6 * (token.empty() ? 2 : 4));
    EXPECT_EQ(member.watchers(), 200U);
  }

  std::map<std::string, std::vector<std::string>> grants{
      {"alice", {"/app/"}}, {"bob", {"/app/"}}, {"narrow", {"/app/1", "/app/2", "/app/3"}}};
  std::map<std::string, uint64_t> used_ms;
  testing::FakeMember member;
  rpc::testing::Rig rig;
  std::unique_ptr<testing::SmallProxy> proxy;
};

struct BorrowingForWatches : Automatic {
  BorrowingForWatches() : Automatic({.automatic = true, .borrow_for_watches = true}) {}
};

struct AutomaticWithLittleMemory : Automatic {
  AutomaticWithLittleMemory() : Automatic({.max_bytes = 1 << 20, .automatic = true}) {}
};

TEST_F(Automatic, AKeyReadOnceAMinuteIsServedAlsoInAnOutage) {
  member.put("/k", "v");
  for (const char* expected : {"v", "v", "cached v"}) {
    EXPECT_EQ(read("", "/k"), expected);
    rig.sim.advance(60'000);
  }
  EXPECT_EQ(forwarded(mirror::Forwarded::kUnmirrored), 2U);
  rig.network.partition("client", testing::kMember);
  rig.sim.advance(30'000);
  EXPECT_EQ(read("", "/k"), "cached v");
}

TEST_F(Automatic, PollingCostsAFewRequestsPerSecond) { expect_cheap_polling(""); }

TEST_F(Automatic, SoItDoesWithAPermissionForEachDirectory) {
  enable_authentication();
  for (int i = 0; i < 50; ++i) grants["app"].push_back("/app/" + std::to_string(i) + "/");
  expect_cheap_polling("app");
}

TEST_F(Automatic, AFewKeysDoNotLoadALargeDirectory) {
  for (int i = 0; i < 3000; ++i)
    member.put("/app/" + std::to_string(i), i < 9 ? "v" : std::string(1000, 'v'));
  for (int i = 0; i < 9; ++i) EXPECT_EQ(third_read("", "/app/" + std::to_string(i)), "cached v");
  EXPECT_LT(member.pairs_sent, 600);
  EXPECT_EQ(third_read("", "/app/", "/app0"), "cached v");
}

TEST_F(Automatic, OneWatcherDoesNotKeepAHotDirectory) {
  member.put("/app/k", "v");
  EXPECT_EQ(third_read("", "/app/", "/app0"), "cached v");
  testing::WatchClient client(rig, *proxy);
  client.create("/app/k");
  for (int i = 0; i < 500; ++i) member.put("/app/x", "a burst");
  rig.sim.advance(30'000);
  EXPECT_EQ(read("", "/app/", "/app0"), "cached v");
  for (int i = 0; i < 400; ++i) {
    member.put("/app/x", std::string(200, 'v'));
    rig.sim.advance(200);
  }
  EXPECT_EQ(third_read("", "/app/", "/app0"), "v");
  EXPECT_EQ(forwarded(mirror::Forwarded::kHot), 3U);
  const int64_t revision = member.put("/app/k", "new");
  rig.sim.advance(10);
  EXPECT_EQ(client.told(), "0@" + std::to_string(revision) + " ");
}

TEST_F(Automatic, RefusedRequestsMakeNoMirror) {
  enable_authentication();
  for (int i = 0; i < 100; ++i) {
    for (const char* token : {"", "forged", "alice"}) EXPECT_EQ(read(token, "/secret"), "refused");
  }
  rig.sim.advance(2000);
  EXPECT_EQ(proxy->metrics.made.with({"reads"}).value(), 0U);
}

TEST_F(Automatic, ANarrowPermissionGetsItsKeysAndHindersNobody) {
  enable_authentication();
  for (const char* key : {"/app/1", "/app/2", "/app/3", "/app/4"}) member.put(key, "v");
  for (const char* key : {"/app/1", "/app/2", "/app/3"})
    EXPECT_EQ(third_read("narrow", key), "cached v");
  EXPECT_EQ(third_read("alice", "/app/", "/app0"), "cached v");
  rig.sim.advance(2000);
  EXPECT_EQ(read("narrow", "/app/1"), "cached v");
  grants["once"] = {"/app/1"};
  const int checks = member.transactions;
  EXPECT_EQ(read("once", "/app/1"), "cached v");
  EXPECT_EQ(member.transactions, checks + 1);
  for (const char* token : {"narrow", "", "forged"}) EXPECT_EQ(read(token, "/app/4"), "refused");
}

TEST_F(Automatic, ATokenIsNotUsedAfterItsClientHasLeft) {
  enable_authentication();
  member.put("/app/k", "v");
  EXPECT_EQ(third_read("alice", "/app/k"), "cached v");
  const uint64_t left_ms = rig.sim.now_ms();
  rig.sim.advance(60'000);
  member.put("/app/k", "new");
  rig.sim.advance(10);
  EXPECT_EQ(read("bob", "/app/k"), "cached new");
  rig.network.reset_all(testing::kMember);
  rig.sim.advance(60'000);
  EXPECT_LE(used_ms["alice"], left_ms + mirror::Loans::kTermMs);
}

TEST_F(Automatic, ABrokenWatchResumesWithAnotherReadersToken) {
  enable_authentication();
  member.put("/app/k", "v");
  EXPECT_EQ(third_read("alice", "/app/k"), "cached v");
  grants.erase("alice");
  EXPECT_EQ(read("bob", "/app/k"), "cached v");
  rig.network.reset_all(testing::kMember);
  for (int i = 0; i < 8; ++i) {
    rig.sim.advance(500);
    EXPECT_NE(read("bob", "/app/k"), "refused");
  }
  member.put("/app/k", "new");
  rig.sim.advance(10);
  EXPECT_EQ(read("bob", "/app/k"), "cached new");
  EXPECT_EQ(proxy->metrics.made.with({"reads"}).value(), 1U);
}

TEST_F(Automatic, AMirrorWithoutALenderServesNothingOld) {
  enable_authentication();
  member.put("/app/k", "v");
  EXPECT_EQ(third_read("alice", "/app/k"), "cached v");
  rig.sim.advance(10'000);
  rig.network.reset_all(testing::kMember);
  rig.sim.advance(10'000);
  member.put("/app/k", "new");
  EXPECT_EQ(read("bob", "/app/k"), "new");
  EXPECT_EQ(read("bob", "/app/k"), "cached new");
}

TEST_F(Automatic, AMirrorThatStopsAsAuthenticationIsEnabledIsClosed) {
  member.put("/app/k", "v");
  EXPECT_EQ(third_read("", "/app/k"), "cached v");
  rig.network.reset_all(testing::kMember);
  enable_authentication();
  rig.sim.advance(2000);
  EXPECT_EQ(read("", "/app/k"), "refused");
  EXPECT_EQ(third_read("alice", "/app/k"), "cached v");
}

TEST_F(AutomaticWithLittleMemory, WatchesOutliveTheirTokenAndTheMirrorOfTheirKey) {
  enable_authentication();
  member.put("/app/k", "v");
  testing::WatchClient client(rig, *proxy, as("alice"));
  client.create("/app/k");
  EXPECT_EQ(third_read("bob", "/app/k"), "cached v");
  client.create("/app/k");
  rig.sim.advance(10'000);
  grants.erase("alice");
  const std::string revision = std::to_string(member.put("/app/k", std::string(400'000, 'v')));
  rig.sim.advance(3000);
  EXPECT_EQ(proxy->metrics.dropped.with({"large"}).value(), 1U);
  const std::string next = std::to_string(member.put("/app/k", "v"));
  rig.sim.advance(10);
  EXPECT_EQ(client.told(), "0@" + revision + " 1@" + revision + " 0@" + next + " 1@" + next + " ");
}

TEST_F(Automatic, WatchersOfADeniedKeyCauseOneAttemptAndHinderNoReader) {
  enable_authentication();
  member.put("/app/k", "v");
  testing::WatchClient client(rig, *proxy, as("alice"));
  for (int i = 0; i < 10; ++i) {
    client.create("/app/k");
    rig.sim.advance(1500);
  }
  EXPECT_EQ(proxy->metrics.made.with({"watchers"}).value(), 1U);
  EXPECT_EQ(member.watchers(), 10U);
  EXPECT_EQ(third_read("bob", "/app/k"), "cached v");
}

TEST_F(BorrowingForWatches, WritesToANeighborDoNotEndWatchesWhoseTokenHasExpired) {
  enable_authentication();
  member.put("/app/other", "v");
  EXPECT_EQ(third_read("bob", "/app/", "/app0"), "cached v");
  testing::WatchClient client(rig, *proxy, as("alice"));
  for (const char* key : {"/app/0", "/app/1", "/app/2", "/app/3", "/app/3", "/app/3"})
    client.create(key);
  rig.sim.advance(5000);
  EXPECT_EQ(proxy->metrics.mirror_watchers.value(), 3);
  grants.erase("alice");
  for (int i = 0; i < 600; ++i) {
    member.put("/app/other", std::string(200, 'v'));
    rig.sim.advance(25);
  }
  EXPECT_EQ(proxy->metrics.dropped.with({"hot"}).value(), 1U);
  EXPECT_EQ(proxy->metrics.mirror_watchers.value(), 3);
  const int64_t revision = member.put("/app/0", "v");
  rig.sim.advance(10);
  EXPECT_EQ(client.told(), "0@" + std::to_string(revision) + " ");
}

TEST_F(BorrowingForWatches, FilteredWatchersStayAtTheMember) {
  enable_authentication();
  member.put("/app/k", "v");
  testing::WatchClient client(rig, *proxy, as("alice"));
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("/app/k");
  request.mutable_create_request()->add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
  for (int i = 0; i < 3; ++i) client.send(request);
  rig.sim.advance(3000);
  EXPECT_EQ(proxy->metrics.made.with({"watchers"}).value(), 0U);
  EXPECT_EQ(third_read("bob", "/app/k"), "cached v");
  rig.sim.advance(3000);
  EXPECT_EQ(proxy->metrics.mirror_watchers.value(), 0);
}

TEST_F(BorrowingForWatches, ALostQuorumEndsOnlyTheWatchesThatRequireALeader) {
  enable_authentication();
  member.put("/app/k", "v");
  testing::WatchClient lenient(rig, *proxy, as("alice"));
  testing::WatchClient strict(rig, *proxy, {.metadata = {{"token", "bob"}, {"hasleader", "true"}}});
  for (testing::WatchClient* client : {&lenient, &strict}) client->create("/app/k");
  rig.sim.advance(10'000);
  ASSERT_EQ(proxy->metrics.mirror_watchers.value(), 2);
  grants.clear();
  member.lose_leader();
  rig.sim.advance(7000);
  EXPECT_EQ(strict.recorder.status(), "Unavailable: etcdserver: no leader");
  const int64_t revision = member.put("/app/k", "new");
  rig.sim.advance(10);
  EXPECT_EQ(lenient.told(), "0@" + std::to_string(revision) + " ");
}

TEST_F(BorrowingForWatches, ARevokedWatcherDoesNotResumeWithAnothersToken) {
  enable_authentication();
  member.put("/app/k", "v");
  EXPECT_EQ(third_read("bob", "/app/k"), "cached v");
  testing::WatchClient client(rig, *proxy, as("alice"));
  client.create("/app/k");
  EXPECT_EQ(proxy->metrics.mirror_watchers.value(), 1);
  grants.erase("alice");
  rig.sim.advance(1000);
  read("bob", "/app/k");
  rig.network.reset_all(testing::kMember);
  for (int i = 0; i < 8; ++i) {
    rig.sim.advance(500);
    EXPECT_NE(read("bob", "/app/k"), "refused");
  }
  member.put("/app/k", "new");
  rig.sim.advance(10);
  EXPECT_EQ(client.told(), "");
  EXPECT_EQ(client.recorder.code(), StatusCode::kUnavailable);
}

TEST_F(Automatic, ReadsAreForwardedWhileTheLendersTokenDelaysVerification) {
  enable_authentication();
  member.put("/app/k", "v");
  EXPECT_EQ(third_read("alice", "/app/k"), "cached v");
  // A restored etcd does not answer for a token from its lost future.
  member.authorize = [check = member.authorize](const rpc::Metadata& metadata,
                                                const mirror::KeyRange& range) {
    return rpc::find(metadata, "token") == "alice" ? unavailable("no answer")
                                                   : check(metadata, range);
  };
  rig.network.reset_all(testing::kMember);
  member.put("/app/k", "restored");
  rig.sim.advance(300);
  EXPECT_EQ(read("bob", "/app/k"), "restored");
}

TEST_F(BorrowingForWatches, WatchersAreCoalescedAgainAfterTheWatchBreaks) {
  enable_authentication();
  std::vector<std::unique_ptr<testing::WatchClient>> clients;
  for (const char* token : {"alice", "bob", "bob", "alice"}) {
    clients.push_back(std::make_unique<testing::WatchClient>(rig, *proxy, as(token)));
    clients.back()->create("/app/k");
  }
  std::string expected;
  for (int i = 0; i < 3; ++i) {
    rig.sim.advance(400'000);
    EXPECT_EQ(member.watchers(), 1U) << i;
    for (const auto& client : clients) EXPECT_EQ(client->told(), expected);
    rig.network.reset_all(testing::kMember);
    expected += "0@" + std::to_string(member.put("/app/k", "v")) + " ";
  }
}

}  // namespace
}  // namespace gatehouse::services
