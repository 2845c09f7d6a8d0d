// One line of the audit log; docs/reference/security.md describes the fields. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "etcd/usage/local_client.h"
#include "etcd/usage/request_summary.h"

namespace gatehouse::usage {

struct AuditEntry {
  std::string address;
  std::string connection;  // by which to look up `local_client`; not logged
  std::optional<LocalClient> local_client;
  std::string forwarded_for;
  std::string purpose;
  std::string certificate;
  std::string user;
  std::string_view route;
  std::string method;
  RequestDetails request;
  std::string result;
  std::string error;
  int64_t revision = 0;
  std::optional<bool> succeeded;    // of a transaction
  std::optional<uint64_t> deleted;  // of DeleteRange
};

// JSON with the current time and a line feed.
std::string audit_line(const AuditEntry& entry);
// The line that marks a gap in the log.
std::string dropped_line(uint64_t count);

}  // namespace gatehouse::usage
