#include "member/backup/reader/own_backup.h"

#include <vector>

#include "member/backup/reader/catalog.h"

namespace gatehouse::backup {
namespace {

Result<bool> is_own_generation(Target& target, const std::string& name, uint64_t cluster_id) {
  const Result<Object> head = read_object(target, Kind::kHead, head_path(name));
  if (head.ok()) {
    return head->header.cluster_id == cluster_id || head->header.configured_id == cluster_id;
  }
  if (!is_damage(head.status())) return head.status();
  // Some S3 servers keep listing a prefix after its last object is deleted.
  for (const bool archived : {false, true}) {
    const Result<std::vector<SnapshotName>> snapshots = list_snapshots(target, name, archived);
    GATEHOUSE_RETURN_IF_ERROR(snapshots.status());
    if (!snapshots->empty()) return head.status();
  }
  return false;
}

}  // namespace

Result<std::optional<std::string>> find_own_generation(Target& target, uint64_t cluster_id) {
  const Result<std::vector<std::string>> names = list_generations(target);
  GATEHOUSE_RETURN_IF_ERROR(names.status());
  Status doubt;
  for (auto name = names->rbegin(); name != names->rend(); ++name) {
    const Result<bool> own = is_own_generation(target, *name, cluster_id);
    if (own.ok()) {
      if (*own) return std::optional(*name);
    } else if (is_damage(own.status()) || is_unreadable(own.status())) {
      doubt = own.status();
    } else {
      return own.status();
    }
  }
  GATEHOUSE_RETURN_IF_ERROR(doubt);
  return std::optional<std::string>();
}

}  // namespace gatehouse::backup
