// Reads of a mirror that is for those with a token, where what happens between a member's answer
// and ours decides.
#include "proxy/api/kv.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "tests/proxy/upstream/one_member.h"

namespace gatehouse::proxy::api {
namespace {

using rpc::testing::Recorder;

mirror::EntryRef pair_of(const std::string& key, const std::string& value, int64_t revision) {
  mvccpb::KeyValue pair;
  pair.set_key(key);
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
        [this](rpc::ServerCall& call, const etcdserverpb::TxnRequest&,
               etcdserverpb::TxnResponse& response) {
          ++checks_;
          if (outage_) return unavailable("etcdserver: no leader");
          if (revoked_) return Status(StatusCode::kPermissionDenied, "denied");
          response.mutable_header()->set_revision(mirror_.store.revision());
          if (version_ != 0) {
            call.send_initial_metadata(
                {{std::string(etcd::kGrantKey), etcd::encode_grant({version_, "alice"})}});
          }
          // The caller's permission goes, and then somebody writes what is not for him.
          if (writes_meanwhile_) put("k", "secret");
          return Status();
        });
    rpc::add_unary<etcdserverpb::RangeRequest, etcdserverpb::RangeResponse>(
        member_.host.server, "etcdserverpb.KV", "Range",
        [](rpc::ServerCall&, const etcdserverpb::RangeRequest&, etcdserverpb::RangeResponse&) {
          return invalid_argument("etcdserver: user name is empty");
        });
    proxy_.server.add({"etcdserverpb.KV", "Range", rpc::MethodKind::kUnary},
                      range_factory({reader_, misses_, authorizer_, questions_, sizes_}));
    mirror::Tree tree;
    tree.put(pair_of("k", "public", 5));
    mirror_.store.reset(std::move(tree), 5);
    mirror_.set_version(3'007'001);
    mirror_.set_condition(
        {mirror::Contents::kProven, mirror::Audience::kGuarded, mirror::Supply::kWatch}, 1);
  }

  void put(const std::string& key, const std::string& value) {
    const int64_t revision = mirror_.store.revision() + 1;
    mirror_.store.put(revision, pair_of(key, value, revision));
    mirror_.store.publish(revision);
  }
  void erase(const std::string& key) {
    const int64_t revision = mirror_.store.revision() + 1;
    mirror_.store.erase(revision, mirror::make_tombstone(key, revision));
    mirror_.store.publish(revision);
  }
  void disable_authentication() {
    mirror_.clear_suspicions(mirror_.suspicions());
    mirror_.set_condition(
        {mirror::Contents::kProven, mirror::Audience::kAnyone, mirror::Supply::kWatch}, 1);
    mirror_.store.note_anonymous_access(mirror_.store.revision(), reader_.executor().now_ms());
  }

  // A serializable read of the keys from "k" to "l": their values, or "refused".
  std::string poll(const rpc::Metadata& metadata = {{"token", "alice"}}, bool count_only = false) {
    etcdserverpb::RangeRequest request;
    request.set_range_end("l");
    request.set_serializable(true);
    request.set_count_only(count_only);
    Recorder recorder;
    read(recorder, metadata, request);
    if (recorder.messages.empty()) return "refused";
    etcdserverpb::RangeResponse response;
    EXPECT_TRUE(response.ParseFromString(recorder.messages.at(0)));
    header_revision_ = response.header().revision();
    age_ = rpc::find(recorder.initial.value_or(rpc::Metadata()), "x-gatehouse-age").value_or("");
    std::string values = count_only ? std::to_string(response.count()) : "";
    for (const mvccpb::KeyValue& pair : response.kvs()) values += pair.value();
    return values;
  }

  void read(Recorder& recorder, const rpc::Metadata& metadata,
            etcdserverpb::RangeRequest request = {}) {
    const std::unique_ptr<rpc::Subchannel> connection = member_.rig.subchannel("proxy:1");
    request.set_key("k");
    rpc::CallOptions options;
    options.metadata = metadata;
    recorder.call = connection->start("/etcdserverpb.KV/Range", options, recorder);
    recorder.call->send(request.SerializeAsString());
    recorder.call->half_close();
    member_.rig.sim.run_until_idle();
    recorder.call.reset();
  }

  int checks_ = 0;
  bool revoked_ = false;
  bool outage_ = false;
  bool writes_meanwhile_ = false;
  uint64_t version_ = 0;  // as etcd
  int64_t header_revision_ = 0;
  std::string age_;
  upstream::testing::OneMember member_;
  mirror::Metrics metrics_{member_.registry};
  mirror::Mirrors mirrors_{{.prefixes = {""}}};
  mirror::Mirror& mirror_ = **mirrors_.list()->begin();
  upstream::Questions questions_{*member_.upstream, metrics_.authorizations, metrics_.probes};
  mirror::Reader reader_{mirrors_, *member_.upstream, questions_, metrics_};
  Misses misses_{*member_.upstream, {}};
  Authorizer authorizer_{*member_.upstream, questions_};
  GetSizes sizes_;
  rpc::testing::Host& proxy_ = member_.rig.host("proxy:1");
};

