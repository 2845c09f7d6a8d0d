#include "member/bootstrap/second_cluster.h"

#include <algorithm>
#include <string>

#include "member/bootstrap/ask_peers.h"
#include "member/peers/history_reports.h"
#include "member/transport/peer_port.h"

namespace gatehouse::member {
namespace {

bool has_running_quorum(const Options& options, const membership::Cluster& cluster,
                        const tls::ReloadingContext* dialing) {
  const auto members = cluster.members();
  const auto running = std::ranges::count_if(members->by_id, [&](const auto& each) {
    if (each.second.is_learner || each.first == cluster.local_id()) return false;
    const auto answer = ask_peers(options, each.second.peer_urls, "/members", dialing, {});
    return answer.ok() && answer->cluster_id == cluster.id();
  });
  return running > 0 && running + 1 > members->conf_state().voters_size() / 2;
}

}  // namespace

Status check_force_is_intended(env::FileSystem& files, const Options& options,
                               const membership::Cluster& cluster,
                               const tls::ReloadingContext* dialing) {
  const std::string directory = env::join_path(options.data_dir, "member");
  const std::string marker = env::join_path(directory, ".forced");
  const Result<bool> was_forced = files.exists(marker);
  GATEHOUSE_RETURN_IF_ERROR(was_forced.status());
  if (*was_forced != options.force_new_cluster) {
    GATEHOUSE_RETURN_IF_ERROR(*was_forced ? files.remove_file(marker)
                                          : files.open(marker, env::OpenMode::kCreate).status());
    return files.sync_directory(directory);
  }
  if (!*was_forced || !has_running_quorum(options, cluster, dialing)) return Status();
  return Status(
      StatusCode::kFailedPrecondition,
      "--force-new-cluster (ETCD_FORCE_NEW_CLUSTER) is still set from the previous start, "
      "and would split the running cluster. Remove it. To force a new cluster anyway, delete " +
          marker);
}

Status check_not_a_clone(const Options& options, const membership::Cluster& cluster,
                         const tls::ReloadingContext* dialing) {
  const auto members = cluster.members();
  const membership::Member* self = members->find(cluster.local_id());
  if (self == nullptr || members->conf_state().voters_size() != 1 || !cluster.history().known()) {
    return Status();
  }
  const auto answer =
      ask_peers(options, self->peer_urls, std::string(transport::kHistoryPath), dialing, {});
  const auto original = answer.ok() ? membership::decode_report(answer->body) : std::nullopt;
  if (!original || original->record.history.id != cluster.history().id) return Status();
  return Status(
      StatusCode::kFailedPrecondition,
      options.data_dir + " is a copy of the member that is running at " + answer->url + " with " +
          describe_report(*original) +
          ". To move that member, stop it and copy its data again. To start an independent "
          "cluster from this copy, start it once with --force-new-cluster");
}

}  // namespace gatehouse::member
