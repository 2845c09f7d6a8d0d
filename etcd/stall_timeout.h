// Which responses --response-stall-timeout applies to, over gRPC and REST.
#pragma once

#include <cstdint>
#include <string_view>

namespace gatehouse::etcd {

// An httpio::StallTimeout. Watches and other endless streams have none.
struct StallTimeout {
  uint64_t operator()(std::string_view path) const {
    // A snapshot is often piped to slow storage.
    constexpr uint64_t kSnapshotFactor = 10;
    if (path == "/etcdserverpb.Maintenance/Snapshot" || path.ends_with("/maintenance/snapshot")) {
      return kSnapshotFactor * timeout_ms;
    }
    const std::string_view service = path.substr(0, path.rfind('/'));
    const bool rest = service.ends_with("/v3/kv") || service.ends_with("/v3beta/kv") ||
                      service.ends_with("/v3alpha/kv");
    return service == "/etcdserverpb.KV" || rest ? timeout_ms : 0;
  }

  uint64_t timeout_ms;
};

}  // namespace gatehouse::etcd
