// SavedBase: a file that holds the base revision of a rollback or import that has not succeeded.
// With a later base, a second run would revert what other clients have written since the first.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>

#include "proto/rpc.pb.h"

namespace gatehouse::ctl {

class SavedBase {
 public:
  static constexpr std::chrono::hours kAbandonedAfter{1};

  struct Run {
    int64_t base = 0;
    bool conflicts = false;  // it skipped keys that another client had changed
  };

  // `history_id` is 0 if it is unknown. `source` identifies the wanted keys: a revision or a
  // checksum.
  SavedBase(const std::string& command, uint64_t cluster_id, uint64_t history_id,
            const etcdserverpb::RangeRequest& range, int64_t source);

  // The base is 0 if there is none for this history.
  Run read() const;
  // Whether the last write() or touch() is older than kAbandonedAfter.
  bool abandoned() const;
  bool write(Run run) const;
  void touch() const;
  void remove() const;

 private:
  const uint64_t history_id_;
  std::filesystem::path path_;  // empty without a home directory; all operations then fail
};

}  // namespace gatehouse::ctl
