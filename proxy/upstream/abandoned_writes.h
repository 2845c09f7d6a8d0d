// AbandonedWrites: the clients that have given up on a write that may still be on its way to the
// member over one connection. Over another connection, their next write could overtake it.
//
// Pure: time comes in with each call. One thread at a time.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace gatehouse::upstream {

class AbandonedWrites {
 public:
  void add(std::string_view client, uint64_t now_us) {
    if (last_us_.size() >= prune_at_) {
      std::erase_if(last_us_, [this](const auto& each) { return each.second < received_us_; });
      prune_at_ = 2 * last_us_.size();
    }
    last_us_[std::string(client)] = newest_us_ = now_us;
  }

  // The member has answered a call that started at this time, so it has read all that was earlier.
  void on_answer(uint64_t started_us) {
    received_us_ = std::max(received_us_, started_us);
    if (last_us_.empty() || newest_us_ >= received_us_) return;
    last_us_.clear();
    prune_at_ = 0;
  }

  bool empty() const { return last_us_.empty(); }
  bool has(std::string_view client) const {
    const auto found = last_us_.find(client);
    return found != last_us_.end() && found->second >= received_us_;
  }
  // Includes clients whose writes have arrived, until they are pruned.
  size_t size() const { return last_us_.size(); }

 private:
  std::map<std::string, uint64_t, std::less<>> last_us_;  // when each client last gave up
  uint64_t newest_us_ = 0;
  uint64_t received_us_ = 0;
  size_t prune_at_ = 0;
};

}  // namespace gatehouse::upstream
