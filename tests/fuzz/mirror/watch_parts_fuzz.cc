// The decoders of a WatchResponse give the same result wherever its parts end.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/base/check.h"
#include "proxy/mirror/feed_events.h"
#include "proxy/services/watch_scanner.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace gatehouse;
  const std::string_view response(reinterpret_cast<const char*>(data), size);
  services::WatchScanner scanner(size);
  if (scanner.feed(response)) CHECK(scanner.head_bytes() < size);

  mirror::Store store;
  mirror::EventApplier whole(store, size);
  if (!whole.feed(response)) return 0;
  store.discard();
  mirror::EventApplier parts(store, size);
  for (const char& byte : response) CHECK(parts.feed({&byte, 1}));
  CHECK(parts.response().events == whole.response().events);
  CHECK(parts.response().last_revision == whole.response().last_revision);
  store.publish(parts.response().last_revision);
  return 0;
}
