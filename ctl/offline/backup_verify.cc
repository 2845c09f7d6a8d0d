// backup verify: replays each generation from its first snapshot, and compares the result with
// every later snapshot.
#include <algorithm>
#include <optional>

#include "common/base/duration.h"
#include "ctl/cli/invocation.h"
#include "ctl/commands/backup_commands.h"
#include "ctl/offline/backup_reader.h"
#include "member/backup/clock.h"
#include "member/backup/reader/selection.h"
#include "member/backup/reader/snapshot_reader.h"

namespace gatehouse::ctl {
namespace {

class BackupVerifier {
 public:
  BackupVerifier(BackupReader& reader, backup::Replayer::Options options, Output& out)
      : reader_(reader), options_(std::move(options)), out_(out) {
    options_.on_bypassed = [this](const Status& damage) { report(damage.message()); };
  }

  // Damage is printed and counted. An error means that the check could not be completed.
  Status verify(const backup::Generation& generation, bool latest) {
    print("Generation " + generation.name);
    last_.reset();
    replay_.reset();
    if (!generation.head_status.ok()) report(generation.head_status.message());
    if (generation.snapshots.empty() && latest) {
      report(generation.name + "/snapshots: the first snapshot is missing or unfinished");
    }
    GATEHOUSE_RETURN_IF_ERROR(verify_start(generation));
    for (const backup::SnapshotName& snapshot : generation.archive) {
      GATEHOUSE_RETURN_IF_ERROR(verify_snapshot(generation, snapshot));
      if (replay_) last_ = replay_->point();
      replay_.reset();
    }
    for (const backup::SnapshotName& snapshot : generation.snapshots) {
      GATEHOUSE_RETURN_IF_ERROR(verify_snapshot(generation, snapshot));
    }
    GATEHOUSE_RETURN_IF_ERROR(advance(generation, UINT64_MAX));
    if (replay_) {
      const Result<mvcc::HashResult> hash = replay_->database().hash_kv();
      GATEHOUSE_RETURN_IF_ERROR(hash.status());
      print("  ok    log replayed to revision " + std::to_string(hash->revision) + ", hashkv " +
            std::to_string(hash->hash));
      replay_.reset();
    }
    print("  Last restorable point: " + (last_ ? backup::describe(*last_) : "none"));
    return {};
  }

  void verify_age(std::chrono::nanoseconds limit) {
    const auto age_ms = [now_ms = backup::wall_clock_ms()](const backup::Generation& each) {
      return backup::distance_ms(now_ms, each.updated_ms());
    };
    const backup::Generation& latest = *std::ranges::min_element(reader_.generations(), {}, age_ms);
    if (age_ms(latest) <= static_cast<uint64_t>(limit / std::chrono::milliseconds(1))) return;
    report("the backup was last written at " + backup::format_time(latest.updated_ms()) +
           ", which exceeds --max-age; check the members' --backup-to and their logs");
  }

  size_t problems() const { return problems_; }

 private:
  // A manifest names the previous snapshot. Pruning would have deleted that one's parts and log
  // too.
  Status verify_start(const backup::Generation& generation) {
    if (generation.snapshots.empty()) return {};
    const backup::SnapshotName& first = generation.snapshots.front();
    const auto manifest = backup::read_manifest(reader_.target(), generation.name, first);
    if (!manifest.ok()) return backup::is_damage(manifest.status()) ? Status() : manifest.status();
    const backup::Point& previous = manifest->header.after;
    if (previous.index == 0 || previous.index >= first.point.index ||
        backup::distance_ms(backup::wall_clock_ms(), first.point.time_ms) >=
            manifest->body.policy.retention_ms)
      return {};
    const auto next = generation.find_segment(previous.index);
    const auto is_its_part = [&](const backup::Part& part) {
      return !part.owner.archived && part.owner.point.index == previous.index;
    };
    if ((next && generation.segments[*next].last.index <= first.point.index) ||
        std::ranges::any_of(generation.parts, is_its_part)) {
      report(generation.name + "/snapshots is missing the snapshot at " +
             backup::describe(previous) +
             ", which has not expired; the first restorable point is " +
             backup::describe(first.point));
    }
    return {};
  }

