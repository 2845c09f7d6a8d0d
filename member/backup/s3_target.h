// A Target in an S3 bucket. It needs only PutObject, GetObject, DeleteObject and ListObjectsV2.
#pragma once

#include "member/backup/s3_config.h"
#include "member/backup/target.h"

namespace gatehouse::backup {

// Starts one thread for the connections. Fails if the CA certificates cannot be loaded.
Result<std::unique_ptr<Target>> open_s3_target(S3Config config, int attempts);

}  // namespace gatehouse::backup
