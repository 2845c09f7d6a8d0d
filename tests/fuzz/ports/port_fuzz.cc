// Whole HTTP/1 and HTTP/2 exchanges with a member's or a proxy's client port. No input may end the
// program or stop it from answering.
//
// Starting the nodes costs much more than an input, so they serve many inputs. A crash that depends
// on earlier ones does not reproduce from its artifact alone; its stack trace is in the output.
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <span>

#include "tests/fuzz/ports/nodes.h"
#include "tests/fuzz/ports/seeds.h"

namespace {

using gatehouse::port_fuzzing::Nodes;
using gatehouse::port_fuzzing::Program;

#ifdef FUZZ_PROXY
constexpr Program kProgram = Program::kProxy;
#else
constexpr Program kProgram = Program::kMember;
#endif
constexpr int kInputsPerStart = 300;
constexpr unsigned kTimeoutSeconds = 30;

void write_seeds(const std::filesystem::path& directory) {
  int count = 0;
  for (const auto& seeds :
       {gatehouse::port_fuzzing::rpc_seeds(), gatehouse::port_fuzzing::route_seeds(kProgram)}) {
    for (const std::string& seed : seeds) {
      std::ofstream(directory / ("seed-" + std::to_string(++count))) << seed;
    }
  }
}

}  // namespace

// NOLINTNEXTLINE(readability-non-const-parameter): libFuzzer's signature
extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv) {
  // The first directory is the one to which libFuzzer adds its own inputs.
  for (const char* argument : std::span(*argv, static_cast<size_t>(*argc))) {
    if (!std::filesystem::is_directory(argument)) continue;
    write_seeds(argument);
    break;
  }
  static_cast<void>(std::signal(SIGALRM, [](int) { std::abort(); }));
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  // Not destroyed at exit, which libFuzzer may call from anywhere.
  static auto& nodes = *new std::optional<Nodes>;
  static int inputs = 0;
  alarm(kTimeoutSeconds);
  if (!nodes) nodes.emplace(kProgram);
  nodes->send({reinterpret_cast<const char*>(data), size});
  if (++inputs % kInputsPerStart == 0 || (inputs % 10 == 0 && !nodes->unrestricted()))
    nodes.reset();
  alarm(0);
  return 0;
}

// The simulator's seams define some of the product's classes a second time. The check for use after
// return moves local variables off the stacks of the simulated threads, and the leak check, which
// runs while they are suspended, would then miss everything that those variables own.
// NOLINTNEXTLINE(bugprone-reserved-identifier, readability-identifier-naming)
extern "C" const char* __asan_default_options() {
  return "detect_odr_violation=0:detect_stack_use_after_return=0";
}
