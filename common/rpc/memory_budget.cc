#include "common/rpc/memory_budget.h"

#include <algorithm>
#include <utility>

#include "common/base/limit.h"

namespace gatehouse::rpc {

MemoryBudget::Reservation::~Reservation() {
  const MutexLock lock(budget_.mutex_);
  if (granted_) {
    budget_.used_bytes_ -= bytes_;
  } else {
    std::erase(budget_.queue_, this);
  }
  budget_.grant_waiting();
}

Result<std::shared_ptr<MemoryBudget::Reservation>> MemoryBudget::reserve(
    Requester requester, size_t bytes, env::Executor& executor, UniqueFunction<void()> on_granted) {
  const MutexLock lock(mutex_);
  const auto own = static_cast<size_t>(std::ranges::count_if(queue_, [&](const Reservation* other) {
    return other->requester_.client == requester.client;
  }));
  if (queue_.size() >= kMaxWaiting || own >= kMaxWaitingPerClient) {
    count_reached(Limit::kResponseQueue);
    return resource_exhausted(
        "gatehouse: too many large responses are waiting for memory (" +
        std::to_string(queue_.size()) + ", of which " + std::to_string(own) +
        " for this client); retry later, request fewer keys or raise --response-memory-bytes");
  }
  auto reservation = std::make_shared<Reservation>(*this, bytes);
  reservation->requester_ = std::move(requester);
  reservation->executor_ = &executor;
  reservation->on_granted_ = std::move(on_granted);
  queue_.push_back(reservation.get());
  grant_waiting();
  return reservation;
}

size_t MemoryBudget::used_bytes() const {
  const MutexLock lock(mutex_);
  return used_bytes_;
}

size_t MemoryBudget::waiting() const {
  const MutexLock lock(mutex_);
  return queue_.size();
}

void MemoryBudget::grant_waiting() {
  while (!queue_.empty()) {
    Reservation& next = *queue_.front();
    if (used_bytes_ != 0 && used_bytes_ + next.bytes_ > limit_bytes_) break;
    queue_.erase(queue_.begin());
    used_bytes_ += next.bytes_;
    next.granted_ = true;
    next.executor_->post([weak = next.weak_from_this()] {
      if (const auto reservation = weak.lock()) reservation->on_granted_();
    });
    // The connection moves behind the client's other connections, and the client behind all others.
    const Requester& served = next.requester_;
    const auto others = std::stable_partition(queue_.begin(), queue_.end(), [&](const auto* entry) {
      return entry->requester_.client != served.client;
    });
    std::stable_partition(others, queue_.end(), [&](const auto* entry) {
      return entry->requester_.connection != served.connection;
    });
  }
  // Estimates are generous, and an oversized one must not get other requests canceled.
  memory_.set(std::min(used_bytes_, limit_bytes_));
}

}  // namespace gatehouse::rpc
