// S3Client: signs and sends idempotent requests to one bucket. It retries with backoff, and learns
// the bucket's region and the server's time from errors. It never connects to a host that a
// response names.
//
// Thread-safe. Calls block.
#pragma once

#include <atomic>
#include <string>

#include "member/backup/s3/credentials.h"
#include "member/backup/s3/protocol.h"

namespace gatehouse::backup {

class S3Client {
 public:
  static constexpr int kRangeNotSatisfiable = 416;

  // A request fails at its `attempts`-th timeout. Other transient failures are retried with up to
  // 4 s of backoff per attempt. The configuration and the transport outlive the client.
  S3Client(const S3Config& config, S3Transport& transport, int attempts);

  // Returns a 2xx response, or 416 for a GET. An attempt fails after `timeout_ms` without
  // progress. See S3Error for the codes.
  Result<httpio::Response> send(const S3Request& request, uint64_t timeout_ms);

 private:
  struct Signing {
    std::string region;
    uint64_t clock_offset_ms = 0;  // server minus local, modulo 2^64
  };

  Result<httpio::Response> send_with_retries(const S3Request& request, uint64_t timeout_ms);
  Signing signing();
  // Returns whether the error shows that `used` was wrong.
  bool correct_signing(const Signing& used, const S3Error& error);

  const S3Config& config_;
  S3Transport& transport_;
  const int attempts_;
  S3CredentialProvider credentials_;
  std::atomic<bool> has_responded_{false};
  Mutex mutex_;
  Signing signing_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::backup
