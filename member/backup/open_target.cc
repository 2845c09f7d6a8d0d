#include "member/backup/open_target.h"

#include <cstdlib>

#include "member/backup/directory_target.h"
#include "member/backup/s3/target.h"

namespace gatehouse::backup {

Result<std::unique_ptr<Target>> open_target(const TargetOptions& options, int attempts) {
  const std::string& location = options.location;
  if (location.starts_with(kS3Scheme)) {
    Result<S3Config> config = make_s3_config(options, [](const char* name) {
      const char* value = std::getenv(name);
      return std::string(value != nullptr ? value : "");
    });
    GATEHOUSE_RETURN_IF_ERROR(config.status());
    return open_s3_target(*std::move(config), attempts);
  }
  // A mistyped URL must not become a relative directory.
  if (location.empty() || location.find(':') < location.find('/')) {
    return invalid_argument("expected a directory or s3://bucket/prefix");
  }
  if (!options.s3_endpoint.empty() || !options.s3_sse.empty() || !options.s3_kms_key_id.empty()) {
    return invalid_argument("the S3 flags require a location of the form s3://bucket/prefix");
  }
  return open_directory_target(location);
}

}  // namespace gatehouse::backup
