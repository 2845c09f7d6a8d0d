#include "proxy/agent/registration/host_address.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace gatehouse::agent {
namespace {

TEST(HostAddress, IsTheWayToTheMembers) {
  loop::EventLoop loop;
  std::string found;
  HostAddress address(
      loop,
      [] {
        return std::vector<std::string>{"nonsense", "http://127.0.0.1:2379"};
      },
      [&](const std::string& own) {
        found = own;
        loop.stop();
      });
  loop.run();
  EXPECT_EQ(found, "127.0.0.1");
}

}  // namespace
}  // namespace gatehouse::agent
