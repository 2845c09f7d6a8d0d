// The audit log's flags, which the member and the proxy share.
#pragma once

#include <string>

namespace gatehouse::usage {

struct AuditOptions {
  std::string path;    // --audit-log; empty: off
  bool reads = false;  // --audit-log-reads
};

}  // namespace gatehouse::usage
