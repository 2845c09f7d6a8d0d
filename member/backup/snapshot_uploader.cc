#include "member/backup/snapshot_uploader.h"

#include <algorithm>

#include "member/backup/clock.h"
#include "member/backup/retention.h"
#include "member/schema/meta.h"

namespace gatehouse::backup {
namespace {

constexpr uint64_t kMinListIntervalMs = 500;
constexpr uint64_t kMaxListIntervalMs = 30'000;
constexpr uint64_t kMaxPruneIntervalMs = 600'000;
constexpr uint64_t kClaimMs = 20'000;
// Expiring a whole generation must not postpone the next snapshot for hours.
constexpr size_t kMaxRemovalsPerPass = 5'000;
constexpr uint64_t kMaxGrowthWithoutQuota = uint64_t{1} << 30;

}  // namespace

SnapshotUploader::SnapshotUploader(const Options& options, const Deps& deps, log::Logger logger)
    : deps_(deps),
      interval_ms_(static_cast<uint64_t>(options.snapshot_interval.count())),
      retention_ms_(static_cast<uint64_t>(options.retention.count())),
      logger_(std::move(logger)) {}

Status SnapshotUploader::upload_if_due(const ShipperState& shipper) {
  if (generation_ != shipper.generation) {
    generation_ = shipper.generation;
    restorable_ = false;
    listed_ms_ = unusable_index_ = 0;
  }
  const uint64_t now_ms = deps_.source.now_ms();
  const bool urgent = !restorable_ || is_latest_suspect();
  const uint64_t pause_ms = std::clamp(std::max(urgent ? 0 : interval_ms_ / 10, backoff_ms_),
                                       kMinListIntervalMs, kMaxListIntervalMs);
  if (generation_.empty() || distance_ms(now_ms, listed_ms_) < pause_ms) return {};
  listed_ms_ = now_ms;
  const Result<std::vector<SnapshotName>> snapshots = list_snapshots(deps_.target, generation_);
  GATEHOUSE_RETURN_IF_ERROR(snapshots.status());
  latest_ = snapshots->empty() ? Point() : snapshots->back().point;
  latest_writer_ = snapshots->empty() ? 0 : snapshots->back().writer;
  restorable_ = latest_.index > unusable_index_;
  const bool outdated =
      latest_.index < shipper.shipped.index && distance_ms(now_ms, latest_.time_ms) >= interval_ms_;
  if (!shipper.writer || (restorable_ && !outdated && !is_latest_suspect())) return {};

  const Result<bool> claimed = is_claimed();
  if (!claimed.ok() || *claimed) return claimed.status();
  const Status status = upload();
  listed_ms_ = deps_.source.now_ms();
  backoff_ms_ = status.ok() ? 0 : 2 * pause_ms;
  return status.with_context("snapshot");
}

// Before its corruption was detected, a member may have uploaded its database, or recorded hashes
// that stop a replay. A snapshot taken after the repair makes restores independent of both. Damage
// that is found at startup raises no alarm; it shows only as the removal of the member.
bool SnapshotUploader::is_latest_suspect() const {
  const MemberState member = deps_.source.member();
  if (member.corrupt || !member.current) return false;
  const bool writer_removed = latest_writer_ != member.member_id &&
                              std::ranges::count(member.member_ids, latest_writer_) == 0;
  return writer_removed || latest_.index <= member.corrupt_index;
}

// A former writer may still be uploading. The claim only saves work; two snapshots do no harm.
Result<bool> SnapshotUploader::is_claimed() {
  const Result<Object> claim = read_object(deps_.target, Kind::kClaim, claim_path(generation_));
  if (is_damage(claim.status())) return false;
  GATEHOUSE_RETURN_IF_ERROR(claim.status());
  return claim->header.writer != deps_.source.member().member_id &&
         claim->header.last.index > latest_.index &&
         distance_ms(deps_.source.now_ms(), claim->header.written_ms) < kClaimMs;
}

Status SnapshotUploader::upload() {
  const MemberState member = deps_.source.member();
  if (member.corrupt) return unavailable("postponed while the CORRUPT alarm is active");
  // The shipper must not release the request that identifies the copy.
  deps_.buffer.hold(true);
  Result<std::unique_ptr<backend::Copy>> copy = deps_.backend.copy();
  std::string_view index;
  if (copy.ok()) (*copy)->rows().get(backend::Bucket::kMeta, schema::kConsistentIndex, index);
  const std::optional<Record> last = deps_.buffer.at(schema::decode_number(index));
  deps_.buffer.hold(false);
  GATEHOUSE_RETURN_IF_ERROR(copy.status());
  if (!last) return unavailable("postponed while the member catches up");

  Header header{member.cluster_id, member.member_id, deps_.source.now_ms(), last->point()};
  header.last.time_ms = header.written_ms;
  header.bytes = (*copy)->size_bytes();
  header.minimum_lease_ttl = deps_.minimum_lease_ttl;
  const SnapshotName name{header.last, header.writer};
  uint64_t parts = 0;
  Status status = upload_parts(**copy, header, parts);
  copy->reset();
  if (!status.ok()) {
    // On a full target, this makes room for the log. The retention removes what is left.
    while (parts > 0 && deps_.target.remove(name.part_path(generation_, parts - 1)).ok()) --parts;
    return status;
  }
  GATEHOUSE_RETURN_IF_ERROR(
      deps_.target.put(name.path(generation_), encode_object(Kind::kSnapshot, header)));
  latest_ = header.last;
  latest_writer_ = header.writer;
  restorable_ = true;
  const std::chrono::milliseconds took(distance_ms(deps_.source.now_ms(), header.written_ms));
  LOG_INFO(logger_, "saved backup snapshot", {"generation", generation_},
           {"revision", latest_.revision}, {"database-bytes", header.bytes}, {"took", took});
  return {};
}

Status SnapshotUploader::upload_parts(backend::Copy& copy, Header header, uint64_t& parts) {
  // The database cannot reuse freed pages while the copy exists. A slow target must not drive it
  // into its quota, so the upload may use only half of the remaining room.
  const uint64_t size = deps_.backend.size_bytes();
  const uint64_t max_size =
      size + (deps_.quota_bytes > size ? (deps_.quota_bytes - size) / 2 : kMaxGrowthWithoutQuota);
  const SnapshotName name{header.last, header.writer};
  std::string body;
  for (header.bytes = 0; header.bytes < copy.size_bytes(); header.bytes += body.size()) {
    if (deps_.backend.size_bytes() > max_size) {
      return resource_exhausted(
          "abandoned because the database was growing toward its quota; use a faster target or "
          "raise --quota-backend-bytes");
    }
    body.clear();
    while (body.size() < kChunkBytes && header.bytes + body.size() < copy.size_bytes()) {
      const Result<std::string_view> piece = copy.next_piece();
      GATEHOUSE_RETURN_IF_ERROR(piece.status());
      CHECK(!piece->empty());
      body += *piece;
    }
    const uint64_t now_ms = deps_.source.now_ms();
    if (distance_ms(now_ms, header.written_ms) >= kClaimMs / 4 || parts == 1) {
      header.written_ms = now_ms;
      GATEHOUSE_RETURN_IF_ERROR(
          deps_.target.put(claim_path(generation_), encode_object(Kind::kClaim, header)));
    }
    const std::string path = name.part_path(generation_, parts++);
    GATEHOUSE_RETURN_IF_ERROR(deps_.target.put(path, encode_object(Kind::kPart, header, body)));
  }
  return {};
}

Status SnapshotUploader::prune_if_due() {
  const uint64_t now_ms = deps_.source.now_ms();
  if (distance_ms(now_ms, pruned_ms_) < std::min(interval_ms_, kMaxPruneIntervalMs)) return {};
  pruned_ms_ = now_ms;
  const Result<std::vector<Generation>> catalog = read_catalog(deps_.target);
  GATEHOUSE_RETURN_IF_ERROR(catalog.status().with_context("retention"));
  for (const Generation& generation : *catalog) {
    if (generation.name != generation_ || generation.snapshots.empty()) continue;
    const Point reached = generation.windows().back().last;
    if (reached.index >= generation.head.last.index) continue;
    LOG_WARN(logger_, "backup is incomplete; taking a new snapshot",
             {"error", generation.missing_after(reached).message()});
    unusable_index_ = generation.snapshots.back().point.index;
    restorable_ = false;
  }
  const std::vector<std::string> expired = expired_objects(*catalog, now_ms, retention_ms_);
  for (size_t i = 0; i < std::min(expired.size(), kMaxRemovalsPerPass); ++i) {
    GATEHOUSE_RETURN_IF_ERROR(deps_.target.remove(expired[i]).with_context("retention"));
  }
  if (expired.size() > kMaxRemovalsPerPass) pruned_ms_ = 0;
  return {};
}

}  // namespace gatehouse::backup
