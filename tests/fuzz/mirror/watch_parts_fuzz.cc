// The decoders of a WatchResponse give the same result wherever its parts end.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/base/check.h"
#include "etcd/client/pager.h"
#include "proxy/mirror/feed_events.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace gatehouse;
  const std::string_view response(reinterpret_cast<const char*>(data), size);
  client::WatchReader scanner(size);
  if (scanner.feed(response) && scanner.summary().events > 0) {
    CHECK(scanner.summary().head_bytes < size);
  }
  static_cast<void>(
      client::Pager({"a", "b"}).read(response, [](const auto&, std::string_view pair) {
        CHECK(mirror::EntryRef::parse(pair));
      }));

  mirror::Store store;
  mirror::EventApplier whole(store, size);
  if (!whole.feed(response)) return 0;
  store.discard();
  mirror::EventApplier parts(store, size);
  for (const char& byte : response) CHECK(parts.feed({&byte, 1}));
  CHECK(parts.response().events == whole.response().events);
  CHECK(parts.response().last_applied == whole.response().last_applied);
  store.publish(parts.response().last_applied);
  return 0;
}
