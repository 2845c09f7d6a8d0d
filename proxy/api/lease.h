// Lease.LeaseKeepAlive. A renewal goes to a member as soon as the client sends it, and never
// otherwise, so the lease of a silent client expires on time. During an outage, it waits like any
// other call while its client's stream is open. Responses keep the requests' order.
//
// Each client's stream has its own upstream stream, at the leader if that is known. In front of
// etcd, whose followers forward the renewals of a stream one at a time, it gets more while many are
// unanswered. Gatehouse's followers overlap them, and would serve many streams unevenly. When an
// upstream stream is lost, another takes its unanswered renewals.
//
// Thread: the loop's.
#pragma once

#include <cstddef>

#include "common/rpc/server.h"
#include "proxy/api/passthrough.h"
#include "proxy/mirror/metrics.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

class KeepAlives {
 public:
  // Per client's stream. No request is read while kMaxRenewals are unanswered.
  static constexpr size_t kMaxRenewals = 4096;
  static constexpr size_t kMaxStreams = 64;
  // Per loop, besides each client's first.
  static constexpr size_t kMaxExtraStreams = 256;
  // Another upstream stream is opened when all have this many unanswered renewals.
  static constexpr size_t kRenewalsPerStream = 16;
  // Outside an outage, the client gets the error of this many streams in a row.
  static constexpr int kMaxAttempts = 5;

  // The references outlive it, and it outlives its calls.
  KeepAlives(upstream::Upstream& upstream, UpstreamLimits limits, const mirror::Metrics& metrics)
      : upstream_(upstream), limits_(limits), metrics_(metrics) {}

  void add_to(rpc::Server& server);
  // The unanswered renewals of all clients.
  size_t waiting() const { return waiting_; }

 private:
  class Call;

  upstream::Upstream& upstream_;
  const UpstreamLimits limits_;
  const mirror::Metrics& metrics_;
  size_t waiting_ = 0;
  size_t extra_streams_ = 0;
};

}  // namespace gatehouse::proxy::api
