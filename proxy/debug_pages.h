// What a proxy shows below /debug/ (common/debug).
#pragma once

#include <vector>

#include "common/debug/pages.h"

namespace gatehouse::proxy {

inline constexpr char kConnectionsPage[] = "connections";
inline constexpr char kDeclarationsPage[] = "declarations";
inline constexpr char kHeldPage[] = "held";
inline constexpr char kKeptPage[] = "kept";
inline constexpr char kMirrorsPage[] = "mirrors";
inline constexpr char kQueuesPage[] = "queues";
inline constexpr char kServicesPage[] = "services";
inline constexpr char kTemplatesPage[] = "templates";
inline constexpr char kUpstreamsPage[] = "upstreams";
inline constexpr char kWatchersPage[] = "watchers";

inline std::vector<debug::PageInfo> debug_pages() {
  return {
      {kConnectionsPage, "clients: streams, and bytes that they have not taken"},
      {kDeclarationsPage, "rejected declarations of services and templates"},
      {kHeldPage, "clients whose calls wait so that they do not overload the members"},
      {kKeptPage, "instances with an expired lease that stay in DNS or templates",
       /*has_keys=*/true},
      {kMirrorsPage,
       "key ranges held here: why, state, revision, keys, age, how much they are used",
       /*has_keys=*/true},
      {kQueuesPage, "what waits for a member's answer"},
      {kServicesPage,
       "services of this host: healthy or not, for how long, what the last check said",
       /*has_keys=*/true},
      {kTemplatesPage, "templates: current, waiting for keys, or failing and why",
       /*has_keys=*/true},
      {kUpstreamsPage, "members, as each loop sees them: state, calls and streams under way"},
      {kWatchersPage, "watches: their range, from a mirror or a member, synced, behind or parked",
       /*has_keys=*/true},
  };
}

}  // namespace gatehouse::proxy
