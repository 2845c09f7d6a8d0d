#include "proxy/queue/fair_queue.h"

#include <gtest/gtest.h>

#include <deque>
#include <string>
#include <vector>

namespace gatehouse::queue {
namespace {

class FairQueueTest : public ::testing::Test {
 protected:
  struct Call : Ticket {
    std::string client;
  };
  static constexpr Demand kList = {Kind::kList, 1, kListWeight};
  static constexpr size_t kListsAtFirst = Limit::kCredit / kListWeight;

  Call& call(const std::string& client, Demand demand = kList, uint64_t deadline_us = UINT64_MAX) {
    Call& added = calls_.emplace_back();
    added.client = client;
    queue_.enter(added, demand, added.client, deadline_us, now_us_);
    return added;
  }
  void fill() {
    for (size_t i = 0; i < kListsAtFirst; ++i) ASSERT_FALSE(call("heavy").waiting());
    ASSERT_TRUE(call("heavy").waiting());
  }
  void end(size_t index, Ending ending) {
    FairQueue::end(calls_[index], ending, 1'000'000, now_us_);
  }
  // The first letters of the clients whose calls may be sent now.
  std::string released() {
    std::string clients;
    while (Ticket* const ticket = queue_.next(now_us_))
      clients += static_cast<Call*>(ticket)->client[0];
    return clients;
  }

