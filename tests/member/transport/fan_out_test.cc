#include "member/transport/fan_out.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/member/transport/rig.h"

namespace gatehouse::transport {
namespace {

class FanOutTest : public ::testing::Test {
 protected:
  using Answers = std::vector<FanOut::Answer>;

  FanOut::Done record() {
    return [this](Answers answers) { rounds.push_back(std::move(answers)); };
  }

  testing::Net net;
  testing::Member member{net, 1};
  const FanOut::Target peer{{testing::url_of(1)}, {testing::kCluster, 1}};
  std::unique_ptr<net::Dialer> dialer = net.network.dialer("asker", net.sim);
  ConnectionPool pool{net.sim, *dialer};
  std::optional<FanOut> fan_out{std::in_place, net.sim, pool};
  std::vector<Answers> rounds;
};

TEST_F(FanOutTest, RoundsOverlapAndKeepTheOrderOfTheirTargets) {
  std::unique_ptr<env::ByteStream> silent;
  net.network.listen("http://silent:1", net.sim,
                     [&](std::unique_ptr<env::ByteStream> stream) { silent = std::move(stream); });
  const FanOut::Target slow{.urls = {"http://silent:1"}};
  const FanOut::Target replaced{peer.urls, {testing::kCluster, 2}};
  fan_out->ask({slow, peer, replaced}, {.path = "/version"}, {.timeout_ms = 500}, record());
  fan_out->ask({peer}, {.path = "/downgrade/enabled"}, {}, record());
  net.sim.advance(400);
  ASSERT_EQ(rounds.size(), 1U);
  EXPECT_EQ(rounds[0].at(0).fetched->body, "false");
  net.sim.advance(200);
  ASSERT_EQ(rounds.size(), 2U);
  ASSERT_EQ(rounds[1].size(), 3U);
  EXPECT_EQ(rounds[1][0].target.urls, slow.urls);
  EXPECT_FALSE(rounds[1][0].fetched.ok());
  EXPECT_TRUE(rounds[1][1].fetched.ok());
  EXPECT_THAT(rounds[1][2].fetched.status().message(), ::testing::HasSubstr("412"));
}

TEST_F(FanOutTest, AnEmptyRoundEndsInALaterTurn) {
  fan_out->ask({}, {.path = "/version"}, {}, record());
  EXPECT_TRUE(rounds.empty());
  net.sim.advance(1);
  ASSERT_EQ(rounds.size(), 1U);
  EXPECT_TRUE(rounds[0].empty());
}

TEST_F(FanOutTest, FallsBackOnceAndOnlyForPeersThatAnswered) {
  int calls = 0;
  fan_out->ask({peer, FanOut::Target()}, {.path = "/nothing", .answers = {404}}, {}, record(),
               [&](const FanOut::Target& target, const Fetched&) {
                 ++calls;
                 return FanOut::Request{target.urls, {.path = "/downgrade/enabled"}, {}};
               });
  net.sim.advance(100);
  EXPECT_EQ(calls, 1);
  ASSERT_EQ(rounds.size(), 1U);
  EXPECT_EQ(rounds[0].at(0).fetched->status, 404);
  EXPECT_EQ(rounds[0].at(0).fallback.value()->body, "false");
  EXPECT_FALSE(rounds[0].at(1).fallback.has_value());
}

TEST_F(FanOutTest, DestructionInACallbackCancelsTheOtherRounds) {
  net.network.set_link({.delay_ms = 5});
  fan_out->ask({peer}, {.path = "/version"}, {}, record());
  fan_out->ask({}, {}, {}, [this](const Answers&) {
    fan_out->ask({}, {}, {}, record());
    fan_out.reset();
  });
  net.sim.advance(10'000);
  EXPECT_FALSE(fan_out.has_value());
  EXPECT_TRUE(rounds.empty());
}

}  // namespace
}  // namespace gatehouse::transport
