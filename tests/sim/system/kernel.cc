#include "tests/sim/system/kernel.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <utility>

#include "common/base/check.h"

namespace gatehouse::system_sim {
namespace {

// More rounds than this within one millisecond are a busy loop.
constexpr uint64_t kMaxRounds = 100'000;

thread_local Kernel* current_kernel = nullptr;

}  // namespace

Kernel::Kernel(uint64_t seed, bool verbose) : entropy_(seed), verbose_(verbose), trace_(verbose) {
  CHECK(current_kernel == nullptr);
  current_kernel = this;
}

Kernel::~Kernel() {
  CHECK(loops_.empty());
  current_kernel = nullptr;
}

Kernel* Kernel::current() { return current_kernel; }

void Kernel::add(Loop loop) {
  loop.host = booting_;
  loops_.push_back(std::move(loop));
}

void Kernel::remove(const loop::EventLoop& loop) {
  std::erase_if(loops_, [&](const Loop& each) { return each.owner == &loop; });
}

HostId Kernel::host_of(const loop::EventLoop& loop) const {
  const auto found = std::find_if(loops_.begin(), loops_.end(),
                                  [&](const Loop& each) { return each.owner == &loop; });
  CHECK(found != loops_.end());
  return found->host;
}

void Kernel::freeze(HostId host, bool frozen) {
  for (Loop& loop : loops_) {
    if (loop.host == host) loop.frozen = frozen;
  }
}

void Kernel::run_for(uint64_t ms) {
  const uint64_t end_ms = now_ms_ + ms;
  uint64_t rounds = 0;
  while (now_ms_ < end_ms) {
    uint64_t next_ms = end_ms;
    const size_t count = loops_.size();
    size_t at = entropy_.below(count);
    for (size_t i = 0; i < count; ++i) {
      if (++at == count) at = 0;
      const Loop& loop = loops_[at];
      if (loop.frozen) continue;
      const uint64_t due_ms = loop.due_ms();
      next_ms = std::min(next_ms, due_ms);
      if (due_ms > now_ms_) continue;
      ++turns_;
      loop.turn();
    }
    if (next_ms > now_ms_) {
      now_ms_ = next_ms;
      rounds = 0;
    }
    CHECK_MSG(++rounds < kMaxRounds, "an event loop spins without waiting");
  }
}

void Kernel::run_host(HostId host) {
  for (bool busy = true; std::exchange(busy, false);) {
    for (const Loop& loop : loops_) {
      if (loop.host != host || loop.due_ms() > now_ms_) continue;
      loop.turn();
      busy = true;
    }
  }
}

log::Logger Kernel::logger_for(const std::string& name) const {
  if (!verbose_) return {};
  log::Options options;
  // Called once for each line, before it is written.
  options.now = [this, name] {
    std::fprintf(stderr, "%10.3f ms  %s ", static_cast<double>(now_ms_), name.c_str());
    return std::chrono::system_clock::now();
  };
  return *log::create(options);
}

void Kernel::fail(bool progress, const std::string& what) {
  if (failure_) return;
  note(what);
  failure_ = Failure{progress, what + " (at " + std::to_string(now_ms_) + " ms)"};
}

}  // namespace gatehouse::system_sim
