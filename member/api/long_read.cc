#include "member/api/long_read.h"

#include <algorithm>
#include <string_view>

#include "member/apply/reach.h"

namespace gatehouse::api {

bool takes_long(const Context& context, const mvcc::View& view, int64_t keys) {
  if (keys <= kFewKeys) return false;
  if (keys > apply::kManyKeys) return true;
  return static_cast<uint64_t>(keys) * usual_key_bytes(context, view) > kManyBytes;
}

uint64_t usual_key_bytes(const Context& context, const mvcc::View& view) {
  constexpr std::string_view kFirst("\0", 1);  // as an end: to the last
  const int64_t all = std::max<int64_t>(view.count(kFirst, kFirst, 0), 1);
  return context.backend.size_in_use_bytes() / static_cast<uint64_t>(all);
}

}  // namespace gatehouse::api
