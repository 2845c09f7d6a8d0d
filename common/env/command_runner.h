// CommandRunner: runs other programs. The real one is loop::ChildProcesses.
//
// Thread: that of its executor.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/base/status.h"
#include "common/base/unique_function.h"

namespace gatehouse::env {

// Destroying it kills the command, and no callback comes. It may be destroyed inside its callback.
class RunningCommand {
 public:
  virtual ~RunningCommand() = default;
};

class CommandRunner {
 public:
  // OK for exit code 0; else the program, how it ended and the end of its output on one line:
  // "pg_isready: exit code 2: no response".
  using Done = UniqueFunction<void(const Status& status)>;

  virtual ~CommandRunner() = default;

  // `words` are the program and its arguments; no shell reads them. `done` comes once, from a later
  // turn, within the timeout. The runner outlives what it returns.
  virtual std::unique_ptr<RunningCommand> run(const std::vector<std::string>& words,
                                              uint64_t timeout_ms, Done done) = 0;
};

}  // namespace gatehouse::env
