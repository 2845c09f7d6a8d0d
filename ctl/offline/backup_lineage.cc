#include "ctl/offline/backup_lineage.h"

#include <algorithm>

#include "common/base/hex.h"
#include "ctl/cli/go_text.h"
#include "ctl/cli/progress.h"
#include "ctl/client/rpc.h"
#include "etcd/errors.h"

namespace gatehouse::ctl {
namespace {

// Bounds the load on the cluster from reading keys outside the range.
constexpr size_t kLineageSampleKeys = 10'000;

// `ancestor_id` may be 0, for an ancestor without an identity.
Status check_before_fork(const etcd::History& history, uint64_t ancestor_id,
                         const BackupPoint& point) {
  if (point.time_ms > history.start_unix_ms) {
    return foreign_backup(
        "at that time, this cluster had already diverged from the one that wrote the backup");
  }
  for (const etcd::History::Ancestor& ancestor : history.ancestors) {
    if (point.revision > ancestor.revision) {
      return foreign_backup("this cluster diverged from the backup after revision " +
                            std::to_string(ancestor.revision) +
                            ", so it never had the backup's revision " +
                            std::to_string(point.revision));
    }
    if (ancestor.id == ancestor_id) break;
  }
  return {};
}

// Whether `now`, a key that was created at or before `revision`, can have been `then` at that
// revision.
bool can_descend_from(const mvccpb::KeyValue& now, const mvccpb::KeyValue& then, int64_t revision) {
  if (now.key() != then.key() || now.create_revision() != then.create_revision()) return false;
  if (now.mod_revision() > revision) return now.version() > then.version();
  return now.mod_revision() == then.mod_revision() && now.version() == then.version() &&
         now.value() == then.value();
}

Result<Agreement> compare_past_range(Client& client, const etcdserverpb::RangeRequest& range,
                                     const PastKeys& backup, size_t max_keys) {
  // Once the revision is compacted, the keys that have survived since then are the only evidence.
  bool compacted = false;
  const auto read = [&](etcdserverpb::RangeRequest request, etcdserverpb::RangeResponse& page) {
    if (!compacted) {
      Status status = client.call(rpc::kRange, request, &page, Wait::kUntilSilent);
      compacted = etcd::errors::kCompacted.matches(status);
      if (!compacted) return status;
    }
    request.clear_revision();
    return client.call(rpc::kRange, request, &page, Wait::kUntilSilent);
  };
  const auto differs = [&backup](const mvccpb::KeyValue& pair) {
    return foreign_backup("the backup and this cluster disagree about the key " +
                          go_quote(pair.key()) + " at revision " + std::to_string(backup.revision));
  };
  KeyCursor live_keys(read, range, backup.revision);
  KeyCursor saved_keys(backup.read, range, backup.revision);
  int64_t shared = 0;
  for (size_t compared = 0; compared < max_keys;) {
    const Result<const mvccpb::KeyValue*> next_live = live_keys.peek();
    GATEHOUSE_RETURN_IF_ERROR(next_live.status());
    const Result<const mvccpb::KeyValue*> next_saved = saved_keys.peek();
    GATEHOUSE_RETURN_IF_ERROR(next_saved.status());
    const mvccpb::KeyValue* live = *next_live;
    const mvccpb::KeyValue* saved = *next_saved;
    if (saved != nullptr && (live == nullptr || saved->key() < live->key())) {
      if (!compacted) return differs(*saved);
      if (live == nullptr) break;
      saved_keys.next();
      continue;
    }
    if (live == nullptr) break;
    if (live->create_revision() <= backup.revision) {
      if (saved == nullptr || !can_descend_from(*live, *saved, backup.revision))
        return differs(*live);
      if (live->mod_revision() <= backup.revision) shared = std::max(shared, live->mod_revision());
      saved_keys.next();
    }
    live_keys.next();
    ++compared;
  }
  return Agreement{!compacted, shared};
}

}  // namespace

Result<Lineage> find_lineage(const RunningCluster& cluster, const BackupPoint& point) {
  const etcd::History& history = cluster.history;
  if (history.known() && history.id == point.history_id) return Lineage::kSameHistory;
  if (history.find_ancestor(point.history_id) != nullptr) {
    GATEHOUSE_RETURN_IF_ERROR(check_before_fork(history, point.history_id, point));
    return Lineage::kAncestor;
  }
  if (etcd::histories_differ(history.id, point.history_id)) {
    return foreign_backup("the backup is of another cluster: its history is " +
                          etcd::history_id_text(point.history_id) + ", and this cluster's is " +
                          etcd::history_id_text(history.id));
  }
  if (point.revision > cluster.revision) {
    return foreign_backup("this cluster has not reached revision " +
                          std::to_string(point.revision));
  }
  if (history.known() && history.origin == etcd::History::Origin::kRestored) {
    GATEHOUSE_RETURN_IF_ERROR(check_before_fork(history, 0, point));
  }
  if (point.cluster_id == cluster.id) return Lineage::kSameClusterId;
  if (history.known() && history.origin == etcd::History::Origin::kFounded) {
    return foreign_backup("the backup is of another cluster: its ID is " +
                          to_hex(point.cluster_id) + ", and this cluster's is " +
                          to_hex(cluster.id));
  }
  return Lineage::kOtherClusterId;
}

Result<Agreement> compare_past_keys(Client& client, const etcdserverpb::RangeRequest& range,
                                    const PastKeys& backup) {
  const Waiting waiting("comparing the backup with the cluster");
  const Result<Agreement> inside = compare_past_range(client, range, backup, SIZE_MAX);
  GATEHOUSE_RETURN_IF_ERROR(inside.status());
  etcdserverpb::RangeRequest all;
  all.set_key(std::string(1, '\0'));
  all.set_range_end(all.key());
  const Result<Agreement> sample = compare_past_range(client, all, backup, kLineageSampleKeys);
  if (sample.status().code() == StatusCode::kPermissionDenied) return *inside;
  GATEHOUSE_RETURN_IF_ERROR(sample.status());
  return Agreement{inside->exact, std::max(inside->shared_revision, sample->shared_revision)};
}

Status foreign_backup(const std::string& reason) {
  return invalid_argument(reason +
                          "\nCheck --from and --endpoints. To use the backup's keys anyway, add "
                          "--allow-foreign-backup.");
}

}  // namespace gatehouse::ctl
