// See srv_resolver.cc.
#define CARES_NO_DEPRECATED

#include "common/loop/name_service.h"

#include <ares.h>
#include <netdb.h>
#include <poll.h>
#include <sys/auxv.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <optional>
#include <sstream>

#include "common/base/ascii.h"
#include "common/loop/socket_address.h"

namespace gatehouse::loop {
namespace {

using Texts = std::vector<std::string>;

// The words of each line of a system file that has any, without comments.
std::vector<Texts> read_words(const char* path) {
  std::vector<Texts> lines;
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) {
    std::istringstream stream(line.substr(0, line.find('#')));
    Texts words;
    for (std::string word; stream >> word;) words.push_back(word);
    if (!words.empty()) lines.push_back(std::move(words));
  }
  return lines;
}

// A static program has no dynamic loader, and cannot load the modules that nsswitch.conf names.
bool ignores_nsswitch() { return getauxval(AT_BASE) == 0; }

bool has_other_name_sources() {
  if (ignores_nsswitch()) return false;
  return std::ranges::any_of(read_words("/etc/nsswitch.conf"), [](const Texts& words) {
    return words.front().starts_with("hosts") &&
           std::ranges::any_of(words, [](const std::string& word) {
             return word != "hosts:" && word != "files" && word != "dns";
           });
  });
}

void add_once(Texts& texts, std::string text) {
  if (std::ranges::find(texts, text) == texts.end()) texts.push_back(std::move(text));
}

std::string_view without_final_dot(std::string_view name) {
  return name.substr(0, name.size() - (name.ends_with('.') ? 1 : 0));
}

// What /etc/resolv.conf and /etc/nsswitch.conf say.
struct SearchRules {
  std::string sources;  // in order: 'f' for the hosts file, 'b' for DNS
  Texts domains;
  int ndots = 1;

  Texts absolute_names(const std::string& host) const {
    if (host.ends_with('.')) return {host};
    Texts names;
    for (const std::string& domain : domains) {
      if (domain == ".") continue;
      add_once(names, std::string(host).append(".").append(without_final_dot(domain)).append("."));
    }
    names.insert(std::ranges::count(host, '.') >= ndots ? names.begin() : names.end(), host + ".");
    return names;
  }
};

// One query on a channel of its own.
class AresQuery {
 public:
  // With a `source` of SearchRules, only that is used, and without search domains.
  explicit AresQuery(char source = 0) {
    [[maybe_unused]] static const int library = ares_library_init(ARES_LIB_INIT_ALL);
    std::string lookups = source != 0 ? std::string(1, source) : "fb";
    ares_options options{};
    options.timeout = 500;  // ms; doubled in each round over the servers
    options.tries = 4;
    options.lookups = lookups.data();
    int only = source != 0 ? ARES_OPT_LOOKUPS | ARES_OPT_DOMAINS : 0;
    // c-ares reads nsswitch.conf itself, and skips /etc/hosts if it lists only "resolve".
    if (ignores_nsswitch()) only |= ARES_OPT_LOOKUPS;
    if (ares_init_options(&channel_, &options, ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | only) != 0) {
      channel_ = nullptr;
    }
  }
  ~AresQuery() {
    if (channel_ != nullptr) ares_destroy(channel_);
  }
  AresQuery(const AresQuery&) = delete;
  AresQuery& operator=(const AresQuery&) = delete;

  std::optional<SearchRules> rules() {
    ares_options options{};
    int given = 0;
    if (channel_ == nullptr || ares_save_options(channel_, &options, &given) != 0) {
      return std::nullopt;
    }
    SearchRules found{options.lookups != nullptr ? options.lookups : "fb",
                      Texts(options.domains, options.domains + options.ndomains), options.ndots};
    ares_destroy_options(&options);
    return found;
  }

