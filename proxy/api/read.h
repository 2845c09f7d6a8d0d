// Read: one call of KV.Range or KV.RangeStream, as all of its phases (range_handler.h) know it.
//
// Thread: the call's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/rpc/server.h"
#include "etcd/range_query.h"
#include "proxy/api/kv.h"
#include "proxy/mirror/decision.h"

namespace gatehouse::proxy::api {

inline constexpr std::string_view kMaxStalenessKey = "x-gatehouse-max-staleness";

struct Read : ReadSources {
  Read(rpc::ServerCall& the_call, const ReadSources& sources);

  uint64_t now_ms() const { return reader.executor().now_ms(); }
  mirror::Mirror* find_mirror() const { return reader.find(query.range()); }

  // The request that is forwarded after this decision.
  std::string request_for(const mirror::Decision& decision) const;

  // The client has been told of this revision, and must not read an older one.
  void raise_floor(int64_t revision) const;
  // The client gets `bytes` that no member has sent for it alone.
  void count_served(size_t bytes) const;
  // A member has accepted the read, and answered with `bytes`. If `truncated`, its limit has or may
  // have left out keys.
  void note_demand(size_t bytes, bool truncated) const;

  rpc::ServerCall& call;
  std::string request;
  etcd::RangeQuery query;  // views into `request`
  const bool counted;      // in the metrics, and as demand for a mirror
  bool supported = false;  // the proxy understands it, and could answer it
  // The client's bound on the age of the answer, if a mirror has the keys.
  std::optional<uint64_t> max_age_ms;
  // Of a linearizable get that can be sent as part of a Txn: its subject in GetSizes.
  std::optional<size_t> get_subject;
};

}  // namespace gatehouse::proxy::api
