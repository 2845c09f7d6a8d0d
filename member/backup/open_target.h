// Opens the directory or the S3 prefix that a location names.
#pragma once

#include <memory>

#include "member/backup/target.h"

namespace gatehouse::backup {

// Checks the options, the AWS_* variables and the AWS profile.
Status check_target(const TargetOptions& options);

// Fails like check_target(), and does not access the target.
Result<std::unique_ptr<Target>> open_target(const TargetOptions& options,
                                            const Patience& patience = {});

}  // namespace gatehouse::backup
