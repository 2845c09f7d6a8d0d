// Where an S3 bucket is and how to authenticate, from flags and the AWS_* variables. Credentials
// come from the environment or a file; no metadata service is contacted.
#pragma once

#include <functional>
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
};

struct S3Config {
  std::string bucket;
  std::string prefix;  // empty, or ends with "/"
  std::string region;
  bool tls = true;
  std::string authority;   // host:port
  bool path_style = true;  // otherwise the host name contains the bucket
  std::string ca_file;
  std::string sse;
  std::string kms_key_id;
  // Reads a credentials file at every call, so that it can be rotated.
  std::function<Result<S3Credentials>()> credentials;
};

// Returns "" for a variable that is not set.
using Environment = std::function<std::string(const char* name)>;

// options.location starts with kS3Scheme.
Result<S3Config> make_s3_config(const TargetOptions& options, const Environment& environment);

// One profile of a file in the format of ~/.aws/credentials.
Result<S3Credentials> parse_credentials_file(std::string_view bytes, const std::string& profile);

}  // namespace gatehouse::backup
