// Maintainer: the periodic work on a member's generation. The writer checks that it can be
// restored, merges its log, applies the retention and looks for other writers. The other members
// read its verdict, and check for themselves only if none arrives.
//
// One thread; calls block on the target, which it reads at a bounded rate.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "member/backup/writer/ages.h"
#include "member/backup/writer/chain_checker.h"
#include "member/backup/writer/log_merger.h"
#include "member/backup/writer/log_shipper.h"

namespace gatehouse::backup {

class Maintainer {
 public:
  // A verdict says nothing about a backup after this long.
  static constexpr uint64_t kVerdictLifetimeMs = 1'800'000;

  Maintainer(Options options, Source& source, Target& target, Ages& ages, log::Logger logger);

  // Both do the work that is due and otherwise return at once. `snapshot_index` is that of the
  // latest snapshot that the member knows of, or 0.
  Status check_if_due(const ShipperState& shipper, uint64_t snapshot_index);
  // Without `in_charge`, it only keeps track of the ages.
  Status tidy_if_due(bool in_charge);

  const std::string& generation() const { return generation_; }
  const Verdict& verdict() const { return verdict_; }
  // When the verdict arrived, on the monotonic clock.
  uint64_t verdict_ms() const { return verdict_ms_; }
  // Other generations in the target that are being written.
  size_t other_writers() const { return other_writers_; }

 private:
  struct OtherHead {
    Header head;
    uint64_t found_ms = 0;
    uint64_t read_ms = 0;
    uint64_t live_until_ms = 0;
  };

  Status read_verdict();
  Status check();
  Status check_chain(Verdict& verdict);
  // Without `whole_log`, the result may lack undeleted objects and the segments before the latest
  // snapshot.
  Result<Generation> read_own_generation(bool whole_log);
  // The generations of the same history, with the member's own first.
  Result<std::vector<Generation>> survey(bool whole_log);
  Status watch_others_if_due();
  Status watch_head(const std::string& generation);
  // Whether the error only makes another generation unreadable. Warns once per generation.
  bool skip_unreadable(const std::string& generation, const Status& error);
  Status prune(const std::vector<Generation>& catalog, bool in_charge);

  const Options options_;
  Source& source_;
  const std::unique_ptr<Target> target_;
  Ages& ages_;
  const log::Logger logger_;

  std::string generation_;
  ChainChecker checker_;
  std::optional<LogMerger> merger_;
  Verdict verdict_;
  Verdict stored_;  // as last read or written
  uint64_t snapshot_index_ = 0;
  Floors floors_;
  uint64_t recent_log_floor_ = 0;  // keeps the log after the latest snapshot, as last listed
  std::map<std::string, OtherHead> others_;
  std::set<std::string> unreadable_;
  size_t other_writers_ = 0;
  // On the monotonic clock.
  uint64_t verdict_ms_ = 0;
  uint64_t next_check_ms_ = 0;
  uint64_t next_store_ms_ = 0;
  uint64_t next_reread_ms_ = 0;
  uint64_t next_tidy_ms_ = 0;
  uint64_t next_watch_ms_ = 0;
  uint64_t retry_ms_ = 0;
};

}  // namespace gatehouse::backup
