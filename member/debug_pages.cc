#include "member/debug_pages.h"

#include <optional>

#include "common/base/hex.h"
#include "member/raft/core.h"
#include "member/schema/member_json.h"

namespace gatehouse::member {
namespace {

constexpr char kSource[] = "replica";

void tell_queues(replica::Replica& replica, debug::Part& part) {
  const raft::Core& core = replica.pump().core();
  const raft::Log& log = core.log();
  const replica::Progress& progress = replica.progress();
  if (!part.item()) return;
  part.add("role", raft::role_name(core.role()))
      .add("term", core.term())
      .add("leader", to_hex(core.leader()))
      .add("first_index", log.first_index())
      .add("last_index", log.last_index())
      .add("committed", log.committed())
      .add("applied", progress.applied.load())
      .add("to_apply", log.committed() - progress.applied.load())
      .add("to_apply_bytes", log.backlog_bytes())
      .add("writes_under_way", core.writes_under_way())
      .add("uncommitted_bytes", core.uncommitted_bytes())
      .add("proposals_without_leader", replica.pump().held_proposals())
      .add("proposals_without_outcome", replica.pending_proposals());
}

// A follower knows of the others only how they are reached.
void tell_peers(env::Executor& executor, replica::Replica& replica, const Peers& peers,
                debug::Part& part) {
  const raft::Core& core = replica.pump().core();
  const bool leads = core.role() == raft::Role::kLeader;
  for (const auto& peer : peers.views()) {
    if (!part.item()) continue;
    part.add("peer", to_hex(peer.id))
        .add("url", peer.url)
        .add("active", peer.active_since.has_value());
    if (peer.active_since) part.add("active_for_ms", executor.now_ms() - *peer.active_since);
    part.add("append_stream", peer.append_stream)
        .add("general_stream", peer.general_stream)
        .add("queued", peer.queued)
        .add("queued_posts", peer.queued_posts);
    const raft::Progress* progress = leads ? core.tracker().find(peer.id) : nullptr;
    if (progress == nullptr) continue;
    part.add("state", raft::progress_state_name(progress->state))
        .add("learner", progress->is_learner)
        .add("match", progress->match)
        .add("next", progress->next)
        .add("behind", core.log().last_index() - progress->match)
        .add("in_flight", progress->inflights.count())
        .add("paused", progress->paused())
        .add("recent_active", progress->recent_active);
  }
}

}  // namespace

std::vector<debug::PageInfo> debug_pages() {
  return {
      {kConnectionsPage, "clients: streams, and bytes that they have not taken"},
      {kPeersPage, "members: streams and queues to them, and at the leader how far each is"},
      {kQueuesPage, "what waits to be written, applied or answered"},
      {kWatchersPage,
       "watches: their range, who is synced, behind or parked, and since which revision",
       /*has_keys=*/true},
  };
}

ReplicaPages::ReplicaPages(debug::Pages& pages, env::Executor& executor, replica::Replica& replica,
                           const Peers& peers)
    : queues_(pages.add(kQueuesPage, kSource, executor,
                        [&replica](debug::Part& part) { tell_queues(replica, part); })),
      peers_(pages.add(kPeersPage, kSource, executor,
                       [&executor, &replica, &peers](debug::Part& part) {
                         tell_peers(executor, replica, peers, part);
                       })) {}

}  // namespace gatehouse::member
