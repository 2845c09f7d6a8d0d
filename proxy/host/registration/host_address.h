// HostAddress: finds the address at which other hosts can reach this one. It is that from which the
// kernel would send to the members. If the proxy's endpoints are on loopback, as on a member's host,
// the URLs in the member list decide, so the result is loopback only if the whole cluster is there.
//
// Thread: the loop's.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/env/executor.h"
#include "common/loop/attempt.h"
#include "common/loop/event_loop.h"
#include "etcd/client/call.h"

namespace gatehouse::agent {

inline bool is_loopback(const std::string& address) {
  return address.starts_with("127.") || address == "::1";
}

class HostAddress {
 public:
  static constexpr uint64_t kRetryMs = 1000;
  static constexpr uint64_t kLookAgainMs = 30'000;  // addresses can change

  // `endpoints` returns the proxy's, as net::parse_address() takes them. `found` is called from a
  // later turn after each successful look, whether or not the address has changed. The references
  // outlive it.
  HostAddress(loop::EventLoop& loop, rpc::CallTarget& members,
              std::function<std::vector<std::string>()> endpoints,
              std::function<void(const std::string& address)> found);

 private:
  struct Look {
    std::vector<std::string> left;  // URLs to try
    std::string loopback;           // the first such result
    bool listed = false;            // the members have been asked
    bool failed = false;            // a URL has led nowhere
  };

  void look();
  void try_next();
  void on_route(const Result<std::string>& own);
  void list_members();
  void finish(const std::string& address);

  loop::EventLoop& loop_;
  const std::function<std::vector<std::string>()> endpoints_;
  const std::function<void(const std::string&)> found_;
  client::SerialCaller caller_;
  Look look_;
  std::string address_;
  std::unique_ptr<loop::Attempt> attempt_;
  env::Timer timer_;
};

}  // namespace gatehouse::agent
