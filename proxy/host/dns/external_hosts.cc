#include "proxy/host/dns/external_hosts.h"

#include <algorithm>
#include <utility>

namespace gatehouse::dns {

ExternalHosts::ExternalHosts(env::Executor& executor, Resolve resolve, log::Logger logger)
    : executor_(executor), resolve_(std::move(resolve)), logger_(std::move(logger)) {}

bool ExternalHosts::refresh(const std::string& host) {
  if (hosts_.size() > kMaxHosts) {
    std::erase_if(hosts_, [](const auto& each) { return each.second.lookup == nullptr; });
  }
  Host& entry = hosts_[host];
  if (!entry.lookup && executor_.now_ms() >= entry.expires_ms && lookups_ < kMaxLookups) {
    ++lookups_;
    entry.lookup = resolve_(host, [this, &entry](const Result<loop::HostRecords>& records) {
      on_resolved(entry, records);
    });
    entry.deadline = std::make_unique<env::Timer>(executor_, [&entry] {
      entry.unreachable = true;
      release_waiters(entry);
    });
    entry.deadline->arm(kMaxWaitMs);
  }
  return entry.lookup && !entry.unreachable && entry.waiters.size() < kMaxWaiters;
}

void ExternalHosts::wait(const std::string& host, UniqueFunction<void()> ready) {
  hosts_.at(host).waiters.push_back(std::move(ready));
}

loop::HostRecords ExternalHosts::find(const std::string& host) const {
  const auto found = hosts_.find(host);
  if (found == hosts_.end()) return {};
  const Host& entry = found->second;
  const uint64_t left_ms = entry.expires_ms - std::min(entry.expires_ms, executor_.now_ms());
  return {entry.addresses, static_cast<uint32_t>(left_ms / 1000)};
}

size_t ExternalHosts::waiters() const {
  size_t count = 0;
  for (const auto& [name, host] : hosts_) count += host.waiters.size();
  return count;
}

void ExternalHosts::on_resolved(Host& host, const Result<loop::HostRecords>& records) {
  --lookups_;
  executor_.destroy_later(std::move(host.lookup));
  host.unreachable = !records.ok() && records.status().code() != StatusCode::kNotFound;
  uint32_t ttl_s = kRetryS;
  if (records.ok()) {
    host.addresses = records->addresses;
    ttl_s = std::clamp<uint32_t>(records->ttl_s, 1, kMaxTtlS);
  } else {
    if (!host.unreachable) host.addresses.clear();
    LOG_WARN_LIMITED(logger_, "cannot resolve the host name of a service",
                     {"error", records.status().message()});
  }
  host.expires_ms = executor_.now_ms() + uint64_t{1000} * ttl_s;
  release_waiters(host);
}

// A waiter may call refresh(), which may evict the host.
void ExternalHosts::release_waiters(Host& host) {
  host.deadline->cancel();
  for (UniqueFunction<void()>& ready : std::exchange(host.waiters, {})) ready();
}

}  // namespace gatehouse::dns
