#include "tests/sim/system/host_incidents.h"

#include <algorithm>
#include <deque>
#include <map>
#include <sstream>
#include <string>
#include <vector>

namespace gatehouse::system_sim {
namespace {

constexpr HostId kDnsHost = 20;
constexpr HostId kFirstAgent = 21;
// A host's application has an address of its own, so that it can outlive the proxy's process.
constexpr HostId kApplicationOffset = 100;
constexpr uint16_t kCheckPort = 81;
constexpr uint64_t kQueryMs = 200;

// A listening socket. While its process hangs, connections stay in the kernel's backlog.
class ApplicationPort {
 public:
  ApplicationPort(World& world, HostId host, uint16_t port)
      : world_(world), host_(host), port_(port) {
    set_open(true);
  }
  ~ApplicationPort() { set_open(false); }

  bool is_open() const { return open_; }
  void set_open(bool open) {
    open_ = open;
    world_.kernel.sockets().close(this);
    if (!open) return backlog_.clear();
    const auto accept = [this](size_t, std::unique_ptr<env::ByteStream> stream) {
      if (hung_) backlog_.push_back(std::move(stream));
    };
    world_.kernel.scheduler().launch(host_, [this, accept] {
      loop::EventLoop* const loop = &world_.client_loop;
      world_.kernel.sockets().listen(port_, {this, loop, {loop}, accept});
    });
    world_.kernel.run_for(0);
  }
  void set_hung(bool hung) {
    hung_ = hung;
    if (!hung) backlog_.clear();
  }

 private:
  World& world_;
  const HostId host_;
  const uint16_t port_;
  bool open_ = false;
  bool hung_ = false;
  std::vector<std::unique_ptr<env::ByteStream>> backlog_;
};

struct ApplicationHost {
  ApplicationHost(World& world, ProxyHost& its_proxy, std::string its_name)
      : proxy(its_proxy),
        name(std::move(its_name)),
        service(world, application(), port()),
        check(world, application(), kCheckPort) {}

  HostId application() const { return proxy.host() + kApplicationOffset; }
  // It identifies the host in DNS answers.
  uint16_t port() const { return static_cast<uint16_t>(8000 + proxy.host()); }
  bool should_serve() const { return !gone && !drained && check.is_open(); }

  void declare() {
    agent::Declaration web{.name = "web",
                           .instance = name,
                           .address = ip_of(application()),
                           .port = port(),
                           .keep_s = 3600};  // so that its end hides no fault
    web.checks.front().port = kCheckPort;
    web.checks.front().interval_ms = 1000;
    proxy.declare(
        {.services = {web}, .drained = drained ? agent::Drains{{web.id(), ""}} : agent::Drains()});
  }

  ProxyHost& proxy;
  std::string name;
  ApplicationPort service;
  ApplicationPort check;
  bool drained = false;
  bool hung = false;
  bool gone = false;  // for good
};

class HostFaults {
 public:
  explicit HostFaults(Deployment& deployment)
      : deployment_(deployment),
        world_(deployment.world()),
        kernel_(world_.kernel),
        ttl_ms_(static_cast<uint64_t>(deployment.options().lease_ttl_s) * 1000),
        dns_(add_proxy(kDnsHost, {"--dns-addr=127.0.0.1:53", "--dns-zones=cluster.local"})) {
    dns_.declare({});
    dns_.start();
  }

  void run() {
    add_host("a");
    add_host(kernel_.one_in(2) ? "a" : "b");
    require_convergence();
    kernel_.one_in(2) ? keep_a_host_that_is_cut_off() : drop_a_host_that_hangs();
    for (uint64_t faults = kernel_.between(2, 8); faults > 0 && !kernel_.failure(); --faults) {
      inject(hosts_[kernel_.entropy().below(hosts_.size())]);
      observe(kernel_.between(0, kernel_.one_in(2) ? 100 : 2 * ttl_ms_));
    }
    end_faults();
    require_convergence();
  }

 private:
  ProxyHost& add_proxy(HostId host, Flags flags) {
    std::string endpoints;
    for (const MemberHost& member : world_.members) {
      endpoints += (endpoints.empty() ? "" : ",") + url_of(member.host(), kClientPort);
    }
    flags.insert(flags.end(), {"--endpoints=" + endpoints, "--threads=1",
                               "--listen-addr=" + ip_of(host) + ":" + std::to_string(kClientPort),
                               "--services-address=" + ip_of(host),
                               "--services-ttl=" + std::to_string(ttl_ms_) + "ms"});
    return world_.proxies.emplace_back(kernel_, host, std::move(flags));
  }

  void add_host(const std::string& name) {
    ProxyHost& proxy = add_proxy(kFirstAgent + static_cast<HostId>(hosts_.size()), {});
    hosts_.emplace_back(world_, proxy, name).declare();
    proxy.start();
  }

  void keep_a_host_that_is_cut_off() {
    cut_off(hosts_.front());
    for (uint64_t ms = 0; ms < 3 * ttl_ms_ && !kernel_.failure(); ms += kQueryMs) {
      observe(kQueryMs);
      const std::string wrong = difference();
      if (!wrong.empty()) kernel_.fail_safety("while a host is cut off, " + wrong);
    }
  }

  void drop_a_host_that_hangs() {
    set_hung(hosts_.front(), true);
    observe(ttl_ms_ + 6000);
    if (answer_.contains(hosts_.front().port())) kernel_.fail_progress("a hung host stays in DNS");
  }

