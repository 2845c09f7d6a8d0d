#include "tests/sim/system/kernel.h"

#include <chrono>
#include <cstdio>
#include <utility>

#include "common/base/check.h"

namespace gatehouse::system_sim {
namespace {

thread_local Kernel* current_kernel = nullptr;

}  // namespace

Kernel::Kernel(uint64_t seed, bool verbose) : entropy_(seed), verbose_(verbose), trace_(verbose) {
  enter();
}

Kernel::~Kernel() { leave(); }

void Kernel::enter() {
  CHECK(current_kernel == nullptr);
  current_kernel = this;
}

void Kernel::leave() {
  CHECK(current_kernel == this);
  current_kernel = nullptr;
}

Kernel* Kernel::current() { return current_kernel; }

uint64_t Kernel::unix_ms() const {
  const auto ahead = ahead_ms_.find(scheduler_.host());
  return wall_offset_ms_ + now_ms() + (ahead == ahead_ms_.end() ? 0 : ahead->second);
}

void Kernel::kill(HostId host) {
  scheduler_.kill(host);
  sockets_.close_ports(host);
  sockets_.reset_connections(host);
}

log::Logger Kernel::logger_for(const std::string& name) const {
  log::Options options;
  // Called once for each line, before it is written.
  options.now = [this, name] {
    std::fprintf(stderr, "%10.3f ms  %s ", static_cast<double>(now_ms()), name.c_str());
    return std::chrono::system_clock::now();
  };
  return *log::create(options);
}

void Kernel::fail(bool progress, const std::string& what) {
  if (failure_) return;
  note(what);
  failure_ = Failure{progress, what + " (at " + std::to_string(now_ms()) + " ms)"};
}

}  // namespace gatehouse::system_sim
