#include "member/api/pin_limit.h"

#include <algorithm>
#include <string>

#include "common/base/client_memory.h"
#include "common/base/limit.h"

namespace gatehouse::api {
namespace {

Status pinned_too_much(uint64_t bytes, const char* flag) {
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
      pages_(context.backend),
      least_replaced_(context.views.get()->replaced_bytes()) {}

Status PinLimit::check() {
  Status status = measure();
  if (!status.ok()) count_reached(Limit::kResponseTime);
  return status;
}

Status PinLimit::measure() {
  const uint64_t replaced = context_->views.get()->replaced_bytes();
  // It falls when the database is replaced.
  least_replaced_ = std::min(least_replaced_, replaced);
  const uint64_t total = pages_.grown_bytes() + replaced - least_replaced_;
  if (total > max_bytes_) return pinned_too_much(total, "--response-memory-bytes");
  if (pages_.threatens(context_->limits.quota_bytes)) {
    return pinned_too_much(pages_.bytes(), "--quota-backend-bytes");
  }
  return Status();
}

}  // namespace gatehouse::api
