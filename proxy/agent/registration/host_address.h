// HostAddress: by which address of this host the members are reached, and others can hope to reach
// its services: that from which the kernel would send to them. Nothing is sent to find it out.
//
// Thread: the loop's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/env/executor.h"
#include "common/loop/attempt.h"
#include "common/loop/event_loop.h"

namespace gatehouse::agent {

class HostAddress {
 public:
  static constexpr uint64_t kRetryMs = 1000;
  static constexpr uint64_t kLookAgainMs = 30'000;  // addresses change, too

  // `members`: their addresses as net::parse_address() takes them, asked for at each look. `found`
  // comes from later turns, each time that it is known, changed or not.
  HostAddress(loop::EventLoop& loop, std::function<std::vector<std::string>()> members,
              std::function<void(const std::string& address)> found);

 private:
  void look();
  void try_next();
  void finish(const std::string& address);

  loop::EventLoop& loop_;
  const std::function<std::vector<std::string>()> members_;
  const std::function<void(const std::string&)> found_;
  std::vector<std::string> left_;  // to try in this look
  std::unique_ptr<loop::Attempt> attempt_;
  env::Timer timer_;
};

}  // namespace gatehouse::agent
