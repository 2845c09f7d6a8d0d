// gatehouse-proxy: options, a logger, run.
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "common/base/version.h"
#include "common/codec/protobuf_log.h"
#include "common/env/command_line.h"
#include "common/env/init_process.h"
#include "common/env/service.h"
#include "common/env/thread_support.h"
#include "common/log/log.h"
#include "common/log/nonblocking.h"
#include "proxy/layer4/gateway.h"
#include "proxy/options/options.h"
#include "proxy/proxy.h"
#include "proxy/templates_once.h"
#include "proxy/upgrade/control.h"
#include "proxy/upgrade/predecessor.h"

namespace {

using namespace gatehouse;

// `run` serves until it is told to stop. With `logs_settings`, the log begins with `starting` and
// all settings.
template <typename Options, typename Run>
int serve(const std::variant<Options, config::Exit>& parsed, std::string_view starting,
          bool logs_settings, upgrade::Inheritance& inheritance, Run run) {
  // The old process kills this one when it hears of a failure, so that is reported last.
  const auto report = [&inheritance](std::string_view why, int status) {
    if (inheritance.predecessor)
      inheritance.predecessor->report_failure(why.substr(0, why.find('\n')));
    return status;
  };
  if (const Status loaded = inheritance.load(); !loaded.ok()) {
    std::fprintf(stderr, "gatehouse-proxy: %s\n", loaded.message().c_str());
    return report(loaded.message(), 1);
  }
  if (const auto* exit = std::get_if<config::Exit>(&parsed)) {
    config::print(*exit);
    return report(exit->text, exit->code);
  }
  const auto& options = std::get<Options>(parsed);
  env::raise_descriptor_limit();
  std::signal(SIGUSR1, SIG_IGN);  // until there is a loop that toggles the log's level
  std::signal(SIGUSR2, SIG_IGN);  // until an upgrade is possible
  const Result<log::Logger> logger = log::create_nonblocking(options.log);
  if (!logger.ok()) {
    std::fprintf(stderr, "gatehouse-proxy: %s\n", logger.status().message().c_str());
    return report(logger.status().message(), 1);
  }
  for (const std::string& warning : options.warnings) LOG_WARN(*logger, warning);
  std::vector<log::Field> fields = {{"gatehouse-version", kVersion}};
  for (const auto& [name, value] : options.effective) fields.emplace_back(name, value);
  if (logs_settings) logger->write(log::Level::kInfo, {__FILE__, __LINE__}, starting, fields);
  const Status status = run(options, *logger);
  if (!status.ok()) {
    LOG_FATAL(*logger, "cannot serve", {"error", status.message()});
    return report(status.message(), 1);
  }
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  env::ensure_thread_support();
  env::act_as_init();
  std::signal(SIGHUP, SIG_IGN);  // except while a reload is possible
  const env::CommandLine command(argc, argv);
  env::forbid_core_files();
  codec::silence_protobuf_log();
  const std::vector<std::string>& words = command.words();
  if (words.size() > 1 && words[1] == "upgrade") {
    return upgrade::run_command({words.begin() + 2, words.end()});
  }
  upgrade::Inheritance inheritance;
  inheritance.command_line = words;
  if (words.size() > 1 && words[1] == "gateway") {
    return serve(layer4::parse_options({words.begin() + 2, words.end()}),
                 "starting gatehouse-proxy gateway", /*logs_settings=*/true, inheritance,
                 [&](const layer4::Options& options, const log::Logger& logger) {
                   return layer4::run(options, inheritance.sockets, logger);
                 });
  }
  const auto parse = [&command] {
    return proxy::parse_options(command.argc(), command.argv(), environ);
  };
  const proxy::ParsedOptions parsed = parse();
  bool logs_settings = true;
  if (const auto* options = std::get_if<proxy::Options>(&parsed)) {
    logs_settings = !options->log_is_for_a_person;
    if (!options->dry_run_template.empty()) return proxy::dry_run_templates(*options);
    if (!options->render_template.empty()) return proxy::render_templates(*options);
  }
  return serve(parsed, "starting gatehouse-proxy", logs_settings, inheritance,
               [&](const proxy::Options& options, const log::Logger& logger) {
                 return proxy::run(options, parse, inheritance, logger);
               });
}
