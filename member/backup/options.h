// The --backup-* flags.
#pragma once

#include <chrono>
#include <cstdint>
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
  std::chrono::milliseconds log_interval{500};
  uint64_t keep_daily = 0;
  uint64_t keep_weekly = 0;
  bool never_delete = false;
};

}  // namespace gatehouse::backup
