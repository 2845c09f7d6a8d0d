// ProxyHost: a machine with a process that runs a proxy::Node and registers one local service.
// With --dns-addr it also *follows services*: it renders a template and answers DNS queries.
//
// Only the scenario may start and stop processes.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/log/log.h"
#include "proxy/host/declarations/declared_files.h"
#include "tests/common/sim/file_system.h"
#include "tests/sim/system/kernel.h"
#include "tests/sim/system/program.h"

namespace gatehouse::dns {
class Responder;
}
namespace gatehouse::templates {
struct Input;
}

namespace gatehouse::system_sim {

class ProxyHost {
 public:
  static constexpr const char* kTemplatePrefixes[] = {"/mirrored/public/", "/plain/public/"};

  ProxyHost(Kernel& kernel, HostId host, Flags flags);

  // Replaces the service files of the process with this main loop (seams.cc).
  static void follow_declarations(env::Executor& main_loop,
                                  agent::DeclaredFiles::OnChange on_change);
  // Replaces the DNS sockets of the process that is starting.
  static void serve_dns(env::Executor& loop, dns::Responder& responder);
  // Replaces the files of a template.
  static void render(const std::string& destination, const templates::Input& input);

  HostId host() const { return host_; }
  std::string name() const { return "p" + std::to_string(host_); }

  void start();
  // Unless it crashes, the proxy writes its mirrors to disk first.
  void stop(bool crash);
  // As after an edit of `endpoints` that keeps the addresses, which lets it choose another cluster.
  // Does nothing unless it is running.
  void set_endpoints_again();
  bool running() const { return process_ != nullptr; }

  // How many watchers are served from mirrors.
  size_t mirror_watchers() const;
  // Whether a mirror that contains the prefix has watchers. The proxy must be running.
  bool has_watched_mirror(const std::string& prefix) const;

  // The sum of a metric's series. The proxy must be running.
  double metric_sum(const std::string& name) const;

  // Replaces the default service, now and in later processes.
  void declare(agent::Declared declared);
  // Declares the service with another port.
  void change_service();
  // The record that the cluster should have.
  std::string service_key() const;
  std::string service_value() const;

  // Each has "NAME=VALUE " for the keys of each prefix, followed by "|", and then the instances.
  std::vector<std::string> take_rendered_files() { return std::exchange(rendered_files_, {}); }
  // Asks for the service's SRV records. An answer is "INSTANCE:PORT " for each, in order.
  void send_dns_query();
  std::vector<std::string> take_dns_answers() { return std::exchange(dns_answers_, {}); }

 private:
  struct Process;

  Kernel& kernel_;
  const HostId host_;
  const Flags flags_;
  const log::Logger logger_;
  uint16_t service_port_ = 8000;
  std::optional<agent::Declared> declared_;
  std::vector<std::string> rendered_files_;
  std::vector<std::string> dns_answers_;
  // A stopped process keeps itself and its former disk until its threads have ended.
  std::shared_ptr<env::SimFileSystem> disk_ = std::make_shared<env::SimFileSystem>();
  std::shared_ptr<Process> process_;
};

}  // namespace gatehouse::system_sim
