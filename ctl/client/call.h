// Call: one call on a cluster, between the thread that waits for it and the network's.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <string>

#include "common/base/status.h"
#include "common/rpc/metadata.h"

namespace gatehouse::ctl {

namespace wire = gatehouse::rpc;  // ctl::rpc are the methods

struct CallPlan {
  std::string path;
  wire::Metadata metadata;
  std::optional<uint64_t> timeout_ms;  // connecting included; none: as long as it takes
  std::optional<uint64_t> connect_ms;  // how long to wait for an endpoint; none: as timeout_ms
  std::string request;                 // of a unary call, which sends nothing else
  bool unary = false;
  uint64_t max_silence_ms = 0;  // 0: no limit
  size_t max_receive_bytes = SIZE_MAX;
};

class Call {
 public:
  // For the one who waits. False once the call is over and all that came is read; else `left` is
  // what is there still.
  bool read(std::string& message, size_t& left) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return !messages_.empty() || end_; });
    if (messages_.empty()) return false;
    message = std::move(messages_.front());
    messages_.pop_front();
    left = messages_.size();
    return true;
  }
  Status wait() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return end_.has_value(); });
    return *end_;
  }
  bool over() {
    const std::lock_guard lock(mutex_);
    return end_.has_value();
  }

  // For the network. Returns how many are not read yet.
  size_t deliver(std::string message) {
    const std::lock_guard lock(mutex_);
    messages_.push_back(std::move(message));
    changed_.notify_all();
    return messages_.size();
  }
  void finish(Status end) {
    const std::lock_guard lock(mutex_);
    if (!end_) end_ = std::move(end);
    changed_.notify_all();
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::string> messages_;
  std::optional<Status> end_;
};

}  // namespace gatehouse::ctl
