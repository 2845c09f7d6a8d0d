#include "proxy/key_space/confined.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>

#include "common/rpc/local_target.h"
#include "proto/rpc.pb.h"
#include "tests/common/sim/executor.h"

namespace gatehouse::key_space {
namespace {

// Answers a Range with the key that it was asked for, or with what is no message.
class Member final : public rpc::ServerHandler {
 public:
  Member(rpc::ServerCall& call, std::optional<std::string> garbage)
      : call_(call), garbage_(std::move(garbage)) {}
  void on_message(std::string_view message) override {
    etcdserverpb::RangeRequest request;
    ASSERT_TRUE(request.ParseFromArray(message.data(), static_cast<int>(message.size())));
    etcdserverpb::RangeResponse response;
    response.add_kvs()->set_key(request.key());
    response.mutable_kvs(0)->set_value(request.key());
    call_.send(garbage_ ? *garbage_ : response.SerializeAsString());
    call_.finish(Status());
  }
  void on_half_close() override {}
  void on_cancel(const Status&) override {}

 private:
  rpc::ServerCall& call_;
  const std::optional<std::string> garbage_;
};

class ConfinedTest : public ::testing::Test {
 protected:
  ConfinedTest() {
    const auto member = [this](rpc::ServerCall& call) {
      return std::make_unique<Member>(call, garbage_);
    };
    services_.add({"etcdserverpb.KV", "Range", rpc::MethodKind::kUnary}, member);
    services_.add({"etcdserverpb.KV", "Novelty", rpc::MethodKind::kUnary}, member);
    add_confined(server_, services_, keys_);
  }
  rpc::CallResult call(const std::string& path, const std::string& request) {
    rpc::CallResult outcome;
    response_.clear();
    rpc::LocalTarget target(server_, executor_);
    const auto call = rpc::call_unary(target, path, {}, request,
                                      [&](const rpc::CallResult& result, std::string_view bytes) {
                                        outcome = result;
                                        response_ = bytes;
                                      });
    executor_.run_until_idle();
    return outcome;
  }

  env::SimExecutor executor_;
  const KeySpace keys_{"/n/"};
  rpc::Server services_;
  rpc::Server server_;
  std::optional<std::string> garbage_;
  std::string response_;
};

TEST_F(ConfinedTest, ThereAndBack) {
  etcdserverpb::RangeRequest request;
  request.set_key("k");
  ASSERT_TRUE(call("/etcdserverpb.KV/Range", request.SerializeAsString()).status.ok());
  etcdserverpb::RangeResponse response;
  ASSERT_TRUE(response.ParseFromString(response_));
  EXPECT_EQ(response.kvs(0).key(), "k");
  EXPECT_EQ(response.kvs(0).value(), "/n/k") << "as the member was asked";
}

TEST_F(ConfinedTest, WhatCannotBeReadEndsTheCall) {
  EXPECT_EQ(call("/etcdserverpb.KV/Range", "\xff").status.code(), StatusCode::kInternal);
  garbage_ = "\xff";
  EXPECT_EQ(call("/etcdserverpb.KV/Range", "").status.code(), StatusCode::kInternal);
}

TEST_F(ConfinedTest, WhatIsNotKnownIsRefused) {
  EXPECT_EQ(call("/etcdserverpb.KV/Novelty", "").status.code(), StatusCode::kPermissionDenied);
}

}  // namespace
}  // namespace gatehouse::key_space
