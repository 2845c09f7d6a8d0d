// FeedContext: what all feeds of an upstream share, so that the members' work does not grow with
// the number of mirrors.
//
// Thread: the upstream's loop. Destroy after the feeds, before the upstream.
#pragma once

#include "proxy/mirror/feed_streams.h"
#include "proxy/mirror/metrics.h"
#include "proxy/mirror/mirror.h"
#include "proxy/mirror/revision_check.h"
#include "proxy/mirror/source_query.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

struct FeedContext {
  Mirrors& mirrors;
  upstream::Upstream& upstream;
  const Metrics& metrics;
  RevisionCheck anonymous_check{upstream};
  RevisionCheck authenticated_check{upstream};  // for automatic mirrors
  SourceQuery sources{upstream};
  FeedStreams streams{upstream};
  // For feeds that can neither ask for the cluster's revision nor see it in a member's status: the
  // highest that one of them has, and the period of kCheckMs in which one last asked for progress.
  int64_t highest_revision = 0;
  uint64_t progress_period = 0;
  // Periodic calls count from here: containers of one host share its clock, but not their start.
  uint64_t started_ms = upstream.executor().now_ms();
};

}  // namespace gatehouse::mirror