  std::deque<Call> calls_;
  FairQueue queue_;
  uint64_t now_us_ = 1000;
};

TEST_F(FairQueueTest, TheFirstBurstIsTheCredit) {
  const auto burst = [this](const Demand& demand) {
    size_t sent = 0;
    while (!call("heavy", demand).waiting()) ++sent;
    return sent;
  };
  EXPECT_EQ(burst({Kind::kWrite, 1, 1}), 2048U);
  EXPECT_EQ(burst({Kind::kWrite, 1, 8}), 64U);
  EXPECT_EQ(burst({Kind::kRead, 1, 16}), 128U);
  EXPECT_EQ(burst({Kind::kLogin, 1, kLoginWeight}), 4U);
  EXPECT_EQ(burst(kList), 16U);
}

TEST_F(FairQueueTest, TurnsGoRoundTheDirectoriesAndThenTheConnections) {
  constexpr Demand kOther = {Kind::kList, 2, kListWeight};
  fill();
  for (const char* client : {"a", "a", "a", "b", "b", "b"}) call(client);
  for (int i = 0; i < 4; ++i) call("other", kOther);
  ASSERT_EQ(queue_.backlogs(now_us_).size(), 4U);
  EXPECT_EQ(queue_.backlogs(now_us_)[1].calls, 2U);
  EXPECT_TRUE(queue_.holds("other"));
  EXPECT_FALSE(queue_.holds("nobody"));
  for (size_t i = 0; i < 8; ++i) end(i, Ending::kOther);
  EXPECT_EQ(released(), "hoaoboab");
}

TEST_F(FairQueueTest, AConnectionIsReportedOnceForAllItsDirectories) {
  fill();
  now_us_ += 500;
  call("heavy", {Kind::kList, 2, kListWeight});
  const std::vector<Backlog> backlogs = queue_.backlogs(now_us_);
  ASSERT_EQ(backlogs.size(), 1U);
  EXPECT_EQ(backlogs[0].calls, 2U);
  EXPECT_EQ(backlogs[0].longest_wait_us, 500U);
}

TEST_F(FairQueueTest, AConnectionWithNothingInFlightExceedsTheLimitWithOneCallAtATime) {
  fill();
  const size_t first = calls_.size();
  EXPECT_TRUE(call("light").light());
  EXPECT_FALSE(calls_[first].waiting());
  EXPECT_TRUE(call("light").waiting());
  end(first, Ending::kAnswered);
  EXPECT_EQ(released(), "l");
}

TEST_F(FairQueueTest, OnlyAFewCallsAreLight) {
  const auto light_calls = [this](size_t directory) {
    size_t light = 0;
    for (int i = 0; i < 100; ++i) {
      light += call(std::to_string(calls_.size()), {Kind::kWrite, directory, 1}).light() ? 1 : 0;
    }
    return light;
  };
  EXPECT_EQ(light_calls(1), Lane::kMaxLightPerDirectory);
  EXPECT_EQ(light_calls(2), Lane::kMaxLight - Lane::kMaxLightPerDirectory);
  EXPECT_EQ(light_calls(3), 0U);
}

TEST_F(FairQueueTest, ManyWaitingConnectionsOfADirectoryAreNotLight) {
  for (int i = 0; i < 100; ++i) call("heavy" + std::to_string(i));
  end(0, Ending::kOther);
  EXPECT_TRUE(call("heavy0").waiting());
  EXPECT_FALSE(call("light", {Kind::kList, 2, kListWeight}).waiting());
}

TEST_F(FairQueueTest, ACallIsBulkIfItOrTheLastResponseToItsSenderIsLarge) {
  EXPECT_FALSE(call("a").bulk());
  end(0, Ending::kAnswered);
  EXPECT_TRUE(call("a").bulk());
  EXPECT_FALSE(call("b").bulk());
  EXPECT_FALSE(call("a", {Kind::kList, 2, kListWeight}).bulk());
  EXPECT_FALSE(call("a", {Kind::kWrite, 1, 1}).bulk());
  EXPECT_TRUE(call("a", {Kind::kWrite, 1, Limit::kCredit}).bulk());
}

TEST_F(FairQueueTest, AnAbandonedCallKeepsItsPlaceUntilALaterOneIsAnswered) {
  fill();
  for (int i = 0; i < 5; ++i) call("heavy");
  end(0, Ending::kAbandoned);
  end(1, Ending::kAbandoned);
  EXPECT_EQ(released(), "");
  now_us_ += 400'000;
  end(2, Ending::kAnswered);
  EXPECT_EQ(released(), "hhh");
}

TEST_F(FairQueueTest, TheNewestCallGoesFirstOnceOthersGiveUp) {
  for (size_t i = 0; i < kListsAtFirst; ++i) call("impatient");
  call("impatient", kList, 900'000);
  const Call& older = call("impatient", kList, 1'000'000);
  now_us_ = 800'000;
  const Call& newest = call("impatient", kList, 1'800'000);
  end(kListsAtFirst, Ending::kOther);
  end(0, Ending::kOther);
  EXPECT_EQ(released(), "i");
  EXPECT_TRUE(older.waiting());
  EXPECT_FALSE(newest.waiting());
}

TEST_F(FairQueueTest, SilentCallsLoseTheirPlacesButTransfersDoNot) {
  fill();
  for (int i = 0; i < 20; ++i) call("heavy");
  now_us_ = 900'000;
  FairQueue::on_progress(calls_[0], now_us_);
  EXPECT_EQ(released(), "");
  now_us_ = 1'100'000;
  EXPECT_EQ(released().size(), kListsAtFirst - 1);
  end(0, Ending::kOther);
  EXPECT_EQ(released(), "h");
}

TEST_F(FairQueueTest, ListsKeepTheirPlacesLongerWhileTheMembersAreStarved) {
  fill();
  for (int i = 0; i < 5; ++i) call("heavy");
  for (size_t i = 0; i < kListsAtFirst; ++i) end(i, Ending::kAbandoned);
  queue_.set_probe_delay(250'000);
  now_us_ = 7'900'000;
  EXPECT_EQ(released(), "");
  now_us_ = 8'100'000;
  EXPECT_EQ(released(), "hh");
}

TEST_F(FairQueueTest, ANewLeaderGetsTheWholeCredit) {
  fill();
  for (int i = 0; i < 20; ++i) call("heavy");
  queue_.free_places();
  EXPECT_EQ(released().size(), kListsAtFirst);
}

}  // namespace
}  // namespace gatehouse::queue
