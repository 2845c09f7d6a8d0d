// AuditLog: appends lines to a file in batches, from its own thread. Unlike the server's log, it
// never makes a caller wait: there may be a line for every request.
//
// Lines that do not fit the queue or that the file rejects are dropped, counted in a metric, and
// reported in the file once it accepts lines again. Before each batch the file is reopened if it
// was renamed or deleted.
//
// Thread: any.
#pragma once

#include <memory>
#include <string_view>
#include <thread>

#include "common/base/result.h"
#include "common/log/log.h"
#include "common/metrics/metrics.h"
#include "etcd/usage/audit_options.h"

namespace gatehouse::usage {

class AuditLog {
 public:
  static constexpr size_t kMaxQueuedBytes = size_t{8} << 20;

  // Null if the options name no file. The metric is registered in either case.
  static Result<std::unique_ptr<AuditLog>> open(const AuditOptions& options,
                                                metrics::Registry& registry,
                                                const log::Logger& logger);
  // Waits up to two seconds for queued lines. A thread that is still blocked is left behind.
  ~AuditLog();

  bool includes_reads() const { return reads_; }
  // `line` ends with its only line feed.
  void write(std::string_view line);

 private:
  class Writer;

  AuditLog(std::shared_ptr<Writer> writer, bool reads);

  const std::shared_ptr<Writer> writer_;  // shared with the thread and the metric
  const bool reads_;
  std::thread thread_;
};

}  // namespace gatehouse::usage
