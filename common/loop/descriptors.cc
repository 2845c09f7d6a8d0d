#include "common/loop/descriptors.h"

#include <sys/resource.h>

#include <algorithm>
#include <climits>

#include "common/base/check.h"

namespace gatehouse::loop {

DescriptorCeilings descriptor_ceilings() {
  // Enough for the files and peers of a cluster of seven.
  constexpr int kUsualReserve = 192;
  rlimit current{};
  CHECK(getrlimit(RLIMIT_NOFILE, &current) == 0);
  const int limit = static_cast<int>(std::min<rlim_t>(current.rlim_cur, INT_MAX));
  const int reserve = std::clamp(kUsualReserve, limit / 16, limit / 16 * 6);
  return {.clients = limit - reserve,
          .overflow = limit - reserve / 4 * 3,
          .sockets = limit - reserve / 4};
}

}  // namespace gatehouse::loop
