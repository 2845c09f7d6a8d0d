// Linearizable reads of a mirror: how often a member is asked for its revision, and who waits.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/proxy/api/fake_member.h"
#include "tests/proxy/api/small_proxy.h"

namespace gatehouse::proxy::api {
namespace {

struct Probes : ::testing::Test {
  Probes() {
    member.add_to(rig.host(testing::kMember).server);
    member.put("/k", "old");
    for (size_t i = 0; i < mirror::kCheapProofKeys; ++i) member.put("/l" + std::to_string(i), "v");
    proxy = std::make_unique<testing::SmallProxy>(rig, mirror::MirrorsOptions{.prefixes = {"/"}});
    rig.sim.advance(10);
    member.revisions_asked = 0;
  }

  // So many reads in one turn. Each is the first page of a long list, which no proof could confirm.
  void ask(int reads) {
    etcdserverpb::RangeRequest request;
    request.set_key("/k");
    request.set_range_end("0");
    request.set_limit(1);
    for (int i = 0; i < reads; ++i) {
      calls.push_back(rpc::call_unary_typed<etcdserverpb::RangeResponse>(
          proxy->target, "/etcdserverpb.KV/Range", {}, request,
          [this](const rpc::CallResult& result, const etcdserverpb::RangeResponse& response) {
            values.push_back(result.status.ok() ? response.kvs(0).value() : "failed");
          }));
    }
  }

  testing::FakeMember member;
  testing::FakeMember second;
  rpc::testing::Rig rig;
  std::unique_ptr<testing::SmallProxy> proxy;
  std::vector<std::unique_ptr<rpc::ClientCall>> calls;
  std::vector<std::string> values;
};

TEST_F(Probes, NobodyWaitsForCompanyThatDoesNotCome) {
  for (const int reads : {1, 1, 16, 1, 16, 2}) {
    values.clear();
    member.revisions_asked = 0;
    ask(reads);
    rig.sim.run_until_idle();  // no time passes
    EXPECT_EQ(values, std::vector<std::string>(static_cast<size_t>(reads), "old"));
    EXPECT_EQ(member.revisions_asked, 1);
  }
}

TEST_F(Probes, ManyThatComeBackTurnByTurnShareOne) {
  ask(16);
  rig.sim.run_until_idle();
  values.clear();
  member.revisions_asked = 0;
  int left = 14;
  env::Timer next_turn(rig.sim, [&] {
    if (left == 1) member.put("/k", "new");
    ask(1);
    if (--left > 0) next_turn.arm(0);
  });
  next_turn.arm(0);
  rig.sim.run_until_idle();
  EXPECT_EQ(member.revisions_asked, 1);
  EXPECT_EQ(values, std::vector<std::string>(14, "new"));
}

TEST_F(Probes, OnlyReleasesThatLoseNoEventsAreTrusted) {
  const std::vector<std::pair<std::string, bool>> releases = {
      {"3.4.23", false}, {"3.4.37", false}, {"3.4.38", true}, {"3.5.0", false},
      {"3.5.16", false}, {"3.5.23", false}, {"3.5.24", true}, {"3.6.0", false},
      {"3.6.5", false},  {"3.6.6", true},   {"3.7.0", true},  {"unknown", false}};
  for (const char* prefix : {"/", ""}) {
    for (const auto& [version, trusted] : releases) {
      SCOPED_TRACE(version + " for the prefix \"" + prefix + '"');
      member.version = version;
      proxy.reset();
      proxy =
          std::make_unique<testing::SmallProxy>(rig, mirror::MirrorsOptions{.prefixes = {prefix}});
      rig.sim.advance(10);
      values.clear();
      ask(1);
      rig.sim.advance(10);
      EXPECT_EQ(values, std::vector<std::string>{"old"});
      EXPECT_EQ(proxy->metrics.cache_hits.value(), trusted ? 1 : 0);
      const int reads = member.reads;
      EXPECT_EQ(proxy->read("/k").response.count(), 1);
      EXPECT_EQ(member.reads, reads) << "a serializable read is still cached";
    }
  }
}

TEST_F(Probes, AnOldMemberThatTakesOverTheFeedIsNotAskedForProgress) {
  second.member_id = 2;
  second.version = "3.4.23";
  second.put("/k", "old");
  for (size_t i = 0; i < mirror::kCheapProofKeys; ++i) second.put("/l" + std::to_string(i), "v");
  second.add_to(rig.host("m2:1").server);
  proxy->upstream.set_endpoints({testing::kMember, "m2:1"});
  rig.sim.advance(3000);
  rig.hosts.at(testing::kMember)->stop_listening();
  rig.network.reset_all(testing::kMember);
  second.put("elsewhere", "v");
  rig.sim.advance(3000);
  ASSERT_EQ(second.watchers(), 1U);
  ask(1);
  rig.sim.advance(10);
  EXPECT_EQ(values, std::vector<std::string>{"old"});
  EXPECT_EQ(second.progress_requests, 0);
}

}  // namespace
}  // namespace gatehouse::proxy::api
