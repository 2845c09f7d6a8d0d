// Clients: each generates one kind of load, checks every answer against the ledger, and checks that
// it makes progress while the world promises that. Violations are reported to the kernel.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>

#include "tests/sim/system/session.h"

namespace gatehouse::system_sim {

class Client {
 public:
  virtual ~Client() = default;

  virtual std::string describe() const = 0;
  // Whether it has been served normally since that time.
  virtual bool recovered(uint64_t since_ms) = 0;
  // The cluster was just restored. `mirrored`: proxies that serve all their watchers from mirrors.
  virtual void on_restore(const std::set<HostId>& /*mirrored*/) {}
  // It starts nothing more.
  void dismiss() { timer_.cancel(); }

 protected:
  // step() is called about once per interval.
  Client(World& world, uint64_t interval_ms)
      : world_(world), kernel_(world.kernel), timer_(world.client_loop, [this, interval_ms] {
          timer_.arm(kernel_.entropy().jittered(interval_ms, 0.5));
          step();
        }) {
    timer_.arm(kernel_.between(0, interval_ms));
  }
  virtual void step() = 0;

  uint64_t now_ms() const { return kernel_.now_ms(); }
  void fail_safety(const std::string& what) { kernel_.fail_safety(describe() + ": " + what); }
  void fail_progress(const std::string& what) { kernel_.fail_progress(describe() + ": " + what); }

  World& world_;
  Kernel& kernel_;

 private:
  env::Timer timer_;
};

// Puts and deletes, without waiting for earlier answers.
std::unique_ptr<Client> make_writer(Session& session, uint64_t interval_ms);
// Linearizable and serializable reads of keys and prefixes.
std::unique_ptr<Client> make_reader(Session& session, uint64_t interval_ms);
// Watches the prefix, and resumes or starts over when its stream ends. A watcher of kBulkPrefix
// stops reading while World::slow_clients_paused is set.
std::unique_ptr<Client> make_watcher(Session& session, std::string prefix);
// Starts to list kBulkPrefix when slow clients pause, and reads the rest when they resume.
std::unique_ptr<Client> make_slow_reader(Session& session);
// Keeps a lease with one key alive.
// Unless it `repeats`, it waits for the answer to each renewal.
std::unique_ptr<Client> make_lease_holder(Session& session, int64_t ttl_s, bool repeats = true);
// Sends nothing: checks the record of the proxy's local service.
std::unique_ptr<Client> make_service_observer(World& world, const ProxyHost& proxy, int64_t ttl_s);
// Both check a proxy that follows services (proxy_host.h) against the ledger.
std::unique_ptr<Client> make_template_observer(World& world, ProxyHost& proxy);
std::unique_ptr<Client> make_dns_observer(World& world, ProxyHost& proxy);

}  // namespace gatehouse::system_sim
