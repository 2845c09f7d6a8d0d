// Reads of a mirror that is for those with a token, where what happens between a member's answer
// and ours decides.
#include "proxy/services/kv.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "tests/proxy/upstream/one_member.h"

namespace gatehouse::services {
namespace {

using rpc::testing::Recorder;

mirror::EntryRef pair_of(const std::string& value, int64_t revision) {
  mvccpb::KeyValue pair;
  pair.set_key("k");
  pair.set_value(value);
  pair.set_create_revision(5);
  pair.set_mod_revision(revision);
  return mirror::EntryRef::parse(pair.SerializeAsString());
}

class GuardedRead : public ::testing::Test {
 protected:
  GuardedRead() {
    rpc::add_unary<etcdserverpb::TxnRequest, etcdserverpb::TxnResponse>(
        member_.host.server, "etcdserverpb.KV", "Txn",
        [this](rpc::ServerCall&, const etcdserverpb::TxnRequest&,
               etcdserverpb::TxnResponse& response) {
          response.mutable_header()->set_revision(5);
          // The caller's permission goes, and then somebody writes what is not for him.
          mirror_.store.put(6, pair_of("secret", 6));
          mirror_.store.publish(6);
          return Status();
        });
    rpc::add_unary<etcdserverpb::RangeRequest, etcdserverpb::RangeResponse>(
        member_.host.server, "etcdserverpb.KV", "Range",
        [](rpc::ServerCall&, const etcdserverpb::RangeRequest&, etcdserverpb::RangeResponse&) {
          return invalid_argument("etcdserver: user name is empty");
        });
    proxy_.server.add({"etcdserverpb.KV", "Range", rpc::MethodKind::kUnary},
                      range_factory({reader_, misses_, authorizer_, concurrent_}));
    mirror::Tree tree;
    tree.put(pair_of("public", 5));
    mirror_.store.reset(std::move(tree), 5);
    mirror_.set_version(3'007'001);
    mirror_.set_condition(
        {mirror::Contents::kProven, mirror::Audience::kGuarded, mirror::Supply::kWatch}, 1);
  }

  void read(Recorder& recorder, const rpc::Metadata& metadata) {
    const std::unique_ptr<rpc::Subchannel> connection = member_.rig.subchannel("proxy:1");
    etcdserverpb::RangeRequest request;
    request.set_key("k");
    rpc::CallOptions options;
    options.metadata = metadata;
    recorder.call = connection->start("/etcdserverpb.KV/Range", options, recorder);
    recorder.call->send(request.SerializeAsString());
    recorder.call->half_close();
    member_.rig.sim.run_until_idle();
    recorder.call.reset();
  }

  upstream::testing::OneMember member_;
  mirror::Metrics metrics_{member_.registry};
  mirror::Mirrors mirrors_{{.prefixes = {""}}};
  mirror::Mirror& mirror_ = **mirrors_.list()->begin();
  mirror::Reader reader_{mirrors_, *member_.upstream, metrics_};
  Misses misses_{*member_.upstream, "/etcdserverpb.KV/Range", {}};
  Authorizer authorizer_{*member_.upstream, metrics_, {}};
  ConcurrentReads concurrent_{*member_.upstream};
  rpc::testing::Host& proxy_ = member_.rig.host("proxy:1");
};

TEST_F(GuardedRead, ShowsNothingThatIsNewerThanThePermission) {
  Recorder recorder;
  read(recorder, {{"token", "alice"}});
  ASSERT_EQ(recorder.status(), Status().to_string());
  etcdserverpb::RangeResponse response;
  ASSERT_TRUE(response.ParseFromString(recorder.messages.at(0)));
  EXPECT_EQ(response.header().revision(), 5);
  ASSERT_EQ(response.kvs_size(), 1);
  EXPECT_EQ(response.kvs(0).value(), "public");
}

TEST_F(GuardedRead, WithoutATokenIsAMembersToRefuse) {
  Recorder recorder;
  read(recorder, {});
  EXPECT_EQ(recorder.code(), StatusCode::kInvalidArgument);
  EXPECT_TRUE(recorder.messages.empty());
}

}  // namespace
}  // namespace gatehouse::services
