// Response: what a request of /v2/keys is answered with, and the errors of v2.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gatehouse::v2keys {

// Numbers as clients know them.
enum class ErrorCode : uint16_t {
  kKeyNotFound = 100,
  kCompareFailed = 101,
  kNotAFile = 102,
  kNotADirectory = 104,
  kKeyExists = 105,
  kRootIsReadOnly = 107,
  kDirectoryNotEmpty = 108,
  kUnauthorized = 110,
  kPreviousValueRequired = 201,
  kTtlNotANumber = 202,
  kIndexNotANumber = 203,
  kInvalidField = 209,
  kInvalidForm = 210,
  kRefreshWithValue = 211,
  kRefreshWithoutTtl = 212,
  kRaftInternal = 300,
  kEventIndexCleared = 401,
};

struct Error {
  ErrorCode code;
  std::string cause;
};

int http_status(ErrorCode code);

struct Response {
  int status = 200;
  std::string body;  // JSON and a line feed
  // Of the store when it was answered, which is X-Etcd-Index; 0 when it was not asked.
  int64_t index = 0;
  uint64_t raft_term = 0;   // 0: an error, which does not tell
  uint64_t cluster_id = 0;  // 0: nobody was asked

  // Of a wait, whose events follow: the first revision that it wants, 0 being the next.
  std::optional<int64_t> wait_from;
  // The history does not reach back so far: the answer will be kEventIndexCleared, with what the
  // watch says.
  bool wait_is_late = false;

  // Leases that nothing hangs on any more, to be revoked when there is time. They end by
  // themselves, too.
  std::vector<int64_t> idle_leases;
};

Response error_response(const Error& error, int64_t index);

}  // namespace gatehouse::v2keys
