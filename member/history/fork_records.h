// ForkRecords: what a member has decided about each fork of its history (decision.h), as empty
// files. The operator deletes abandoned-* to keep the history after all; fork-* then remains, so
// that the same fork is not judged again.
//
// Thread: any one. Blocks. Failures are only logged.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/file_system.h"
#include "common/log/log.h"
#include "member/history/decision.h"

namespace gatehouse::history {

class ForkRecords {
 public:
  // `files` outlives it.
  ForkRecords(env::FileSystem& files, const std::string& data_directory, uint64_t history_id,
              log::Logger logger);

  // By the ID of the fork.
  const std::map<uint64_t, Verdict>& verdicts() const { return verdicts_; }
  std::vector<uint64_t> with(Verdict verdict) const;
  void record(uint64_t fork, Verdict verdict);
  // Notices the operator's deletions. A verdict that could not be saved stays.
  void reload();
  std::string abandoned_path(uint64_t fork) const;

 private:
  std::string prefix(std::string_view kind) const;
  Status save(uint64_t fork, Verdict verdict);

  env::FileSystem& files_;
  const std::string directory_;
  const uint64_t history_id_;
  const log::Logger logger_;
  std::map<uint64_t, Verdict> verdicts_;
};

}  // namespace gatehouse::history
