// Predecessor: the old process, as seen by the new one during its startup. See channel.h for the
// protocol. The functions block; the old process enforces the time limit.
//
// Thread: the main thread, before its loop runs.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "common/loop/listening_sockets.h"
#include "proxy/upgrade/channel.h"

namespace gatehouse::upgrade {

class Predecessor {
 public:
  explicit Predecessor(UniqueFd channel) : channel_(std::move(channel)) {}

  // Polls `lacking` until this process lacks nothing that the old one has. So an upgrade never
  // makes things worse, and one unreachable cluster does not prevent it.
  Status catch_up(const std::function<std::set<std::string>()>& lacking);
  // Reports that this process is ready, and returns the state of the host's services.
  Result<std::string> take_over();
  // After take_over().
  const std::string& logins() const { return logins_; }
  void report_serving();
  void report_failure(std::string_view why) { channel_.send(kFailed, why); }

 private:
  Channel channel_;
  std::string logins_;
};

// What a process is started with.
struct Inheritance {
  // Reads and removes the environment variables of systemd's sockets and of an upgrade. Call it
  // before the process starts threads or opens files.
  Status load();

  std::vector<std::string> command_line;
  loop::ListeningSockets sockets;
  std::optional<Predecessor> predecessor;
};

}  // namespace gatehouse::upgrade
