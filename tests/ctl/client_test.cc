// The tool's client beside servers that refuse: what it does of itself before it gives up, and what
// it says then.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>

#include "common/rpc/typed.h"
#include "ctl/client/pipeline.h"
#include "ctl/client/rpc.h"
#include "tests/common/rpc/sockets.h"

namespace gatehouse::ctl {
namespace {

namespace pb = etcdserverpb;
using gatehouse::rpc::ServerCall;
using gatehouse::rpc::testing::SocketServer;
using std::chrono::seconds;
using testing::HasSubstr;

Status learner_refusal() {
  return Status(StatusCode::kFailedPrecondition, "etcdserver: rpc not supported for learner");
}

// Answers every Range with the status that `answer` gives.
template <typename Answer>
void serve_range(SocketServer& server, Answer answer) {
  gatehouse::rpc::add_unary<pb::RangeRequest, pb::RangeResponse>(
      server.server, "etcdserverpb.KV", "Range",
      [answer](ServerCall& call, const pb::RangeRequest&, pb::RangeResponse& response) {
        response.set_count(1);
        return answer(call);
      });
  server.listen();
}

ClientOptions options_for(std::vector<std::string> endpoints) {
  ClientOptions options;
  options.endpoints = std::move(endpoints);
  options.dial_timeout = seconds(2);
  options.command_timeout = seconds(20);
  return options;
}

std::unique_ptr<Client> client_of(ClientOptions options) {
  Result<std::unique_ptr<Client>> client = Client::connect(std::move(options));
  CHECK_MSG(client.ok(), client.status().message());
  return *std::move(client);
}

TEST(ClientTest, CallsAndStreamsPassLearnersOver) {
  SocketServer learner;
  serve_range(learner, [](ServerCall&) { return learner_refusal(); });
  SocketServer voter;
  serve_range(voter, [](ServerCall&) { return Status(); });
  const auto client = client_of(options_for({learner.address(), voter.address()}));
  for (int i = 0; i < 4; ++i) {
    pb::RangeResponse response;
    EXPECT_EQ(client->call(rpc::kRange, {}, &response), Status());
    const auto stream = client->open(rpc::kRange);
    EXPECT_TRUE(stream->write(pb::RangeRequest()));
    stream->writes_done();
    EXPECT_TRUE(stream->read(&response));
    EXPECT_EQ(stream->finish(), Status());
  }
}

TEST(ClientTest, LearnersAloneSayWhatTheyAre) {
  SocketServer one;
  serve_range(one, [](ServerCall&) { return learner_refusal(); });
  SocketServer other;
  serve_range(other, [](ServerCall&) { return learner_refusal(); });
  pb::RangeResponse response;
  EXPECT_EQ(
      client_of(options_for({one.address(), other.address()}))->call(rpc::kRange, {}, &response),
      learner_refusal());
}

TEST(ClientTest, ATokenOfBeforeAChangeOfUsersIsMadeAnew) {
  SocketServer server;
  std::atomic<int> tokens{0};
  gatehouse::rpc::add_unary<pb::AuthenticateRequest, pb::AuthenticateResponse>(
      server.server, "etcdserverpb.Auth", "Authenticate",
      [&tokens](ServerCall&, const pb::AuthenticateRequest&, pb::AuthenticateResponse& response) {
        response.set_token("token" + std::to_string(++tokens));
        return Status();
      });
  serve_range(server, [](ServerCall& call) {
    const auto token = gatehouse::rpc::find(call.metadata(), "token");
    return token == "token2" ? Status()
                             : invalid_argument("etcdserver: revision of auth store is old");
  });
  ClientOptions options = options_for({server.address()});
  options.user = "u";
  options.password = "p";
  pb::RangeResponse response;
  EXPECT_EQ(client_of(std::move(options))->call(rpc::kRange, {}, &response), Status());
  EXPECT_EQ(tokens, 2);
}

TEST(ClientTest, ADeadlineSaysWhatWasInTheWay) {
  std::string gone;
  {
    SocketServer server;
    server.listen();
    gone = server.address();
  }
  ClientOptions options = options_for({gone});
  options.command_timeout = std::chrono::milliseconds(200);
  const auto client = client_of(std::move(options));
  // An answer may take any time, a connection may not.
  for (const Wait wait : {Wait::kCommandTimeout, Wait::kForever}) {
    pb::RangeResponse response;
    const Status status = client->call(rpc::kRange, {}, &response, wait);
    EXPECT_EQ(status.code(), StatusCode::kDeadlineExceeded);
    EXPECT_EQ(status.message(), "context deadline exceeded: dial " + gone + ": connection refused");
  }
}

TEST(ClientTest, RequestsHaveABound) {
  SocketServer server;
  serve_range(server, [](ServerCall&) { return Status(); });
  ClientOptions options = options_for({server.address()});
  options.max_request_bytes = 100;
  const auto client = client_of(std::move(options));
  pb::RangeRequest request;
  request.set_key(std::string(200, 'k'));
  pb::RangeResponse response;
  const Status status = client->call(rpc::kRange, request, &response);
  EXPECT_THAT(status.message(), HasSubstr("trying to send message larger than max (203 vs. 100)"));
  const auto stream = client->open(rpc::kRange);
  EXPECT_FALSE(stream->write(request));
  EXPECT_EQ(stream->finish(), status);
}

TEST(ClientTest, APipelineIsBoundedAndKeepsTheOrder) {
  using Ranges = Pipeline<pb::RangeRequest, pb::RangeResponse>;
  constexpr int64_t kCalls = 50;
  std::atomic<int64_t> received{0};
  SocketServer server;
  gatehouse::rpc::add_unary<pb::RangeRequest, pb::RangeResponse>(
      server.server, "etcdserverpb.KV", "Range",
      [&](ServerCall&, const pb::RangeRequest& request, pb::RangeResponse& response) {
        response.set_count(request.limit());
        if (request.limit() == 20)
          response.add_kvs()->mutable_value()->resize(Ranges::kMaxResponseBytes);
        return ++received == 3 ? unavailable("etcdserver: leader changed") : Status();
      });
  server.listen();
  const auto client = client_of(options_for({server.address()}));
  Ranges ranges(*client, rpc::kRange);
  int64_t finished = 0;
  const auto done = [&](const Status& status, const pb::RangeResponse& response) {
    EXPECT_EQ(response.count(), ++finished);
    return status;
  };
  for (int64_t i = 1; i <= kCalls; ++i) {
    pb::RangeRequest request;
    request.set_limit(i);
    ASSERT_EQ(ranges.add(request, done), Status());
    EXPECT_EQ(i - finished, std::min<int64_t>(i, Ranges::kMaxCalls));
  }
  EXPECT_EQ(ranges.drain(), Status());
  EXPECT_EQ(finished, kCalls);
  EXPECT_EQ(received, kCalls + 2) << "the failed call and the large one are repeated";
}

}  // namespace
}  // namespace gatehouse::ctl
