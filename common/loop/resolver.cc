#include "common/loop/resolver.h"

#include <utility>

#include "common/loop/name_cache.h"
#include "common/loop/name_service.h"

namespace gatehouse::loop {
namespace {

// The caches are never destroyed, because other threads may use them while the process exits.
NameCache& address_cache() {
  static NameCache& cache = *new NameCache(query_addresses);
  return cache;
}

NameCache& reverse_cache() {
  static NameCache& cache = *new NameCache(query_names);
  return cache;
}

Status lookup_error(const std::string& name, const Status& why) {
  return unavailable("lookup " + name + ": " + why.message());
}

Result<std::vector<SocketAddress>> with_port(const std::string& host,
                                             const NameCache::Answer& answer, uint16_t port) {
  if (!answer.ok()) return lookup_error(host, answer.status());
  std::vector<SocketAddress> addresses;
  for (const std::string& ip : *answer) {
    // This fails only if the interface of a link-local address has gone.
    const Result<SocketAddress> address = SocketAddress::ip(ip, port);
    if (address.ok()) addresses.push_back(*address);
  }
  if (addresses.empty()) return lookup_error(host, unavailable("no IP address"));
  return addresses;
}

}  // namespace

std::unique_ptr<Attempt> resolve(EventLoop& loop, const std::string& host, uint16_t port,
                                 UniqueFunction<void(Result<std::vector<SocketAddress>>)> done) {
  return address_cache().find(
      loop, host,
      [host, port, done = std::move(done)](const NameCache::Answer& answer, bool) mutable {
        done(with_port(host, answer, port));
      });
}

std::unique_ptr<Attempt> resolve_or_recall(
    EventLoop& loop, const std::string& host, uint16_t port,
    UniqueFunction<void(Result<std::vector<SocketAddress>>, bool remembered)> done,
    uint64_t min_wait_ms) {
  return address_cache().find(
      loop, host,
      [host, port, done = std::move(done)](const NameCache::Answer& answer,
                                           bool remembered) mutable {
        done(with_port(host, answer, port), remembered);
      },
      Fallback::kLastAnswer, min_wait_ms);
}

Result<std::vector<SocketAddress>> resolve_blocking(const std::string& host, uint16_t port) {
  return with_port(host, query_addresses(host), port);
}

std::unique_ptr<Attempt> resolve_names(
    EventLoop& loop, const std::string& ip,
    UniqueFunction<void(Result<std::vector<std::string>>)> done) {
  return reverse_cache().find(
      loop, ip,
      [ip, done = std::move(done)](NameCache::Answer answer, bool) mutable {
        if (!answer.ok()) answer = lookup_error(ip, answer.status());
        done(std::move(answer));
      },
      Fallback::kLastAnswer);
}

}  // namespace gatehouse::loop
