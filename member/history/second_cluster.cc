#include "member/history/second_cluster.h"

#include <algorithm>
#include <string>

#include "member/bootstrap/ask_peers.h"
#include "member/history/reports.h"
#include "member/peers/peers.h"
#include "member/replica/force_new_cluster.h"
#include "member/transport/peer_port.h"

namespace gatehouse::history {
namespace {

using Targets = std::vector<transport::FanOut::Target>;

Targets other_voters(const membership::Cluster& cluster, const raft::Restored& log) {
  Targets targets;
  for (const auto& [id, member] : replica::members_after_log(log, *cluster.members())) {
    if (id != cluster.local_id() && !member.is_learner) targets.push_back({member.peer_urls});
  }
  return targets;
}

// The answers of the targets that run in this member's cluster.
std::vector<PeerHistory> running_among(Targets targets, const member::Options& options,
                                       const membership::Cluster& cluster,
                                       const tls::ReloadingContext* dialing) {
  loop::EventLoop loop;
  net::TcpDialer dialer(loop, member::peer_dialer_options(options, dialing));
  transport::ConnectionPool pool(loop, dialer);
  transport::FanOut fan_out(loop, pool);
  std::vector<PeerHistory> running;
  ask_histories(fan_out, std::move(targets), transport::FetchOptions().timeout_ms,
                [&](const std::vector<PeerHistory>& answers) {
                  running = answers;
                  loop.stop();
                });
  loop.run();
  std::erase_if(running, [&cluster](const PeerHistory& peer) {
    return !peer.status.ok() || (peer.report && peer.cluster_id != cluster.id());
  });
  return running;
}

std::string force_marker(const member::Options& options) {
  return env::join_path(options.data_dir, "member/.forced");
}

}  // namespace

Status check_force_is_intended(env::FileSystem& files, const member::Options& options,
                               const membership::Cluster& cluster, const raft::Restored& log) {
  if (!options.force_new_cluster || other_voters(cluster, log).empty()) return Status();
  const std::string marker = force_marker(options);
  const Result<bool> was_forced = files.exists(marker);
  if (!was_forced.ok() || !*was_forced) return was_forced.status();
  return Status(StatusCode::kFailedPrecondition,
                "--force-new-cluster (ETCD_FORCE_NEW_CLUSTER) is still set from the previous "
                "start, and would remove the other members and discard the writes that only they "
                "have. Remove it. To force a new cluster anyway, delete " +
                    marker);
}

Status record_force(env::FileSystem& files, const member::Options& options) {
  const std::string marker = force_marker(options);
  const Result<bool> was_forced = files.exists(marker);
  if (!was_forced.ok() || *was_forced == options.force_new_cluster) return was_forced.status();
  GATEHOUSE_RETURN_IF_ERROR(*was_forced ? files.remove_file(marker)
                                        : files.open(marker, env::OpenMode::kCreate).status());
  return files.sync_directory(env::join_path(options.data_dir, "member"));
}

uint64_t term_of_running_cluster(const member::Options& options, const membership::Cluster& cluster,
                                 const raft::Restored& log, const tls::ReloadingContext* dialing) {
  uint64_t term = 0;
  for (const PeerHistory& peer :
       running_among(other_voters(cluster, log), options, cluster, dialing)) {
    if (peer.report && peer.report->has_leader) term = std::max(term, peer.report->term);
  }
  return term;
}

Status check_not_a_clone(const member::Options& options, const membership::Cluster& cluster,
                         const tls::ReloadingContext* dialing) {
  const auto members = cluster.members();
  const membership::Member* self = members->find(cluster.local_id());
  if (self == nullptr || members->conf_state().voters_size() != 1 || !cluster.history().known()) {
    return Status();
  }
  const auto answer = member::ask_peers(options, self->peer_urls,
                                        std::string(transport::kHistoryPath), dialing, {});
  const auto original = answer.ok() ? membership::decode_report(answer->body) : std::nullopt;
  if (!original || original->record.history.id != cluster.history().id) return Status();
  return Status(
      StatusCode::kFailedPrecondition,
      options.data_dir + " is a copy of the member that is running at " + answer->url + " with " +
          describe_report(*original) +
          ". To move that member, stop it and copy its data again. To start an independent "
          "cluster from this copy, start it once with --force-new-cluster");
}

}  // namespace gatehouse::history
