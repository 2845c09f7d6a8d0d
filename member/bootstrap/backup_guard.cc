#include "member/bootstrap/backup_guard.h"

#include <chrono>
#include <utility>

#include "member/backup/reader/own_backup.h"

namespace gatehouse::member {
namespace {

constexpr uint64_t kBackupRereadMs = 2'000;

}  // namespace

BackupGuard::BackupGuard(std::string location, std::unique_ptr<backup::Target> target)
    : location_(std::move(location)), target_(std::move(target)) {}

BackupGuard::~BackupGuard() {
  if (target_) target_->cancel();
  if (read_.valid()) read_.wait();
}

Status BackupGuard::check(uint64_t cluster_id) const {
  if (!target_) return Status();
  const Result<std::optional<std::string>> own = backup::find_own_generation(*target_, cluster_id);
  if (!own.ok()) {
    return {StatusCode::kFailedPrecondition,
            "this member has no data, and does not found a cluster before it can tell whether "
            "--backup-to holds that cluster's backup: " +
                own.status().message() +
                ". Make the target readable. If the cluster is new, you can instead choose another "
                "--backup-to, or start once without it"};
  }
  if (!own->has_value()) return Status();
  return {StatusCode::kFailedPrecondition,
          "this member has no data, and does not found a cluster over its own backup: " +
              location_ + " has the generation " + **own +
              ". If a member still has the data, start it, or mount its volume and restart. "
              "Otherwise stop the members and run `gatehousectl backup restore " +
              location_ +
              "`, as in docs/backup.md#restore. To start again with an empty cluster, give all "
              "members another --backup-to"};
}

Status BackupGuard::poll(uint64_t cluster_id, uint64_t now_ms) {
  if (!target_) return Status();
  if (read_.valid() && read_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
    latest_ = read_.get();
    next_read_ms_ = now_ms + kBackupRereadMs;
  }
  if (latest_ && latest_->ok()) return Status();
  if (!read_.valid() && now_ms >= next_read_ms_) {
    read_ = std::async(std::launch::async, [this, cluster_id] { return check(cluster_id); });
  }
  return latest_.value_or(unavailable("looking for this cluster's backup in " + location_));
}

}  // namespace gatehouse::member
