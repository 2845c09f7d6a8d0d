#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/version.h"
#include "common/env/command_line.h"
#include "common/env/init_process.h"
#include "common/env/thread_support.h"
#include "ctl/cli/dispatch.h"
#include "ctl/cli/exit.h"
#include "ctl/commands/command_table.h"

namespace {

// The `version` command prints etcd's version, which scripts parse.
int print_version() {
  std::string text = "gatehousectl Version: ";
  text.append(gatehouse::kVersion).append("\nGit SHA: ").append(gatehouse::git_commit());
  std::puts(text.c_str());
  return gatehouse::ctl::kExitOk;
}

}  // namespace

int main(int argc, char** argv) {
  gatehouse::env::ensure_thread_support();
  gatehouse::env::act_as_init();
  const std::vector<std::string> words = gatehouse::env::CommandLine(argc, argv).words();
  std::string_view program = words.empty() ? "gatehousectl" : std::string_view(words[0]);
  program.remove_prefix(program.rfind('/') + 1);
  const std::vector<std::string> arguments(words.begin() + (words.empty() ? 0 : 1), words.end());
  int code = arguments.size() == 1 && arguments[0] == "--version"
                 ? print_version()
                 : gatehouse::ctl::run_program(gatehouse::ctl::command_table(),
                                               std::string(program), arguments);
  if (std::fflush(nullptr) != 0 || std::ferror(stdout) != 0) {
    std::fputs("Error: the output could not be written\n", stderr);
    if (code == gatehouse::ctl::kExitOk) code = gatehouse::ctl::kExitInputOutput;
  }
  // gRPC's threads go on for a while after the last channel is closed, in a TLS handshake perhaps.
  // Exit handlers and destructors of static objects would take away what they stand on.
  std::_Exit(code);
}
