// ProxyProbe: finds out whether a call is late because its endpoint is a proxy that has no member.
// Such a proxy holds calls until their deadline, and gives the reasons at /readyz?verbose.
//
// Thread: the network's.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/httpio/one_request.h"
#include "common/net/tcp_dialer.h"
#include "ctl/client/tls.h"

namespace gatehouse::ctl {

inline constexpr char kVerboseReadinessPath[] = "/readyz?verbose";

// What a proxy reports at that path. All are empty for a member's response.
struct ProxyProblems {
  std::vector<std::string> members;  // "member ENDPOINT: cause"
  std::vector<std::string> mirrors;  // "mirror PREFIX: cause"
  std::vector<std::string> files;    // "file DESTINATION is not current"
  std::string user;                  // why the members refuse the proxy's --user
  std::string dns;                   // why its DNS queries fail

  std::vector<std::string> declarations;     // "declaration rejected: FILE:LINE"
  std::vector<std::string> services;         // "service not registered: ID: cause"
  std::vector<std::string> refused_writers;  // see etcd/usage/quota_lines.h
  std::string unguarded_quota;               // the cause

  // All of `members` in one line.
  std::string member_list() const;
};

// Any thread.
ProxyProblems parse_proxy_problems(std::string_view body);

class ProxyProbe {
 public:
  ProxyProbe(std::string endpoint, const Credentials& tls, uint64_t timeout_ms);
  ~ProxyProbe();
  ProxyProbe(const ProxyProbe&) = delete;
  ProxyProbe& operator=(const ProxyProbe&) = delete;

  // Sends a request, unless one is in flight or has just ended.
  void ask();
  // From the last response: what is wrong with each member. Empty if the endpoint was ready.
  const std::string& reason() const { return reason_; }

 private:
  const std::string endpoint_;
  const uint64_t timeout_ms_;
  std::unique_ptr<net::TcpDialer> dialer_;
  std::unique_ptr<httpio::OneRequest> request_;  // while one is in flight
  uint64_t ask_from_ms_ = 0;
  std::string reason_;
};

}  // namespace gatehouse::ctl
