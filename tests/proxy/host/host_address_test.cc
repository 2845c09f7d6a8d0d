#include "proxy/host/registration/host_address.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "common/rpc/local_target.h"

namespace gatehouse::agent {
namespace {

TEST(HostAddress, IsLoopbackOnlyOnceTheMembersHaveSaidThatAllAreThere) {
  loop::EventLoop loop;
  rpc::Server server;
  int lists = 0;
  rpc::add_unary<etcdserverpb::MemberListRequest, etcdserverpb::MemberListResponse>(
      server, "etcdserverpb.Cluster", "MemberList", [&](auto&, const auto&, auto& response) {
        response.add_members()->add_peerurls("http://127.0.0.2:2380");
        return ++lists == 1 ? unavailable("starting") : Status();
      });
  rpc::LocalTarget members(server, loop);
  std::string found;
  const HostAddress address(
      loop, members,
      [] {
        return std::vector<std::string>{"nonsense", "http://127.0.0.1:2379"};
      },
      [&](const std::string& own) {
        found = own;
        loop.stop();
      });
  loop.run();
  EXPECT_EQ(found, "127.0.0.1");
  EXPECT_EQ(lists, 2);
}

}  // namespace
}  // namespace gatehouse::agent
