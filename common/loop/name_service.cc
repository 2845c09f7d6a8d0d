#include "common/loop/name_service.h"

#include <netdb.h>
#include <netinet/in.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "common/base/ascii.h"
#include "common/loop/dns_search.h"
#include "common/loop/internals.h"

namespace gatehouse::loop {
namespace {

using Texts = std::vector<std::string>;

void add_once(Texts& texts, std::string text) {
  if (std::ranges::find(texts, text) == texts.end()) texts.push_back(std::move(text));
}

Result<Texts> values_of(const DnsSearch::Answer& answer) {
  if (!answer.ok()) return answer.status();
  Texts values;
  for (const DnsRecord& record : *answer) add_once(values, record.value);
  return values;
}

const in6_addr& ipv6_of(const SocketAddress& address) {
  return reinterpret_cast<const sockaddr_in6*>(address.get())->sin6_addr;
}

std::string ip_bytes(const SocketAddress& address) {
  const auto bytes = [](const auto& ip) {
    return std::string(reinterpret_cast<const char*>(&ip), sizeof ip);
  };
  if (address.family() == AF_INET6) return bytes(ipv6_of(address));
  return bytes(reinterpret_cast<const sockaddr_in*>(address.get())->sin_addr);
}

std::string reverse_name(const SocketAddress& address) {
  constexpr std::string_view kHex = "0123456789abcdef";
  const bool ipv4 = address.family() == AF_INET;
  std::string name = ipv4 ? "in-addr.arpa." : "ip6.arpa.";
  for (const char each : ip_bytes(address)) {
    const auto byte = static_cast<uint8_t>(each);
    name.insert(0, ipv4 ? std::to_string(byte) + "."
                        : std::string{kHex[byte & 15U], '.', kHex[byte >> 4U], '.'});
  }
  return name;
}

// By the default precedence of RFC 6724.
enum class AddressClass : uint8_t { kLoopback, kLinkLocal, kGlobal, kIpv4, kUniqueLocal };

AddressClass class_of(const SocketAddress& address) {
  if (address.family() == AF_INET) return AddressClass::kIpv4;
  const in6_addr& ip = ipv6_of(address);
  if (IN6_IS_ADDR_LOOPBACK(&ip)) return AddressClass::kLoopback;
  if (IN6_IS_ADDR_LINKLOCAL(&ip)) return AddressClass::kLinkLocal;
  return (ip.s6_addr[0] & 0xfeU) == 0xfc ? AddressClass::kUniqueLocal : AddressClass::kGlobal;
}

// Lower is better: an address with a route, then one with a source address of its own class.
std::pair<int, AddressClass> rank_of(const std::string& ip) {
  constexpr std::pair kNoRoute{2, AddressClass::kGlobal};
  const Result<SocketAddress> address = SocketAddress::ip(ip, 1);
  if (!address.ok()) return kNoRoute;
  const Result<SocketAddress> source = source_address_for(*address);
  if (!source.ok()) return kNoRoute;
  return {class_of(*source) == class_of(*address) ? 0 : 1, class_of(*address)};
}

Texts in_connection_order(const Texts& ips) {
  if (ips.size() == 1) return ips;
  std::multimap<std::pair<int, AddressClass>, std::string> ranked;
  for (const std::string& ip : ips) ranked.emplace(rank_of(ip), ip);
  Texts ordered;
  for (const auto& [rank, ip] : ranked) add_once(ordered, ip);
  return ordered;
}

Status libc_error(int error) {
  return error == EAI_NONAME || error == EAI_NODATA ? not_found("no such host")
                                                    : unavailable(gai_strerror(error));
}

Result<Texts> libc_addresses(const std::string& host, int flags) {
  const addrinfo hints{.ai_flags = flags, .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
  addrinfo* found = nullptr;
  if (const int error = getaddrinfo(host.c_str(), nullptr, &hints, &found)) {
    return libc_error(error);
  }
  Texts addresses;
  for (const addrinfo* entry = found; entry != nullptr; entry = entry->ai_next) {
    add_once(addresses, SocketAddress(entry->ai_addr, entry->ai_addrlen).host());
  }
  freeaddrinfo(found);
  return addresses;
}

class HostLookup final : public Attempt {
 public:
  using Done = UniqueFunction<void(Result<HostRecords>)>;

  HostLookup(EventLoop& loop, std::string host, Done done, NameConfig config)
      : loop_(loop),
        host_(std::move(host)),
        done_(std::move(done)),
        config_(std::move(config)),
        timer_(loop, [this] { search_ ? advance() : begin(); }) {
    timer_.arm(0);
  }

 private:
  void begin() {
    std::vector<DnsRecord> listed;
    for (std::string& ip : config_.listed_addresses(host_)) listed.push_back({std::move(ip)});
    if (!listed.empty()) return finish(listed);
    search_.emplace(config_, Texts{host_}, std::vector{DnsType::kA, DnsType::kAaaa});
    advance();
  }

  void advance() {
    const uint64_t now_ms = loop_.now_ms();
    if (const auto answer = search_->advance(now_ms)) return finish(*answer);
    timer_.arm(search_->due_ms() - now_ms);
    if (watcher_) return;
    watcher_.emplace(loop_, search_->fd(), [this](int /*events*/) { advance(); });
    watcher_->watch(UV_READABLE);
  }

  void finish(const DnsSearch::Answer& answer) {
    timer_.cancel();
    watcher_.reset();
    search_.reset();
    Done done = std::move(done_);
    if (!answer.ok()) {
      const bool denied = answer.status().code() == StatusCode::kNotFound;
      const Status why = denied ? not_found("Domain name not found") : answer.status();
      return done(why.with_context("lookup " + host_));
    }
    HostRecords records{.ttl_s = UINT32_MAX};
    for (const DnsRecord& record : *answer) {
      const Result<SocketAddress> address = SocketAddress::ip(record.value, 0);
      if (address.ok()) add_once(records.addresses, ip_bytes(*address));
      records.ttl_s = std::min(records.ttl_s, record.ttl_s);
    }
    done(std::move(records));
  }

  EventLoop& loop_;
  const std::string host_;
  Done done_;
  const NameConfig config_;
  std::optional<DnsSearch> search_;
  std::optional<PollWatcher> watcher_;
  env::Timer timer_;
};

}  // namespace

Result<Texts> query_addresses(const std::string& host) {
  // This includes short forms such as "127.1".
  if (Result<Texts> numeric = libc_addresses(host, AI_NUMERICHOST); numeric.ok()) return numeric;
  // Which addresses localhost has, and in which order, is the system's choice.
  if (ascii::equals_ignoring_case(host, "localhost")) return libc_addresses(host, 0);
  return query_addresses_in(NameConfig::of_system(), host);
}

Result<Texts> query_addresses_in(const NameConfig& config, const std::string& host) {
  if (config.has_other_sources) return libc_addresses(host, 0);
  Status failure = not_found("no such host");
  for (const NameConfig::Source source : config.sources) {
    const Result<Texts> found =
        source == NameConfig::Source::kHostsFile
            ? Result<Texts>(config.listed_addresses(host))
            : values_of(DnsSearch(config, config.search_names(host), {DnsType::kA, DnsType::kAaaa})
                            .wait());
    if (!found.ok()) failure = found.status();
    if (found.ok() && !found->empty()) return in_connection_order(*found);
  }
  return failure;
}

Result<Texts> query_names(const std::string& ip) {
  return query_names_in(NameConfig::of_system(), ip);
}

Result<Texts> query_names_in(const NameConfig& config, const std::string& ip) {
  const Result<SocketAddress> address = SocketAddress::ip(ip, 0);
  if (!address.ok()) return not_found(address.status().message());
  if (Texts names = config.listed_names(*address); !names.empty()) return names;
  if (std::ranges::count(config.sources, NameConfig::Source::kDns) == 0) {
    return not_found("no such host");
  }
  // DNS comes before other sources, because the C library returns only one PTR record.
  Result<Texts> names =
      values_of(DnsSearch(config, {reverse_name(*address)}, {DnsType::kPtr}).wait());
  if (names.ok() || !config.has_other_sources) return names;
  std::array<char, NI_MAXHOST> name{};
  const int error = getnameinfo(address->get(), address->size(), name.data(), name.size(), nullptr,
                                0, NI_NAMEREQD);
  if (error != 0) return libc_error(error);
  return Texts{name.data()};
}

Result<std::vector<SrvRecord>> look_up_srv(const std::string& name, const NameConfig& config) {
  const DnsSearch::Answer answer =
      DnsSearch(config, config.search_names(name), {DnsType::kSrv}).wait();
  std::vector<SrvRecord> records;
  if (answer.ok()) {
    for (const DnsRecord& record : *answer) {
      // The root as a target means that the service is not offered (RFC 2782).
      if (record.value.empty()) continue;
      records.push_back({record.priority, record.weight, record.port, record.value});
    }
  } else if (answer.status().code() != StatusCode::kNotFound) {
    return answer.status().with_context("lookup " + name);
  }
  if (records.empty()) return not_found("lookup " + name + ": no SRV record");
  std::ranges::sort(records, {}, [](const SrvRecord& record) {
    return std::tie(record.priority, record.target, record.port, record.weight);
  });
  return records;
}

std::unique_ptr<Attempt> look_up_host(EventLoop& loop, const std::string& host,
                                      UniqueFunction<void(Result<HostRecords>)> done,
                                      NameConfig config) {
  return std::make_unique<HostLookup>(loop, host, std::move(done), std::move(config));
}

}  // namespace gatehouse::loop
