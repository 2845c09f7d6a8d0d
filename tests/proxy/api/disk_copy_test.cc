// What a mirror leaves on disk, and what the next proxy makes of it.
#include "proxy/mirror/disk_copy.h"

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "common/loop/loop_threads.h"
#include "tests/common/sim/file_system.h"
#include "tests/proxy/api/fake_member.h"
#include "tests/proxy/api/small_proxy.h"

namespace gatehouse::proxy::api {
namespace {

using mirror::CopyDirectory;
using mirror::State;
using testing::FakeMember;
using testing::kMember;
using testing::SmallProxy;

const std::string kPath = mirror::copy_path("copies", "/conf/");

struct DiskCopy : ::testing::Test {
  DiskCopy() {
    member.add_to(rig.host(kMember).server);
    member.put("/conf/k", "v");
  }
  ~DiskCopy() override { stop(); }

  void start(uint64_t max_stale_ms = 0) {
    auto opened = CopyDirectory::open(disk, "copies", {"/conf/"}, threads[0],
                                      [this] { return clock_ms + int64_t(rig.sim.now_ms()); });
    ASSERT_TRUE(opened.ok()) << opened.status().to_string();
    copies = *std::move(opened);
    proxy = std::make_unique<SmallProxy>(
        rig, mirror::MirrorsOptions{.prefixes = {"/conf/"}, .max_stale_ms = max_stale_ms},
        copies.get());
  }
  void stop() {
    proxy.reset();
    copies.reset();
  }

  void member_goes() {
    rig.hosts.at(kMember)->stop_listening();
    rig.network.reset_all(kMember);
  }

  // The disk has a thread of its own, and so a time of its own.
  void until(const std::function<bool()>& condition, const char* what) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
    while (!condition()) {
      ASSERT_LT(std::chrono::steady_clock::now(), deadline) << what;
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
      rig.sim.advance(10);
    }
  }
  void until_state(State state) {
    until([&] { return the_mirror().state() == state; }, "the state");
  }
  mirror::Mirror& the_mirror() { return **proxy->mirrors.list()->begin(); }
  Result<mirror::Copy> on_disk() { return mirror::read_copy(disk, kPath, "/conf/"); }

