// Linearizable reads of a mirror: how often a member is asked for its revision, and who waits.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "proxy/mirror/reader.h"
#include "tests/proxy/services/fake_member.h"
#include "tests/proxy/services/small_proxy.h"

namespace gatehouse::services {
namespace {

struct Probes : ::testing::Test {
  Probes() {
    member.add_to(rig.host(testing::kMember).server);
    member.put("/k", "old");
    proxy = std::make_unique<testing::SmallProxy>(rig, mirror::MirrorsOptions{.prefixes = {"/"}});
    rig.sim.advance(10);
    member.revisions_asked = 0;
  }

  // So many reads in one turn, and all that follows without time passing.
  void ask(int reads) {
    etcdserverpb::RangeRequest request;
    request.set_key("/k");
    for (int i = 0; i < reads; ++i) {
      calls.push_back(rpc::call_unary_typed<etcdserverpb::RangeResponse>(
          proxy->target, "/etcdserverpb.KV/Range", {}, request,
          [this](const rpc::CallResult& result, const etcdserverpb::RangeResponse& response) {
            values.push_back(result.status.ok() ? response.kvs(0).value() : "failed");
          }));
    }
    rig.sim.run_until_idle();
  }

  testing::FakeMember member;
  rpc::testing::Rig rig;
  std::unique_ptr<testing::SmallProxy> proxy;
  std::vector<std::unique_ptr<rpc::ClientCall>> calls;
  std::vector<std::string> values;
};

TEST_F(Probes, ALoneReaderNeverWaits) {
  for (int i = 1; i <= 5; ++i) {
    ask(1);
    EXPECT_EQ(std::ssize(values), i);
    EXPECT_EQ(member.revisions_asked, i);
  }
}

TEST_F(Probes, AfterOneForManyTheNextWaitsForMostOfThem) {
  ask(8);
  EXPECT_EQ(values.size(), 8U);
  for (int i = 0; i < 5; ++i) ask(1);
  EXPECT_EQ(member.revisions_asked, 1);
  member.put("/k", "new");
  ask(1);
  EXPECT_EQ(member.revisions_asked, 2);
  ASSERT_EQ(values.size(), 14U);
  EXPECT_EQ(values.back(), "new");
}

TEST_F(Probes, ButOnlyForAMoment) {
  ask(8);
  ask(1);
  EXPECT_EQ(values.size(), 8U);
  rig.sim.advance(mirror::Reader::kGatherMs);
  EXPECT_EQ(values.size(), 9U);

  ask(8);
  rig.sim.advance(mirror::Reader::kGatherMs);
  ask(1);
  EXPECT_EQ(values, std::vector<std::string>(18, "old"));
}

}  // namespace
}  // namespace gatehouse::services
