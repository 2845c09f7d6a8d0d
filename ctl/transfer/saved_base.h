// RollbackState: a file that holds the base revision of an unfinished rollback. With a later base,
// a second run would revert what other clients have written since the first.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>

#include "proto/rpc.pb.h"

namespace gatehouse::ctl {

class RollbackState {
 public:
  static constexpr std::chrono::hours kAbandonedAfter{1};

  // `history_id` is 0 if it is unknown.
  RollbackState(uint64_t cluster_id, uint64_t history_id, const etcdserverpb::RangeRequest& range,
                int64_t revision);

  // 0 if there is none for this history.
  int64_t read() const;
  // Whether the last write() or touch() is older than kAbandonedAfter.
  bool abandoned() const;
  bool write(int64_t base) const;
  void touch() const;
  void remove() const;

 private:
  const uint64_t history_id_;
  std::filesystem::path path_;  // empty without a home directory; all operations then fail
};

}  // namespace gatehouse::ctl
