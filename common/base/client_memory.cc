#include "common/base/client_memory.h"

#include <algorithm>
#include <atomic>
#include <string>

#include "common/base/check.h"
#include "common/base/limit.h"

namespace gatehouse::client_memory {
namespace {

std::atomic<size_t> budget{kMaxDefaultBudgetBytes};
std::atomic<size_t> maximum{SIZE_MAX};
std::atomic<size_t> held{0};
std::atomic<size_t> held_optionally{0};
std::atomic<size_t> held_standing{0};

Status exhausted(const char* consequence) {
  count_reached(Limit::kClientMemory);
  return resource_exhausted("gatehouse: requests and responses in flight have used up their " +
                            std::to_string(max_bytes()) + " bytes of memory; " + consequence);
}

}  // namespace

Bounds bounds_for(size_t memory_bytes, size_t budget_bytes) {
  if (budget_bytes == 0) {
    budget_bytes = std::clamp(memory_bytes / 16, kMinDefaultBudgetBytes, kMaxDefaultBudgetBytes);
  }
  return {budget_bytes, std::max(memory_bytes / 3, 2 * std::min(budget_bytes, SIZE_MAX / 2))};
}

void configure(const Bounds& bounds) {
  CHECK(bounds.max_bytes > 0);
  budget = bounds.budget_bytes;
  maximum = bounds.max_bytes;
}

size_t budget_bytes() { return budget.load(std::memory_order_relaxed); }
size_t max_bytes() { return maximum.load(std::memory_order_relaxed); }
size_t held_bytes() { return held.load(std::memory_order_relaxed); }
size_t optional_bytes() { return held_optionally; }
bool over_budget() { return held_bytes() > budget_bytes(); }
bool has_room(size_t bytes) { return held_bytes() + bytes <= max_bytes(); }
bool has_room_for_requests() { return has_room(max_bytes() / 16); }

Status refusal() { return exhausted("retry later or send fewer large requests at once"); }

Status cancellation() {
  return exhausted("the transfer was canceled, and a write may have been applied");
}

void add(size_t bytes) { held.fetch_add(bytes, std::memory_order_relaxed); }

void subtract(size_t bytes) {
  const size_t before = held.fetch_sub(bytes, std::memory_order_relaxed);
  CHECK(before >= bytes);
}

bool StandingHold::has_room(size_t bytes) { return held_standing + bytes <= max_bytes(); }

void StandingHold::set(size_t bytes) {
  if (bytes != bytes_) held_standing += bytes - std::exchange(bytes_, bytes);
}

OptionalHold try_hold(size_t bytes) {
  size_t before = held_optionally;
  do {
    if (before + bytes > budget_bytes() / 2 || !has_room(bytes + max_bytes() / 2)) return nullptr;
  } while (!held_optionally.compare_exchange_weak(before, before + bytes));
  return {new Hold(bytes), [](const Hold* hold) {
            held_optionally -= hold->bytes();
            delete hold;
          }};
}

}  // namespace gatehouse::client_memory