TEST_F(GuardedRead, ARememberedPermissionCoversNoLaterChange) {
  EXPECT_EQ(poll(), "public");
  put("k", "rotated");
  EXPECT_EQ(poll(), "rotated");
  EXPECT_EQ(checks_, 2);
  revoked_ = true;
  put("k", "secret");
  EXPECT_EQ(poll(), "refused");
}

TEST_F(GuardedRead, ARememberedPermissionCoversNoLaterDeletionOrCount) {
  EXPECT_EQ(poll({{"token", "alice"}}), "public");
  EXPECT_EQ(poll({{"token", "bob"}}, /*count_only=*/true), "1");
  revoked_ = true;
  erase("k");
  EXPECT_EQ(poll({{"token", "alice"}}), "refused");
  EXPECT_EQ(poll({{"token", "bob"}}, /*count_only=*/true), "refused");
}

TEST_F(GuardedRead, ChangesOfOtherKeysCostNoCheck) {
  EXPECT_EQ(poll(), "public");
  put("other", "v");
  mirror_.store.compact(mirror_.store.revision() + 1);  // the older trees are gone
  EXPECT_EQ(poll(), "public");
  EXPECT_EQ(header_revision_, mirror_.store.revision());
  EXPECT_EQ(checks_, 1);
}

TEST_F(GuardedRead, DeletionsOfOtherKeysCostNoCheck) {
  EXPECT_EQ(poll(), "public");
  put("other", "v");
  erase("other");
  EXPECT_EQ(poll(), "public");
  EXPECT_EQ(checks_, 1);
}

TEST_F(GuardedRead, AKeyThatChangesDuringTheCheckIsShownAsItWasPermitted) {
  writes_meanwhile_ = true;
  EXPECT_EQ(poll(), "public");
  EXPECT_EQ(header_revision_, 5);
  EXPECT_EQ(checks_, 1);
}

TEST_F(GuardedRead, APermissionCoversChangesUntilTheMemberAnnouncesAnotherAccessVersion) {
  version_ = etcd::access_version(7, true);
  mirror_.store.set_access_version(version_);
  EXPECT_EQ(poll(), "public");
  put("k", "rotated");
  EXPECT_EQ(poll(), "rotated");
  EXPECT_EQ(checks_, 1);
  revoked_ = true;
  mirror_.store.set_access_version(etcd::access_version(8, true));
  put("k", "secret");
  EXPECT_EQ(poll(), "refused");
}

TEST_F(GuardedRead, AnAnonymousClientGetsNothingThatWasWrittenAfterAuthenticationBegan) {
  disable_authentication();
  put("other", "v");
  EXPECT_EQ(poll({}), "public");
  EXPECT_EQ(checks_, 0);
  put("k", "rotated");
  EXPECT_EQ(poll({}), "rotated");
  EXPECT_EQ(poll({}), "rotated");
  EXPECT_EQ(checks_, 1);
  revoked_ = true;
  put("k", "secret");
  EXPECT_EQ(poll({}), "refused");
}

TEST_F(GuardedRead, AnAnonymousClientCostsNoCheckWhileTheMemberAnnouncesNoAuthentication) {
  disable_authentication();
  mirror_.store.set_access_version(etcd::access_version(1, false));
  put("k", "rotated");
  EXPECT_EQ(poll({}), "rotated");
  EXPECT_EQ(checks_, 0);
}

TEST_F(GuardedRead, InAnOutageChangedKeysAreShownAsTheyWerePermitted) {
  disable_authentication();
  put("k", "unconfirmed");
  outage_ = true;
  EXPECT_EQ(poll({}), "public");
  EXPECT_EQ(header_revision_, 5);
}

TEST_F(GuardedRead, InAnOutageAnOlderAnswerHasTheAgeOfItsPermission) {
  disable_authentication();
  put("k", "unconfirmed");
  member_.rig.sim.advance(9000);
  mirror_.confirm(mirror_.store.revision(), reader_.executor().now_ms());
  outage_ = true;
  EXPECT_EQ(poll({{"x-gatehouse-max-staleness", "8s"}}), "refused");
  EXPECT_EQ(poll({{"x-gatehouse-max-staleness", "10s"}}), "public");
  EXPECT_EQ(age_, "9000ms");
}

TEST_F(GuardedRead, InAnOutageADeletionElsewhereHidesNoUnchangedKey) {
  disable_authentication();
  put("other", "v");
  erase("other");
  mirror_.store.compact(mirror_.store.revision() + 1);  // the older trees are gone
  outage_ = true;
  EXPECT_EQ(poll({}), "public");
}

TEST_F(GuardedRead, InAnOutageNoAnswerGoesBackInTime) {
  disable_authentication();
  put("other", "v");
  EXPECT_EQ(poll({}), "public");
  put("k", "unconfirmed");
  outage_ = true;
  EXPECT_EQ(poll({}), "refused");
}

TEST_F(GuardedRead, WithoutATokenIsAMembersToRefuse) {
  Recorder recorder;
  read(recorder, {});
  EXPECT_EQ(recorder.code(), StatusCode::kInvalidArgument);
  EXPECT_TRUE(recorder.messages.empty());
}

}  // namespace
}  // namespace gatehouse::proxy::api