  void inject(ApplicationHost& host) {
    const uint64_t fault = kernel_.between(0, 9);
    kernel_.note("host fault", host.proxy.host(), fault);
    if (host.gone) return add_host(host.name);
    switch (fault) {
      case 0:
        return lose(host);
      case 1:
        kernel_.count("fault/host replaced");
        kernel_.one_in(2) ? lose(host) : set_hung(host, true);
        host.gone = true;
        observe(kernel_.between(0, 2 * ttl_ms_));
        return add_host(host.name);
      case 2:
        kernel_.count("fault/host cloned");
        return add_host(host.name);
      case 3:
        return set_hung(host, !host.hung);
      case 4:
        return cut_off(host);
      case 5:
        host.drained = !host.drained;
        return host.declare();
      case 6:
        return host.check.set_open(!host.check.is_open());
      case 7:
      case 8:
        return restart_proxy(host, /*renamed=*/fault == 8);
      default:
        return end_faults();
    }
  }

  // Its address either refuses connections or drops them.
  void lose(ApplicationHost& host) {
    kernel_.count("fault/host crashed");
    set_hung(host, false);
    host.proxy.stop(/*crash=*/true);
    host.service.set_open(false);
    host.gone = true;
    if (kernel_.one_in(2)) return;
    for (const ProxyHost& each : world_.proxies) {
      kernel_.sockets().partition(each.host(), host.application());
    }
  }

  void set_hung(ApplicationHost& host, bool hung) {
    kernel_.count("fault/host hung", hung ? 1 : 0);
    host.hung = hung;
    host.service.set_hung(hung);
    kernel_.freeze(host.proxy.host(), hung);
  }

  void cut_off(const ApplicationHost& host) {
    kernel_.count("fault/host cut off");
    for (const MemberHost& member : world_.members) {
      kernel_.sockets().partition(host.proxy.host(), member.host());
    }
  }

  void restart_proxy(ApplicationHost& host, bool renamed) {
    set_hung(host, false);
    host.proxy.stop(/*crash=*/true);
    if (renamed) host.name = host.name == "a" ? "b" : "a";
    if (kernel_.one_in(3)) host.drained = !host.drained;
    host.declare();
    observe(kernel_.between(0, kernel_.one_in(2) ? 100 : 2 * ttl_ms_));
    host.proxy.start();
  }

  void end_faults() {
    kernel_.sockets().heal();
    for (ApplicationHost& host : hosts_) {
      if (!host.gone) set_hung(host, false);
    }
  }

  void observe(uint64_t ms) {
    for (uint64_t passed = 0; passed < ms; passed += kQueryMs) {
      dns_.send_dns_query();
      deployment_.wait(std::min(kQueryMs, ms - passed));
    }
    dns_.take_rendered_files();
    const std::vector<std::string> answers = dns_.take_dns_answers();
    if (answers.empty()) return;
    answer_.clear();
    std::istringstream words(answers.back());
    for (std::string word; words >> word;) {
      const size_t colon = word.find(':');
      answer_.emplace(std::stoi(word.substr(colon + 1)), word.substr(0, colon));
    }
  }

  // Empty if the latest answer is right.
  std::string difference() const {
    for (const ApplicationHost& host : hosts_) {
      const size_t records = answer_.count(host.port());
      if (records != (host.should_serve() ? 1 : 0)) {
        return "DNS has " + std::to_string(records) + " records of " + host.proxy.name();
      }
      const auto has_the_name = [&](const ApplicationHost& each) {
        const auto record = answer_.find(each.port());
        return each.name == host.name && record != answer_.end() && record->second == host.name;
      };
      const auto may_hold_it = [&](const ApplicationHost& each) {
        return each.name == host.name && !each.gone && !each.should_serve();
      };
      if (host.should_serve() && std::ranges::none_of(hosts_, has_the_name) &&
          std::ranges::none_of(hosts_, may_hold_it)) {
        return "the name " + host.name + " does not lead to " + host.proxy.name();
      }
    }
    return "";
  }

  // The answers must be right for longer than a lease and an audit, within a bound.
  void require_convergence() {
    const uint64_t deadline_ms = kernel_.now_ms() + 30'000;
    for (uint64_t right_ms = 0; right_ms < 2 * ttl_ms_ + 2000 && !kernel_.failure();) {
      observe(kQueryMs);
      const std::string wrong = difference();
      right_ms = wrong.empty() ? right_ms + kQueryMs : 0;
      if (!wrong.empty() && kernel_.now_ms() > deadline_ms) kernel_.fail_progress(wrong);
    }
  }

  Deployment& deployment_;
  World& world_;
  Kernel& kernel_;
  const uint64_t ttl_ms_;
  ProxyHost& dns_;
  std::deque<ApplicationHost> hosts_;
  std::multimap<int, std::string> answer_;  // the instance names, by port
};

}  // namespace

void troubled_hosts(Deployment& deployment) {
  World& world = deployment.world();
  deployment.dismiss_clients();
  world.promised_from_ms = kNever;
  for (ProxyHost& proxy : world.proxies) proxy.stop(/*crash=*/true);
  HostFaults(deployment).run();
  for (const ProxyHost& proxy : world.proxies) world.kernel.freeze(proxy.host(), false);
}

}  // namespace gatehouse::system_sim
