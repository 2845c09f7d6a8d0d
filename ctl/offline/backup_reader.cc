#include "ctl/offline/backup_reader.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>

#include "common/env/file_error.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/progress.h"
#include "member/backup/clock.h"
#include "member/backup/open_target.h"
#include "member/backup/reader/selection.h"

namespace gatehouse::ctl {
namespace {

constexpr int kS3Attempts = 4;
constexpr std::chrono::seconds kProgressLineInterval{5};

// Shows a bar on a terminal. Restores also run in init containers, so elsewhere it prints lines.
template <typename Work>
Status with_backup_progress(const std::string& title, const std::string& unit, Work work) {
  ProgressBar bar(title, 0, unit);
  const bool terminal = isatty(STDERR_FILENO) != 0;
  const auto start = std::chrono::steady_clock::now();
  std::chrono::seconds printed{0};
  return work([&](uint64_t done, uint64_t total) {
    bar.set_total(total);
    bar.set(done);
    const auto elapsed =
        std::chrono::floor<std::chrono::seconds>(std::chrono::steady_clock::now() - start);
    if (terminal || elapsed < printed + kProgressLineInterval) return;
    printed = elapsed;
    std::fprintf(stderr, "%s\n", bar_text(title, done, total, unit, elapsed).c_str());
  });
}

// An explicit --command-timeout replaces the limit for listings. Its usual few seconds would be too short.
backup::Patience choose_patience(const Invocation& in) {
  backup::Patience patience{.attempts = kS3Attempts};
  if (in.flags.given("command-timeout")) {
    const int64_t given_ms = in.flags.duration("command-timeout") / std::chrono::milliseconds(1);
    patience.listing_ms = patience.root_listing_ms =
        std::max(patience.first_listing_ms, static_cast<uint64_t>(std::max<int64_t>(given_ms, 0)));
  }
  patience.first_listing_ms = patience.listing_ms;
  return patience;
}

void warn_of_unreadable(const std::string& generation, const Status& error) {
  BackupReader::warn("skipping the unreadable generation " + generation + ": " + error.message());
}

}  // namespace

BackupReader::~BackupReader() {
  if (scratch_directory_.empty()) return;
  const Status removed = env::DiskFileSystem().remove_tree(scratch_directory_);
  if (!removed.ok()) warn(removed.message());
}

void BackupReader::warn(const std::string& message) {
  std::fprintf(stderr, "Warning: %s\n", message.c_str());
}

Status BackupReader::open(const Invocation& in, const std::string& location) {
  std::string endpoint = in.flags.text("s3-endpoint");
  // Jobs that share the members' environment must reach the same server.
  const char* of_members = std::getenv("ETCD_BACKUP_S3_ENDPOINT");
  if (endpoint.empty() && of_members != nullptr && location.starts_with("s3://"))
    endpoint = of_members;
  if (std::error_code ignored; std::filesystem::is_regular_file(location, ignored)) {
    return invalid_argument(go_quote(location) +
                            " is a file, not a continuous backup. To recover keys from a snapshot, "
                            "use export --from and import, as in docs/backup.md#from-a-snapshot");
  }
  auto target = backup::open_target({location, endpoint}, choose_patience(in));
  GATEHOUSE_RETURN_IF_ERROR(target.status());
  target_ = *std::move(target);
  const ProgressBar waiting("listing the backup", 0, "", ProgressBar::kAlsoInLogs);
  auto catalog = backup::read_catalog(*target_, &unreadable_);
  GATEHOUSE_RETURN_IF_ERROR(catalog.status());
  const std::string& wanted = in.flags.text("generation");
  named_ = !wanted.empty();
  for (const backup::UnreadableGeneration& each : unreadable_) {
    if (catalog->empty() || each.name == wanted) return each.error;
    warn_of_unreadable(each.name, each.error);
  }
  if (catalog->empty()) {
    return not_found("no backup found in " + go_quote(location) +
                     "; use the value of the members' --backup-to");
  }
  catalog_ = *catalog;
  for (backup::Generation& generation : *catalog) {
    if (wanted.empty() || generation.name == wanted) generations_.push_back(std::move(generation));
  }
  if (!generations_.empty()) return {};
  return not_found("--generation " + go_quote(wanted) +
                   " does not exist; the backup has:" + describe_windows(*catalog));
}

uint64_t BackupReader::updated_ms() const {
  return std::ranges::max_element(generations_, {}, &backup::Generation::updated_ms)->updated_ms();
}

Status BackupReader::check_readable_after(uint64_t time_ms, bool restores) const {
  for (const backup::UnreadableGeneration& each : unreadable_) {
    // If not even its objects can be listed, it may be production beside a finished restore drill.
    const bool unknown = restores && each.end.index == 0;
    if (named_ || !(unknown || each.may_outlast(time_ms))) continue;
    return invalid_argument(
        "the unreadable generation " + each.name +
        " may be more recent; make it readable, or choose another with --generation:" +
        describe_windows(catalog_));
  }
  return {};
}

bool BackupReader::skip_unreadable(const backup::Generation& generation,
                                   const Status& error) const {
  if (!backup::is_unreadable(error) || generation.updated_ms() == updated_ms()) return false;
  warn_of_unreadable(generation.name, error);
  return true;
}

void BackupReader::update(const backup::Generation& generation) {
  for (auto* list : {&generations_, &catalog_}) {
    for (backup::Generation& each : *list) {
      if (each.name == generation.name) each = generation;
    }
  }
}

Result<const backup::Generation*> BackupReader::select(const backup::Goal& goal) const {
  const auto selected = backup::select_generation(generations_, goal, warn);
  GATEHOUSE_RETURN_IF_ERROR(selected.status());
  const backup::Generation* chosen = *selected;
  GATEHOUSE_RETURN_IF_ERROR(
      check_readable_after(std::min(goal.time_ms, chosen->updated_ms()), /*restores=*/true));
  if (!chosen->head_status.ok()) {
    if (goal.revision == INT64_MAX && goal.time_ms > chosen->updated_ms()) {
      return backup::data_loss(chosen->head_status.message() +
                               ", so the end of the log may be lost too\nThe last point found is " +
                               backup::describe(chosen->end()) + ": use --generation " +
                               chosen->name + " --to-revision " +
                               std::to_string(chosen->end().revision));
    }
    warn(chosen->head_status.message() + "; cannot check that the end of the log is complete");
  }
  if (goal.time_ms > chosen->covered_ms() && goal.time_ms <= chosen->head.written_ms) {
    return not_found(
        "the backup's writer was behind at --to-time, and is not known to have caught up; choose a "
        "point with --to-revision:" +
        describe_windows(generations_));
  }
  if (goal.time_ms != UINT64_MAX && goal.time_ms > chosen->updated_ms()) {
    warn("generation " + chosen->name + " was last updated at " +
         backup::format_time(chosen->updated_ms()) + ", before the requested time");
  }
  return chosen;
}

Status BackupReader::remove(const std::vector<std::string>& paths) {
  return with_backup_progress("deleting", "objects", [&](const auto& progress) -> Status {
    for (size_t i = 0; i < paths.size(); ++i) {
      GATEHOUSE_RETURN_IF_ERROR(target_->remove(paths[i]));
      progress(i + 1, paths.size());
    }
    return {};
  });
}

Result<backup::Replayer::Options> BackupReader::scratch(const Invocation& in) {
  CHECK(scratch_directory_.empty());
  std::string parent = in.flags.text("work-dir");
  if (const char* variable = std::getenv("TMPDIR"); parent.empty() && variable != nullptr) {
    parent = variable;
  }
  if (parent.empty()) parent = "/var/tmp";  // /tmp is often in memory
  std::string directory = env::join_path(parent, "gatehouse-backup-XXXXXX");
  if (mkdtemp(directory.data()) == nullptr) {
    return env::file_error("create a directory in", parent, errno).with_context("--work-dir");
  }
  scratch_directory_ = directory;
  return backup::Replayer::Options{.path = directory + "/db", .temporary = true};
}

Result<BackupReader::Replay> BackupReader::load(const backup::Generation& generation,
                                                const backup::SnapshotName& snapshot,
                                                const backup::Replayer::Options& options) {
  auto replayer = std::make_unique<backup::Replayer>(*target_, generation, options);
  const auto work = [&](const auto& progress) { return replayer->load(snapshot, progress); };
  GATEHOUSE_RETURN_IF_ERROR(with_backup_progress("reading the snapshot", "bytes", work));
  return replayer;
}

Status BackupReader::advance(backup::Replayer& replayer, const backup::Goal& goal) {
  const auto work = [&](const auto& progress) { return replayer.advance(goal, progress); };
  return with_backup_progress("replaying the log", "entries", work);
}

Result<BackupReader::Replay> BackupReader::replay(const backup::Generation& generation,
                                                  const backup::Goal& goal,
                                                  backup::Replayer::Options options) {
  options.on_bypassed = [](const Status& damage) { warn(damage.message()); };
  const backup::SnapshotName* archived = backup::find_archived(generation, goal);
  if (archived != nullptr && !backup::log_contains(generation, goal))
    return load(generation, *archived, options);
  Status damage;
  for (auto at = generation.snapshots.rbegin(); at != generation.snapshots.rend(); ++at) {
    if (!goal.includes(at->point)) continue;
    if (!damage.ok()) warn(damage.message() + "; trying the previous snapshot");
    Result<Replay> loaded = load(generation, *at, options);
    damage = loaded.status();
    if (backup::is_damage(damage)) continue;
    GATEHOUSE_RETURN_IF_ERROR(damage);

    backup::Replayer& replayer = **loaded;
    Status status = advance(replayer, goal);
    if (status.ok()) return loaded;
    if (!backup::is_damage(status)) return status;
    const backup::Point& reached = replayer.point();
    if (reached.revision == goal.revision && replayer.database().revision() == goal.revision) {
      warn(status.message() + "; the requested revision precedes the damage");
      return loaded;
    }
    return backup::data_loss(status.message() + "\nThe last restorable point before it is " +
                             backup::describe(reached) + ": use --generation " + generation.name +
                             " --to-revision " + std::to_string(reached.revision));
  }
  if (archived != nullptr) return load(generation, *archived, options);
  return backup::data_loss(damage.message() + "\nGeneration " + generation.name +
                           " has no earlier snapshot. Run \"backup verify\" to find the points "
                           "that can be restored.");
}

}  // namespace gatehouse::ctl
