// Revisions that pass in parts, from a member and from a mirror, on one stream.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "tests/proxy/api/fake_member.h"
#include "tests/proxy/api/small_proxy.h"
#include "tests/proxy/api/watch_client.h"

namespace gatehouse::proxy::api {
namespace {

struct LargeWatch : ::testing::Test {
  LargeWatch() {
    member.add_to(rig.host(testing::kMember).server);
    proxy = std::make_unique<testing::SmallProxy>(rig, mirror::MirrorsOptions{.prefixes = {"/m"}});
    rig.sim.advance(100);
    client = std::make_unique<testing::WatchClient>(rig, *proxy);
    client->create("/forwarded", 300);
    client->create("/mirrored", 7);
  }

  void put(const std::string& key, size_t bytes) {
    member.put(key, std::string(bytes, 'v'));
    rig.sim.advance(100);
  }
  // The client takes the event of revision 2, and no more.
  void pause() {
    client->recorder.reading = false;
    put("/mirrored", 1);
  }
  void resume() {
    client->recorder.reading = true;
    client->recorder.call->want_message();
    rig.sim.advance(1000);
  }
  void disconnect() {
    rig.network.reset_all(testing::kMember);
    rig.sim.advance(1000);
  }

  static constexpr size_t kBytes = 3'000'000;
  testing::FakeMember member;
  rpc::testing::Rig rig;
  std::unique_ptr<testing::SmallProxy> proxy;
  std::unique_ptr<testing::WatchClient> client;
};

TEST_F(LargeWatch, AMembersResponseWaitsForAMirrors) {
  pause();
  put("/mirrored", kBytes);
  put("/forwarded", kBytes);
  disconnect();
  resume();
  EXPECT_EQ(client->told(), "7@2 7@3 300@4 ");
}

TEST_F(LargeWatch, AMirrorsResponsesWaitForAMembers) {
  pause();
  put("/forwarded", kBytes);
  put("/mirrored", kBytes);
  client->create("/m2", 8);
  resume();
  put("/m2", 1);
  EXPECT_EQ(client->told(), "7@2 300@3 7@4 8@5 ");
}

TEST_F(LargeWatch, AMirrorReloadsInsteadOfPublishingAFragment) {
  const int lists = member.reads;
  member.fragments = true;
  put("/mirrored", 1);
  member.fragments = false;
  EXPECT_EQ(client->told(), "");
  rig.sim.advance(60'000);
  EXPECT_GT(member.reads, lists);
  EXPECT_EQ(proxy->read("/mirrored").response.count(), 1);
}

TEST_F(LargeWatch, ResumesAfterACompleteResponse) {
  put("/forwarded", kBytes);
  disconnect();
  put("/forwarded", 1);
  EXPECT_EQ(client->told(), "300@2 300@3 ");
}

TEST_F(LargeWatch, AnInterruptedResponseEndsTheStreamWithUnavailable) {
  pause();
  put("/forwarded", kBytes);
  disconnect();
  resume();
  EXPECT_EQ(client->told(), "7@2 ");
  EXPECT_EQ(client->recorder.code(), StatusCode::kUnavailable);
}

}  // namespace
}  // namespace gatehouse::proxy::api
