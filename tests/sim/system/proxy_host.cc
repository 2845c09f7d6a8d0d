#include "tests/sim/system/proxy_host.h"

#include <algorithm>
#include <utility>

#include "proxy/local_services/record.h"
#include "proxy/node.h"

namespace gatehouse::system_sim {
namespace {

local_services::Declaration service_of(const ProxyHost& host, uint16_t port) {
  local_services::Declaration service;
  service.name = "web";
  service.instance = host.name();
  service.address = ip_of(host.host());
  service.port = port;
  service.checks.front().kind = local_services::CheckOptions::Kind::kNone;
  return service;
}

}  // namespace

struct ProxyHost::Process {
  explicit Process(ProxyHost& host) : machine(host), disk(host.disk_) {}

  void run() {
    upgrade::Inheritance nothing;
    proxy::Node own(loop, parse_flags<proxy::Options>(proxy::parse_options, machine.flags_), *disk,
                    nothing, machine.logger_);
    node = &own;
    Status status = own.start();
    if (status.ok()) status = own.serve();
    CHECK_MSG(status.ok(), status.to_string());
    node = nullptr;
  }

  void declare() { on_declared({.services = {service_of(machine, machine.service_port_)}}); }

  static inline Process* starting = nullptr;

  ProxyHost& machine;
  const std::shared_ptr<env::SimFileSystem> disk;
  loop::EventLoop loop;
  proxy::Node* node = nullptr;
  local_services::DeclaredFiles::OnChange on_declared;
};

ProxyHost::ProxyHost(Kernel& kernel, HostId host, Flags flags)
    : kernel_(kernel), host_(host), flags_(std::move(flags)), logger_(kernel.logger_for(name())) {}

void ProxyHost::follow_declarations(env::Executor& main_loop,
                                    local_services::DeclaredFiles::OnChange on_change) {
  Process* const process = std::exchange(Process::starting, nullptr);
  CHECK(process != nullptr && &process->loop == &main_loop);
  process->on_declared = std::move(on_change);
  process->declare();
}

void ProxyHost::start() {
  CHECK(!running());
  kernel_.note("proxy starts", host_);
  process_ = std::make_shared<Process>(*this);
  Process::starting = process_.get();
  kernel_.scheduler().launch(host_, [process = process_] { process->run(); });
  kernel_.run_for(0);
  CHECK_MSG(Process::starting == nullptr, "a proxy's start must not wait for the network");
}

void ProxyHost::stop(bool crash) {
  if (!running()) return;
  kernel_.note("proxy stops", host_, crash);
  kernel_.kill(host_);
  process_->loop.post([node = process_->node] { node->stop(); });
  process_.reset();
  if (!crash) kernel_.run_for(0);
  disk_ = disk_->crash(kernel_.entropy().next(), crash ? 0.5 : 1);
}

size_t ProxyHost::mirror_watchers() const {
  if (!running()) return 0;
  size_t watchers = 0;
  const auto mirrors = process_->node->routes().front()->mirrors.list();
  for (const auto& mirror : *mirrors) watchers += static_cast<size_t>(mirror->watchers());
  return watchers;
}

bool ProxyHost::has_watched_mirror(const std::string& prefix) const {
  const mirror::Extent extent{prefix};
  const auto mirrors = process_->node->routes().front()->mirrors.list();
  return std::any_of(mirrors->begin(), mirrors->end(), [&](const auto& each) {
    return each->watchers() > 0 && each->extent().has(extent);
  });
}

void ProxyHost::change_service() {
  ++service_port_;
  if (running()) process_->declare();
}

std::string ProxyHost::service_key() const { return "/skydns/local/cluster/web/" + name(); }

std::string ProxyHost::service_value() const {
  return local_services::record_value(service_of(*this, service_port_), ip_of(host_));
}

}  // namespace gatehouse::system_sim
