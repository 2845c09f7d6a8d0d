// Tells the operator which writers the brake (proxy/quota) refuses.
//
// Thread: any.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/background_pool.h"
#include "common/env/byte_stream.h"
#include "common/log/log.h"
#include "proto/usage.pb.h"
#include "proxy/quota/shared_brake.h"
#include "proxy/usage/local_clients.h"

namespace gatehouse::usage {

// Copies share all parts, which outlive the background's work.
struct RefusedWriters {
  // A call of this peer has failed for lack of space. If the brake has refused it and does not know
  // yet who that is, this finds the program and logs it.
  void operator()(std::string_view user, const env::PeerInfo& peer, env::Executor& executor) const;

  quota::SharedBrake& brake;
  LocalClients& programs;
  env::BackgroundPool& background;
  const log::Logger& logger;
};

gatehousepb::RefusedRow row_of(const quota::Refusal& refusal);

// Lines for /readyz. Anybody may read them, so they name only anonymous writers.
std::vector<std::string> quota_problems(const quota::SharedBrake& brake, bool public_names,
                                        uint64_t now_ms);

}  // namespace gatehouse::usage
