// The memory budget, and large messages on their way in.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/rpc/framing.h"
#include "common/rpc/memory_budget.h"
#include "common/rpc/parts.h"
#include "tests/common/sim/executor.h"

namespace gatehouse::rpc {
namespace {

class Budget : public ::testing::Test {
 protected:
  // A name is a client, its connection and a number, such as "ax1".
  Status reserve(const std::string& name, size_t bytes) {
    auto reservation = budget_.reserve({name.substr(0, 1), name.substr(0, 2)}, bytes, executor_,
                                       [this, name] { granted_.push_back(name); });
    if (!reservation.ok()) return reservation.status();
    held_[name] = *std::move(reservation);
    return Status();
  }
  const std::vector<std::string>& granted() {
    executor_.run_until_idle();
    return granted_;
  }

  env::SimExecutor executor_;
  MemoryBudget budget_{100};
  std::map<std::string, std::shared_ptr<MemoryBudget::Reservation>> held_;
  std::vector<std::string> granted_;
};

TEST_F(Budget, ClientsAndTheirConnectionsTakeTurns) {
  for (const char* name : {"zz0", "ax1", "ax2", "ax3", "ay1", "bx1", "bx2"}) {
    ASSERT_TRUE(reserve(name, 60).ok());
  }
  while (held_.erase(granted().back()) == 1) EXPECT_LE(budget_.used_bytes(), 60U);
  EXPECT_EQ(granted(), (std::vector<std::string>{"zz0", "ax1", "bx1", "ay1", "bx2", "ax2", "ax3"}));
  EXPECT_EQ(budget_.used_bytes(), 0U);
}

TEST_F(Budget, AnOversizedRequestRunsAloneAndIsNotOvertaken) {
  ASSERT_TRUE(reserve("a", 10).ok() && reserve("b", 500).ok() && reserve("c", 10).ok());
  EXPECT_EQ(granted().back(), "a");
  held_.erase("a");
  EXPECT_EQ(granted().back(), "b");
  held_.erase("b");
  EXPECT_EQ(granted().back(), "c");
}

TEST_F(Budget, CancelingAfterTheGrantSuppressesTheCallback) {
  ASSERT_TRUE(reserve("a", 100).ok() && reserve("b", 100).ok());
  held_.erase("a");
  EXPECT_EQ(granted(), std::vector<std::string>{"b"});
}

TEST_F(Budget, OneClientCannotFillTheQueue) {
  ASSERT_TRUE(reserve("z", 50).ok());
  for (const std::string client : {"a", "b"}) {
    for (size_t i = 0; i < MemoryBudget::kMaxWaitingPerClient; ++i) {
      ASSERT_TRUE(reserve(client + std::to_string(i), 100).ok());
    }
    EXPECT_EQ(reserve(client, 1).code(), StatusCode::kResourceExhausted);
  }
  EXPECT_EQ(reserve("e", 1).code(), StatusCode::kResourceExhausted);
}

TEST(MessageDecoders, ShareWhatLargeMessagesHaveInCommon) {
  std::string events;
  while (events.size() < 4 * kMaxWholeMessageBytes) events += std::to_string(events.size());
  const size_t before = client_memory::held_bytes();
  std::vector<MessageDecoder> decoders;
  MessageDecoder::Message message;
  for (size_t i = 0; i < 10; ++i) {
    std::string wire;
    append_message(wire, std::string(i, 'h') + events + "!");
    wire.pop_back();
    decoders.emplace_back(SIZE_MAX).share_blocks();
    const size_t chunk = 7 + 9'000 * i;
    for (size_t at = 0; at < wire.size(); at += chunk) {
      std::string_view in = std::string_view(wire).substr(at, chunk);
      ASSERT_EQ(decoders.back().next(in, message), MessageDecoder::Next::kNeedBytes);
    }
  }
  EXPECT_GE(client_memory::held_bytes() - before, events.size());
  EXPECT_LT(client_memory::held_bytes() - before, 2 * events.size());
  for (size_t i = 0; i < decoders.size(); ++i) {
    std::string_view last = "!";
    ASSERT_EQ(decoders[i].next(last, message), MessageDecoder::Next::kMessage);
    EXPECT_TRUE(message.bytes == std::string(i, 'h') + events + "!");
  }
  EXPECT_EQ(client_memory::held_bytes(), before);
}

TEST(MessageParts, AddUpToTheMessageInAnyChunking) {
  std::string large;
  while (large.size() <= kMaxWholeMessageBytes) large += std::to_string(large.size());
  std::string wire;
  append_message(wire, large);
  append_message(wire, "small");
  for (const size_t chunk : {size_t{3}, size_t{20'000}, wire.size()}) {
    MessageDecoder decoder(SIZE_MAX);
    decoder.allow_parts();
    std::string parts;
    std::string whole;
    for (size_t at = 0; at < wire.size(); at += chunk) {
      for (std::string_view in = std::string_view(wire).substr(at, chunk); !in.empty();) {
        MessageDecoder::Message message;
        const MessageDecoder::Next next = decoder.next(in, message);
        if (next == MessageDecoder::Next::kMessage) whole += message.bytes;
        if (next != MessageDecoder::Next::kPart) continue;
        ASSERT_GE(parts.append(message.bytes).size(), kMinFirstPartBytes);
        ASSERT_EQ(parts.size() + message.remaining, large.size());
      }
    }
    EXPECT_TRUE(parts == large);
    EXPECT_EQ(whole, "small");
  }
}

}  // namespace
}  // namespace gatehouse::rpc
