#include "proxy/usage/socket_owner.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <memory>

#include "common/base/ascii.h"
#include "common/base/unique_fd.h"

namespace gatehouse::usage {
namespace {

namespace fs = std::filesystem;

// Calls `visit` with each entry until it returns false. A process may end at any moment, so errors
// only end the list.
template <typename Visitor>
void visit_directory(const fs::path& directory, const Visitor& visit) {
  std::error_code error;
  fs::directory_iterator entry(directory, error);
  while (!error && entry != fs::directory_iterator() && visit(entry->path())) {
    entry.increment(error);
  }
}

}  // namespace

std::optional<SocketOwner> find_socket(const loop::SocketAddress& source,
                                       const loop::SocketAddress& destination) {
  if (source.family() != destination.family()) return std::nullopt;
  struct {
    nlmsghdr header;
    inet_diag_req_v2 query;
  } request{};
  request.header.nlmsg_len = sizeof(request);
  request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.header.nlmsg_flags = NLM_F_REQUEST;
  request.query.sdiag_family = static_cast<uint8_t>(source.family());
  request.query.sdiag_protocol = IPPROTO_TCP;
  inet_diag_sockid& id = request.query.id;
  id.idiag_sport = htons(source.port());
  id.idiag_dport = htons(destination.port());
  const std::string_view from = loop::ip_bytes(source.get());
  const std::string_view to = loop::ip_bytes(destination.get());
  std::memcpy(id.idiag_src, from.data(), from.size());
  std::memcpy(id.idiag_dst, to.data(), to.size());
  std::ranges::fill(id.idiag_cookie, INET_DIAG_NOCOOKIE);

  // The kernel has answered by the time that send() returns.
  const UniqueFd kernel(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  struct {
    nlmsghdr header;
    inet_diag_msg socket;
  } response{};
  // NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): it fails without a socket
  if (::send(kernel.get(), &request, sizeof(request), 0) < 0 ||
      ::recv(kernel.get(), &response, sizeof(response), MSG_DONTWAIT) != sizeof(response) ||
      response.header.nlmsg_type != SOCK_DIAG_BY_FAMILY) {
    return std::nullopt;
  }
  // A listener on the source's port also matches, and a closed socket has no inode.
  const inet_diag_msg& found = response.socket;
  if (found.id.idiag_dport != id.idiag_dport || found.idiag_inode == 0) return std::nullopt;
  return SocketOwner{found.idiag_uid, found.idiag_inode};
}

std::optional<pid_t> ProcessSearch::find(uint64_t inode) {
  for (;;) {
    if (const auto found = seen_.find(inode); found != seen_.end()) return found->second;
    if (Clock::now() >= deadline_) return std::nullopt;
    if (!unread_) list_processes();
    if (unread_->empty()) return 0;
    read_sockets(unread_->back());
    unread_->pop_back();
  }
}

// A new connection is most likely that of a new process.
void ProcessSearch::list_processes() {
  std::vector<pid_t>& pids = unread_.emplace();
  visit_directory("/proc", [&, own = getpid()](const fs::path& path) {
    const auto pid = ascii::parse_integer<pid_t>(path.filename().native());
    if (pid && *pid != own) pids.push_back(*pid);
    return Clock::now() < deadline_;
  });
}

void ProcessSearch::read_sockets(pid_t pid) {
  constexpr std::string_view kSocket = "socket:[";
  visit_directory("/proc/" + std::to_string(pid) + "/fd", [&](const fs::path& path) {
    std::error_code error;
    const std::string target = fs::read_symlink(path, error);
    if (target.starts_with(kSocket)) {
      const std::string number = target.substr(kSocket.size(), target.size() - kSocket.size() - 1);
      seen_.emplace(ascii::parse_integer<uint64_t>(number).value_or(0), pid);
    }
    return Clock::now() < deadline_;
  });
}

std::string program_of(pid_t pid) {
  std::array<char, 64> text{};
  std::ifstream file("/proc/" + std::to_string(pid) + "/comm");
  file.read(text.data(), text.size());
  // The name may contain line feeds, and is followed by one.
  return {text.data(), static_cast<size_t>(std::max<std::streamsize>(file.gcount() - 1, 0))};
}

std::string user_name(uid_t uid) {
  const auto close = [](std::FILE* file) { std::fclose(file); };
  const std::unique_ptr<std::FILE, decltype(close)> file(std::fopen("/etc/passwd", "re"));
  std::array<char, 4096> text{};
  passwd entry{};
  passwd* read = nullptr;
  while (file && fgetpwent_r(file.get(), &entry, text.data(), text.size(), &read) == 0) {
    if (entry.pw_uid == uid) return entry.pw_name;
  }
  return std::to_string(uid);
}

}  // namespace gatehouse::usage
