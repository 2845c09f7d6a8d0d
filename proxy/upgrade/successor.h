// Successor: the new process, as a child of the old one.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/loop/listening_sockets.h"
#include "proxy/upgrade/channel.h"

namespace gatehouse::upgrade {

// The path that this process was started from. Unlike /proc/self/exe, it leads to the new program
// after the file or a symbolic link to it has been replaced.
std::string program_path();

struct Successor {
  // Runs program_path() with this process's environment, output and process group.
  static Result<Successor> start(std::vector<std::string> command_line,
                                 const loop::ListeningSockets& sockets);

  struct Exit {
    bool clean = false;
    std::string description;  // "exited with status 1"
  };
  // Empty while it runs. Does not reap the child: once this process is gone, the service manager
  // has to learn how it ended.
  std::optional<Exit> exited() const;

  pid_t pid;
  Channel channel;
};

}  // namespace gatehouse::upgrade
