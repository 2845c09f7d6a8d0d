#include "proxy/proxy.h"

#include <csignal>
#include <string>

#include "common/base/client_memory.h"
#include "common/env/disk_file_system.h"
#include "common/env/resource_limits.h"
#include "common/log/reopen.h"
#include "common/loop/event_loop.h"
#include "common/loop/signals.h"
#include "common/metrics/limits.h"
#include "common/rpc/memory_budget.h"
#include "proxy/heaviest.h"
#include "proxy/node.h"
#include "proxy/options/data_directory.h"
#include "proxy/reload.h"
#include "proxy/settings.h"

namespace gatehouse::proxy {

Status run(Options options, const std::function<ParsedOptions()>& parse,
           upgrade::Inheritance& inheritance, const log::Logger& logger) {
  if (!options.data_dir_given) {
    GATEHOUSE_RETURN_IF_ERROR(adopt_former_data_directory("default.proxy", options.data_dir));
  }
  client_memory::configure(
      client_memory::bounds_for(env::available_memory_bytes(), options.response_memory_bytes));
  loop::EventLoop loop;
  env::DiskFileSystem files;
  Node node(loop, options, files, inheritance, logger);
  metrics::Registry& registry = node.registry();
  registry.add_process_metrics();
  metrics::add_limits(registry);
  rpc::add_budget_metrics(registry, nullptr);
  metrics::add_dropped_log_lines(registry, [logger] { return logger.dropped_lines(); });
  GATEHOUSE_RETURN_IF_ERROR(node.start());

  HistoryUpdates history(loop, node.routes());
  Reload reload(loop, options,
                {parse,
                 [&](const std::string& route, const Destination& changed) {
                   return node.change_endpoints(route, changed);
                 },
                 [&](const std::string& route, const Destination& changed) {
                   change_account(node.routes(), route, changed);
                 }},
                logger);
  loop::SignalWatcher signals(loop, {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2}, [&](int signal) {
    if (signal == SIGUSR2) return node.start_upgrade();
    if (signal == SIGUSR1) return log::toggle_debug(logger, options.log.level);
    if (signal == SIGHUP) {
      log::reopen_files(logger);
      return reload.now();
    }
    LOG_INFO(logger, "received signal; shutting down",
             {"signal", signal == SIGTERM ? "terminated" : "interrupt"},
             {"in-flight-limit", options.drain_timeout});
    node.stop();
  });
  return node.serve();
}

}  // namespace gatehouse::proxy
