#include "common/log/log.h"

#include <algorithm>
#include <array>

#include "common/base/ascii.h"
#include "common/log/core.h"
#include "common/log/line.h"
#include "common/log/nonblocking.h"
#include "common/log/queued_sink.h"
#include "common/log/reopen.h"

namespace gatehouse::log {

namespace {
constexpr std::array<std::string_view, 7> kLevelNames = {"debug", "info",  "warn", "error",
                                                         "panic", "fatal", "off"};

// spdlog knows one level above error. It filters nothing here: that was done before.
spdlog::level::level_enum spdlog_level(Level level) {
  switch (level) {
    case Level::kDebug:
      return spdlog::level::debug;
    case Level::kInfo:
      return spdlog::level::info;
    case Level::kWarn:
      return spdlog::level::warn;
    case Level::kError:
      return spdlog::level::err;
    default:
      return spdlog::level::critical;
  }
}
}  // namespace

std::string_view level_name(Level level) { return kLevelNames[static_cast<size_t>(level)]; }

Result<Level> parse_level(std::string_view name) {
  const std::string lower = ascii::lower(name);
  for (size_t i = 0; i < static_cast<size_t>(Level::kOff); ++i) {
    if (lower == kLevelNames[i]) return static_cast<Level>(i);
  }
  // Zap's other words.
  if (lower == "warning") return Level::kWarn;
  if (lower == "dpanic") return Level::kPanic;
  if (lower.empty()) return Level::kInfo;
  return invalid_argument("unknown log level \"" + std::string(name) +
                          "\"; known: debug, info, warn, error, panic, fatal");
}

Result<Format> parse_format(std::string_view name) {
  if (name == "json" || name.empty()) return Format::kJson;
  if (name == "console") return Format::kConsole;
  return invalid_argument("unknown log format \"" + std::string(name) + "\"; known: json, console");
}

Core::Core(const Options& options, std::vector<spdlog::sink_ptr> sinks,
           std::vector<std::shared_ptr<FileSink>> outputs)
    : level_(options.level),
      format_(options.format),
      now_(options.now),
      steady_now_(options.steady_now),
      outputs_(std::move(outputs)),
      sinks_("", sinks.begin(), sinks.end()) {
  sinks_.set_level(spdlog::level::trace);
}

void Core::write(Level level, Place place, std::string_view message,
                 std::span<const Field> fields) {
  Buffer line;
  const auto now = now_ ? now_() : std::chrono::system_clock::now();
  append_line(line, format_, level, now, place, message, fields);
  sinks_.log(now, spdlog::source_loc{}, spdlog_level(level),
             spdlog::string_view_t(line.data(), line.size()));
}

uint64_t Core::dropped_lines() const {
  uint64_t sum = 0;
  for (const auto& output : outputs_) sum += output->dropped_lines();
  return sum;
}

std::chrono::steady_clock::time_point Core::steady_now() const {
  return steady_now_ ? steady_now_() : std::chrono::steady_clock::now();
}

Logger::Logger(std::shared_ptr<Core> core) : core_(std::move(core)), level_(&core_->level_) {}

void Logger::set_level(Level level) const {
  if (core_ != nullptr) core_->level_.store(level, std::memory_order_relaxed);
}

void toggle_debug(const Logger& logger, Level configured) {
  const bool off = logger.level() == Level::kDebug && configured != Level::kDebug;
  const Level next = off ? configured : Level::kDebug;
  logger.set_level(next);
  logger.write(Level::kWarn, {__FILE__, __LINE__}, "changed the log level",
               {{"log-level", level_name(next)}, {"configured", level_name(configured)}});
}

Level Logger::level() const {
  return core_ == nullptr ? Level::kOff : level_->load(std::memory_order_relaxed);
}

void Logger::write(Level level, Place place, std::string_view message,
                   std::span<const Field> fields) const {
  if (core_ != nullptr) core_->write(level, place, message, fields);
}

uint64_t Logger::dropped_lines() const { return core_ == nullptr ? 0 : core_->dropped_lines(); }

std::chrono::steady_clock::time_point Logger::steady_now() const {
  return core_ == nullptr ? std::chrono::steady_clock::now() : core_->steady_now();
}

namespace {

Result<Logger> open_logger(const Options& options, bool queued) {
  std::vector<spdlog::sink_ptr> sinks;
  std::vector<std::shared_ptr<FileSink>> outputs;
  for (const std::string& name : options.outputs) {
    Result<std::shared_ptr<FileSink>> output = open_output(name, options.rotation);
    if (!output.ok()) return output.status();
    sinks.push_back(queued ? std::make_shared<QueuedSink>(*output) : spdlog::sink_ptr(*output));
    outputs.push_back(*output);
  }
  return Core::logger(std::make_shared<Core>(options, std::move(sinks), std::move(outputs)));
}

}  // namespace

Result<Logger> create(const Options& options) { return open_logger(options, false); }

Result<Logger> create_nonblocking(const Options& options) { return open_logger(options, true); }

void flush(const Logger& logger) { Core::flush(logger); }

void reopen_files(const Logger& logger) {
  for (const std::shared_ptr<FileSink>& output : Core::outputs(logger)) {
    if (output->path().empty()) continue;
    if (const Status status = output->reopen(); status.ok()) {
      LOG_INFO(logger, "reopened the log file", {"file", output->path()});
    } else {
      LOG_ERROR(logger, "failed to reopen the log file; still writing to the old one",
                {"file", output->path()}, {"error", status.message()});
    }
  }
}

}  // namespace gatehouse::log
