// S3CredentialProvider: finds credentials in the order that docs/reference/backup.md lists. It contacts no
// metadata service.
//
// Files are read at every call, so they can appear late or be rotated. Credentials from STS or a
// process are cached, and refreshed in the background before they expire. Thread-safe.
#pragma once

#include <future>
#include <optional>
#include <string>

#include "common/base/mutex.h"
#include "member/backup/s3/config.h"
#include "member/backup/s3/transport.h"

namespace gatehouse::backup {

// Fails if the AWS SDKs would take a server or an identity from the profile that this client does
// not support. S3CredentialProvider::get() checks the same, so no request goes elsewhere instead.
// Files that do not exist yet pass.
Status check_profile(const S3Config& config);

class S3CredentialProvider {
 public:
  // Both outlive it. The destructor waits for a refresh, unless the transport is canceled.
  S3CredentialProvider(const S3Config& config, S3Transport& transport)
      : config_(config), transport_(transport) {}

  // `now_ms` is the server's time. Blocks only if there are no valid credentials. Errors contain no
  // secrets, and are FailedPrecondition or Canceled.
  Result<S3Credentials> get(uint64_t now_ms);
  // Reports that the server has refused them. Returns whether get() can fetch others.
  bool reject(const S3Credentials& credentials);

 private:
  // One of keys, web_identity and process is set.
  struct Source {
    std::string name;  // for errors
    std::optional<S3Credentials> keys;
    WebIdentity web_identity = {};
    std::string process;

    friend bool operator==(const Source&, const Source&) = default;
  };

  Result<Source> find_source() const;
  Result<S3Credentials> get_cached(const Source& source, uint64_t now_ms);
  void finish_fetch() REQUIRES(mutex_);
  Result<S3Credentials> run_process(const std::string& line) const;
  Result<S3Credentials> assume_role(const WebIdentity& identity) const;

  const S3Config& config_;
  S3Transport& transport_;
  Mutex mutex_;
  Source source_ GUARDED_BY(mutex_);
  std::optional<S3Credentials> cached_ GUARDED_BY(mutex_);
  Status failure_ GUARDED_BY(mutex_);  // of the last fetch
  // Monotonic times.
  uint64_t fetched_ms_ GUARDED_BY(mutex_) = 0;
  uint64_t next_fetch_ms_ GUARDED_BY(mutex_) = 0;
  std::future<Result<S3Credentials>> fetch_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::backup
