// Recent versions of c-ares deprecate these functions, but 1.18 lacks their replacements.
#define CARES_NO_DEPRECATED

#include "common/loop/dns_client.h"

#include <ares.h>
#include <arpa/nameser.h>
#include <netdb.h>
#include <poll.h>
#include <resolv.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

#include "common/loop/internals.h"

namespace gatehouse::loop {
namespace {

// One lookup of c-ares. Whoever begins it passes the object as the callback's data, and the callback
// passes that to finish().
template <typename Records>
class AresLookup {
 public:
  // `events` has POLLIN, POLLOUT, or neither if the socket is about to be closed.
  using OnSocket = UniqueFunction<void(int fd, short events)>;

  AresLookup(const std::string& nameservers, OnSocket on_socket)
      : on_socket_(std::move(on_socket)) {
    // c-ares 1.18 does not read the options "timeout" and "attempts" of /etc/resolv.conf.
    std::remove_pointer_t<res_state> host{};
    if (res_ninit(&host) == 0) res_nclose(&host);
    ares_options options{.flags = ARES_FLAG_NOSEARCH,
                         .timeout = 1000 * std::max(host.retrans, 1),
                         .tries = std::max(host.retry, 1),
                         .sock_state_cb = on_socket_state,
                         .sock_state_cb_data = this};
    // c-ares 1.18 ignores the flag for addresses, so the list of search domains is emptied too.
    int status = ares_init_options(&channel_, &options,
                                   ARES_OPT_FLAGS | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES |
                                       ARES_OPT_SOCK_STATE_CB | ARES_OPT_DOMAINS);
    if (status == ARES_SUCCESS && !nameservers.empty()) {
      status = ares_set_servers_ports_csv(channel_, nameservers.c_str());
    }
    if (status != ARES_SUCCESS) finish(this, status, {});
  }
  ~AresLookup() {
    if (channel_ != nullptr) ares_destroy(channel_);
  }
  AresLookup(const AresLookup&) = delete;
  AresLookup& operator=(const AresLookup&) = delete;

  // Only while there is no result.
  ares_channel channel() const { return channel_; }
  std::optional<Result<Records>>& result() { return result_; }

  // Until process() is due without a socket.
  int timeout_ms() const {
    timeval wait{};
    if (!result_) ares_timeout(channel_, nullptr, &wait);
    return static_cast<int>(wait.tv_sec * 1000 + (wait.tv_usec + 999) / 1000);
  }

  // c-ares finds out about an error by reading.
  void process(int fd = ARES_SOCKET_BAD, int events = 0) {
    ares_process_fd(channel_, (events & ~POLLOUT) != 0 ? fd : ARES_SOCKET_BAD,
                    (events & POLLOUT) != 0 ? fd : ARES_SOCKET_BAD);
  }

  static void finish(void* data, int status, Records records) {
    std::optional<Result<Records>>& result = static_cast<AresLookup*>(data)->result_;
    if (status == ARES_SUCCESS) {
      result = std::move(records);
    } else if (status == ARES_ENOTFOUND || status == ARES_ENODATA || status == ARES_EBADNAME) {
      result = not_found(ares_strerror(status));
    } else {
      result = unavailable(ares_strerror(status));
    }
  }

 private:
  static void on_socket_state(void* data, ares_socket_t fd, int readable, int writable) {
    static_cast<AresLookup*>(data)->on_socket_(
        fd, static_cast<short>((readable != 0 ? POLLIN : 0) | (writable != 0 ? POLLOUT : 0)));
  }

  OnSocket on_socket_;
  ares_channel channel_ = nullptr;
  std::optional<Result<Records>> result_;
};

Result<std::vector<SrvRecord>> search_srv_records(const std::string& name) {
  std::vector<unsigned char> reply(NS_MAXMSG);
  const int bytes = res_search(name.c_str(), ns_c_in, ns_t_srv, reply.data(), NS_MAXMSG);
  if (bytes < 0) {
    if (h_errno == HOST_NOT_FOUND || h_errno == NO_DATA) return not_found("no SRV record");
    return unavailable(gai_strerror(h_errno == TRY_AGAIN ? EAI_AGAIN : EAI_FAIL));
  }
  ares_srv_reply* list = nullptr;
  const int status = ares_parse_srv_reply(reply.data(), bytes, &list);
  if (status != ARES_SUCCESS && status != ARES_ENODATA) return unavailable(ares_strerror(status));
  std::vector<SrvRecord> records;
  for (const ares_srv_reply* entry = list; entry != nullptr; entry = entry->next) {
    // The root as a target means that the service is not offered (RFC 2782).
    if (*entry->host == '\0') continue;
    records.push_back({entry->priority, entry->weight, entry->port, entry->host});
  }
  ares_free_data(list);
  if (records.empty()) return not_found("no SRV record");
  return records;
}

void on_names(void* data, int status, int /*timeouts*/, hostent* host) {
  std::vector<std::string> names;
  if (status == ARES_SUCCESS) {
    for (char** alias = host->h_aliases; *alias != nullptr; ++alias) names.emplace_back(*alias);
    if (std::ranges::count(names, host->h_name) == 0) names.emplace_back(host->h_name);
  }
  AresLookup<std::vector<std::string>>::finish(data, status, std::move(names));
}

void on_addresses(void* data, int status, int /*timeouts*/, ares_addrinfo* found) {
  HostRecords records{.ttl_s = UINT32_MAX};
  const auto limit_ttl = [&](int ttl_s) {
    records.ttl_s = std::min(records.ttl_s, static_cast<uint32_t>(std::max(ttl_s, 0)));
  };
  if (found != nullptr) {
    for (const auto* alias = found->cnames; alias != nullptr; alias = alias->next) {
      limit_ttl(alias->ttl);
    }
    for (const auto* node = found->nodes; node != nullptr; node = node->ai_next) {
      records.addresses.emplace_back(ip_bytes(node->ai_addr));
      limit_ttl(node->ai_ttl);
    }
    ares_freeaddrinfo(found);
  }
  if (status == ARES_SUCCESS && records.addresses.empty()) status = ARES_ENODATA;
  AresLookup<HostRecords>::finish(data, status, std::move(records));
}

class HostLookup final : public Attempt {
 public:
  using Done = UniqueFunction<void(Result<HostRecords>)>;

