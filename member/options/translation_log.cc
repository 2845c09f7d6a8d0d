#include <algorithm>
#include <string>
#include <vector>

#include "common/config/config.h"
#include "member/options/translation.h"

namespace gatehouse::member {

namespace {

// Each once, in the order given.
std::vector<std::string> unique_texts(const std::vector<std::string>& texts) {
  std::vector<std::string> unique;
  for (const std::string& text : texts) {
    if (std::find(unique.begin(), unique.end(), text) == unique.end()) unique.push_back(text);
  }
  return unique;
}

void translate_rotation(const OptionValues& values, Options* options, config::Mistakes* mistakes) {
  log::Options& log = options->log;
  size_t files = 0;
  for (const std::string& output : log.outputs) {
    files += output != "default" && output != "stderr" && output != "stdout" ? 1 : 0;
  }
  if (files > 1 || (files == 0 && log.outputs.size() == 1)) {
    return mistakes->add(
        "log-outputs",
        "--log-outputs requires a single file path when --log-rotate-config-json is defined");
  }
  config::Schema schema;
  schema.options = {{.name = "maxsize", .type = config::Type::kUint32, .default_text = "100"},
                    {.name = "maxage", .type = config::Type::kUint32},
                    {.name = "maxbackups", .type = config::Type::kUint32},
                    {.name = "localtime", .type = config::Type::kBool},
                    {.name = "compress", .type = config::Type::kBool}};
  const Result<config::Settings> rotation =
      config::load_text(schema, "log rotation config", values.string("log-rotation-config-json"));
  if (!rotation.ok()) {
    return mistakes->add("log-rotation-config-json",
                         rotation.status().with_context("invalid log rotation config"));
  }
  constexpr uint64_t kDefaultMegabytes = 100;
  const uint64_t megabytes = rotation->uint32("maxsize");
  log.rotation = log::Rotation{
      .max_bytes = (megabytes == 0 ? kDefaultMegabytes : megabytes) << 20,
      .max_files = rotation->uint32("maxbackups"),
      .max_age = std::chrono::hours(24) * rotation->uint32("maxage"),
      .local_time = rotation->boolean("localtime"),
  };
  if (rotation->boolean("compress")) {
    options->not_effective.emplace_back(
        "--log-rotation-config-json: compress is not supported by this release: old log files stay "
        "as they are");
  }
}

}  // namespace

void translate_log(const OptionValues& values, Options* options, config::Mistakes* mistakes) {
  options->audit = {values.string("audit-log"), values.boolean("audit-log-reads")};
  if (options->audit.reads && options->audit.path.empty()) {
    mistakes->add("audit-log-reads", "--audit-log-reads requires --audit-log");
  }
  const std::string& logger = values.string("logger");
  if (logger == "capnslog") {
    options->warnings.emplace_back(
        "--logger=capnslog is deprecated: using zap's format; see --log-format");
  } else if (logger != "zap") {
    mistakes->add("logger", "unknown logger option \"" + logger + "\"");
  }
  log::Options& log = options->log;
  log.outputs = unique_texts(values.list("log-outputs"));
  if (log.outputs.empty() && values.is_set("log-outputs") && !values.from_file("log-outputs")) {
    log.outputs = {""};
  }
  if (log.outputs.empty()) log.outputs = {"default"};
  for (std::string& output : log.outputs) {
    if (output == "default" && log.outputs.size() > 1) {
      mistakes->add("log-outputs", "multi logoutput for \"default\" is not supported yet");
    }
    if (output.empty()) {
      mistakes->add("log-outputs", "open sink \"\": open : no such file or directory");
    }
    if (output == "systemd/journal") output = "stderr";  // which journald reads
  }
  if (values.boolean("enable-log-rotation")) translate_rotation(values, options, mistakes);
  const std::string level = values.settings().boolean("debug") && !values.is_set("log-level")
                                ? "debug"
                                : values.string("log-level");
  const Result<log::Level> parsed = log::parse_level(level);
  if (parsed.ok()) {
    log.level = *parsed;
  } else {
    mistakes->add("log-level", parsed.status());
  }
  const std::string& format_name = values.string("log-format");
  const Result<log::Format> format = log::parse_format(format_name);
  if (format.ok()) {
    log.format = *format;
  } else {
    mistakes->add("log-format",
                  "unknown log format: " + format_name + ", supported values json, console");
  }
}

}  // namespace gatehouse::member
