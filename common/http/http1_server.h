// What the driver of a connection needs from the session that make_http1_server() returns.
#pragma once

#include "common/http/backlog.h"
#include "common/http/exchange.h"

namespace gatehouse::http {

class Http1Server : public Session, public BacklogReporter {
 public:
  // The response that take_output() has begun has neither a length nor chunks, as in HTTP/1.0. The
  // client takes an orderly close for its end (RFC 9112 section 6.3), so a failure needs a reset.
  virtual bool response_ends_with_close() const = 0;
  // take_output() has returned all of that response.
  virtual bool response_complete() const = 0;
};

}  // namespace gatehouse::http
