// The --backup-* flags.
#pragma once

#include <chrono>
#include <string>

namespace gatehouse::backup {

struct TargetOptions {
  std::string location;  // a directory or s3://bucket/prefix; empty disables the backup
  std::string s3_endpoint;
  std::string s3_sse;
  std::string s3_kms_key_id;
};

struct Options {
  TargetOptions target;
  std::chrono::milliseconds snapshot_interval = std::chrono::hours(1);
  std::chrono::milliseconds retention = std::chrono::hours(24);
};

}  // namespace gatehouse::backup
