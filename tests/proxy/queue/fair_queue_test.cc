#include "proxy/queue/fair_queue.h"

#include <gtest/gtest.h>

#include <deque>
#include <string>

namespace gatehouse::queue {
namespace {

class FairQueueTest : public ::testing::Test {
 protected:
  struct Call : Ticket {
    std::string client;
  };
  static constexpr Demand kList = {Kind::kList, 1, kUnknownWeight};

  FairQueueTest() { queue_.set_round_trip(10'000); }

  Call& call(const std::string& client, Demand demand = kList, uint64_t deadline_us = UINT64_MAX) {
    Call& added = calls_.emplace_back();
    added.client = client;
    queue_.enter(added, demand, added.client, deadline_us, now_us_);
    return added;
  }
  // Takes the window's four places and the two spare ones.
  void fill() {
    for (int i = 0; i < 6; ++i) ASSERT_FALSE(call("heavy").waiting());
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

TEST_F(FairQueueTest, OtherKindsAndSpacesDoNotWait) {
  fill();
  EXPECT_TRUE(call("light").waiting());
  EXPECT_FALSE(call("heavy", {Kind::kList, 2, kUnknownWeight}).waiting());
  const Call& write = call("heavy", {Kind::kWrite, 1, 1});
  EXPECT_FALSE(write.waiting());
  EXPECT_FALSE(write.bulk());
}

TEST_F(FairQueueTest, ClientsTakeTurns) {
  fill();
  for (const char* client : {"a", "a", "a", "a", "b", "c", "b"}) call(client);
  ASSERT_EQ(queue_.backlogs(now_us_).size(), 3U);
  EXPECT_EQ(queue_.backlogs(now_us_)[0].calls, 4U);
  for (size_t i = 0; i < 4; ++i) end(i, Ending::kOther);
  EXPECT_EQ(released(), "abac");
}

TEST_F(FairQueueTest, ANewClientDoesNotWaitForAllThatHaveABacklog) {
  fill();
  for (int i = 0; i < 1000; ++i) call("heavy" + std::to_string(i % 100));
  const auto send_one = [this] {
    queue_.free_places();
    return static_cast<Call*>(queue_.next(now_us_))->client;
  };
  for (int i = 0; i < 200; ++i) send_one();
  call("light");
  EXPECT_TRUE(send_one() == "light" || send_one() == "light");
}

TEST_F(FairQueueTest, NoSpaceSharesTheGroupOfAFlood) {
  fill();
  call("heavy");
  for (size_t space = 2; space < 100; ++space) {
    EXPECT_FALSE(call(std::to_string(space), {Kind::kList, space, 1}).waiting()) << space;
  }
}

TEST_F(FairQueueTest, OneConnectionGetsTwoWindowsForItsLists) {
  size_t sent = 0;
  for (size_t i = 0; i < 64; ++i) {
    sent += call("heavy", {Kind::kList, i % 11, kUnknownWeight}).waiting() ? 0 : 1;
  }
  EXPECT_EQ(sent, 12U);
  EXPECT_FALSE(call("light", {Kind::kList, 5, kUnknownWeight}).waiting());
}

TEST_F(FairQueueTest, OneDirectoryLeavesGroupsToOthers) {
  for (size_t i = 0; i < 500; ++i) {
    call(std::to_string(i),
         {.kind = Kind::kList, .space = i, .weight = kUnknownWeight, .region = 0});
  }
  EXPECT_FALSE(call("light", {Kind::kList, 1000, kUnknownWeight}).waiting());
}

TEST_F(FairQueueTest, ALoneListIsNotBulkUntilOneWasLarge) {
  EXPECT_FALSE(call("a").bulk());
  EXPECT_TRUE(call("a").bulk());
  end(0, Ending::kAbandoned);
  end(1, Ending::kAnswered);
  EXPECT_TRUE(call("a").bulk());
}

TEST_F(FairQueueTest, SparePlacesAreForClientsWithoutWaitingCalls) {
  fill();
  call("heavy");
  end(4, Ending::kAnswered);
  EXPECT_TRUE(call("heavy").waiting());
  EXPECT_FALSE(call("light").waiting());
}

TEST_F(FairQueueTest, AnAbandonedCallKeepsItsPlaceUntilALaterOneIsAnswered) {
  fill();
  for (int i = 0; i < 5; ++i) call("heavy");
  end(0, Ending::kAbandoned);
  end(1, Ending::kAbandoned);
  EXPECT_EQ(released(), "");
  end(2, Ending::kAnswered);
  EXPECT_EQ(released(), "hhh");
}

TEST_F(FairQueueTest, ACallThatCannotMeetItsDeadlineIsNotSent) {
  fill();
  queue_.set_round_trip(20'000);
  const Call& late = call("late", kList, 510'000);
  call("patient");
  now_us_ = 500'000;
  end(0, Ending::kOther);
  EXPECT_EQ(released(), "p");
  EXPECT_TRUE(late.waiting());
}

TEST_F(FairQueueTest, TheNewestCallGoesFirstOnceOthersGiveUp) {
  fill();
  call("impatient", kList, 900'000);
  const Call& older = call("impatient", kList, 1'000'000);
  now_us_ = 800'000;
  const Call& newest = call("impatient", kList, 1'800'000);
  end(6, Ending::kOther);
  end(0, Ending::kOther);
  EXPECT_EQ(released(), "i");
  EXPECT_TRUE(older.waiting());
  EXPECT_FALSE(newest.waiting());
}

TEST_F(FairQueueTest, OnlyAFewCallsOfLightClientsExceedALimit) {
  constexpr size_t kLimit = 64;
  const Demand put = {Kind::kWrite, 1, 1};
  for (size_t i = 0; i < kLimit; ++i) call("heavy", put);
  EXPECT_FALSE(queue_.may_exceed(call("heavy", {Kind::kRead, 2, 1}), kLimit));
  for (const char* client : {"a", "b", "b", "c"}) {
    EXPECT_TRUE(queue_.may_exceed(call(client, put), kLimit));
  }
  EXPECT_FALSE(queue_.may_exceed(call("d", put), kLimit));
  EXPECT_TRUE(queue_.may_exceed(call("e", {Kind::kWrite, 2, 1}), kLimit));
  end(kLimit + 1, Ending::kAnswered);
  EXPECT_FALSE(queue_.may_exceed(call("e", put), 1));
  EXPECT_TRUE(queue_.may_exceed(call("f", put), 1));
  queue_.free_places();
  EXPECT_TRUE(queue_.may_exceed(calls_[0], 1));
}

TEST_F(FairQueueTest, SilentCallsLoseTheirPlacesButTransfersDoNot) {
  fill();
  for (int i = 0; i < 5; ++i) call("heavy");
  now_us_ = 900'000;
  FairQueue::on_progress(calls_[0], now_us_);
  EXPECT_EQ(released(), "");
  now_us_ = 1'100'000;
  EXPECT_EQ(released(), "hhh");
  end(0, Ending::kOther);
  EXPECT_EQ(released(), "h");
}

TEST_F(FairQueueTest, ListsKeepTheirPlacesWhileTheMembersAreStarved) {
  fill();
  for (int i = 0; i < 5; ++i) call("heavy");
  for (size_t i = 0; i < 6; ++i) end(i, Ending::kAbandoned);
  queue_.set_probe_delay(250'000);
  now_us_ = 1'900'000;
  EXPECT_EQ(released(), "");
  queue_.set_probe_delay(0);
  EXPECT_EQ(released(), "hhhh");
}

TEST_F(FairQueueTest, TheFirstBurstDependsOnTheCallsAndTheDistance) {
  const auto burst = [this](const Demand& demand) {
    size_t sent = 0;
    while (!call(std::to_string(demand.space), demand).waiting()) ++sent;
    return sent;
  };
  EXPECT_EQ(burst({Kind::kWrite, 1, 1}), 2048U + 2);
  EXPECT_EQ(burst({Kind::kWrite, 2, 16}), 16U + 2);
  EXPECT_EQ(burst({Kind::kLogin, 3, kUnknownWeight}), 1U);
  EXPECT_EQ(burst({Kind::kList, 4, kUnknownWeight}), 4U + 2);
  queue_.set_round_trip(1000);
  EXPECT_EQ(burst({Kind::kList, 5, kUnknownWeight}), 2U);
  EXPECT_EQ(burst({Kind::kWrite, 6, 16}), 8U + 2);
}

TEST_F(FairQueueTest, ASlowLoginKeepsItsPlace) {
  constexpr Demand kLogin = {Kind::kLogin, 0, kUnknownWeight};
  call("a", kLogin);
  now_us_ = 100'000;
  end(0, Ending::kAnswered);
  call("a", kLogin);
  EXPECT_TRUE(call("b", kLogin).waiting());
  now_us_ = 5'000'000;
  EXPECT_EQ(released(), "");
  end(1, Ending::kAnswered);
  EXPECT_EQ(released(), "b");
}

TEST_F(FairQueueTest, WritesWaitBehindOverdueOnesUnlessALaterOneIsAnswered) {
  constexpr Demand kPut = {Kind::kWrite, 1, 1};
  for (int i = 0; i < 20; ++i) call("heavy", kPut);
  now_us_ = 100'000;
  EXPECT_FALSE(call("heavy", kPut).waiting());
  now_us_ = 120'000;
  for (int spare = 0; spare < 2; ++spare) call("light", kPut);
  EXPECT_TRUE(call("heavy", kPut).waiting());
  end(0, Ending::kAnswered);
  EXPECT_EQ(released(), "");
  end(20, Ending::kAnswered);
  EXPECT_EQ(released(), "h");
}

TEST_F(FairQueueTest, SlowListsPauseWhileTheMembersAreStarved) {
  fill();
  call("heavy");
  queue_.set_probe_delay(250'000);
  now_us_ = 500'000;
  for (size_t i = 0; i < 6; ++i) end(i, Ending::kAnswered);
  EXPECT_EQ(released(), "");
  queue_.set_probe_delay(490'000);  // the link has become slow
  EXPECT_EQ(released(), "h");
}

TEST_F(FairQueueTest, ANewLeaderGetsAFullWindow) {
  fill();
  for (int i = 0; i < 5; ++i) call("heavy");
  queue_.free_places();
  EXPECT_EQ(released(), "hhhh");
}

}  // namespace
}  // namespace gatehouse::queue
