// Abandonment: remembers that a peer has forced a new cluster from this member's history, so that
// the members that were given up elect no leader while that peer restarts. The record is an empty
// file, which the operator deletes to keep this history after all.
//
// Thread: any one. Blocks.
#pragma once

#include <cstdint>
#include <string>

#include "common/env/file_system.h"
#include "common/log/log.h"

namespace gatehouse::autopilot {

class Abandonment {
 public:
  // `files` outlives it.
  Abandonment(env::FileSystem& files, const std::string& data_directory, uint64_t history_id,
              log::Logger logger);

  bool is_recorded() const;
  // A failure is only logged.
  void set_recorded(bool recorded);
  const std::string& path() const { return path_; }

 private:
  env::FileSystem& files_;
  const std::string directory_;
  const std::string path_;
  const log::Logger logger_;
};

}  // namespace gatehouse::autopilot
