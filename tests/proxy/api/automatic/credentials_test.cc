// Automatic mirrors with authentication: whose token feeds them, and who may read them.
#include <gtest/gtest.h>

#include <string>

#include "tests/proxy/api/automatic/fixtures.h"
#include "tests/proxy/api/watch_client.h"

namespace gatehouse::proxy::api::testing {
namespace {

TEST_F(Automatic, SoItDoesWithAPermissionForEachDirectory) {
  enable_authentication();
  for (int i = 0; i < 50; ++i) grants["app"].push_back("/app/" + std::to_string(i) + "/");
  expect_cheap_polling("app");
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
  rig.network.reset_all(kMember);
  rig.sim.advance(60'000);
  EXPECT_LE(used_ms["alice"], left_ms + mirror::Loans::kTermMs);
}

TEST_F(Automatic, ABrokenWatchResumesWithAnotherReadersToken) {
  enable_authentication();
  member.put("/app/k", "v");
  EXPECT_EQ(third_read("alice", "/app/k"), "cached v");
  grants.erase("alice");
  EXPECT_EQ(read("bob", "/app/k"), "cached v");
  rig.network.reset_all(kMember);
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
  rig.network.reset_all(kMember);
  rig.sim.advance(10'000);
  member.put("/app/k", "new");
  EXPECT_EQ(read("bob", "/app/k"), "new");
  EXPECT_EQ(read("bob", "/app/k"), "cached new");
}

TEST_F(Automatic, AMirrorThatStopsAsAuthenticationIsEnabledIsClosed) {
  member.put("/app/k", "v");
  EXPECT_EQ(third_read("", "/app/k"), "cached v");
  rig.network.reset_all(kMember);
  enable_authentication();
  rig.sim.advance(2000);
  EXPECT_EQ(read("", "/app/k"), "refused");
  EXPECT_EQ(third_read("alice", "/app/k"), "cached v");
}

TEST_F(AutomaticWithLittleMemory, WatchesOutliveTheirTokenAndTheMirrorOfTheirKey) {
  enable_authentication();
  member.put("/app/k", "v");
  WatchClient client(rig, *proxy, as("alice"));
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
  WatchClient client(rig, *proxy, as("alice"));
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
  WatchClient client(rig, *proxy, as("alice"));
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

TEST_F(BorrowingForWatches, ARevokedWatcherDoesNotResumeWithAnothersToken) {
  enable_authentication();
  member.put("/app/k", "v");
  EXPECT_EQ(third_read("bob", "/app/k"), "cached v");
  WatchClient client(rig, *proxy, as("alice"));
  client.create("/app/k");
  EXPECT_EQ(proxy->metrics.mirror_watchers.value(), 1);
  grants.erase("alice");
  rig.sim.advance(1000);
  read("bob", "/app/k");
  rig.network.reset_all(kMember);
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
  rig.network.reset_all(kMember);
  member.put("/app/k", "restored");
  rig.sim.advance(300);
  EXPECT_EQ(read("bob", "/app/k"), "restored");
}

TEST_F(HarmlessCache, TheLogDoesNotNameTheKeysThatClientsRead) {
  member.put("/secret", "v");
  attract("/secret");
  rig.network.reset_all(kMember);
  rig.sim.advance(proxy->mirrors.options().idle_ms + 2000);
  ASSERT_EQ(proxy->metrics.dropped.with({"idle"}).value(), 1U);
  for (const std::string& line : proxy->log.lines()) {
    EXPECT_TRUE(line.find("/secret") == std::string::npos ||
                line.find("debug") != std::string::npos)
        << line;
  }
}

TEST_F(HarmlessCache, AWatcherGetsProgressAfterItsMirrorIsDenied) {
  Recorder& continuing = watcher("/m/", "/m0");
  ASSERT_EQ(proxy->metrics.mirror_watchers.value(), 1);
  member.denies = true;
  rig.sim.advance(3000);
  const int64_t revision = member.put("/elsewhere", "v");
  continuing.call->send(etcd::encode_progress());
  rig.sim.advance(3000);
  ASSERT_EQ(continuing.messages.size(), 2U);
  EXPECT_EQ(etcd::header_revision(continuing.messages[1]), revision);
}

}  // namespace
}  // namespace gatehouse::proxy::api::testing