  HostLookup(EventLoop& loop, std::string host, Done done, const std::string& nameservers)
      : loop_(loop),
        host_(std::move(host)),
        done_(std::move(done)),
        lookup_(nameservers, [this](int fd, short events) { watch(fd, events); }),
        timer_(loop, [this] { lookup_.result() ? finish() : process(ARES_SOCKET_BAD, 0); }) {
    const ares_addrinfo_hints hints{.ai_flags = ARES_AI_NOSORT, .ai_family = AF_UNSPEC};
    if (!lookup_.result()) {
      ares_getaddrinfo(lookup_.channel(), host_.c_str(), nullptr, &hints, on_addresses, &lookup_);
    }
    timer_.arm(static_cast<uint64_t>(lookup_.timeout_ms()));
  }

 private:
  void watch(int fd, short events) {
    if (events == 0) return static_cast<void>(watchers_.erase(fd));
    const auto on_ready = [this, fd](int ready) {
      process(fd, ready == UV_WRITABLE ? POLLOUT : POLLIN);
    };
    PollWatcher& watcher = watchers_.try_emplace(fd, loop_, fd, on_ready).first->second;
    watcher.watch(UV_READABLE | ((events & POLLOUT) != 0 ? UV_WRITABLE : 0));
  }

  void process(int fd, int events) {
    lookup_.process(fd, events);
    timer_.arm(static_cast<uint64_t>(lookup_.timeout_ms()));
  }

  void finish() {
    Result<HostRecords> found = *lookup_.result();
    if (!found.ok()) found = found.status().with_context("lookup " + host_);
    if (done_) std::exchange(done_, nullptr)(std::move(found));
  }

  EventLoop& loop_;
  const std::string host_;
  Done done_;
  std::map<int, PollWatcher> watchers_;  // outlive the lookup, which closes their sockets
  AresLookup<HostRecords> lookup_;
  env::Timer timer_;
};

}  // namespace

Result<std::vector<SrvRecord>> look_up_srv(const std::string& name) {
  Result<std::vector<SrvRecord>> records = search_srv_records(name);
  if (!records.ok()) return records.status().with_context("lookup " + name);
  std::ranges::sort(*records, {}, [](const SrvRecord& record) {
    return std::tie(record.priority, record.target, record.port, record.weight);
  });
  return records;
}

Result<std::vector<std::string>> look_up_names(const SocketAddress& address,
                                               const std::string& nameservers) {
  std::vector<pollfd> sockets;
  AresLookup<std::vector<std::string>> lookup(nameservers, [&](int fd, short events) {
    std::erase_if(sockets, [fd](const pollfd& each) { return each.fd == fd; });
    if (events != 0) sockets.push_back({.fd = fd, .events = events});
  });
  if (!lookup.result()) {
    const std::string_view ip = ip_bytes(address.get());
    ares_gethostbyaddr(lookup.channel(), ip.data(), static_cast<int>(ip.size()), address.family(),
                       on_names, &lookup);
  }
  while (!lookup.result()) {
    poll(sockets.data(), sockets.size(), lookup.timeout_ms());
    const auto ready = std::ranges::find_if(sockets, &pollfd::revents);
    ready == sockets.end() ? lookup.process() : lookup.process(ready->fd, ready->revents);
  }
  return *lookup.result();
}

std::unique_ptr<Attempt> look_up_host(EventLoop& loop, const std::string& host,
                                      UniqueFunction<void(Result<HostRecords>)> done,
                                      const std::string& nameservers) {
  return std::make_unique<HostLookup>(loop, host, std::move(done), nameservers);
}

}  // namespace gatehouse::loop
