// Reading a mapped file raises SIGBUS if the file was truncated or the disk reports an error.
#pragma once

namespace gatehouse::env {

// From now on, such a read names the file on stderr and ends the process with exit code 1.
void report_mapping_faults();

}  // namespace gatehouse::env
