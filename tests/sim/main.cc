// gatehouse-sim: whole clusters in one process, each under one seed.
//
//   gatehouse-sim --seed N [--verbose]        one life, the same one each time
//   gatehouse-sim --seeds A..B                some
//   gatehouse-sim --minutes M [--seeds A..]   as many as there is time for, from A on (1)
//   ... --twice                               each is lived twice: the traces have to be the same
//   ... --keep-going                          report every failing seed, not only the first
//   ... --raft                                the Raft simulation instead of the system simulation
//   ... --autopilot                           members run with --autopilot in every seed
//   ... --histories                           only incidents about forces, copies and wrong volumes
//   ... --hosts                               only faults of hosts whose services have keep-if-lost
//   ... --watches                             only seeds with several watchers per stream
//   ... --lies                                only seeds in which the members' watches lose events
//   ... --neighbors                           only seeds in which a heavy client floods a proxy
//   ... --known-faults NAME                   an expected failure, or `all`: some seed must show it
//
// Exit codes: 0 all is well; 2 usage; 3 crash (a CHECK, a signal); 4 a progress check failed;
// 5 a safety check failed. See README.md.
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <optional>
#include <string>
#include <string_view>

#include "common/log/log.h"
#include "tests/sim/life.h"
#include "tests/sim/system/scenario.h"

