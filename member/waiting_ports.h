// WaitingPorts: serves probes and metrics while the member waits for a place in a cluster. It is
// alive and not ready, and every other request gets 503 with the reason.
//
// HTTP/2 connections are closed, so that gRPC clients choose another member, as they would if the
// port were closed.
//
// Thread: that of the loop, which must not be running when this is destroyed.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/httpio/server.h"
#include "common/web/answer.h"
#include "member/environment.h"
#include "member/options/options.h"

namespace gatehouse::member {

class WaitingPorts {
 public:
  // All references outlive it. `reason` may change on the loop.
  WaitingPorts(loop::EventLoop& loop, const Options& options, Environment& environment,
               const std::string& reason, log::Logger logger);
  // Runs the loop until the ports are closed.
  ~WaitingPorts();

 private:
  class Handler;

  void listen(const std::vector<Url>& urls);
  web::Answer answer(std::string_view path);

  loop::EventLoop& loop_;
  const Options& options_;
  const std::string& reason_;
  const log::Logger logger_;
  const uint64_t began_ms_;
  metrics::Registry registry_;
  const metrics::Gauge blocked_;
  std::vector<std::unique_ptr<tls::ReloadingContext>> tls_;
  httpio::HttpServer server_;
  env::Timer client_timer_;
};

}  // namespace gatehouse::member
