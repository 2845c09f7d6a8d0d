// A Target in an S3 bucket. It needs only PutObject, GetObject, DeleteObject and ListObjectsV2.
#pragma once

#include "member/backup/s3/config.h"
#include "member/backup/s3/transport.h"
#include "member/backup/target.h"

namespace gatehouse::backup {

// Starts one thread for the connections. Missing credentials or CA certificates fail each call
// until they appear.
std::unique_ptr<Target> open_s3_target(S3Config config, const Patience& patience);
std::unique_ptr<Target> open_s3_target(S3Config config, const Patience& patience,
                                       std::unique_ptr<S3Transport> transport);

}  // namespace gatehouse::backup