namespace gatehouse::sim {
namespace {

enum ExitCode : int { kWell = 0, kUsage = 2, kCrash = 3, kLiveness = 4, kCorrectness = 5 };

using Clock = std::chrono::steady_clock;

struct Arguments {
  uint64_t first = 1;
  uint64_t last = UINT64_MAX;
  double minutes = 0;  // 0: without a limit
  bool verbose = false;
  bool twice = false;
  bool keep_going = false;
  bool raft = false;
  bool autopilot = false;
  bool histories = false;
  bool hosts = false;
  bool watches = false;
  bool lies = false;
  bool neighbors = false;
  std::string_view known_faults;
};

volatile uint64_t current_seed = 0;

// A CHECK that fails aborts: the seed is what is needed then.
void on_crash(int signal) {
  char line[96];
  const int length =
      std::snprintf(line, sizeof(line), "seed %llu: crash (signal %d)\n",
                    static_cast<unsigned long long>(current_seed), signal);
  static_cast<void>(!::write(STDERR_FILENO, line, static_cast<size_t>(length)));
  ::_exit(kCrash);
}

std::optional<Arguments> parse(int argc, char** argv) {
  Arguments out;
  bool chosen = false;
  for (int i = 1; i < argc; ++i) {
    const std::string_view flag = argv[i];
    const char* const value = i + 1 < argc ? argv[i + 1] : nullptr;
    if (flag == "--verbose") {
      out.verbose = true;
    } else if (flag == "--twice") {
      out.twice = true;
    } else if (flag == "--keep-going") {
      out.keep_going = true;
    } else if (flag == "--raft") {
      out.raft = true;
    } else if (flag == "--autopilot") {
      out.autopilot = true;
    } else if (flag == "--histories") {
      out.histories = true;
    } else if (flag == "--hosts") {
      out.hosts = true;
    } else if (flag == "--watches") {
      out.watches = true;
    } else if (flag == "--lies") {
      out.lies = true;
    } else if (flag == "--neighbors") {
      out.neighbors = true;
    } else if (value == nullptr) {  // NOLINT(bugprone-branch-clone): the rest need a value
      return std::nullopt;
    } else if (flag == "--known-faults") {
      out.known_faults = value;
      ++i;
    } else if (flag == "--seed") {
      out.first = out.last = std::strtoull(value, nullptr, 10);
      chosen = true;
      ++i;
    } else if (flag == "--seeds") {
      char* end = nullptr;
      out.first = std::strtoull(value, &end, 10);
      if (std::strncmp(end, "..", 2) != 0) return std::nullopt;
      if (end[2] != '\0') {
        out.last = std::strtoull(end + 2, &end, 10);
        if (*end != '\0') return std::nullopt;
        chosen = true;
      }
      ++i;
    } else if (flag == "--minutes") {
      out.minutes = std::strtod(value, nullptr);
      chosen = out.minutes > 0;
      ++i;
    } else {
      return std::nullopt;
    }
  }
  if (!chosen) return std::nullopt;
  return out;
}

void print_summary(const Life& sum, uint64_t seeds, double seconds) {
  const auto n = [](uint64_t number) { return static_cast<unsigned long long>(number); };
  std::printf("%llu seeds in %.1f s (%.1f s of CPU)", n(seeds), seconds,
              static_cast<double>(std::clock()) / CLOCKS_PER_SEC);
  for (const auto& [name, count] : sum.counts) {
    if (name.find('/') == std::string::npos) std::printf(", %s: %llu", name.c_str(), n(count));
  }
  std::printf("\n");
  std::fflush(stdout);
}

// The counts whose names have the form "group/name".
void print_coverage(const Life& sum) {
  std::string group;
  for (const auto& [name, count] : sum.counts) {
    const size_t slash = name.find('/');
    if (slash == std::string::npos) continue;
    if (group != name.substr(0, slash)) {
      group = name.substr(0, slash);
      std::printf("%s:\n", group.c_str());
    }
    std::printf("%9llu  %s\n", static_cast<unsigned long long>(count), &name[slash + 1]);
  }
}

// Whether a seed fails as expected before any fails in another way.
bool reproduces(const system_sim::ExpectedFailure& fault, const Arguments& arguments) {
  LifeOptions options;
  options.print = arguments.verbose;
  for (options.seed = arguments.first; options.seed <= arguments.last; ++options.seed) {
    current_seed = options.seed;
    const Life life = fault.run(options);
    if (life.verdict == Life::Verdict::kFine) continue;
    const bool expected = life.why.find(fault.report) != std::string::npos;
    std::printf("%s failure \"%s\", seed %llu: %s\n", expected ? "expected" : "UNEXPECTED",
                fault.name, static_cast<unsigned long long>(options.seed), life.why.c_str());
    return expected;
  }
  std::printf("\"%s\" no longer fails: make it a regular incident\n", fault.name);
  return false;
}

int run_known_faults(const Arguments& arguments) {
  std::optional<bool> as_expected;
  for (const system_sim::ExpectedFailure& fault : system_sim::expected_failures()) {
    if (arguments.known_faults != "all" && arguments.known_faults != fault.name) continue;
    as_expected = reproduces(fault, arguments) && as_expected.value_or(true);
    std::fflush(stdout);
  }
  if (as_expected) return *as_expected ? kWell : kCorrectness;
  std::fprintf(stderr, "no known fault has that name\n");
  return kUsage;
}

log::Logger stderr_logger() {
  Result<log::Logger> logger = log::create({.level = log::Level::kInfo});
  return logger.ok() ? *logger : log::Logger();
}

// What the exit code is to be.
int run(const Arguments& arguments) {
  const Clock::time_point start = Clock::now();
  const auto seconds = [&] {
    return std::chrono::duration<double>(Clock::now() - start).count();
  };
  const auto simulate = arguments.raft ? live : system_sim::run_scenario;
  int exit_code = kWell;
  double told = 0;
  Life sum;
  uint64_t seeds = 0;
  for (uint64_t seed = arguments.first;; ++seed) {
    current_seed = seed;
    LifeOptions options;
    options.seed = seed;
    options.autopilot = arguments.autopilot;
    options.histories = arguments.histories;
    options.hosts = arguments.hosts;
    options.watches = arguments.watches;
    options.lies = arguments.lies;
    options.neighbors = arguments.neighbors;
    options.print = arguments.verbose;
    if (arguments.verbose) options.logger = stderr_logger();
    const Life life = simulate(options);
    add(sum, life);
    ++seeds;
    if (life.verdict != Life::Verdict::kFine) {
      std::printf("seed %llu: %s\n", static_cast<unsigned long long>(seed), life.why.c_str());
      std::fflush(stdout);
      ++sum.counts["FAILED"];
      exit_code = life.verdict == Life::Verdict::kLiveness ? kLiveness : kCorrectness;
      if (!arguments.keep_going) return exit_code;
    }
    if (arguments.twice && simulate(options).hash != life.hash) {
      std::printf("seed %llu: its second life was another\n",
                  static_cast<unsigned long long>(seed));
      return kCorrectness;
    }
    if (arguments.first == arguments.last) {
      std::printf("seed %llu: trace %016llx\n", static_cast<unsigned long long>(seed),
                  static_cast<unsigned long long>(life.hash));
    }
    const bool over = arguments.minutes > 0 && seconds() >= arguments.minutes * 60;
    if (seed == arguments.last || over) break;
    if (seconds() - told > 10) {
      told = seconds();
      std::printf("seed %llu, ", static_cast<unsigned long long>(seed));
      print_summary(sum, seeds, told);
    }
  }
  print_summary(sum, seeds, seconds());
  print_coverage(sum);
  if (const std::optional<std::string> missing = system_sim::missing_coverage(sum)) {
    std::printf("%s\n", missing->c_str());
    if (exit_code == kWell) exit_code = kLiveness;
  }
  return exit_code;
}

int main(int argc, char** argv) {
  const std::optional<Arguments> arguments = parse(argc, argv);
  if (!arguments) {
    std::fprintf(
        stderr,
        "usage: %s --seed N [--verbose] | --seeds A..B | --minutes M [--seeds A..] "
        "[--twice] [--keep-going] "
        "[--raft | --autopilot | --histories | --hosts | --watches | --lies | --neighbors | "
        "--known-faults NAME]\n",
        argv[0]);
    return kUsage;
  }
  for (const int signal : {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL}) std::signal(signal, on_crash);
  return arguments->known_faults.empty() ? run(*arguments) : run_known_faults(*arguments);
}

}  // namespace
}  // namespace gatehouse::sim

// NOLINTNEXTLINE(bugprone-exception-escape): Result CHECKs before it calls std::get.
int main(int argc, char** argv) { return gatehouse::sim::main(argc, argv); }
