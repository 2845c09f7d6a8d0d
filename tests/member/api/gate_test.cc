// Calls that ask for a leader while there is none: which wait, how long, and what they are told.
#include "member/api/gate.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "tests/common/rpc/fake_stream.h"
#include "tests/common/sim/executor.h"

namespace gatehouse::api {
namespace {

constexpr uint64_t kElectionMs = 1000;
constexpr const char* kUnary = "/test.Echo/Unary";
constexpr const char* kStream = "/test.Echo/Stream";
constexpr const char* kNoLeader = "etcdserver: no leader";

class Echo final : public rpc::ServerHandler {
 public:
  explicit Echo(rpc::ServerCall& call) : call_(call) {}
  void on_message(std::string_view message) override {
    call_.send(message);
    call_.want_message();
  }
  void on_half_close() override { call_.finish(Status()); }
  void on_cancel(const Status& /*why*/) override {}

 private:
  rpc::ServerCall& call_;
};

struct GatedCall {
  rpc::testing::FakeServerStream stream;
  std::unique_ptr<http::StreamHandler> handler;
};

struct GateTest : ::testing::Test {
  GateTest() {
    const auto echo = [this](rpc::ServerCall& call) {
      ++served;
      return std::make_unique<Echo>(call);
    };
    services.add({"test.Echo", "Unary", rpc::MethodKind::kUnary}, echo);
    services.add({"test.Echo", "Stream", rpc::MethodKind::kBidiStream}, echo);
    add_gated(services, gate, server);
  }

  std::unique_ptr<GatedCall> start(const char* path, bool wants_leader = true) {
    auto call = std::make_unique<GatedCall>();
    call->stream.head.path = path;
    if (wants_leader) call->stream.head.headers.add("hasleader", "true");
    call->handler = server.start(call->stream, sim);
    call->stream.message(*call->handler, "first");
    return call;
  }
  void lose_leader() {
    progress.leader_lost_ms = sim.now_ms();
    progress.leader = 0;
  }
  void elect() {
    progress.leader = 7;
    lane.on_read(UINT64_MAX);
    sim.advance(1);
  }

  env::SimExecutor sim;
  replica::Progress progress;
  replica::RequestIds ids{1, 0, 1};
  replica::Lane lane{sim, {}, ids, progress, [](const replica::LaneBatch& /*batch*/) {}};
  auth::Store users{0, [] { return 0; }};
  Callers callers{users, {}};
  Gate gate{lane, callers, kElectionMs};
  rpc::Server services;
  rpc::Server server;
  int served = 0;
};

TEST_F(GateTest, CallsWaitForTheFirstLeader) {
  const auto unary = start(kUnary);
  unary->handler->on_end({});
  const auto stream = start(kStream);
  stream->stream.message(*stream->handler, "second");
  sim.advance(kElectionMs - 10);
  EXPECT_EQ(served, 0);

  elect();
  EXPECT_EQ(unary->stream.grpc_status(), "0");
  EXPECT_TRUE(unary->stream.sent.ends_with("first"));
  EXPECT_LT(stream->stream.sent.find("first"), stream->stream.sent.find("second"));
  EXPECT_TRUE(stream->stream.sent.ends_with("second"));
  sim.advance(10 * kElectionMs);
  EXPECT_FALSE(stream->stream.ended);
  EXPECT_EQ(served, 2);
}

TEST_F(GateTest, WithoutAFirstLeaderAStreamIsToTryAgain) {
  const auto unary = start(kUnary);
  const auto stream = start(kStream);
  sim.advance(kElectionMs + 1);
  EXPECT_EQ(unary->stream.grpc_message(), kNoLeader);
  EXPECT_EQ(stream->stream.grpc_status(), "14");
  EXPECT_EQ(stream->stream.grpc_message(),
            "etcdserver: this member has found no leader since it started");
  elect();
  EXPECT_EQ(served, 0);
}

TEST_F(GateTest, AStreamWaitsForAnElectionToEnd) {
  lose_leader();
  EXPECT_EQ(start(kUnary)->stream.grpc_message(), kNoLeader);
  const auto stream = start(kStream);
  sim.advance(kElectionMs / 2);
  EXPECT_EQ(served, 0);
  elect();
  EXPECT_TRUE(stream->stream.sent.ends_with("first"));
  EXPECT_FALSE(stream->stream.ended);
}

TEST_F(GateTest, NobodyWaitsBeyondAnElectionTimeoutAfterTheLoss) {
  lose_leader();
  sim.advance(kElectionMs - 100);
  const auto stream = start(kStream);
  sim.advance(90);
  EXPECT_FALSE(stream->stream.ended);
  sim.advance(20);
  EXPECT_EQ(stream->stream.grpc_message(), kNoLeader);
  EXPECT_EQ(start(kStream)->stream.grpc_message(), kNoLeader);
}

TEST_F(GateTest, WhoAsksForNoLeaderDoesNotWait) {
  EXPECT_TRUE(start(kStream, /*wants_leader=*/false)->stream.sent.ends_with("first"));
}

TEST_F(GateTest, ACallThatEndsWhileItWaitsIsNeverBegun) {
  const auto stream = start(kStream);
  stream->handler->on_abort({});
  elect();
  sim.advance(2 * kElectionMs);
  EXPECT_EQ(served, 0);
}

}  // namespace
}  // namespace gatehouse::api
