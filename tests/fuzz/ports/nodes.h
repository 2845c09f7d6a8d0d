// The product's member and proxy nodes on the simulator's clock, disk and network, with a client.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/system/member_host.h"
#include "tests/sim/system/proxy_host.h"

namespace gatehouse::port_fuzzing {

enum class Program : uint8_t { kMember, kProxy };

// At most one exists at a time. Between calls, the thread has its real clock.
class Nodes {
 public:
  // Starts a cluster of one member and, for kProxy, a proxy that mirrors part of its keys.
  explicit Nodes(Program program);
  ~Nodes();

  // Sends an input (exchanges.h) to the program's client port, and returns what each connection has
  // received. Aborts if the program no longer answers afterwards.
  std::vector<std::string> send(std::string_view input);

  // False once an input has added a member, raised an alarm or enabled authentication, after which
  // most requests are refused early.
  bool unrestricted();

 private:
  std::vector<std::string> exchange(system_sim::HostId server, std::string_view input);
  bool succeeds(system_sim::HostId server, std::string_view input);

  system_sim::Kernel kernel_{/*seed=*/1, /*verbose=*/false};
  system_sim::Bucket bucket_{kernel_};
  loop::EventLoop client_loop_;
  system_sim::MemberHost member_{kernel_, /*host=*/1, bucket_};
  std::optional<system_sim::ProxyHost> proxy_;
};

}  // namespace gatehouse::port_fuzzing
