// ControlStore: this member's copy of the autopilot's memory (control.h), in
// DATA/member/.autopilot.
//
// Thread: that of its executor. The constructor reads the file; writes run in the background.
#pragma once

#include <string>

#include "common/env/background_pool.h"
#include "common/env/file_system.h"
#include "common/env/lifetime.h"
#include "common/log/log.h"
#include "member/autopilot/control.h"

namespace gatehouse::autopilot {

class ControlStore {
 public:
  // `files` outlives the background work.
  ControlStore(env::Executor& executor, env::BackgroundPool& background, env::FileSystem& files,
               const std::string& data_directory, log::Logger logger);

  // Also retries a write that has failed.
  void merge(const Control& other);

  const Control& current() const { return current_; }
  const Control& durable() const { return durable_; }

 private:
  void save();

  env::Executor& executor_;
  env::BackgroundPool& background_;
  env::FileSystem& files_;
  const std::string directory_;
  const log::Logger logger_;
  Control current_;
  Control durable_;
  bool saving_ = false;
  env::Lifetime lifetime_;
};

}  // namespace gatehouse::autopilot
