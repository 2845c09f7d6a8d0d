// ProxyHost: a machine with a proxy process that registers one local service. The process consists
// of the routers that proxy/proxy.cc creates, one for each of --threads.
//
// start() and stop() run event loops, so they must not be called from a turn.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/log/log.h"
#include "common/sim/file_system.h"
#include "tests/sim/system/kernel.h"
#include "tests/sim/system/program.h"

namespace gatehouse::system_sim {

class ProxyHost {
 public:
  // `disk_copies`: as with --mirror-dir.
  ProxyHost(Kernel& kernel, HostId host, Flags flags, bool disk_copies);
  ~ProxyHost();

  HostId host() const { return host_; }
  std::string name() const { return "p" + std::to_string(host_); }

  void start();
  // Unless it crashes, the proxy writes its mirrors to disk first.
  void stop(bool crash);
  bool running() const { return process_ != nullptr; }

  // How many watchers are served from mirrors.
  size_t mirror_watchers() const;

  // Declares the service with another port.
  void change_service();
  // The record that the cluster should have.
  std::string service_key() const;
  std::string service_value() const;

 private:
  class Process;

  Kernel& kernel_;
  const HostId host_;
  const Flags flags_;
  const log::Logger logger_;
  uint16_t service_port_ = 8000;
  std::unique_ptr<env::SimFileSystem> disk_;  // null without disk copies
  std::unique_ptr<Process> process_;
};

}  // namespace gatehouse::system_sim
