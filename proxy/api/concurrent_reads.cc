#include "proxy/api/concurrent_reads.h"

#include <algorithm>
#include <functional>
#include <string_view>

#include "etcd/access/credentials.h"
#include "proxy/mirror/reader.h"

namespace gatehouse::proxy::api {

namespace {

constexpr uint64_t kProbeIntervalMs = mirror::Reader::kOverlapMs;

}  // namespace

ConcurrentReads::ConcurrentReads(upstream::Upstream& upstream)
    : upstream_(upstream), groups_(kGroups) {}

ConcurrentReads::Group& ConcurrentReads::group_of(const rpc::Metadata& metadata, bool mirrored) {
  size_t hash = mirrored ? 1 : 0;
  for (const auto& [name, value] : metadata) {
    if (etcd::is_credential(name)) hash += std::hash<std::string_view>()(value);
  }
  return groups_[hash % kGroups];
}

ConcurrentReads::Ticket::Ticket(ConcurrentReads& reads, const rpc::Metadata& metadata,
                                bool mirrored)
    : reads_(reads), group_(reads.group_of(metadata, mirrored)) {
  ++group_.waiting;
}

ConcurrentReads::Ticket::~Ticket() {
  const uint64_t now_ms = reads_.now_ms();
  if (group_.waiting >= group_.answered || now_ms > group_.answered_ms + kProbeIntervalMs) {
    group_.answered = group_.waiting;
    group_.answered_ms = now_ms;
  }
  --group_.waiting;
}

bool ConcurrentReads::Ticket::is_in_crowd() const {
  const uint64_t now_ms = reads_.now_ms();
  const bool returning = now_ms <= group_.answered_ms + kProbeIntervalMs;
  const size_t readers = std::max(group_.waiting, returning ? group_.answered : 0);
  // The readers are spread over all questions of a round trip.
  return readers >= (reads_.upstream_.has_history() ? kMinReadsAtGatehouse : kMinReadsPerProbe) &&
         readers / kMinReadsPerProbe >= reads_.upstream_.round_trip_ms() / kProbeIntervalMs;
}

}  // namespace gatehouse::proxy::api
