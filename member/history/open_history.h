// Decides at startup what a data directory's history record says about its data.
#pragma once

#include <cstdint>

#include "common/base/result.h"
#include "common/env/entropy.h"
#include "common/log/log.h"
#include "member/backend/backend.h"
#include "member/membership/history_file.h"
#include "member/mvcc/store.h"

namespace gatehouse::history {

// Of the opened storage.
struct HistoryFacts {
  bool blank = false;   // no leader has ever written to the log
  bool forced = false;  // by this start, which has removed the seal before
  uint64_t last_index = 0;
  int64_t revision = 0;
  uint64_t token = 0;  // membership::hash_token()
  uint64_t unix_ms = 0;
  bool restored = false;  // the log is as the restore of any tool leaves it
  uint64_t restored_checksum = 0;
  uint64_t term_before_force = 0;
};

// For HistoryRecord::restored_checksum. Never 0, and independent of the tool that restored.
uint64_t checksum_contents(const backend::Reader& database, const mvcc::ReadTxn& keys);

// Returns the record, written and sealed. A full disk is only logged, so that the member can still
// start. Blocks.
Result<membership::HistoryRecord> open_history(const membership::HistoryFile& file,
                                               const HistoryFacts& facts, env::Entropy& entropy,
                                               const log::Logger& logger);

}  // namespace gatehouse::history
