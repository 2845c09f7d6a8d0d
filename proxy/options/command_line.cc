#include <optional>
#include <utility>

#include "proxy/options/files.h"
#include "proxy/options/options.h"
#include "proxy/options/table.h"
#include "proxy/options/translation.h"
#include "proxy/options/version.h"

namespace gatehouse::proxy {
namespace {

using config::Exit;
using config::Settings;

Exit check_config(const config::Schema& schema, const config::Input& input) {
  auto outcome = config::check(schema, input);
  if (auto* exit = std::get_if<Exit>(&outcome)) return std::move(*exit);
  auto& checked = std::get<config::Checked>(outcome);
  config::Mistakes mistakes(checked.settings, std::move(checked.mistakes));
  Options options = translate(checked.settings, &mistakes);
  check_files(options, &mistakes);
  return config::check_result("the configuration", mistakes.all(), options.warnings);
}

ParsedOptions parse(CommandLine command_line, const config::Input& input) {
  const config::Schema schema = option_schema(command_line);
  if (command_line == CommandLine::kPlain) {
    // Whatever environment and file hold: somebody who asks for the version gets it.
    config::Schema flags_only = schema;
    flags_only.env_prefix.clear();
    flags_only.config_file_option.clear();
    const config::Loaded flags = config::load(flags_only, {input.arguments, {}});
    const auto* settings = std::get_if<Settings>(&flags);
    if (settings != nullptr && settings->boolean("version")) {
      return Exit{.code = 0, .to_stderr = false, .text = version_text()};
    }
  }
  if (config::has_flag(schema, input, "check-config")) return check_config(schema, input);
  config::Loaded loaded = config::load(schema, input);
  if (auto* exit = std::get_if<Exit>(&loaded)) return std::move(*exit);
  const auto& settings = std::get<Settings>(loaded);
  config::Mistakes mistakes(settings);
  Options options = translate(settings, &mistakes);
  check_certificate_usages(options, &mistakes);
  if (mistakes.all().empty()) return options;
  Exit exit = config::usage_error(schema, mistakes.all().front().text);
  exit.warnings = settings.warnings();
  return exit;
}

// `words` are those after "grpc-proxy". As with cobra, flags may stand before "start", too.
ParsedOptions parse_grpc_proxy(config::Input input) {
  const config::Schema schema = option_schema(CommandLine::kSubCommand);
  if (std::optional<Exit> exit = config::check_command(schema, input.arguments)) {
    return *std::move(exit);
  }
  return parse(CommandLine::kSubCommand, input);
}

}  // namespace

ParsedOptions parse_options(int argc, const char* const* argv, const char* const* environ) {
  config::Input input;
  if (argc > 1) input.arguments.assign(argv + 1, argv + argc);
  for (; environ != nullptr && *environ != nullptr; ++environ) {
    input.environment.emplace_back(*environ);
  }
  const std::string_view command = input.arguments.empty() ? "" : input.arguments.front();
  if (command == "grpc-proxy") {
    input.arguments.erase(input.arguments.begin());
    return parse_grpc_proxy(std::move(input));
  }
  return parse(CommandLine::kPlain, input);
}

}  // namespace gatehouse::proxy
