// HttpCaller: makes unary calls as the caller of one HTTP request (credentials.h). A name and
// password (HTTP Basic) are exchanged for a token (password_target.h).
//
// Thread: the target's.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/http/exchange.h"
#include "common/rpc/client.h"
#include "etcd/access/credentials.h"
#include "etcd/access/password_target.h"
#include "etcd/access/source_headers.h"

namespace gatehouse::etcd {

class HttpCaller {
 public:
  // All references outlive it. `timeout_ms` limits the silence of each call, and its login.
  HttpCaller(const http::ServerStream& stream, PasswordTarget& target, uint64_t timeout_ms);

  // One at a time. `done` is not called if this is destroyed or cancelled first.
  void call(std::string_view method, std::string_view message, rpc::UnaryDone done);
  void cancel() { call_.reset(); }
  // Marks the HTTP response as stale if a mirror has marked one of the calls.
  void add_source_headers(http::Headers& headers) const { source_.add_to(headers); }

  // Options without a deadline, for a stream. Use them after a call has succeeded.
  rpc::CallOptions watch_options() const;
  // The token in those options, or "".
  std::string token() const;

 private:
  const http::ServerStream& stream_;
  PasswordTarget& target_;
  const uint64_t timeout_ms_;
  const Credentials credentials_;
  SourceHeaders source_;
  std::unique_ptr<rpc::ClientCall> call_;
};

}  // namespace gatehouse::etcd
