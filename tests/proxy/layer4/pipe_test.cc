#include "proxy/layer4/pipe.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "tests/common/sim/executor.h"
#include "tests/common/sim/memory_network.h"
#include "tests/proxy/layer4/party_for_test.h"

namespace gatehouse::layer4 {
namespace {

class PipeTest : public ::testing::Test {
 protected:
  void join(uint64_t idle_ms = 0, const net::LinkOptions& link = {}) {
    net::StreamPair client = net::make_memory_pair(executor_, executor_, link, 1);
    net::StreamPair member = net::make_memory_pair(executor_, executor_, link, 2);
    client_ = std::make_unique<Party>(std::move(client.first));
    member_ = std::make_unique<Party>(std::move(member.second));
    pipe_ = std::make_unique<Pipe>(executor_, std::move(client.second), std::move(member.first),
                                   idle_ms, metrics_, [this](const Status& why) {
                                     EXPECT_FALSE(ended_.has_value());
                                     ended_ = why;
                                     executor_.destroy_later(std::move(pipe_));
                                   });
  }

  env::SimExecutor executor_;
  metrics::Registry registry_;
  Metrics metrics_{registry_};
  std::unique_ptr<Party> client_, member_;
  std::unique_ptr<Pipe> pipe_;
  std::optional<Status> ended_;
};

TEST_F(PipeTest, BytesGoBothWays) {
  join(0, {.delay_ms = 3, .jitter_ms = 5, .max_chunk_bytes = 7});
  client_->stream->write("a question of some length");
  member_->stream->write("an answer that does not wait for it");
  executor_.advance(1000);
  EXPECT_EQ(member_->heard, "a question of some length");
  EXPECT_EQ(client_->heard, "an answer that does not wait for it");
  EXPECT_EQ(metrics_.received.value(), 25U);
  EXPECT_EQ(metrics_.sent.value(), 35U);
  EXPECT_FALSE(ended_.has_value());
}

TEST_F(PipeTest, TheEndOfOneDirectionLeavesTheOther) {
  join();
  client_->stream->write("all of it");
  client_->stream->finish_writing();
  executor_.advance(10);
  EXPECT_EQ(member_->heard, "all of it");
  EXPECT_TRUE(member_->ended);
  EXPECT_FALSE(client_->ended);
  EXPECT_FALSE(ended_.has_value());
  member_->stream->write("the answer");
  member_->stream->finish_writing();
  executor_.advance(10);
  EXPECT_EQ(client_->heard, "the answer");
  EXPECT_TRUE(client_->ended);
  ASSERT_TRUE(ended_.has_value());
  EXPECT_TRUE(ended_->ok());
}

TEST_F(PipeTest, WhoTakesNothingHoldsTheOtherBack) {
  join(0, {.window_bytes = 64 * 1024});
  client_->stream->pause_reading();
  const std::string megabyte(1 << 20, 'x');
  for (int i = 0; i < 8; ++i) {
    member_->stream->write(megabyte);
    executor_.advance(10);
  }
  EXPECT_LE(metrics_.sent.value(), 2 * Pipe::kHighWater + (1U << 20)) << "the rest waits there";
  client_->stream->write("the other way is free");
  executor_.advance(10);
  EXPECT_EQ(member_->heard, "the other way is free");
  member_->stream->finish_writing();
  client_->stream->resume_reading();
  executor_.advance(1000);
  EXPECT_EQ(client_->heard.size(), 8U << 20);
  EXPECT_TRUE(client_->ended) << "after all that came before";
}

TEST_F(PipeTest, WhatBreaksOneBreaksBoth) {
  join(0, {.break_after_bytes = 100});
  client_->stream->write(std::string(200, 'x'));
  executor_.advance(1000);
  ASSERT_TRUE(ended_.has_value());
  EXPECT_FALSE(ended_->ok());
  EXPECT_TRUE(member_->broken || member_->ended);
}

TEST_F(PipeTest, SilenceEndsIt) {
  join(1000);
  for (int i = 0; i < 5; ++i) {
    executor_.advance(600);
    (i % 2 == 0 ? client_ : member_)->stream->write("still here");
  }
  executor_.advance(900);
  EXPECT_FALSE(ended_.has_value());
  executor_.advance(200);
  ASSERT_TRUE(ended_.has_value());
  EXPECT_EQ(ended_->code(), StatusCode::kDeadlineExceeded);
}

}  // namespace
}  // namespace gatehouse::layer4
