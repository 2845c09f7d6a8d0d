// Where an S3 bucket is and how to authenticate, from flags and the AWS_* variables.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "member/backup/options.h"

namespace gatehouse::backup {

inline constexpr std::string_view kS3Scheme = "s3://";

struct S3Credentials {
  std::string access_key;
  std::string secret_key;
  std::string session_token;
  uint64_t expires_ms = UINT64_MAX;

  friend bool operator==(const S3Credentials&, const S3Credentials&) = default;
};

struct WebIdentity {
  std::string token_file;
  std::string role_arn;
  std::string session_name;

  friend bool operator==(const WebIdentity&, const WebIdentity&) = default;
};

// The variables that concern credentials. They are checked when a request needs them.
struct CredentialSettings {
  S3Credentials keys;
  WebIdentity web_identity;
  std::string credentials_file;
  std::string config_file;
  std::string profile;
  std::string sts_url;
};

struct S3Endpoint {
  std::string address;  // scheme://host:port
  std::string host;     // for the Host header: without a default port, which front ends remove
  std::string path;     // empty, or starts with "/"
};

struct S3Config {
  std::string bucket;
  std::string prefix;  // empty, or ends with "/"
  std::string region;
  std::optional<S3Endpoint> custom_endpoint;  // none: Amazon S3
  std::string ca_file;
  std::string sse;
  std::string kms_key_id;
  CredentialSettings credentials;

  // Its host or its path contains the bucket.
  S3Endpoint bucket_endpoint(const std::string& bucket_region) const;
  // Whether a region that a response names may be passed to bucket_endpoint().
  bool accepts_region(std::string_view other) const;
  Result<S3Endpoint> sts_endpoint() const;
};

// Returns "" for a variable that is not set.
using Environment = std::function<std::string(const char* name)>;

// options.location starts with kS3Scheme.
Result<S3Config> make_s3_config(const TargetOptions& options, const Environment& environment);

bool is_header_safe(std::string_view text);

}  // namespace gatehouse::backup
