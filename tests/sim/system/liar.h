// Liar: makes a member's watches omit, repeat and delay the events of kLiesPrefix at random, while
// Kernel::lies() says so. A delay holds up the whole stream, so that its order stays.
#pragma once

#include "common/rpc/server.h"

namespace gatehouse::system_sim {

inline constexpr const char* kLiesPrefix = "/lies/";
inline constexpr const char* kOmittedEvents = "fault/event omitted";  // in Kernel::counts()
inline constexpr const char* kLostEventsMetric = "gatehouse_proxy_cache_lost_events_total";

// For a server that has the Watch service. Does nothing unless the seed has lies.
void add_liar(rpc::Server& server);

}  // namespace gatehouse::system_sim
