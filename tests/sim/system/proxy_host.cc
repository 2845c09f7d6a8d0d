#include "tests/sim/system/proxy_host.h"

#include <optional>
#include <utility>
#include <vector>

#include "proxy/local_services/record.h"
#include "proxy/router.h"
#include "proxy/settings.h"

namespace gatehouse::system_sim {
namespace {

// Stands in for the disk thread, which a stopping proxy waits for.
class ImmediateExecutor final : public env::Executor {
 public:
  uint64_t now_ms() const override { return Kernel::current()->now_ms(); }
  uint64_t now_us() const override { return now_ms() * 1000; }
  void post(UniqueFunction<void()> task) override { task(); }
};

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

class ProxyHost::Process {
 public:
  explicit Process(ProxyHost& machine)
      : machine_(machine),
        options_(parse_flags<proxy::Options>(proxy::parse_options, machine.flags_)),
        process_(machine.logger_, proxy::max_body_bytes(options_)),
        routes_(*proxy::load_routes(options_, process_, files_)),
        loops_(options_.threads) {
    proxy::Shared& shared = *routes_.front();
    if (machine.disk_) {
      shared.mirror_copies = *mirror::CopyDirectory::open(
          *machine.disk_, "/mirrors", shared.mirrors.options().prefixes, disk_thread_);
    }
    std::vector<loop::EventLoop*> workers;
    for (loop::EventLoop& loop : loops_) {
      routers_.push_back(
          std::make_unique<proxy::Router>(loop, workers.size(), process_, routes_, std::nullopt));
      workers.push_back(&loop);
    }
    const auto make_handler = [this](env::Executor& executor) {
      size_t i = 0;
      while (&loops_[i] != &executor) ++i;
      return std::make_unique<FunctionHandler>(
          [this, i](http::ServerStream& stream) { return routers_[i]->start(stream, {}); });
    };
    server_.emplace(loops_.front(), workers, make_handler, proxy::server_options(options_));
    const Status listening = server_->listen({.port = kClientPort}).status();
    CHECK(listening.ok());
    routers_.front()->begin_registration();
    declare();
  }

  ~Process() {
    machine_.kernel_.sockets().reset_connections(machine_.host_);
    server_->drain(0, [] {});
    machine_.kernel_.run_host(machine_.host_);
    for (auto& router : routers_) {
      router.reset();
      machine_.kernel_.run_host(machine_.host_);
    }
  }

  const mirror::Mirrors& mirrors() const { return routes_.front()->mirrors; }

  void declare() {
    routers_.front()->declare({.services = {service_of(machine_, machine_.service_port_)}});
  }

 private:
  ProxyHost& machine_;
  const proxy::Options& options_;
  ImmediateExecutor disk_thread_;
  env::SimFileSystem files_;
  proxy::Process process_;
  const proxy::Routes routes_;
  std::vector<loop::EventLoop> loops_;
  std::vector<std::unique_ptr<proxy::Router>> routers_;
  std::optional<httpio::HttpServer> server_;
};

ProxyHost::ProxyHost(Kernel& kernel, HostId host, Flags flags, bool disk_copies)
    : kernel_(kernel),
      host_(host),
      flags_(std::move(flags)),
      logger_(kernel.logger_for(name())),
      disk_(disk_copies ? std::make_unique<env::SimFileSystem>() : nullptr) {}

ProxyHost::~ProxyHost() = default;

void ProxyHost::start() {
  CHECK(!running());
  kernel_.note("proxy starts", host_);
  kernel_.boot(host_);
  process_ = std::make_unique<Process>(*this);
}

void ProxyHost::stop(bool crash) {
  kernel_.note("proxy stops", host_, crash);
  auto image = crash && disk_ ? disk_->crash(kernel_.entropy().next(), 0.5) : nullptr;
  process_.reset();
  if (image) disk_ = std::move(image);
}

size_t ProxyHost::mirror_watchers() const {
  if (!running()) return 0;
  size_t watchers = 0;
  const auto mirrors = process_->mirrors().list();
  for (const auto& mirror : *mirrors) watchers += static_cast<size_t>(mirror->watchers());
  return watchers;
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
