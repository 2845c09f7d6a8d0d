// ExternalHosts: a cache of the addresses of CNAME targets outside the proxy's zones. Forwarders
// such as dnsmasq do not follow a CNAME, and getaddrinfo fails on one that has no address.
//
// Only names that a record points to are looked up, so this is not an open resolver. While the
// name servers are unreachable, the last addresses are served without waiting.
//
// Thread: the executor's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/env/executor.h"
#include "common/log/log.h"
#include "common/loop/dns_client.h"

namespace gatehouse::dns {

class ExternalHosts {
 public:
  static constexpr uint64_t kMaxWaitMs = 2000;
  static constexpr uint32_t kRetryS = 5;
  static constexpr uint32_t kMaxTtlS = 300;
  static constexpr size_t kMaxHosts = 10'000;
  static constexpr size_t kMaxLookups = 64;   // in flight; each has a few sockets
  static constexpr size_t kMaxWaiters = 128;  // for one host

  using Done = UniqueFunction<void(Result<loop::HostRecords>)>;
  // As loop::look_up_host().
  using Resolve = std::function<std::unique_ptr<loop::Attempt>(const std::string& host, Done done)>;

  ExternalHosts(env::Executor& executor, Resolve resolve, log::Logger logger);

  // Starts a lookup if the host is unknown or has expired. Returns whether to wait() for it.
  bool refresh(const std::string& host);
  // Directly after refresh() has returned true. `ready` comes from a later turn, within kMaxWaitMs.
  void wait(const std::string& host, UniqueFunction<void()> ready);
  // The cached addresses, which may be none, with their remaining TTL.
  loop::HostRecords find(const std::string& host) const;
  size_t waiters() const;

 private:
  struct Host {
    std::vector<std::string> addresses;
    uint64_t expires_ms = 0;
    bool unreachable = false;  // the last lookup got no timely response
    std::unique_ptr<loop::Attempt> lookup;
    std::unique_ptr<env::Timer> deadline;
    std::vector<UniqueFunction<void()>> waiters;
  };

  void on_resolved(Host& host, const Result<loop::HostRecords>& records);
  static void release_waiters(Host& host);

  env::Executor& executor_;
  const Resolve resolve_;
  const log::Logger logger_;
  std::map<std::string, Host> hosts_;
  size_t lookups_ = 0;
};

}  // namespace gatehouse::dns
