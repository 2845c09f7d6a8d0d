// Heartbeats: the latest report of each service that has a TTL check.
//
// Each report is also saved as <id>.heartbeat, so that a restarted or upgraded proxy does not
// deregister the service. The file holds "+" or "-" and the reason; its modification time is that
// of the report. It is not synced: after a power loss the service has to report again anyway.
//
// Thread: find() on any; the others on one that may wait for the disk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/status.h"

namespace gatehouse::agent {

// Of the reason given for a failure or a drain.
inline constexpr size_t kMaxReasonBytes = 512;

struct Heartbeat {
  bool passing = false;
  std::string reason;
  int64_t received_ms = 0;  // by the executors' clock
  // The sender's credentials, and when the members last confirmed its write permission. Not saved.
  std::optional<std::string> sender;
  uint64_t authorized_ms = 0;
};

class Heartbeats {
 public:
  static constexpr std::string_view kFileEnding = ".heartbeat";

  explicit Heartbeats(std::string directory) : directory_(std::move(directory)) {}

  // By Declaration::id().
  std::optional<Heartbeat> find(const std::string& id) const;
  // An error means that the report is in effect but was not saved.
  Status record(const std::string& id, const Heartbeat& heartbeat);
  // Reads the saved report, which applies unless a later one is known.
  void load(const std::string& id, uint64_t now_ms);
  void forget(const std::string& id);

 private:
  std::string path_for(const std::string& id) const;

  const std::string directory_;
  mutable Mutex mutex_;
  std::map<std::string, Heartbeat> latest_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::agent
