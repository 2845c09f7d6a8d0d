// gatehouse-proxy: options, a logger, run.
#include <google/protobuf/stubs/logging.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "common/base/version.h"
#include "common/env/command_line.h"
#include "common/env/service.h"
#include "common/log/log.h"
#include "common/log/nonblocking.h"
#include "proxy/dry_run.h"
#include "proxy/layer4/gateway.h"
#include "proxy/options/options.h"
#include "proxy/proxy.h"

namespace {

using namespace gatehouse;

// `run` serves until it is told to stop; `starting` is the first line of the log.
template <typename Options, typename Run>
int serve(const std::variant<Options, config::Exit>& parsed, std::string_view starting, Run run) {
  if (const auto* exit = std::get_if<config::Exit>(&parsed)) {
    config::print(*exit);
    return exit->code;
  }
  const auto& options = std::get<Options>(parsed);
  env::raise_descriptor_limit();
  std::signal(SIGUSR1, SIG_IGN);  // until there is a loop that toggles the log's level
  const Result<log::Logger> logger = log::create_nonblocking(options.log);
  if (!logger.ok()) {
    std::fprintf(stderr, "gatehouse-proxy: %s\n", logger.status().message().c_str());
    return 1;
  }
  for (const std::string& warning : options.warnings) LOG_WARN(*logger, warning);
  std::vector<log::Field> fields = {{"gatehouse-version", kVersion}};
  for (const auto& [name, value] : options.effective) fields.emplace_back(name, value);
  logger->write(log::Level::kInfo, {__FILE__, __LINE__}, starting, fields);
  const Status status = run(options, *logger);
  if (!status.ok()) {
    LOG_FATAL(*logger, "cannot serve", {"error", status.message()});
    return 1;
  }
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  const env::CommandLine command(argc, argv);
  env::forbid_core_files();
  // It would write a raw line between ours for each string of a client that is not UTF-8.
  const google::protobuf::LogSilencer quiet_protobuf;
  const std::vector<std::string>& words = command.words();
  if (words.size() > 1 && words[1] == "gateway") {
    return serve(layer4::parse_options({words.begin() + 2, words.end()}),
                 "starting gatehouse-proxy gateway", layer4::run);
  }
  const auto parse = [&command] {
    return proxy::parse_options(command.argc(), command.argv(), environ);
  };
  const proxy::ParsedOptions parsed = parse();
  if (const auto* options = std::get_if<proxy::Options>(&parsed)) {
    if (!options->dry_run_template.empty()) return proxy::dry_run_templates(*options);
  }
  return serve(parsed, "starting gatehouse-proxy",
               [&parse](const proxy::Options& options, const log::Logger& logger) {
                 return proxy::run(options, parse, logger);
               });
}
