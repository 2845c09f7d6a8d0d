#include "common/rpc/memory_budget.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/limit.h"
#include "common/env/resource_limits.h"

namespace gatehouse::rpc {
namespace {

size_t default_budget_bytes() {
  return std::clamp<uint64_t>(env::available_memory_bytes() / 16, 16 << 20, 128 << 20);
}

}  // namespace

MemoryBudget::Reservation::~Reservation() {
  const MutexLock lock(budget_.mutex_);
  if (granted_) {
    budget_.used_bytes_ -= bytes_;
  } else {
    std::erase(budget_.queue_, this);
  }
  budget_.grant_waiting();
}

void MemoryBudget::Reservation::resize(size_t bytes) {
  const MutexLock lock(budget_.mutex_);
  CHECK(granted_);
  budget_.used_bytes_ = budget_.used_bytes_ - bytes_ + bytes;
  bytes_ = bytes;
  budget_.grant_waiting();
}

MemoryBudget::MemoryBudget(size_t limit_bytes)
    : limit_bytes_(limit_bytes != 0 ? limit_bytes : default_budget_bytes()) {}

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

std::shared_ptr<MemoryBudget::Reservation> MemoryBudget::try_reserve(size_t bytes) {
  const MutexLock lock(mutex_);
  if (!queue_.empty() || used_bytes_ + bytes > limit_bytes_ / 2) return nullptr;
  auto reservation = std::make_shared<Reservation>(*this, bytes);
  reservation->granted_ = true;
  used_bytes_ += bytes;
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
    if (used_bytes_ != 0 && used_bytes_ + next.bytes_ > limit_bytes_) return;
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
}

}  // namespace gatehouse::rpc
