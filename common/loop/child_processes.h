// ChildProcesses: commands as children of this process, each in a process group of its own, which a
// timeout kills whole.
//
// A child gets no input, none of our descriptors, and our environment without the variables that
// are meant for this process alone: GATEHOUSE_*, which may hold a password, and those of systemd.
//
// Not uv_spawn(): its fork() copies the page tables, which stalls a loop for as long as the process
// is large.
//
// Thread: the loop's.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/base/unique_fd.h"
#include "common/env/command_runner.h"
#include "common/loop/event_loop.h"

namespace gatehouse::loop {

class ChildProcesses final : public env::CommandRunner {
 public:
  // Killed children that have not ended, as on a dead NFS mount. With so many no more are started.
  static constexpr size_t kMaxUnreaped = 256;
  // Output pipes that daemons have inherited from commands. They are drained, because closing one
  // kills its daemon at the next write. Beyond this number the oldest is closed.
  static constexpr size_t kMaxInheritedPipes = 32;
  // capture() kills a command that prints more.
  static constexpr size_t kMaxCapturedBytes = size_t{32} * 1024;

  explicit ChildProcesses(EventLoop& loop);

  std::unique_ptr<env::RunningCommand> run(const std::vector<std::string>& words,
                                           uint64_t timeout_ms, Done done) override;
  // Like run(), but appends the standard output to `output`, which outlives the command. Errors
  // quote neither it nor the standard error, because both may contain secrets.
  std::unique_ptr<env::RunningCommand> capture(const std::vector<std::string>& words,
                                               uint64_t timeout_ms, std::string& output, Done done);

 private:
  class Child;

  void reap();
  void keep_draining(UniqueFd pipe);

  EventLoop& loop_;
  std::vector<int> unreaped_;  // process ids
  std::vector<UniqueFd> inherited_pipes_;
  env::Timer reap_timer_;
};

}  // namespace gatehouse::loop
