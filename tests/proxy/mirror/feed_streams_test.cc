// How the responses of a shared stream reach its watches.
#include "proxy/mirror/feed_streams.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "etcd/watch_frames.h"
#include "tests/proxy/upstream/one_member.h"

namespace gatehouse::mirror {
namespace {

struct SharedStreams : ::testing::Test {
  struct Silent final : rpc::ServerHandler {
    explicit Silent(rpc::ServerCall& the_call) : call(the_call) {}
    void on_message(std::string_view) override { call.want_message(); }
    void on_half_close() override {}
    void on_cancel(const Status&) override {}
    rpc::ServerCall& call;
  };
  struct Consumer final : rpc::ClientHandler {
    void on_message(std::string_view) override { ADD_FAILURE(); }
    void on_part(std::string_view bytes, size_t) override {
      seen += std::to_string(etcd::header_revision(bytes)) + " ";
      if (!holds) watch->want_message();
    }
    void on_finish(const rpc::CallResult&) override {
      seen += "end";
      watch.reset();
    }
    std::unique_ptr<FeedWatch> watch;
    std::string seen;
    bool holds = false;
  };

  SharedStreams() {
    member.host.server.add({"etcdserverpb.Watch", "Watch", rpc::MethodKind::kBidiStream},
                           [this](rpc::ServerCall& call) {
                             calls.push_back(&call);
                             return std::make_unique<Silent>(call);
                           });
    start(first);
    send({.watch_id = 0, .revision = 5, .created = true});
  }

  void start(Consumer& consumer, const std::string& token = "t") {
    consumer.watch = streams.watch({.credentials = {{"token", token}}},
                                   {.range = {"k", ""},
                                    .after = 5,
                                    .max_connection = upstream::kAnyConnection,
                                    .sharing = FeedStreams::Sharing::kOthers},
                                   consumer);
    member.rig.sim.advance(10);
  }
  void send(const etcd::ControlFrame& frame) {
    calls.at(0)->send(etcd::encode_control({}, frame));
    member.rig.sim.advance(10);
  }

  std::vector<rpc::ServerCall*> calls;
  upstream::testing::OneMember member;
  FeedStreams streams{*member.upstream};
  Consumer first;
  Consumer second;
};

TEST_F(SharedStreams, AnEarlierRequestsProgressDoesNotCoverANewWatch) {
  first.watch->request_progress();
  member.rig.sim.advance(10);
  start(second);
  send({.watch_id = 1, .revision = 9, .created = true});
  send({.revision = 8});
  send({.revision = 9});
  EXPECT_EQ(first.seen, "5 8 9 ");
  EXPECT_EQ(second.seen, "9 9 ");
  EXPECT_EQ(calls.size(), 1U);
}

TEST_F(SharedStreams, ARefusalEndsOnlyTheNewWatchAndItsRetryGetsANewStream) {
  start(second);
  send({.revision = 6, .created = true, .canceled = true, .reason = "invalid auth token"});
  EXPECT_EQ(second.seen, "end");
  start(second);
  EXPECT_EQ(calls.size(), 2U);
  send({.revision = 7});
  EXPECT_EQ(first.seen, "5 7 ");
}

TEST_F(SharedStreams, OtherCredentialsGetAnotherStream) {
  start(second, "other");
  EXPECT_EQ(calls.size(), 2U);
}

TEST_F(SharedStreams, AWatchThatHoldsTheStreamReleasesItWhenCanceled) {
  second.holds = true;
  start(second);
  send({.watch_id = 1, .revision = 6, .created = true});
  send({.watch_id = 1, .revision = 7});
  send({.revision = 8});
  EXPECT_EQ(first.seen, "5 ");
  second.watch.reset();
  member.rig.sim.advance(10);
  EXPECT_EQ(first.seen, "5 8 ");
}

}  // namespace
}  // namespace gatehouse::mirror
