#include "common/log/queued_sink.h"

#include <spdlog/details/log_msg_buffer.h>

#include <chrono>
#include <condition_variable>
#include <deque>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/thread_name.h"

namespace gatehouse::log {
namespace {

constexpr size_t kMaxQueuedBytes = size_t{1} << 20;
// Callers wait for their line, because a crash would lose the last and most useful ones. All of
// them together wait no longer than this in each period.
constexpr std::chrono::milliseconds kWaitBudget{20};
constexpr std::chrono::seconds kWaitPeriod{1};
constexpr std::chrono::seconds kFlushTimeout{1};

}  // namespace

struct QueuedSink::Queue {
  using Clock = std::chrono::steady_clock;

  void push(const spdlog::details::log_msg& message) {
    const bool fatal = message.level == spdlog::level::critical;
    MutexLock lock(mutex);
    if (bytes >= kMaxQueuedBytes && !fatal) return output->count_dropped();
    lines.emplace_back(message);
    bytes += message.payload.size();
    queued.notify_one();

    const Clock::time_point now = Clock::now();
    if (now >= period_end) {
      period_end = now + kWaitPeriod;
      budget = kWaitBudget;
    }
    if (!fatal && budget <= Clock::duration::zero()) return;
    emptied.wait_for(lock, fatal ? Clock::duration(kFlushTimeout) : budget,
                     [this]() REQUIRES(mutex) { return lines.empty(); });
    budget -= Clock::now() - now;
  }

  // False if the output is blocked.
  bool drain() {
    MutexLock lock(mutex);
    return emptied.wait_for(lock, kFlushTimeout,
                            [this]() REQUIRES(mutex) { return lines.empty(); });
  }

  void close() {
    const MutexLock lock(mutex);
    closed = true;
    queued.notify_one();
  }

  void run() {
    name_this_thread("log");
    MutexLock lock(mutex);
    for (;;) {
      queued.wait(lock, [this]() REQUIRES(mutex) { return closed || !lines.empty(); });
      if (closed) return;
      const spdlog::details::log_msg& line = lines.front();  // appending does not move it
      lock.unlock();
      output->log(line);
      lock.lock();
      bytes -= line.payload.size();
      lines.pop_front();
      if (lines.empty()) emptied.notify_all();
    }
  }

  std::shared_ptr<FileSink> output;
  Mutex mutex;
  std::condition_variable queued;
  std::condition_variable emptied;
  std::deque<spdlog::details::log_msg_buffer> lines GUARDED_BY(mutex);
  size_t bytes GUARDED_BY(mutex) = 0;
  Clock::time_point period_end GUARDED_BY(mutex);
  Clock::duration budget GUARDED_BY(mutex){};
  bool closed GUARDED_BY(mutex) = false;
};

QueuedSink::QueuedSink(std::shared_ptr<FileSink> output) : queue_(std::make_shared<Queue>()) {
  queue_->output = std::move(output);
  thread_ = std::thread([queue = queue_] { queue->run(); });
}

QueuedSink::~QueuedSink() {
  const bool idle = queue_->drain();
  queue_->close();
  if (idle) {
    thread_.join();
  } else {
    thread_.detach();
  }
}

void QueuedSink::sink_it_(const spdlog::details::log_msg& message) { queue_->push(message); }

void QueuedSink::flush_() { queue_->drain(); }

}  // namespace gatehouse::log