  // Both return nothing unless the answer is definite.
  std::optional<Result<Texts>> addresses(const std::string& host) {
    if (channel_ == nullptr) return std::nullopt;
    const ares_addrinfo_hints hints{.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    ares_getaddrinfo(channel_, host.c_str(), nullptr, &hints, on_addresses, this);
    return wait();
  }

  std::optional<Result<Texts>> names(const SocketAddress& address) {
    if (channel_ == nullptr) return std::nullopt;
    const auto ask = [&](const auto& ip) {
      ares_gethostbyaddr(channel_, &ip, sizeof ip, address.family(), on_names, this);
    };
    if (address.family() == AF_INET) {
      ask(reinterpret_cast<const sockaddr_in*>(address.get())->sin_addr);
    } else {
      ask(reinterpret_cast<const sockaddr_in6*>(address.get())->sin6_addr);
    }
    return wait();
  }

  const char* failure() const { return failure_ == ARES_ETIMEOUT ? "no answer" : "server failure"; }

 private:
  static void on_addresses(void* data, int status, int timeouts, ares_addrinfo* found) {
    auto& query = *static_cast<AresQuery*>(data);
    if (found != nullptr) {
      for (const ares_addrinfo_node* node = found->nodes; node != nullptr; node = node->ai_next) {
        add_once(query.found_, SocketAddress(node->ai_addr, node->ai_addrlen).host());
      }
      ares_freeaddrinfo(found);
    }
    query.finish(status, timeouts);
  }

  static void on_names(void* data, int status, int timeouts, hostent* found) {
    auto& query = *static_cast<AresQuery*>(data);
    if (status == ARES_SUCCESS) {
      add_once(query.found_, found->h_name);
      for (char** alias = found->h_aliases; alias != nullptr && *alias != nullptr; ++alias) {
        add_once(query.found_, *alias);
      }
    }
    query.finish(status, timeouts);
  }

  void finish(int status, int timeouts) {
    finished_ = true;
    // After a timeout, a public server may have denied a name that a slow private one knows.
    denied_ = (status == ARES_ENOTFOUND || status == ARES_ENODATA) && timeouts == 0;
    failure_ = timeouts > 0 ? ARES_ETIMEOUT : status;
  }

  std::optional<Result<Texts>> wait() {
    while (!finished_) process_events();
    if (!found_.empty()) return found_;
    if (denied_) return not_found("no such host");
    return std::nullopt;
  }

  void process_events() {
    std::array<ares_socket_t, ARES_GETSOCK_MAXNUM> sockets{};
    const auto wanted =
        static_cast<unsigned>(ares_getsock(channel_, sockets.data(), sockets.size()));
    std::vector<pollfd> polled;
    for (size_t i = 0; i < sockets.size(); ++i) {
      const bool read = (wanted >> i & 1U) != 0;
      const bool write = (wanted >> (i + sockets.size()) & 1U) != 0;
      const auto events = static_cast<short>((read ? POLLIN : 0) | (write ? POLLOUT : 0));
      if (events != 0) polled.push_back({sockets[i], events, 0});
    }
    timeval longest{.tv_sec = 1};
    timeval next{};
    const timeval& limit = *ares_timeout(channel_, &longest, &next);
    poll(polled.data(), polled.size(),
         static_cast<int>(limit.tv_sec * 1000 + limit.tv_usec / 1000 + 1));
    for (const pollfd& each : polled) {
      ares_process_fd(channel_, (each.revents & ~POLLOUT) != 0 ? each.fd : ARES_SOCKET_BAD,
                      (each.revents & POLLOUT) != 0 ? each.fd : ARES_SOCKET_BAD);
    }
    ares_process_fd(channel_, ARES_SOCKET_BAD, ARES_SOCKET_BAD);  // timeouts
  }

  ares_channel channel_ = nullptr;
  Texts found_;
  bool finished_ = false;
  bool denied_ = false;
  int failure_ = ARES_SUCCESS;
};

// c-ares neither ignores a final dot nor accepts a zone; Go does both.
Texts addresses_in_hosts_file(const std::string& host) {
  Texts addresses;
  for (const Texts& words : read_words("/etc/hosts")) {
    const bool named =
        std::any_of(words.begin() + 1, words.end(), [&host](const std::string& name) {
          return ascii::equals_ignoring_case(without_final_dot(name), without_final_dot(host));
        });
    if (named && SocketAddress::ip(words.front(), 0).ok()) add_once(addresses, words.front());
  }
  return addresses;
}

// c-ares and the C library abandon the search at a domain that is refused or gets no answer. Go
// continues with the next one.
Result<Texts> search(const std::string& host, const SearchRules& rules) {
  Status failure = not_found("no such host");
  for (const char source : rules.sources) {
    for (const std::string& name : source == 'f' ? Texts{host} : rules.absolute_names(host)) {
      AresQuery query(source);
      const std::optional<Result<Texts>> answer = query.addresses(name);
      if (answer && answer->ok()) return *answer;
      if (!answer && source != 'f') failure = unavailable(query.failure() + (" for " + name));
    }
    if (source != 'f') continue;
    if (Texts listed = addresses_in_hosts_file(host); !listed.empty()) return listed;
  }
  return failure;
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

// Both libraries stop at the first line for an address.
Texts names_in_hosts_file(const SocketAddress& address) {
  const std::string wanted = address.host();
  Texts names;
  for (const Texts& words : read_words("/etc/hosts")) {
    const Result<SocketAddress> listed = SocketAddress::ip(words.front(), 0);
    if (listed.ok() && listed->host() == wanted) {
      names.insert(names.end(), words.begin() + 1, words.end());
    }
  }
  return names;
}

}  // namespace

Result<Texts> query_addresses(const std::string& host) {
  // This includes short forms such as "127.1".
  if (Result<Texts> numeric = libc_addresses(host, AI_NUMERICHOST); numeric.ok()) return numeric;
  // Versions of c-ares differ in which addresses they give localhost.
  if (!ascii::equals_ignoring_case(host, "localhost") && !has_other_name_sources()) {
    if (const std::optional<SearchRules> rules = AresQuery().rules()) return search(host, *rules);
  }
  return libc_addresses(host, 0);
}

Result<Texts> query_names(const std::string& ip) {
  const Result<SocketAddress> address = SocketAddress::ip(ip, 0);
  if (!address.ok()) return not_found(address.status().message());
  if (Texts names = names_in_hosts_file(*address); !names.empty()) return names;
  // c-ares comes first in any case, because the C library returns only one PTR record.
  std::optional<Result<Texts>> answer = AresQuery().names(*address);
  if (answer && (answer->ok() || !has_other_name_sources())) return *std::move(answer);
  std::array<char, NI_MAXHOST> name{};
  const int error = getnameinfo(address->get(), address->size(), name.data(), name.size(), nullptr,
                                0, NI_NAMEREQD);
  if (error != 0) return libc_error(error);
  return Texts{name.data()};
}

}  // namespace gatehouse::loop
