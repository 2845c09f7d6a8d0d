#include "member/backup/writer/snapshot_uploader.h"

#include <algorithm>
#include <future>

#include "member/backend/pinned_pages.h"
#include "member/backup/clock.h"
#include "member/backup/reader/snapshot_reader.h"
#include "member/schema/meta.h"

namespace gatehouse::backup {
namespace {

constexpr uint64_t kMinListIntervalMs = 500;
constexpr uint64_t kMaxListIntervalMs = 30'000;
constexpr uint64_t kMaxRepairPauseMs = 600'000;
constexpr uint64_t kClaimMs = 20'000;
constexpr std::chrono::milliseconds kPinCheckInterval{10};
constexpr uint64_t kMaxGrowthWithoutQuota = uint64_t{1} << 30;

}  // namespace

SnapshotUploader::SnapshotUploader(const Options& options, const Deps& deps, log::Logger logger)
    : deps_(deps),
      interval_ms_(static_cast<uint64_t>(options.snapshot_interval.count())),
      policy_(Policy::of(options)),
      never_delete_(options.never_delete),
      logger_(std::move(logger)) {}

Status SnapshotUploader::upload_if_due(const ShipperState& shipper, const Verdict& verdict) {
  if (generation_ != shipper.generation) {
    generation_ = shipper.generation;
    latest_ = {};
    listed_ms_ = 0;
  }
  const uint64_t now_ms = deps_.source.now_ms();
  if (verdict.state == Verdict::State::kPassed) repair_pause_ms_ = 0;
  const auto needs_repair = [&] {
    return verdict.state == Verdict::State::kDamaged && latest_.index <= verdict.snapshot_index &&
           deps_.source.steady_ms() >= repaired_ms_ + repair_pause_ms_;
  };
  const auto urgent = [&] { return latest_.index == 0 || needs_repair() || is_latest_suspect(); };
  const uint64_t pause_ms = std::clamp(std::max(urgent() ? 0 : interval_ms_ / 10, backoff_ms_),
                                       kMinListIntervalMs, kMaxListIntervalMs);
  if (generation_.empty() || distance_ms(now_ms, listed_ms_) < pause_ms) return {};
  listed_ms_ = now_ms;
  const Result<Floors> floors = read_floors(deps_.target, generation_);
  GATEHOUSE_RETURN_IF_ERROR(floors.status());
  GATEHOUSE_RETURN_IF_ERROR(find_latest(*floors));
  const uint64_t failures = std::exchange(failures_, 0);
  if (!shipper.writer) return {};

  // A longer retention binds others only once a manifest records it.
  const bool extended = latest_policy_.combined_with(policy_) != latest_policy_;
  const bool outdated = latest_.index < shipper.shipped.index &&
                        (extended || distance_ms(now_ms, latest_.time_ms) >= interval_ms_);
  const bool regular = outdated || urgent();
  const Result<bool> archived = is_archive_due(shipper, *floors);
  if (!regular && !(archived.ok() && *archived)) return archived.status();
  const Result<bool> claimed = is_claimed();
  if (!claimed.ok()) failures_ = failures + 1;
  if (!claimed.ok() || *claimed) return claimed.status();

  const bool repairs = needs_repair();
  // The replacement must have a higher index, even on an idle cluster.
  Status status = repairs && shipper.shipped.index <= verdict.snapshot_index
                      ? deps_.source.commit_marker()
                      : Status();
  if (status.ok() && regular) status = upload(/*archived=*/false);
  if (status.ok() && repairs) {
    // A target that damages every upload must not be filled with them.
    repaired_ms_ = deps_.source.steady_ms();
    repair_pause_ms_ = std::clamp(2 * repair_pause_ms_, kMinListIntervalMs, kMaxRepairPauseMs);
  }
  if (status.ok() && archived.ok() && *archived) status = upload(/*archived=*/true);
  listed_ms_ = deps_.source.now_ms();
  if (!status.ok()) failures_ = failures + 1;
  backoff_ms_ = status.ok() ? 0 : 2 * pause_ms;
  return status.with_context("snapshot");
}

Status SnapshotUploader::find_latest(const Floors& floors) {
  const Result<std::vector<SnapshotName>> snapshots =
      list_snapshots(deps_.target, generation_, /*archived=*/false, floors.snapshots);
  GATEHOUSE_RETURN_IF_ERROR(snapshots.status());
  const SnapshotName latest = snapshots->empty() ? SnapshotName() : snapshots->back();
  if (!snapshots->empty() && latest.point.index != latest_.index) {
    const Result<Manifest> manifest = read_manifest(deps_.target, generation_, latest);
    if (!manifest.ok() && !is_damage(manifest.status())) return manifest.status();
    if (manifest.ok()) deps_.ages.load(latest.path(generation_), manifest->body.ages_ms);
    latest_policy_ = manifest.ok() ? manifest->body.policy : Policy();
  }
  latest_ = latest.point;
  latest_writer_ = latest.writer;
  return {};
}

Result<bool> SnapshotUploader::is_archive_due(const ShipperState& shipper, const Floors& floors) {
  if (policy_.daily == 0 && policy_.weekly == 0) return false;
  const auto archive = list_snapshots(deps_.target, generation_, /*archived=*/true, floors.archive);
  GATEHOUSE_RETURN_IF_ERROR(archive.status());
  if (archive->empty()) return true;
  const auto period = [this](uint64_t time_ms) {
    return policy_.daily > 0 ? time_ms / kDayMs : week_of(time_ms);
  };
  const Point& last = archive->back().point;
  return last.index < shipper.shipped.index &&
         period(last.time_ms) != period(deps_.source.now_ms());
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

Status SnapshotUploader::upload(bool archived) {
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
  const SnapshotName name{header.last, header.writer, archived};
  uint64_t parts = 0;
  Status status = upload_parts(*std::move(copy), name, header, parts);
  if (!status.ok()) {
    // On a full target, this makes room for the log. The retention removes what is left.
    if (never_delete_) return status;
    while (parts > 0 && deps_.target.remove(name.part_path(generation_, parts - 1)).ok()) --parts;
    return status;
  }
  const std::string path = name.path(generation_);
  if (!archived) header.after = latest_;
  const std::string body = encode_manifest_body({policy_, deps_.ages.save()});
  GATEHOUSE_RETURN_IF_ERROR(deps_.target.put(path, encode_object(Kind::kSnapshot, header, body)));
  deps_.ages.observe(path);
  if (!archived) {
    latest_ = header.last;
    latest_writer_ = header.writer;
    latest_policy_ = policy_;
  }
  const std::chrono::milliseconds took(distance_ms(deps_.source.now_ms(), header.written_ms));
  LOG_INFO(logger_, "saved backup snapshot", {"generation", generation_},
           {"revision", header.last.revision}, {"database-bytes", header.bytes}, {"took", took});
  return {};
}

// The database cannot reuse freed pages while the copy exists. Another thread therefore waits for
// the target, and this one drops the copy before it drives the database into its quota.
Status SnapshotUploader::upload_parts(std::unique_ptr<backend::Copy> copy, const SnapshotName& name,
                                      Header header, uint64_t& parts) {
  const uint64_t size = copy->size_bytes();
  backend::PinnedPages pinned(deps_.backend);
  const uint64_t quota =
      deps_.quota_bytes > 0 ? deps_.quota_bytes : size + 2 * kMaxGrowthWithoutQuota;
  std::string body;
  const auto send = [&]() -> Status {
    const uint64_t now_ms = deps_.source.now_ms();
    if (distance_ms(now_ms, header.written_ms) >= kClaimMs / 4 || parts == 1) {
      header.written_ms = now_ms;
      GATEHOUSE_RETURN_IF_ERROR(
          deps_.target.put(claim_path(generation_), encode_object(Kind::kClaim, header)));
    }
    return deps_.target.put(name.part_path(generation_, parts++),
                            encode_object(Kind::kPart, header, body));
  };
  for (header.bytes = 0; header.bytes < size; header.bytes += body.size()) {
    body.clear();
    while (body.size() < kChunkBytes && header.bytes + body.size() < size) {
      if (!copy || pinned.threatens(quota)) {
        return resource_exhausted(
            "abandoned because the database was growing toward its quota; use a faster target or "
            "raise --quota-backend-bytes");
      }
      const Result<std::string_view> piece = copy->next_piece();
      GATEHOUSE_RETURN_IF_ERROR(piece.status());
      CHECK(!piece->empty());
      body += *piece;
    }
    if (header.bytes + body.size() == size) copy.reset();
    std::future<Status> sent = std::async(copy ? std::launch::async : std::launch::deferred, send);
    while (copy && sent.wait_for(kPinCheckInterval) != std::future_status::ready) {
      if (pinned.threatens(quota)) copy.reset();
    }
    GATEHOUSE_RETURN_IF_ERROR(sent.get());
  }
  return {};
}

}  // namespace gatehouse::backup
