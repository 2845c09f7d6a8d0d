// PinLimit: bounds what a reader costs by keeping an old state of the store.
//
// While it does, no database page and no index node that later writes replace can be reused. The
// readers of a member pin the same bytes, so the bound of one is the bound of all.
//
// Thread: the context's.
#pragma once

#include <cstdint>

#include "common/base/status.h"
#include "member/api/context.h"
#include "member/backend/pinned_pages.h"

namespace gatehouse::api {

class PinLimit {
 public:
  // Writers can add tens of megabytes a second, so check() this often.
  static constexpr uint64_t kCheckMs = 20;
  // A reader that can move to the newest view does so this often, and needs no limit.
  static constexpr uint64_t kRefreshMs = 100;

  // A view, bounded by `max_bytes` and by the quota.
  static PinLimit of_view(Context& context, uint64_t max_bytes) { return {context, max_bytes}; }
  // The same, bounded by the response budget.
  static PinLimit of_view(Context& context);
  // A copy of the database file, which pins no memory. Bounded by the quota alone.
  static PinLimit of_pages(Context& context) { return {context, UINT64_MAX}; }

  // ResourceExhausted once the reader must be canceled.
  Status check();
  // The same, without counting a canceled response.
  Status measure();

 private:
  PinLimit(Context& context, uint64_t max_bytes);

  Context* context_;
  uint64_t max_bytes_;
  backend::PinnedPages pages_;
  uint64_t least_replaced_;
};

}  // namespace gatehouse::api
