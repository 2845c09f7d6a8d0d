// What members tell over HTTP/1.1 on their client port: metrics, versions, variables.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "common/base/result.h"
#include "common/httpio/one_request.h"
#include "common/net/tcp_dialer.h"
#include "ctl/client/tls.h"

namespace gatehouse::ctl {

// Blocks until the server has been silent for five seconds, or for `timeout` if that is longer.
// Unavailable names the endpoint.
Result<httpio::Response> http_ask(const std::string& endpoint, const Credentials& tls,
                                  httpio::OneRequest::Content content,
                                  std::chrono::nanoseconds timeout = {});
Result<httpio::Response> http_get(const std::string& endpoint, const Credentials& tls,
                                  const std::string& path);

// For requests that must not block. Only on the network's thread.
std::unique_ptr<net::TcpDialer> make_http_dialer(const std::string& endpoint,
                                                 const Credentials& tls, uint64_t timeout_ms);

// The resident memory of the process behind an endpoint, in bytes, as its metrics say.
Result<double> process_memory(const std::string& endpoint, const Credentials& tls);

// Opens a connection to the address in the URL, without TLS, and closes it.
Status try_connecting(const std::string& url);

}  // namespace gatehouse::ctl
