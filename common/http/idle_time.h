// IdleTime: the source of Backlog::idle_ms. It counts only whole intervals between two reports.
#pragma once

#include <cstdint>
#include <utility>

namespace gatehouse::http {

class IdleTime {
 public:
  // The client has made progress, or nothing waits for it.
  void reset() { *this = {}; }
  // `elapsed_ms` is the time since the previous report.
  uint64_t report(uint64_t elapsed_ms) {
    if (std::exchange(reported_, true)) idle_ms_ += elapsed_ms;
    return idle_ms_;
  }

 private:
  uint64_t idle_ms_ = 0;
  bool reported_ = false;
};

}  // namespace gatehouse::http
