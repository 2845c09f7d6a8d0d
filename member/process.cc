#include "member/process.h"

#include <csignal>
#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>
#include <vector>

#include "common/base/client_memory.h"
#include "common/env/disk_file_system.h"
#include "common/env/resource_limits.h"
#include "common/env/service.h"
#include "common/env/watchdog.h"
#include "common/log/reopen.h"
#include "common/loop/signals.h"
#include "common/metrics/limits.h"
#include "member/autopilot/backup_room.h"
#include "member/backup/directory_target.h"
#include "member/backup/open_target.h"
#include "member/backup/s3/config.h"
#include "member/backup/writer/seen_backup.h"
#include "member/node.h"

namespace gatehouse::member {
namespace {

class Process final : private Environment {
 public:
  Process(const Options& options, const log::Logger& logger) : options_(options), logger_(logger) {}

  Ended run();

 private:
  void warn_of_readers(const std::string& directory) const;
  void log_notify_failure(const Status& status) const;

  // Environment
  autopilot::Disk disk() override { return {files_}; }
  env::Entropy& entropy() override { return entropy_; }
  std::unique_ptr<wal::LogWriter> make_log_writer(replica::Storage& storage, env::Executor&,
                                                  wal::WriterCallbacks callbacks) override {
    return std::make_unique<wal::ThreadWriter>(
        std::move(storage.log), std::move(callbacks),
        [&backend = *storage.backend] { return backend.uses_disk(); });
  }
  Result<std::unique_ptr<backup::Target>> open_backup_target(
      const backup::TargetOptions& options) override;
  void add_process_metrics(metrics::Registry& registry) override;
  void run_joiner(loop::EventLoop& loop, const std::function<void()>& cancel) override;
  void run_node(Node& node) override;
  bool stop_requested() const override { return signal_ != 0; }
  void on_ready() override { log_notify_failure(env::notify_supervisor("READY=1")); }
  void on_stopping() override { log_notify_failure(env::notify_supervisor("STOPPING=1")); }

  const Options& options_;
  const log::Logger& logger_;
  env::DiskFileSystem files_;
  env::SystemEntropy entropy_;
  int signal_ = 0;
  loop::StopSignals signals_{{SIGHUP, SIGUSR1}, [this](int signal) {
                               if (signal == SIGHUP) return log::reopen_files(logger_);
                               log::toggle_debug(logger_, options_.log.level);
                             }};
};

Ended Process::run() {
  if (options_.memory_mlock) {
    if (const Status locked = env::lock_memory(); !locked.ok()) return {locked, 0};
  }
  client_memory::configure(
      client_memory::bounds_for(env::available_memory_bytes(), options_.response_memory_bytes));
  warn_of_readers(options_.data_dir);
  const Status status = run_nodes(options_, *this, logger_);
  return {status, signal_};
}

// A directory that was there before keeps the permissions that it has.
void Process::warn_of_readers(const std::string& directory) const {
  using std::filesystem::perms;
  std::error_code error;
  const perms found = std::filesystem::status(directory, error).permissions();
  if (error || (found & (perms::group_all | perms::others_all)) == perms::none) return;
  LOG_WARN(logger_, "others on this host may read the data directory: chmod 0700",
           {"path", directory});
}

void Process::log_notify_failure(const Status& status) const {
  if (status.ok()) return;
  LOG_WARN(logger_, "failed to notify the service manager", {"error", status.message()});
}

Result<std::unique_ptr<backup::Target>> Process::open_backup_target(
    const backup::TargetOptions& options) {
  if (options.location.starts_with(backup::kS3Scheme)) return backup::open_target(options);
  GATEHOUSE_RETURN_IF_ERROR(backup::check_target(options));
  std::vector<std::string> directories = {options_.data_dir};
  if (!options_.wal_dir.empty()) directories.push_back(options_.wal_dir);
  const auto check_room = [directories](const std::string& target, size_t bytes) {
    return autopilot::check_backup_room(directories, target, bytes);
  };
  return backup::require_seen_backup(backup::open_directory_target(options.location, check_room),
                                     options.location,
                                     env::join_path(options_.data_dir, "member/seen-backup"));
}

void Process::add_process_metrics(metrics::Registry& registry) {
  registry.add_process_metrics();
  metrics::add_limits(registry);
  autopilot::add_disk_metrics(registry, options_);
  metrics::add_dropped_log_lines(registry, [this] { return logger_.dropped_lines(); });
}

void Process::run_joiner(loop::EventLoop& loop, const std::function<void()>& cancel) {
  const env::Watchdog watchdog(loop, {}, [](const Status&) {});
  const auto stop = [&](int signal) {
    signal_ = signal;
    cancel();
  };
  signals_.run_phase(
      loop, [&] { loop.run(); }, stop);
}

void Process::run_node(Node& node) {
  const auto stop = [&](int signal) {
    LOG_INFO(logger_, "received signal; shutting down",
             {"signal", signal == SIGTERM ? "terminated" : "interrupt"});
    if (signal_ == 0) signal_ = signal;
    node.stop();
  };
  const std::vector<loop::EventLoop*> loops = node.other_loops();
  const env::Watchdog watchdog(node.main_loop(), {loops.begin(), loops.end()},
                               [this](const Status& status) { log_notify_failure(status); });
  signals_.run_phase(
      node.main_loop(), [&] { node.serve(); }, stop);
}

}  // namespace

Ended run(const Options& options, const log::Logger& logger) {
  return Process(options, logger).run();
}

}  // namespace gatehouse::member
