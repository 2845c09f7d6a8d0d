#include "member/options/options.h"

#include <algorithm>
#include <iterator>
#include <string_view>

#include "common/config/mistakes.h"
#include "member/options/files.h"
#include "member/options/not_effective.h"
#include "member/options/table.h"
#include "member/options/translation.h"
#include "member/options/values.h"
#include "member/options/version.h"

namespace gatehouse::member {

namespace {

using config::Exit;
using config::Settings;

Options translate(const config::Schema& schema, const Settings& settings,
                  config::Mistakes* mistakes) {
  const OptionValues values(settings, mistakes);
  Options options;
  options.warnings = settings.warnings();
  // In the order in which etcd finds fault.
  for (const auto& part : {translate_log, translate_urls, translate_cluster, translate_timing,
                           translate_storage, translate_requests, translate_security}) {
    part(values, &options, mistakes);
  }
  find_not_effective(schema, values, options.gates, &options.not_effective);
  options.effective = settings.effective();
  return options;
}

Exit failure(std::string reason) {
  return Exit{.code = 1, .to_stderr = true, .text = std::move(reason) + "\n"};
}

// --check-config: all that is wrong, of the files that options name, too.
Exit check_config(const config::Schema& schema, const config::Input& input) {
  auto outcome = config::check(schema, input);
  if (auto* exit = std::get_if<Exit>(&outcome)) return std::move(*exit);
  auto& checked = std::get<config::Checked>(outcome);
  config::Mistakes mistakes(checked.settings, std::move(checked.mistakes));
  Options options = translate(schema, checked.settings, &mistakes);
  check_files(options, &mistakes);
  std::vector<std::string> warnings = std::move(options.warnings);
  std::ranges::move(options.not_effective, std::back_inserter(warnings));
  return config::check_result("the configuration", mistakes.all(), warnings);
}

// Whatever environment and file hold: somebody who asks for the version gets it.
bool asks_for_version(const config::Schema& schema, const config::Input& input) {
  config::Schema flags_only = schema;
  flags_only.env_prefix.clear();
  flags_only.config_file_option.clear();
  const config::Loaded flags = config::load(flags_only, {input.arguments, {}});
  const auto* settings = std::get_if<Settings>(&flags);
  return settings != nullptr && settings->boolean("version");
}

// ETCD_VERSION is a name that scripts and images use for themselves; it is not --version. Returns
// its value.
std::string take_version_variable(std::vector<std::string_view>* environment) {
  constexpr std::string_view kVariable = "ETCD_VERSION=";
  const auto found =
      std::find_if(environment->begin(), environment->end(),
                   [&](std::string_view variable) { return variable.starts_with(kVariable); });
  if (found == environment->end()) return "";
  std::string value(found->substr(kVariable.size()));
  environment->erase(found);
  return value;
}

}  // namespace

ParsedOptions parse_options(int argc, const char* const* argv, const char* const* environ) {
  config::Input input;
  if (argc > 1) input.arguments.assign(argv + 1, argv + argc);
  for (; environ != nullptr && *environ != nullptr; ++environ) {
    input.environment.emplace_back(*environ);
  }
  const std::string_view command = input.arguments.empty() ? "" : input.arguments.front();
  if (command == "grpc-proxy" || command == "gateway") {
    return failure("\"" + std::string(command) +
                   "\" is not a gatehouse-member command; see gatehouse-proxy");
  }
  const config::Schema schema = option_schema();
  if (asks_for_version(schema, input)) return Exit{0, false, version_text()};
  const std::string version_variable = take_version_variable(&input.environment);
  if (config::has_flag(schema, input, "check-config")) return check_config(schema, input);
  config::Loaded loaded = config::load(schema, input);
  if (auto* exit = std::get_if<Exit>(&loaded)) return std::move(*exit);
  const auto& settings = std::get<Settings>(loaded);
  config::Mistakes mistakes(settings);
  Options options = translate(schema, settings, &mistakes);
  if (!mistakes.all().empty()) {
    Exit exit = failure(mistakes.all().front().text);
    exit.warnings = settings.warnings();
    return exit;
  }
  if (!version_variable.empty()) {
    options.warnings.push_back("cannot set special environment variable ETCD_VERSION=" +
                               version_variable);
  }
  return options;
}

int report(const config::Exit& exit) {
  if (exit.code == 1 && exit.to_stderr) {
    const Result<log::Logger> logger = log::create(log::Options());
    if (!logger.ok()) return exit.code;
    for (const std::string& warning : exit.warnings) LOG_WARN(*logger, warning);
    const std::string_view reason(exit.text.data(), exit.text.find_last_not_of('\n') + 1);
    LOG_WARN(*logger, "failed to verify flags", {"error", reason});
  } else {
    config::print(exit);
  }
  return exit.code;
}

}  // namespace gatehouse::member
