// Support for external log rotation.
#pragma once

#include "common/log/log.h"

namespace gatehouse::log {

// Opens each output that is a regular file again by its name, and logs the result. After a failure,
// lines still go to the old file. Any thread; blocks on the disk.
void reopen_files(const Logger& logger);

}  // namespace gatehouse::log
