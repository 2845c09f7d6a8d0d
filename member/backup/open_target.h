// Opens the directory or the S3 prefix that a location names.
#pragma once

#include <memory>

#include "member/backup/target.h"

namespace gatehouse::backup {

// Checks the options and the AWS_* variables.
Status check_target(const TargetOptions& options);

// Describes the settings of an S3 profile that the target ignores.
std::vector<std::string> target_warnings(const TargetOptions& options);

// Fails like check_target(), and does not access the target.
Result<std::unique_ptr<Target>> open_target(const TargetOptions& options,
                                            const Patience& patience = {});

}  // namespace gatehouse::backup