  env::SimFileSystem disk;
  loop::LoopThreads threads{"disk", 1};
  FakeMember member;
  rpc::testing::Rig rig;
  int64_t clock_ms = 1'797'000'000'000;
  std::unique_ptr<CopyDirectory> copies;
  std::unique_ptr<SmallProxy> proxy;
};

TEST_F(DiskCopy, AnswersAfterARestartWhileNoMemberDoes) {
  start();
  rig.sim.advance(100);
  ASSERT_EQ(the_mirror().state(), State::kServing);
  stop();
  ASSERT_TRUE(on_disk().ok());

  member_goes();
  rig.sim.advance(5000);
  start();
  until_state(State::kFromDisk);
  const SmallProxy::Answer answer = proxy->read("/conf/k");
  ASSERT_TRUE(answer.status.ok()) << answer.status.to_string();
  EXPECT_EQ(answer.response.kvs(0).value(), "v");
  EXPECT_EQ(answer.response.header().revision(), member.revision);
  EXPECT_EQ(answer.response.header().cluster_id(), member.cluster_id);
  EXPECT_GE(proxy->from_mirrors.reader.age_ms(the_mirror()), 5000u);
  EXPECT_FALSE(proxy->read("/conf/k", "", /*serializable=*/false).status.ok());

  // A member answers: it, and then the mirror.
  member.put("/conf/k", "new");
  rig.hosts.at(kMember)->listen();
  for (int i = 0; i < 100 && the_mirror().state() != State::kServing; ++i) rig.sim.advance(100);
  EXPECT_EQ(proxy->read("/conf/k").response.kvs(0).value(), "new");
}

TEST_F(DiskCopy, IsNotServedForLongerThanAllowed) {
  start();
  rig.sim.advance(100);
  stop();
  member_goes();
  start(/*max_stale_ms=*/10'000);
  until_state(State::kFromDisk);
  EXPECT_TRUE(proxy->read("/conf/k").status.ok());
  stop();
  clock_ms += 20'000;  // the machine was off
  start(/*max_stale_ms=*/10'000);
  until_state(State::kFromDisk);
  EXPECT_FALSE(proxy->read("/conf/k").status.ok());
}

TEST_F(DiskCopy, IsOlderThanTheMachine) {
  start();
  rig.sim.advance(100);
  stop();
  member_goes();
  clock_ms += 86'400'000;
  start();
  until_state(State::kFromDisk);
  EXPECT_GE(proxy->from_mirrors.reader.age_ms(the_mirror()), 86'400'000u);
}

TEST_F(DiskCopy, IsNotUsedWhileAMemberAnswers) {
  start();
  rig.sim.advance(100);
  stop();
  member.put("/conf/k", "new");
  start();
  EXPECT_EQ(proxy->read("/conf/k").response.kvs(0).value(), "new");
  until([&] { return the_mirror().state() == State::kServing; }, "the list");
  EXPECT_EQ(proxy->log.count("reads from disk"), 0u);
}

TEST_F(DiskCopy, OfAnotherClusterIsDropped) {
  start();
  rig.sim.advance(100);
  stop();
  member_goes();
  start();
  until_state(State::kFromDisk);
  // One that is younger: its revisions are below those of the copy.
  member.cluster_id = 78;
  member.revision = 1;
  rig.hosts.at(kMember)->listen();
  for (int i = 0; i < 100 && the_mirror().state() != State::kServing; ++i) rig.sim.advance(100);
  EXPECT_EQ(proxy->log.count("belongs to another cluster"), 1u);
  EXPECT_EQ(proxy->read("/conf/k").response.header().cluster_id(), 78u);
}

TEST_F(DiskCopy, OfAnotherHistoryIsDropped) {
  member.cluster_history.id = 5;
  start();
  rig.sim.advance(100);
  stop();
  ASSERT_EQ(on_disk()->history_id, 5U);
  member_goes();
  start();
  until_state(State::kFromDisk);
  member.cluster_history.id = 6;
  member.authorize = [](const auto&, const auto&) { return unavailable("no list yet"); };
  rig.hosts.at(kMember)->listen();
  rig.sim.advance(10'000);
  EXPECT_EQ(proxy->log.count("belongs to another history"), 1U);
  EXPECT_FALSE(proxy->read("/conf/k").status.ok());
}

TEST_F(DiskCopy, GoesWhenTheClusterHasAuthentication) {
  start();
  rig.sim.advance(100);
  rig.sim.advance(mirror::DiskCopy::kLookMs);
  until([&] { return on_disk().ok(); }, "the file");
  member.denies = true;
  rig.sim.advance(2 * mirror::Feed::kCheckMs + mirror::DiskCopy::kLookMs);
  until([&] { return on_disk().status().code() == StatusCode::kNotFound; }, "its end");
  stop();
  EXPECT_EQ(on_disk().status().code(), StatusCode::kNotFound);
}

TEST_F(DiskCopy, WhatCannotBeReadIsToldAndNotUsed) {
  start();
  rig.sim.advance(100);
  stop();
  std::string bytes = disk.contents(kPath).value();
  bytes[60] ^= 1;
  ASSERT_TRUE(disk.replace_contents(kPath, bytes).ok());
  start();
  until([&] { return proxy->log.count(kPath + " at offset 40: the checksum does not match") == 1; },
        "the warning");
  rig.sim.advance(100);
  EXPECT_EQ(the_mirror().state(), State::kServing);
  stop();
  EXPECT_TRUE(on_disk().ok());  // written anew

  clock_ms -= 3'600'000;
  start();
  until([&] { return proxy->log.count("from the future") == 1; }, "the warning");
}

TEST_F(DiskCopy, IsWrittenWhenSomethingHasChangedAndStampedWhenNot) {
  start();
  rig.sim.advance(100);
  rig.sim.advance(mirror::DiskCopy::kLookMs);
  until([&] { return on_disk().ok(); }, "the file");
  const int64_t first = on_disk()->time_ms;
  disk.record();
  rig.sim.advance(mirror::DiskCopy::kWriteMs + 2 * mirror::DiskCopy::kLookMs);
  until([&] { return on_disk()->time_ms > first; }, "the stamp");
  EXPECT_EQ(disk.take_record(), "write " + kPath + " 20+20\nsync " + kPath + "\n");
  const int64_t revision = member.put("/conf/k", "new");
  rig.sim.advance(mirror::DiskCopy::kWriteMs + 2 * mirror::DiskCopy::kLookMs);
  until([&] { return on_disk()->revision == revision; }, "the new one");
  EXPECT_EQ(on_disk()->tree.find("/conf/k")->value(), "new");
}

TEST_F(DiskCopy, OneProcessUsesTheDirectoryAndKeepsOnlyWhatItMirrors) {
  start();
  const auto second = CopyDirectory::open(disk, "copies", {"/conf/"}, threads[0]);
  EXPECT_EQ(second.status().code(), StatusCode::kFailedPrecondition);
  rig.sim.advance(100);
  stop();
  ASSERT_TRUE(on_disk().ok());
  ASSERT_TRUE(disk.replace_contents("copies/notes", "of somebody").ok());
  ASSERT_TRUE(CopyDirectory::open(disk, "copies", {"/other/"}, threads[0]).ok());
  EXPECT_EQ(on_disk().status().code(), StatusCode::kNotFound);
  EXPECT_TRUE(disk.contents("copies/notes").ok());
}

}  // namespace
}  // namespace gatehouse::proxy::api
