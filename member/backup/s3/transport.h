// S3Transport: the network, child processes and clocks that the S3 client uses. Tests replace it.
//
// Thread-safe. Calls block.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/httpio/one_request.h"

namespace gatehouse::backup {

class S3Transport {
 public:
  virtual ~S3Transport() = default;

  // `address` is scheme://host:port. Unavailable if the exchange makes no progress for
  // `timeout_ms`.
  virtual Result<httpio::Response> send(const std::string& address,
                                        httpio::OneRequest::Content content,
                                        uint64_t timeout_ms) = 0;
  // Returns the program's standard output. Errors contain neither output nor arguments.
  virtual Result<std::string> run(const std::vector<std::string>& words, uint64_t timeout_ms) = 0;
  // Sleeps for a random time between half of `limit_ms` and all of it.
  virtual void back_off(uint64_t limit_ms) = 0;
  virtual uint64_t wall_ms() = 0;
  virtual uint64_t monotonic_ms() = 0;
  // Calls in flight and all later ones return immediately, with Canceled.
  virtual void cancel() = 0;
};

// Starts one thread, and keeps a connection for each concurrent request. An empty `ca_file` selects
// the system's certificates.
std::unique_ptr<S3Transport> make_s3_transport(std::string ca_file);

}  // namespace gatehouse::backup