  Status verify_snapshot(const backup::Generation& generation,
                         const backup::SnapshotName& snapshot) {
    GATEHOUSE_RETURN_IF_ERROR(advance(generation, snapshot.point.index));
    Result<BackupReader::Replay> loaded = reader_.load(generation, snapshot, options_);
    if (backup::is_damage(loaded.status())) {
      if (!has_expired(generation, snapshot)) report(loaded.status().message());
      return {};
    }
    GATEHOUSE_RETURN_IF_ERROR(loaded.status());
    if (replay_ && replay_->database().state_hash() != (*loaded)->database().state_hash()) {
      report(snapshot.path(generation.name) + " has a different hash than the replayed log");
    } else {
      print("  ok    snapshot at " + backup::describe(snapshot.point) +
            (replay_ ? " matches the replayed log" : ""));
    }
    replay_ = *std::move(loaded);
    base_ = snapshot;
    return {};
  }

  // Drops the replay if it cannot reach the index.
  Status advance(const backup::Generation& generation, uint64_t index) {
    if (!replay_) return {};
    Status status = BackupReader::advance(*replay_, {.index = index});
    last_ = replay_->point();
    if (!backup::is_damage(status)) return status;
    replay_.reset();
    if (has_expired(generation, base_)) return {};
    // A new snapshot can be ahead of the log.
    if (status.code() != StatusCode::kNotFound || last_->index < generation.head.last.index ||
        !generation.head_status.ok()) {
      report(status.message() + "; the last restorable point before it is " +
             backup::describe(*last_));
    }
    return {};
  }

  // A running cluster prunes while this command reads. The last snapshot is never excused, so that
  // success always means that something was verified.
  bool has_expired(const backup::Generation& generation, const backup::SnapshotName& snapshot) {
    if (!snapshot.archived && snapshot == generation.snapshots.back()) return false;
    const auto listed =
        backup::list_snapshots(reader_.target(), generation.name, snapshot.archived);
    if (!listed.ok() || std::ranges::count(*listed, snapshot) > 0) return false;
    print("  skip  snapshot at " + backup::describe(snapshot.point) + " has been pruned meanwhile");
    return true;
  }

  void report(const std::string& problem) {
    ++problems_;
    print("  FAIL  " + problem);
  }

  void print(const std::string& line) {
    out_.line(line);
    out_.flush();
  }

  BackupReader& reader_;
  backup::Replayer::Options options_;
  Output& out_;
  BackupReader::Replay replay_;
  backup::SnapshotName base_;  // of the replay
  std::optional<backup::Point> last_;
  size_t problems_ = 0;
};

}  // namespace

Exit run_backup_verify(Invocation& in) {
  CTL_RETURN_IF_FAILED(in.prepare_output());
  if (in.out.format != Format::kSimple) return unsupported(in.out.format);
  const auto max_age = parse_duration_with_days(in.flags.text("max-age"));
  if (in.flags.given("max-age") && (!max_age.ok() || max_age->count() <= 0)) {
    return bad_arguments("--max-age must be a positive duration, such as 1h or 2d");
  }
  BackupReader reader;
  CTL_RETURN_IF_ERROR(reader.open(in, in.words[0]));
  const Result<backup::Replayer::Options> options = reader.scratch(in);
  CTL_RETURN_IF_ERROR(options.status());
  const uint64_t latest_ms = reader.updated_ms();
  bool complete = reader.unreadable().empty();
  BackupVerifier verifier(reader, *options, in.out);
  if (in.flags.given("max-age")) verifier.verify_age(*max_age);
  for (const backup::Generation& generation : reader.generations()) {
    const Status status = verifier.verify(generation, generation.updated_ms() == latest_ms);
    if (!status.ok() && !reader.skip_unreadable(generation, status)) return failed(status);
    complete = complete && status.ok();
  }
  CTL_RETURN_IF_ERROR(reader.check_readable_after(latest_ms));
  if (verifier.problems() > 0) {
    return {kExitError, "problems found in the backup: " + std::to_string(verifier.problems())};
  }
  // Intact and recent objects may still be those of the wrong cluster.
  if (const auto selected = backup::select_generation(reader.generations(), {}, BackupReader::warn);
      !selected.ok())
    BackupReader::warn("a restore of the latest state would be refused: " +
                       selected.status().message());
  in.out.line(complete ? "The backup is intact." : "The generations that were read are intact.");
  return {};
}

}  // namespace gatehouse::ctl
