// gatehouse-member: options, a logger, run.
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <string>
#include <variant>

#include "common/codec/protobuf_log.h"
#include "common/env/command_line.h"
#include "common/env/init_process.h"
#include "common/env/mapping_fault.h"
#include "common/env/service.h"
#include "common/env/thread_support.h"
#include "common/log/log.h"
#include "common/log/nonblocking.h"
#include "member/options/options.h"
#include "member/options/proxy_commands.h"
#include "member/options/start_line.h"
#include "member/process.h"

int main(int argc, char** argv) {
  using namespace gatehouse;
  env::ensure_thread_support();
  env::act_as_init();
  // Nothing needs this signal, but logrotate and certificate renewal scripts customarily send it.
  std::signal(SIGHUP, SIG_IGN);
  const env::CommandLine command(argc, argv);
  if (member::is_proxy_command(command.words())) return member::exec_proxy(command.words());
  env::forbid_core_files();
  env::report_mapping_faults();
  codec::silence_protobuf_log();
  const member::ParsedOptions parsed =
      member::parse_options(command.argc(), command.argv(), environ);
  if (const auto* exit = std::get_if<config::Exit>(&parsed)) return member::report(*exit);
  const auto& options = std::get<member::Options>(parsed);
  env::raise_descriptor_limit();
  std::signal(SIGUSR1, SIG_IGN);  // until there is a loop that toggles the log's level
  const Result<log::Logger> created = log::create_nonblocking(options.log);
  if (!created.ok()) {
    std::fprintf(stderr, "gatehouse-member: %s\n", created.status().message().c_str());
    return 1;
  }
  const log::Logger& logger = *created;
  for (const std::string& warning : options.warnings) LOG_WARN(logger, warning);
  for (const std::string& line : options.not_effective) LOG_WARN(logger, line);
  member::log_start_line(logger, options);

  const member::Ended ended = member::run(options, logger);
  if (!ended.status.ok()) {
    LOG_FATAL(logger, "exiting because of a fatal error", {"error", ended.status.message()});
    return 1;
  }
  log::flush(logger);
  if (ended.signal != 0) env::end_by_signal(ended.signal);
  return 0;
}
