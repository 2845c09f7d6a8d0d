// OneRequest: one request over HTTP/1.1 on a connection of its own, for what is asked too seldom to
// keep a connection: a member's /metrics and /version, a batch of spans for a collector.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "common/base/result.h"
#include "common/base/unique_function.h"
#include "common/env/executor.h"
#include "common/http/headers.h"
#include "common/net/dialer.h"

namespace gatehouse::httpio {

struct Response {
  int status = 0;
  std::string content_type;
  http::Headers headers;
  std::string body;
};

// Destroying it gives the request up; no callback comes after.
class OneRequest {
 public:
  // The largest answer expected is a member's metrics, some 100 kB.
  static constexpr size_t kMaxBodyBytes = 16 * 1024 * 1024;

  struct Content {
    std::string method = "GET";
    std::string path;
    http::Headers headers;
    std::string body;
    // The timeout limits the time without progress in either direction, not the whole exchange.
    bool timeout_on_silence = false;
  };

  using Done = UniqueFunction<void(Result<Response>)>;

  // `done` comes once, from a later turn; it may destroy the OneRequest. Unavailable with the
  // address when there is no whole answer in time. The dialer must offer http/1.1 only where it
  // speaks TLS; it and the executor must outlive the turn in which this is destroyed.
  OneRequest(env::Executor& executor, net::Dialer& dialer, const std::string& address,
             Content content, uint64_t timeout_ms, Done done);
  ~OneRequest();
  OneRequest(const OneRequest&) = delete;
  OneRequest& operator=(const OneRequest&) = delete;

  // Whether `done` has been called and the server keeps the connection open.
  bool reusable() const;
  // Sends another request on the connection. Requires reusable(). The server may be closing the
  // connection at this moment, so the caller must be prepared to retry.
  void reuse(Content content, uint64_t timeout_ms, Done done);

 private:
  class Collector;
  env::Executor& executor_;
  std::unique_ptr<Collector> collector_;
};

}  // namespace gatehouse::httpio
