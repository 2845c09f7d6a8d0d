#include "proxy/quota/writers.h"

#include <algorithm>
#include <functional>

#include "etcd/usage/names.h"

namespace gatehouse::quota {
namespace {

constexpr uint64_t kMinuteMs = 60'000;
constexpr uint64_t kRememberMs = 10 * kMinuteMs;

}  // namespace

Writer Writers::offer(const queue::Stored& write, std::string_view connection, uint64_t now_ms) {
  if (write.key.empty()) {
    return {"(leases)", leases_.add_by_connection(write.bytes, connection, now_ms)};
  }
  const std::string_view top = queue::directory_of(write.key, 1);
  Parent* const parent = parents_.use(top, now_ms);
  if (parent == nullptr) {
    return {"(many directories)", root_.add_by_connection(write.bytes, connection, now_ms)};
  }
  const std::string_view name =
      top.empty() ? usage::traffic_prefix(write.key) : queue::directory_of(write.key, 2);
  if (Rate* const child = parent->children.use(name, now_ms)) {
    return {name, child->add(write.bytes, now_ms)};
  }
  return {top.empty() ? "(many keys without a directory)" : top,
          parent->add_by_connection(write.bytes, connection, now_ms)};
}

uint64_t Writers::Parent::add_by_connection(uint64_t bytes, std::string_view connection,
                                            uint64_t now_ms) {
  const uint64_t of_all = all.add(bytes, now_ms);
  Rate* const own = connections.use(connection, now_ms);
  return own != nullptr ? own->add(bytes, now_ms) : of_all;
}

uint64_t Writers::Rate::add(uint64_t bytes, uint64_t now_ms) {
  // The clocks of two threads can differ a little.
  now_ms = std::max(now_ms, period_ * kMinuteMs);
  if (const uint64_t period = now_ms / kMinuteMs; period > period_) {
    previous_ = period == period_ + 1 ? current_ : 0;
    current_ = 0;
    period_ = period;
  }
  current_ += bytes;
  return current_ + previous_ * (kMinuteMs - now_ms % kMinuteMs) / kMinuteMs;
}

template <typename Value>
Value* Writers::Names<Value>::use(std::string_view name, uint64_t now_ms) {
  const size_t hash = std::hash<std::string_view>()(name);
  auto found = entries_.find(hash);
  if (found == entries_.end()) {
    if (entries_.size() == kMaxNames && now_ms >= sweep_ms_) {
      sweep_ms_ = now_ms + kMinuteMs;
      std::erase_if(entries_, [now_ms](const auto& each) {
        return each.second.used_ms + kRememberMs < now_ms;
      });
    }
    if (entries_.size() == kMaxNames) {
      countless_until_ms_ = now_ms + kRememberMs;
      return nullptr;
    }
    found = entries_.try_emplace(hash).first;
  }
  found->second.used_ms = now_ms;
  return now_ms < countless_until_ms_ ? nullptr : &found->second.value;
}

}  // namespace gatehouse::quota
