// Brake: keeps the last part of the quota for light writers.
//
// Within the reserve (databases.h), a writer (writers.h) is refused if it would fill the rest of the
// quota within an hour, at the rate that it has offered over the last minute. The heaviest writers
// thus stop first, on however many hosts they run, and proxies need not agree with each other.
//
// Writes count as used until a report shows them. Fragmented pages count as room for a write that
// could not endanger the quota even if it did not fit them. Without a current report, nothing is
// refused.
//
// Pure: time comes in with each call. One thread at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "proxy/queue/demand.h"
#include "proxy/quota/databases.h"
#include "proxy/quota/writers.h"

namespace gatehouse::quota {

class Brake {
 public:
  // A proxy that passes on less than this asks the members nothing.
  static constexpr int64_t kMinAskBytes = int64_t{64} << 10;
  // A report is overdue after this time. The periodic probes are more frequent, if they are answered.
  static constexpr uint64_t kOverdueMs = 3000;
  static constexpr uint64_t kAskWhileRefusingMs = 1000;

  struct Decision {
    bool refused = false;
    // The caller should request the members' status. After a refusal, it should also make them
    // commit something: a member learns only then that a compaction has freed pages.
    bool ask = false;
    Writer writer;
  };

  // Unless the write is refused, on_ended() must follow.
  Decision offer(const queue::Stored& write, std::string_view connection, uint64_t now_ms);
  // `stored`: the response says that the write took effect.
  void on_ended(uint64_t bytes, bool stored);

  void on_report(const Report& report, uint64_t now_ms);
  Databases& databases() { return databases_; }
  const Databases& databases() const { return databases_; }

 private:
  // A write takes about this long from being sent until it is committed, or up to twice as long.
  static constexpr uint64_t kCommitMs = 500;

  // Adds `bytes`, and returns those that have been passed on in this period and the one before.
  int64_t add_recent(int64_t bytes, uint64_t now_ms);
  bool should_ask(const std::optional<Room>& room, bool refused, uint64_t now_ms) const;

  Databases databases_;
  Writers writers_;
  int64_t in_flight_bytes_ = 0;
  int64_t unreported_bytes_ = 0;
  uint64_t period_ = 0;  // of kCommitMs
  int64_t current_bytes_ = 0;
  int64_t previous_bytes_ = 0;
  int64_t bytes_since_asking_ = 0;
  std::optional<uint64_t> asked_ms_;
};

}  // namespace gatehouse::quota
