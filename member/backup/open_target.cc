#include "member/backup/open_target.h"

#include <cstdlib>

#include "member/backup/directory_target.h"
#include "member/backup/s3/credentials.h"
#include "member/backup/s3/target.h"

namespace gatehouse::backup {
namespace {

Result<S3Config> s3_config_of_process(const TargetOptions& options) {
  return make_s3_config(options, [](const char* name) {
    const char* value = std::getenv(name);
    return std::string(value != nullptr ? value : "");
  });
}

}  // namespace

Status check_target(const TargetOptions& options) {
  const std::string& location = options.location;
  if (location.starts_with(kS3Scheme)) {
    const Result<S3Config> config = s3_config_of_process(options);
    return config.ok() ? check_profile(*config) : config.status();
  }
  // A mistyped URL must not become a relative directory.
  if (location.empty() || location.find(':') < location.find('/')) {
    return invalid_argument("expected a directory or s3://bucket/prefix");
  }
  if (!options.s3_endpoint.empty() || !options.s3_sse.empty() || !options.s3_kms_key_id.empty()) {
    return invalid_argument("the S3 flags require a location of the form s3://bucket/prefix");
  }
  return {};
}

Result<std::unique_ptr<Target>> open_target(const TargetOptions& options,
                                            const Patience& patience) {
  GATEHOUSE_RETURN_IF_ERROR(check_target(options));
  if (!options.location.starts_with(kS3Scheme)) return open_directory_target(options.location);
  Result<S3Config> config = s3_config_of_process(options);
  GATEHOUSE_RETURN_IF_ERROR(config.status());
  return open_s3_target(*std::move(config), patience);
}

}  // namespace gatehouse::backup
