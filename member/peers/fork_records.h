// ForkRecords: what a member has decided about each fork of its history (fork_guard.h), as empty
// files. The operator deletes abandoned-* to keep the history after all; fork-* then remains, so
// that the same fork is not judged again.
//
// Thread: any one. Blocks. Failures are only logged.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "common/env/file_system.h"
#include "common/log/log.h"

namespace gatehouse::member {

class ForkRecords {
 public:
  enum class Verdict : uint8_t {
    kAbandoned,  // the fork replaces this history
    kContinued,  // this history continues beside the fork
  };

  // `files` outlives it.
  ForkRecords(env::FileSystem& files, const std::string& data_directory, uint64_t history_id,
              log::Logger logger);

  // By the ID of the fork.
  const std::map<uint64_t, Verdict>& verdicts() const { return verdicts_; }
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

}  // namespace gatehouse::member
