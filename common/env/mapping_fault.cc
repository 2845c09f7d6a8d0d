#include "common/env/mapping_fault.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <charconv>
#include <csignal>
#include <cstdint>
#include <span>
#include <string_view>

namespace gatehouse::env {
namespace {

// These run in a signal handler, so they neither allocate nor lock.

// `line` is "BEGIN-END permissions offset device inode PATH".
std::string_view path_if_mapped_at(std::string_view line, uintptr_t address) {
  const size_t path = line.find('/');
  if (path == std::string_view::npos) return {};
  uintptr_t begin = 0;
  uintptr_t end = 0;
  const char* const last = line.data() + line.size();
  const char* const dash = std::from_chars(line.data(), last, begin, 16).ptr;
  std::from_chars(dash + 1, last, end, 16);
  return begin <= address && address < end ? line.substr(path) : std::string_view();
}

std::string_view find_mapped_file(uintptr_t address, std::span<char> line) {
  const int maps = ::open("/proc/self/maps", O_RDONLY | O_CLOEXEC);
  size_t size = 0;
  for (char byte = 0; maps >= 0 && ::read(maps, &byte, 1) == 1;) {
    if (byte != '\n') {
      if (size < line.size()) line[size++] = byte;
      continue;
    }
    const std::string_view path = path_if_mapped_at({line.data(), size}, address);
    if (!path.empty()) return path;
    size = 0;
  }
  return {};
}

void on_mapping_fault(int signal, siginfo_t* info, void* /*context*/) {
  std::array<char, 4096> line{};
  const std::string_view path =
      info->si_code == BUS_ADRERR
          ? find_mapped_file(reinterpret_cast<uintptr_t>(info->si_addr), line)
          : std::string_view();
  if (path.empty()) {
    static_cast<void>(std::signal(signal, SIG_DFL));
    static_cast<void>(std::raise(signal));
    return;
  }
  const std::array<std::string_view, 3> pieces{
      "fatal: ", path,
      " is damaged: it was truncated while in use, or the disk cannot read it. Check the kernel "
      "log, then restart\n"};
  for (const std::string_view piece : pieces) {
    if (::write(STDERR_FILENO, piece.data(), piece.size()) < 0) break;
  }
  ::_exit(1);
}

}  // namespace

void report_mapping_faults() {
  struct sigaction action {};
  action.sa_sigaction = on_mapping_fault;
  action.sa_flags = SA_SIGINFO;
  ::sigaction(SIGBUS, &action, nullptr);
}

}  // namespace gatehouse::env
