// QueuedSink: writes to a FileSink from a thread of its own; nonblocking.h states the behaviour.
// Private to this directory.
#pragma once

#include <spdlog/details/null_mutex.h>
#include <spdlog/sinks/base_sink.h>

#include <memory>
#include <thread>

#include "common/log/output.h"

namespace gatehouse::log {

class QueuedSink final : public spdlog::sinks::base_sink<spdlog::details::null_mutex> {
 public:
  explicit QueuedSink(std::shared_ptr<FileSink> output);
  // Flushes. A thread that is still blocked is left behind.
  ~QueuedSink() override;

 private:
  struct Queue;

  void sink_it_(const spdlog::details::log_msg& message) override;
  void flush_() override;

  const std::shared_ptr<Queue> queue_;  // shared with the thread
  std::thread thread_;
};

}  // namespace gatehouse::log
