// Serializable reads in order, of members that are behind.
#include "proxy/api/order.h"

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <string>

#include "common/base/protobuf_text.h"
#include "common/rpc/local_target.h"
#include "proto/rpc.pb.h"
#include "tests/common/sim/executor.h"

namespace gatehouse::proxy::api {
namespace {

namespace pb = etcdserverpb;

constexpr const char* kRange = "/etcdserverpb.KV/Range";
constexpr const char* kTxn = "/etcdserverpb.KV/Txn";

class OrderTest : public ::testing::Test {
 protected:
  // Answers with the next of `revisions_`, and 0 by an error; writes down what it was asked.
  class Member final : public rpc::ServerHandler {
   public:
    Member(rpc::ServerCall& call, OrderTest& test) : call_(call), test_(test) {}
    void on_message(std::string_view message) override { request_ = message; }
    void on_half_close() override {
      const int64_t revision = test_.revisions_.front();
      test_.revisions_.pop_front();
      if (call_.method().name == "Range") {
        pb::RangeRequest request;
        EXPECT_TRUE(request.ParseFromString(request_));
        test_.log_ += request.serializable() ? "s" : "l";
      } else if (call_.method().name == "Txn") {
        pb::TxnRequest request;
        EXPECT_TRUE(request.ParseFromString(request_));
        test_.log_ += "(" + single_line_text(request) + ")";
      }
      if (revision == 0) return call_.finish(unavailable("etcdserver: no leader"));
      call_.send_initial_metadata({{"member", std::to_string(revision)}});
      pb::RangeResponse response;
      response.mutable_header()->set_revision(revision);
      call_.send(response.SerializeAsString());
      call_.finish(Status());
    }
    void on_cancel(const Status&) override {}

   private:
    rpc::ServerCall& call_;
    OrderTest& test_;
    std::string request_;
  };

  OrderTest() {
    for (const char* name : {"Range", "Put", "Txn"}) {
      server_.add({"etcdserverpb.KV", name, rpc::MethodKind::kUnary},
                  order_.keep([this](rpc::ServerCall& call) {
                    return std::make_unique<Member>(call, *this);
                  }));
    }
  }

  // The revision that the client is told, or the error; members answer with these.
  std::string ask(const char* path, const google::protobuf::Message& request,
                  std::deque<int64_t> revisions, const std::string& client = "a:1") {
    revisions_ = std::move(revisions);
    log_.clear();
    std::string answer;
    const env::PeerInfo peer{.address = client};
    rpc::CallOptions options;
    options.peer = &peer;
    rpc::LocalTarget target(server_, executor_);
    const auto call = rpc::call_unary(target, path, options, request.SerializeAsString(),
                                      [&](const rpc::CallResult& result, std::string_view bytes) {
                                        pb::RangeResponse response;
                                        EXPECT_TRUE(response.ParseFromString(std::string(bytes)));
                                        answer = result.status.ok()
                                                     ? std::to_string(response.header().revision())
                                                     : result.status.message();
                                      });
    executor_.run_until_idle();
    EXPECT_TRUE(revisions_.empty());
    return answer;
  }
  std::string read(std::deque<int64_t> revisions, const std::string& client = "a:1") {
    pb::RangeRequest request;
    request.set_key("k");
    request.set_serializable(true);
    return ask(kRange, request, std::move(revisions), client);
  }

  metrics::Registry registry_;
  Order order_{registry_};
  env::SimExecutor executor_;
  rpc::Server server_;
  std::deque<int64_t> revisions_;
  std::string log_;
};

TEST_F(OrderTest, WhatIsBehindIsAskedAgain) {
  EXPECT_EQ(read({10}), "10");
  EXPECT_EQ(read({10}), "10");
  EXPECT_EQ(read({9, 12}), "12");
  EXPECT_EQ(log_, "sl");
  EXPECT_EQ(read({11, 12}), "12");
  EXPECT_NE(registry_.serialize().find("gatehouse_proxy_reads_put_in_order_total 2"),
            std::string::npos);
}

TEST_F(OrderTest, EachClientHasItsOwn) {
  EXPECT_EQ(read({10}, "a:1"), "10");
  EXPECT_EQ(read({5}, "b:1"), "5");
  EXPECT_EQ(read({5, 10}, "a:1"), "10");
}

TEST_F(OrderTest, WritesCount) {
  pb::PutRequest put;
  put.set_key("k");
  EXPECT_EQ(ask("/etcdserverpb.KV/Put", put, {10}), "10");
  EXPECT_EQ(read({9, 10}), "10");
}

TEST_F(OrderTest, NothingIsShownWhereNobodyKnowsTheNewest) {
  EXPECT_EQ(read({10}), "10");
  EXPECT_EQ(read({9, 0}), "etcdserver: no leader");
  EXPECT_EQ(read({0}), "etcdserver: no leader");
  EXPECT_EQ(read({10}), "10");
}

TEST_F(OrderTest, AClusterMayBePutBack) {
  EXPECT_EQ(read({10}), "10");
  EXPECT_EQ(read({3, 3}), "3");
  EXPECT_EQ(read({3}), "3");
}

TEST_F(OrderTest, TransactionsOfReads) {
  pb::TxnRequest reads;
  reads.add_success()->mutable_request_range()->set_serializable(true);
  reads.add_failure()->mutable_request_range()->set_serializable(true);
  EXPECT_EQ(ask(kTxn, reads, {10}), "10");
  EXPECT_EQ(ask(kTxn, reads, {9, 10}), "10");
  EXPECT_EQ(log_,
            "(success { request_range { serializable: true } } "
            "failure { request_range { serializable: true } })"
            "(success { request_range { } } failure { request_range { } })");
  // What writes is never sent again, whatever comes back.
  pb::TxnRequest writes = reads;
  writes.add_failure()->mutable_request_put()->set_key("k");
  EXPECT_EQ(ask(kTxn, writes, {9}), "9");
  EXPECT_EQ(ask(kTxn, pb::TxnRequest(), {9}), "9");
  EXPECT_EQ(read({9, 10}), "10") << "as before";
}

}  // namespace
}  // namespace gatehouse::proxy::api
