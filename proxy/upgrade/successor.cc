#include "proxy/upgrade/successor.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/auxv.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <string_view>
#include <system_error>
#include <utility>

namespace gatehouse::upgrade {
namespace {

Status start_error(int error) {
  return unavailable("cannot start " + program_path() + ": " +
                     std::system_category().message(error));
}

std::vector<char*> null_terminated(std::vector<std::string>& words) {
  std::vector<char*> pointers;
  pointers.reserve(words.size() + 1);
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  return pointers;
}

std::vector<std::string> successor_environment(const std::string& origins) {
  // Without this variable, the watchdog applies to whichever process is the main one.
  const std::string own_watchdog = "WATCHDOG_PID=" + std::to_string(getpid());
  std::vector<std::string> variables{kSocketsVariable + ("=" + origins)};
  for (char** each = environ; *each != nullptr; ++each) {
    if (*each != own_watchdog) variables.emplace_back(*each);
  }
  return variables;
}

}  // namespace

std::string program_path() {
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the auxiliary vector holds pointers as integers
  return reinterpret_cast<const char*>(getauxval(AT_EXECFN));
}

Result<Successor> Successor::start(std::vector<std::string> command_line,
                                   const loop::ListeningSockets& sockets) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return start_error(errno);
  UniqueFd ours(ends[0]);
  const UniqueFd theirs(ends[1]);

  std::vector<int> passed{theirs.get()};
  std::string origins;
  for (const loop::ListeningSockets::Entry& socket : sockets.in_use()) {
    passed.push_back(socket.fd);
    origins += static_cast<char>(socket.origin);
  }
  // Copies above the target range, so that moving one into place cannot overwrite another.
  const int end_fd = kChannelFd + static_cast<int>(passed.size());
  std::vector<UniqueFd> copies;
  for (const int fd : passed) {
    if (!copies.emplace_back(fcntl(fd, F_DUPFD_CLOEXEC, end_fd)).valid()) return start_error(errno);
  }

  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  int target = kChannelFd;
  for (const UniqueFd& copy : copies) {
    posix_spawn_file_actions_adddup2(&files, copy.get(), target++);
  }
  posix_spawn_file_actions_addclosefrom_np(&files, end_fd);
  std::vector<std::string> environment = successor_environment(origins);
  pid_t child = 0;
  const int error =
      posix_spawn(&child, program_path().c_str(), &files, nullptr,
                  null_terminated(command_line).data(), null_terminated(environment).data());
  posix_spawn_file_actions_destroy(&files);
  if (error != 0) return start_error(error);
  return Successor{child, Channel(std::move(ours))};
}

std::optional<Successor::Exit> Successor::exited() const {
  siginfo_t info{};
  if (waitid(P_PID, static_cast<id_t>(pid), &info, WEXITED | WNOHANG | WNOWAIT) != 0) {
    return Exit{true, "exited"};  // SIGCHLD is ignored, so the status is lost
  }
  if (info.si_pid == 0) return std::nullopt;
  const std::string number = std::to_string(info.si_status);
  if (info.si_code != CLD_EXITED) return Exit{false, "was killed by signal " + number};
  return Exit{info.si_status == 0, "exited with status " + number};
}

}  // namespace gatehouse::upgrade
