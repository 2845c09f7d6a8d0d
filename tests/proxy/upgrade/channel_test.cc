#include "proxy/upgrade/channel.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <thread>

#include "proxy/upgrade/predecessor.h"

namespace gatehouse::upgrade {
namespace {

class ChannelTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends_), 0); }
  UniqueFd end(size_t i) const { return UniqueFd(ends_[i]); }

  int ends_[2] = {-1, -1};
};

TEST_F(ChannelTest, PassesStateLargerThanTheSocketBuffer) {
  Channel old(end(0));
  const std::string state(1'000'000, '\n');
  std::thread successor([&] {
    Predecessor predecessor(end(1));
    EXPECT_TRUE(*predecessor.take_over() == state);
    predecessor.report_serving();
  });
  EXPECT_EQ(old.wait().value_or(Message()).verb, kReady);
  old.send(kCommit, state);
  EXPECT_EQ(old.wait().value_or(Message()).verb, kServing);
  successor.join();
}

TEST_F(ChannelTest, WaitsOnlyForWhatTheOldProcessHas) {
  Channel old(end(0));
  old.send(kLacks, "a");
  old.send("verb-of-a-later-release");
  old.send(kStart);
  int polls = 0;
  const Status status = Predecessor(end(1)).catch_up([&] {
    return ++polls < 3 ? std::set<std::string>{"a", "b", "c"} : std::set<std::string>{"a"};
  });
  EXPECT_TRUE(status.ok());
  EXPECT_EQ(polls, 3);
  EXPECT_EQ(old.wait().value_or(Message()).text, "waiting for b, c");
  EXPECT_FALSE(old.wait());
}

TEST_F(ChannelTest, GivesUpWhenTheOldProcessIsGone) {
  Channel(end(0)).send(kStart);
  EXPECT_FALSE(Predecessor(end(1)).catch_up([] { return std::set<std::string>{"a"}; }).ok());
}

}  // namespace
}  // namespace gatehouse::upgrade
