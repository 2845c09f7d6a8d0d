// JoinProbe: finds out whether an endpoint refuses gRPC because its member is waiting to join a
// cluster. Such a member rejects HTTP/2 so that clients avoid it, and gives the reason at /readyz.
//
// Thread: the network's.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "common/httpio/one_request.h"
#include "common/net/tcp_dialer.h"
#include "common/rpc/subchannel.h"
#include "ctl/client/tls.h"

namespace gatehouse::ctl {

class JoinProbe {
 public:
  // Polls while the last error of `channel`, which outlives it, could come from a waiting member.
  JoinProbe(const gatehouse::rpc::Subchannel& channel, const Credentials& tls, uint64_t timeout_ms);
  ~JoinProbe();
  JoinProbe(const JoinProbe&) = delete;
  JoinProbe& operator=(const JoinProbe&) = delete;

  // "waiting to join the cluster: ...", or empty.
  const std::string& reason() const { return reason_; }

 private:
  void poll();
  void finish_poll(std::string_view body);

  const gatehouse::rpc::Subchannel& channel_;
  const bool uses_tls_;
  const uint64_t timeout_ms_;
  std::unique_ptr<net::TcpDialer> dialer_;
  std::unique_ptr<httpio::OneRequest> request_;  // while one is in flight
  std::string reason_;
  env::Timer timer_;
};

}  // namespace gatehouse::ctl
