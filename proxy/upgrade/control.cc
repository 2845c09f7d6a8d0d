#include "proxy/upgrade/control.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "common/base/ascii.h"
#include "proxy/upgrade/channel.h"

namespace gatehouse::upgrade {
namespace {

constexpr std::string_view kControlPrefix = "@gatehouse-proxy/upgrade/";

constexpr int kExitFailed = 1;
constexpr int kExitUsage = 2;
constexpr int kExitNoProxy = 3;

constexpr const char* kUsage = R"(Usage: gatehouse-proxy upgrade [PID]

Replace a running proxy with a new process, without refusing a connection. The
proxy starts the program at its own path again, with the same arguments and
environment, and hands over its sockets once the new process is ready.

PID is required if several proxies are running.

Exit status:
  0  the new process is serving
  1  the upgrade failed
  2  invalid arguments
  3  no running proxy supports upgrades
)";

std::optional<ucred> peer_credentials(int connection) {
  ucred peer{};
  socklen_t size = sizeof(peer);
  if (getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return std::nullopt;
  return peer;
}

std::optional<pid_t> parse_pid(std::string_view text) {
  const auto pid = ascii::parse_integer<pid_t>(text);
  if (!pid || *pid <= 0) return std::nullopt;
  return pid;
}

std::set<pid_t> running_proxies() {
  std::set<pid_t> pids;
  std::ifstream sockets("/proc/net/unix");
  for (std::string word; sockets >> word;) {
    if (!word.starts_with(kControlPrefix)) continue;
    if (const auto pid = parse_pid(word.substr(kControlPrefix.size()))) pids.insert(*pid);
  }
  return pids;
}

int complain(int status, const std::string& message) {
  std::fprintf(stderr, "gatehouse-proxy upgrade: %s\n", message.c_str());
  return status;
}

int request_upgrade(pid_t pid) {
  const std::string process = "process " + std::to_string(pid);
  const loop::SocketAddress address = control_address(pid);
  UniqueFd connection(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  // NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): it fails without a socket
  if (connect(connection.get(), address.get(), address.size()) != 0 ||
      peer_credentials(connection.get()).value_or(ucred{}).pid != pid) {
    return complain(kExitNoProxy, process + " is not a running proxy that supports upgrades");
  }
  Channel channel(std::move(connection));
  while (const std::optional<Message> message = channel.wait()) {
    if (message->verb == kFailed) return complain(kExitFailed, message->text);
    if (message->verb == kProgress) std::fprintf(stderr, "%s\n", message->text.c_str());
    if (message->verb == kServing) {
      std::printf("process %s has taken over from %s\n", message->text.c_str(), process.c_str());
      return 0;
    }
  }
  return complain(kExitFailed, process + " stopped during the upgrade; see its log");
}

}  // namespace

loop::SocketAddress control_address(pid_t pid) {
  return *loop::SocketAddress::unix_path(std::string(kControlPrefix) + std::to_string(pid));
}

bool may_request_upgrade(int connection) {
  const std::optional<ucred> peer = peer_credentials(connection);
  return peer && (peer->uid == 0 || peer->uid == geteuid());
}

int run_command(const std::vector<std::string>& arguments) {
  if (!arguments.empty()) {
    const std::optional<pid_t> pid = parse_pid(arguments[0]);
    if (pid && arguments.size() == 1) return request_upgrade(*pid);
    const bool help = arguments[0] == "--help" || arguments[0] == "-h";
    std::fputs(kUsage, help ? stdout : stderr);
    return help ? 0 : kExitUsage;
  }
  const std::set<pid_t> pids = running_proxies();
  if (pids.empty()) return complain(kExitNoProxy, "no running proxy supports upgrades");
  if (pids.size() == 1) return request_upgrade(*pids.begin());
  std::string message = "several proxies are running; name one of these processes:";
  for (const pid_t pid : pids) message.append(" ").append(std::to_string(pid));
  return complain(kExitUsage, message);
}

}  // namespace gatehouse::upgrade
