#include "tests/sim/system/proxy_host.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "proxy/host/declarations/record.h"
#include "proxy/host/templates/render.h"
#include "proxy/node.h"

namespace gatehouse::system_sim {
namespace {

agent::Declaration service_of(const ProxyHost& host, uint16_t port) {
  agent::Declaration service;
  service.name = "web";
  service.instance = host.name();
  service.address = ip_of(host.host());
  service.port = port;
  service.checks.front().kind = agent::CheckOptions::Kind::kNone;
  return service;
}

std::string srv_query() {
  using namespace std::string_literals;
  return "\0\1\0\0\0\1\0\0\0\0\0\0\3web\7cluster\5local\0\0\41\0\1"s;
}

// Nothing for SERVFAIL.
std::optional<std::string> instances_in(const std::string& response) {
  const auto number_at = [&](size_t at) {
    return (static_cast<uint8_t>(response.at(at)) << 8) | static_cast<uint8_t>(response.at(at + 1));
  };
  if (static_cast<dns::Rcode>(number_at(2) & 15) == dns::Rcode::kServFail) return std::nullopt;
  std::set<std::pair<std::string, int>> instances;  // in the order of their keys
  size_t at = srv_query().size();
  for (int answers = number_at(6); answers > 0; --answers) {
    CHECK(dns::Name::read(response, at).has_value());
    at += 16;  // type, class, TTL, length, priority, weight and port
    const int port = number_at(at - 2);
    const dns::Name target = dns::Name::read(response, at).value_or(dns::Name());
    instances.emplace(target.labels().at(0), port);
  }
  std::string text;
  for (const auto& [name, port] : instances) text += name + ':' + std::to_string(port) + ' ';
  return text;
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

  void declare() {
    agent::Declared declared = machine.declared_.value_or(
        agent::Declared{.services = {service_of(machine, machine.service_port_)}});
    if (responder != nullptr) {
      declared.templates.push_back(
          {.destination = machine.name(),
           .services = {"web"},
           .keys = {std::begin(kTemplatePrefixes), std::end(kTemplatePrefixes)}});
      by_destination[machine.name()] = &machine;
    }
    on_declared(std::move(declared));
  }

  static inline Process* starting = nullptr;
  static inline std::map<std::string, ProxyHost*> by_destination;

  ProxyHost& machine;
  const std::shared_ptr<env::SimFileSystem> disk;
  loop::EventLoop loop;
  proxy::Node* node = nullptr;
  env::Executor* dns_loop = nullptr;
  dns::Responder* responder = nullptr;
  agent::DeclaredFiles::OnChange on_declared;
};

ProxyHost::ProxyHost(Kernel& kernel, HostId host, Flags flags)
    : kernel_(kernel), host_(host), flags_(std::move(flags)), logger_(kernel.logger_for(name())) {}

void ProxyHost::follow_declarations(env::Executor& main_loop,
                                    agent::DeclaredFiles::OnChange on_change) {
  Process* const process = std::exchange(Process::starting, nullptr);
  CHECK(process != nullptr && &process->loop == &main_loop);
  process->on_declared = std::move(on_change);
  process->declare();
}

void ProxyHost::serve_dns(env::Executor& loop, dns::Responder& responder) {
  CHECK(Process::starting != nullptr);
  Process::starting->dns_loop = &loop;
  Process::starting->responder = &responder;
}

void ProxyHost::send_dns_query() {
  if (!running() || process_->dns_loop == nullptr) return;  // it may still be starting
  process_->dns_loop->post([this, responder = process_->responder] {
    if (kernel_.scheduler().killed()) return;
    const auto answer = instances_in(responder->respond(srv_query(), dns::Transport::kTcp));
    if (answer) dns_answers_.push_back(*answer);
  });
}

void ProxyHost::render(const std::string& destination, const templates::Input& input) {
  ProxyHost& host = *Process::by_destination.at(destination);
  if (host.kernel_.scheduler().killed()) return;
  std::string source;
  for (const char* prefix : kTemplatePrefixes) {
    source.append("{{#keys.").append(prefix).append("}}{{name}}={{{value}}} ");
    source.append("{{/keys.").append(prefix).append("}}|");
  }
  const Result<templates::Rendering> file =
      templates::render(source + "{{#services.web}}{{instance}}:{{port}} {{/services.web}}", input);
  CHECK_MSG(file.ok(), file.status().to_string());
  host.rendered_files_.push_back(file->text);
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

void ProxyHost::set_endpoints_again() {
  if (!running()) return;
  process_->loop.post(
      [node = process_->node, options = parse_flags<proxy::Options>(proxy::parse_options, flags_)] {
        const Status status = node->change_endpoints("", options);
        CHECK_MSG(status.ok(), status.to_string());
      });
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

double ProxyHost::metric_sum(const std::string& name) const {
  const std::string text = process_->node->registry().serialize();
  const std::string start = '\n' + name;
  CHECK_MSG(text.find(start) != std::string::npos, name);
  double sum = 0;
  for (size_t at = text.find(start); at != std::string::npos; at = text.find(start, at + 1)) {
    const size_t end = text.find('\n', at + 1);
    const size_t value = text.rfind(' ', end);
    sum += std::stod(text.substr(value, end - value));
  }
  return sum;
}

void ProxyHost::declare(agent::Declared declared) {
  declared_ = std::move(declared);
  if (running()) process_->declare();
}

void ProxyHost::change_service() {
  ++service_port_;
  if (running()) process_->declare();
}

std::string ProxyHost::service_key() const { return "/skydns/local/cluster/web/" + name(); }

std::string ProxyHost::service_value() const {
  return agent::record_value(service_of(*this, service_port_), ip_of(host_));
}

}  // namespace gatehouse::system_sim
