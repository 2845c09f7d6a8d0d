#include "member/api/pin_limit.h"

#include <algorithm>
#include <string>

#include "common/base/client_memory.h"
#include "common/base/limit.h"

namespace gatehouse::api {
namespace {

Status pinned_too_much(uint64_t bytes, const char* flag) {
  count_reached(Limit::kResponseTime);
  return resource_exhausted("gatehouse: response canceled because it kept " +
                            std::to_string(bytes) +
                            " bytes from being reused; read faster or raise " + flag);
}

}  // namespace

PinLimit PinLimit::of_view(Context& context) {
  return {context, std::max(client_memory::budget_bytes(), client_memory::kMinDefaultBudgetBytes)};
}

PinLimit::PinLimit(Context& context, uint64_t max_bytes)
    : context_(&context),
      max_bytes_(max_bytes),
      least_in_use_(context.backend.size_in_use_bytes()),
      least_replaced_(context.views.get()->replaced_bytes()) {}

Status PinLimit::check() {
  const uint64_t in_use = context_->backend.size_in_use_bytes();
  const uint64_t replaced = context_->views.get()->replaced_bytes();
  // They fall when an older reader ends or the database is replaced.
  least_in_use_ = std::min(least_in_use_, in_use);
  least_replaced_ = std::min(least_replaced_, replaced);
  const uint64_t grown = in_use - least_in_use_;
  const uint64_t total = grown + replaced - least_replaced_;
  if (total > max_bytes_) return pinned_too_much(total, "--response-memory-bytes");

  // Half of the room stays with the writers. A database that is already full must still be
  // readable, above all for a snapshot, so a small amount is always allowed.
  const uint64_t quota = context_->limits.quota_bytes;
  const uint64_t unused = in_use - std::min(in_use, context_->backend.size_live_bytes());
  const uint64_t pinned = std::min(grown, unused);
  if (least_in_use_ < quota && pinned > quota / 64 && in_use + pinned > quota) {
    return pinned_too_much(pinned, "--quota-backend-bytes");
  }
  return Status();
}

}  // namespace gatehouse::api
