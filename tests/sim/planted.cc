// gatehouse-sim-planted: the simulation, made of sources in which bugs were planted, has to catch
// each of them within so many seeds, and to find nothing while none is switched on. A canary: were
// the simulation blind, this is where it would show.
//
//   gatehouse-sim-planted            all, one after the other
//   gatehouse-sim-planted NAME       one
//   gatehouse-sim-planted NAME SEED  one, with only this seed
//
// Exit code 1: one was not caught, or something else was.
#include "tests/sim/planted.h"

#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <string>
#include <utility>

#include "common/base/ascii.h"
#include "tests/sim/life.h"
#include "tests/sim/system/scenario.h"

namespace gatehouse::sim {
namespace {

struct Bug {
  const char* name;
  const char* what;
  std::string_view report;  // part of the expected failure; empty: any failure or crash
  bool raft;
};
constexpr Bug kBugs[] = {
#include "planted_bugs.inc"
};

// Several times what the rarest of them took when this was chosen.
constexpr uint64_t kMaxSeeds = 1000;
constexpr uint64_t kSeedsWithout = 100;

std::string_view switched_on;

// In a process of its own, since a bug may well end it: true if it was caught.
bool caught(const Bug& bug, uint64_t last_seed, uint64_t first_seed = 1) {
  const auto start = std::chrono::steady_clock::now();
  std::fflush(stdout);
  void* const shared = ::mmap(nullptr, sizeof(uint64_t), PROT_READ | PROT_WRITE,
                              MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (shared == MAP_FAILED) return false;
  auto* const at_seed = static_cast<volatile uint64_t*>(shared);
  const pid_t child = ::fork();
  if (child == 0) {
    switched_on = bug.name;
    const auto simulate = bug.raft ? live : system_sim::run_scenario;
    for (uint64_t seed = first_seed; seed <= last_seed; ++seed) {
      // A CHECK that fails is a way to be caught; what it says goes to standard error.
      *at_seed = seed;
      LifeOptions options;
      options.seed = seed;
      const Life life = simulate(options);
      if (life.verdict == Life::Verdict::kFine) continue;
      if (life.why.find(bug.report) == std::string::npos) continue;
      // The bug must be the cause: the same seed passes without it.
      if (!std::exchange(switched_on, "").empty() &&
          simulate(options).verdict != Life::Verdict::kFine) {
        std::printf("  this seed also fails without the bug\n");
        std::fflush(stdout);
        ::_exit(0);
      }
      std::printf("  %s\n", life.why.substr(0, life.why.find('\n')).c_str());
      std::fflush(stdout);
      ::_exit(1);
    }
    ::_exit(0);
  }
  int status = 0;
  if (child < 0 || ::waitpid(child, &status, 0) != child) return false;
  const bool found = WIFEXITED(status) ? WEXITSTATUS(status) != 0 : bug.report.empty();
  if (WIFSIGNALED(status)) std::printf("the process ended by signal %d\n", WTERMSIG(status));
  std::printf("%s %s (%s), %llu seeds, %.1f s\n", found ? "caught" : "not caught", bug.name,
              bug.what, static_cast<unsigned long long>(*at_seed),
              std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count());
  ::munmap(shared, sizeof(uint64_t));
  return found;
}

int main(int argc, char** argv) {
  const std::optional<uint64_t> seed =
      argc > 2 ? ascii::parse_integer<uint64_t>(argv[2]) : std::nullopt;
  bool well = true;
  for (const Bug& bug : kBugs) {
    if (argc > 1 && std::string_view(argv[1]) != bug.name) continue;
    well = caught(bug, seed.value_or(kMaxSeeds), seed.value_or(1)) && well;
  }
  for (const bool raft : {true, false}) {
    if (argc == 1) well = !caught({"", "no bug is switched on", "", raft}, kSeedsWithout) && well;
  }
  return well ? 0 : 1;
}

}  // namespace

bool planted(std::string_view name) { return name == switched_on; }

}  // namespace gatehouse::sim

int main(int argc, char** argv) { return gatehouse::sim::main(argc, argv); }
