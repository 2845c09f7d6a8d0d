#include "proxy/api/logins.h"

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/rpc/local_target.h"
#include "etcd/client/methods.h"
#include "etcd/errors.h"
#include "tests/proxy/upstream/cluster.h"

namespace gatehouse::proxy::api {
namespace {

// Requests and tokens are plain text here, because the proxy decodes neither.
class SharedLogins : public ::testing::Test {
 protected:
  using Client = rpc::testing::Recorder;

  // A login at a member, which the test answers.
  struct Received {
    std::string request;
    rpc::Metadata metadata;
    rpc::ServerCall* call;  // null once it has ended
  };

  class AtMember final : public rpc::ServerHandler {
   public:
    explicit AtMember(Received& received) : received_(received) {}
    void on_message(std::string_view request) override { received_.request = request; }
    void on_half_close() override {}
    void on_cancel(const Status&) override { received_.call = nullptr; }

   private:
    Received& received_;
  };

  SharedLogins() {
    for (const auto& [address, host] : cluster.rig.hosts) {
      host->server.add({"etcdserverpb.Auth", "Authenticate", rpc::MethodKind::kUnary},
                       [this](rpc::ServerCall& call) {
                         received.push_back({"", call.metadata(), &call});
                         return std::make_unique<AtMember>(received.back());
                       });
    }
    add_logins(server, *cluster.upstream, {});
  }

  // On a new connection unless `address` is given.
  Client& log_in(std::string_view request, rpc::CallOptions options = {},
                 const std::string& address = "") {
    env::PeerInfo peer;
    peer.address = address.empty() ? "client:" + std::to_string(clients.size()) : address;
    options.peer = &peer;
    Client& login = clients.emplace_back();
    cluster.rig.begin(proxy, login, client::kAuthenticate.path, options);
    login.call->send(request);
    login.call->half_close();
    settle();
    return login;
  }

  // From here on, logins wait.
  void fill_queue() {
    while (received.size() == clients.size()) log_in("other " + std::to_string(clients.size()));
    clients.pop_back();
    settle();
  }

  void answer(Received& login, const Status& status = {}) {
    rpc::ServerCall* const call = std::exchange(login.call, nullptr);
    if (status.ok()) call->send("token " + std::to_string(++tokens));
    call->finish(status);
    settle();
  }

  // Answers other logins until the members have `count` with this request. Returns those.
  std::vector<Received*> await(std::string_view request, size_t count = 1) {
    for (size_t i = 0; i < received.size() && with(request).size() < count; ++i) {
      if (received[i].call != nullptr && received[i].request != request) answer(received[i]);
    }
    return with(request);
  }

  void answer_all() {
    // NOLINTNEXTLINE(modernize-loop-convert): an answer lets further logins arrive.
    for (size_t i = 0; i < received.size(); ++i) {
      if (received[i].call != nullptr) answer(received[i]);
    }
  }

  std::vector<Received*> with(std::string_view request) {
    std::vector<Received*> found;
    for (Received& each : received) {
      if (each.request == request) found.push_back(&each);
    }
    return found;
  }

  void settle() { cluster.rig.sim.run_until_idle(); }
  rpc::CallOptions within(uint64_t ms) { return {.deadline_ms = cluster.rig.sim.now_ms() + ms}; }

  std::deque<Received> received;
  upstream::testing::Cluster cluster;
  rpc::Server server;
  rpc::LocalTarget proxy{server, cluster.rig.sim};
  std::deque<Client> clients;
  int tokens = 0;
};

TEST_F(SharedLogins, ThatWaitTogetherMakeOneCallWhateverTheirOldTokens) {
  fill_queue();
  const Client& first = log_in("app", {.metadata = {{"token", "a"}, {"x", "1"}, {"y", "2"}}});
  const Client& second =
      log_in("app", {.metadata = {{"y", "2"}, {"x", "1"}, {"traceparent", "t"}, {"token", "b"}}});
  answer_all();
  ASSERT_EQ(with("app").size(), 1U);
  EXPECT_FALSE(rpc::find(with("app")[0]->metadata, "token"));
  EXPECT_EQ(first.code(), StatusCode::kOk);
  EXPECT_EQ(second.code(), StatusCode::kOk);
  EXPECT_EQ(first.messages, second.messages);
}

TEST_F(SharedLogins, DifferInTheirPasswordOrOtherMetadata) {
  fill_queue();
  log_in("app");
  log_in("app, wrong password");
  log_in("app", {.metadata = {{"hasleader", "true"}}});
  log_in("app", {.metadata = {{"authorization", "for a load balancer"}}});
  answer_all();
  EXPECT_EQ(with("app").size(), 3U);
  EXPECT_EQ(with("app, wrong password").size(), 1U);
}

TEST_F(SharedLogins, NeverJoinACallThatHasBeenSent) {
  const Client& early = log_in("app");
  fill_queue();
  const Client& late = log_in("app");
  answer(received.front());
  EXPECT_EQ(early.code(), StatusCode::kOk);
  answer(*await("app", 2).at(1), etcd::errors::kLoginFailed.status());
  EXPECT_EQ(late.result.value().status.message(), etcd::errors::kLoginFailed.status().message());
}

TEST_F(SharedLogins, ShareARefusalButDoNotRememberIt) {
  fill_queue();
  const Client& first = log_in("app");
  const Client& second = log_in("app");
  answer(*await("app").at(0), etcd::errors::kLoginFailed.status());
  EXPECT_EQ(first.code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(second.code(), StatusCode::kInvalidArgument);
  const Client& later = log_in("app");
  answer_all();
  EXPECT_EQ(later.code(), StatusCode::kOk);
}

TEST_F(SharedLogins, KeepTheirOwnDeadlinesAndCancellations) {
  fill_queue();
  Client& gone_early = log_in("app");
  const Client& hasty = log_in("app", within(300));
  Client& gone_late = log_in("app");
  const Client& patient = log_in("app", within(5000));
  gone_early.call.reset();
  settle();
  Received& sent = *await("app").at(0);
  gone_late.call.reset();
  cluster.rig.sim.advance(600);
  EXPECT_EQ(hasty.code(), StatusCode::kDeadlineExceeded);
  ASSERT_NE(sent.call, nullptr);
  answer(sent);
  EXPECT_EQ(patient.code(), StatusCode::kOk);
  EXPECT_EQ(with("app").size(), 1U);
}

TEST_F(SharedLogins, AreCanceledWhenTheLastClientLeaves) {
  fill_queue();
  Client& first = log_in("app");
  Client& second = log_in("app");
  const Received& sent = *await("app").at(0);
  first.call.reset();
  settle();
  EXPECT_NE(sent.call, nullptr);
  second.call.reset();
  settle();
  EXPECT_EQ(sent.call, nullptr);
}

TEST_F(SharedLogins, DoNotPutAClientBehindTheBacklogOfAnother) {
  fill_queue();
  const size_t before = received.size();
  for (int i = 0; i < 100; ++i) log_in("guess " + std::to_string(i), {}, "heavy:1");
  log_in("app", {}, "heavy:1");
  log_in("app", {}, "light:1");
  EXPECT_EQ(await("app").size(), 1U);
  EXPECT_LT(received.size(), before + 20);
}

}  // namespace
}  // namespace gatehouse::proxy::api
