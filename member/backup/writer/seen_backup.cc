#include "member/backup/writer/seen_backup.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <sstream>
#include <system_error>
#include <utility>
#include <vector>

#include "common/env/disk_file_system.h"
#include "common/env/replace_file.h"
#include "common/env/whole_file.h"
#include "member/backup/reader/catalog.h"

namespace gatehouse::backup {
namespace {

constexpr size_t kMaxSeenBackupBytes = 65'536;

struct SeenBackup {
  std::string generation;
  uint64_t cluster_id = 0;
  uint64_t index = 0;
  std::string directory;
};

std::optional<SeenBackup> parse_seen_backup(const std::string& text) {
  SeenBackup seen;
  std::istringstream input(text);
  input >> seen.generation >> seen.cluster_id >> seen.index >> std::ws;
  if (!std::getline(input, seen.directory, '\0') || !seen.directory.ends_with("/\n")) {
    return std::nullopt;
  }
  seen.directory.pop_back();
  return seen;
}

// A head may lag behind the log, and a slower writer may have set it back.
Result<bool> reaches(Target& target, const std::string& generation, const Header& head,
                     uint64_t index) {
  if (head.last.index >= index) return true;
  const Result<std::vector<SegmentName>> segments = list_segments(target, generation, 0);
  GATEHOUSE_RETURN_IF_ERROR(segments.status());
  return !segments->empty() && segments->back().last.index >= index;
}

Result<bool> holds_seen_backup(Target& target, const SeenBackup& seen) {
  Result<std::vector<std::string>> names = list_generations(target);
  GATEHOUSE_RETURN_IF_ERROR(names.status());
  std::ranges::stable_partition(*names, [&](const auto& name) { return name == seen.generation; });
  for (const std::string& name : *names) {
    const Result<Object> head = read_object(target, Kind::kHead, head_path(name));
    if (is_damage(head.status()) || is_unreadable(head.status())) {
      // The writer repairs or reports damage itself.
      if (name == seen.generation) return true;
      continue;
    }
    GATEHOUSE_RETURN_IF_ERROR(head.status());
    if (head->header.cluster_id != seen.cluster_id) continue;
    const Result<bool> reached = reaches(target, name, head->header, seen.index);
    if (!reached.ok() || *reached) return reached;
  }
  return false;
}

class SeenBackupTarget final : public Target {
 public:
  SeenBackupTarget(std::unique_ptr<Target> target, std::string directory, std::string record)
      : target_(std::move(target)), directory_(std::move(directory)), record_(std::move(record)) {}

  Status put(const std::string& path, std::string bytes) override {
    GATEHOUSE_RETURN_IF_ERROR(check());
    return target_->put(path, std::move(bytes));
  }

  // The objects of an unmounted share must not pass for deleted.
  Result<std::string> get(const std::string& path, size_t expected_bytes) override {
    Result<std::string> bytes = target_->get(path, expected_bytes);
    if (bytes.status().code() == StatusCode::kNotFound) GATEHOUSE_RETURN_IF_ERROR(check());
    return bytes;
  }

  Result<Listing> list(const std::string& directory, const std::string& start_after) override {
    GATEHOUSE_RETURN_IF_ERROR(check());
    return target_->list(directory, start_after);
  }

  Status remove(const std::string& path) override { return target_->remove(path); }
  void cancel() override { target_->cancel(); }

  Status remember(const std::string& generation, uint64_t cluster_id, uint64_t index) override {
    env::DiskFileSystem files;
    return env::replace_file(
        files, record_, fmt::format("{} {} {} {}\n", generation, cluster_id, index, directory_));
  }

 private:
  Status check() {
    const Result<env::WholeFile> file = env::read_whole_file(record_, kMaxSeenBackupBytes);
    if (file.status().code() == StatusCode::kNotFound) return {};
    // Callers take some codes for a fault of the object that they asked for.
    if (!file.ok()) return unavailable(file.status().message());
    const std::optional<SeenBackup> seen = parse_seen_backup(file->bytes);
    if (!seen) {
      return unavailable(
          fmt::format("{} is damaged; check that --backup-to is mounted, and delete it", record_));
    }
    if (seen->directory != directory_) return {};
    const Result<bool> held = holds_seen_backup(*target_, *seen);
    if (!held.ok() || *held) return held.status();
    return unavailable(
        fmt::format("--backup-to {} no longer has the backup that this member has seen there "
                    "(generation {}, up to index {}). Mount it, or start a new backup with: rm {}",
                    directory_, seen->generation, seen->index, record_));
  }

  const std::unique_ptr<Target> target_;
  const std::string directory_;  // absolute, with a final slash
  const std::string record_;
};

}  // namespace

std::unique_ptr<Target> require_seen_backup(std::unique_ptr<Target> target,
                                            const std::string& location, std::string record) {
  // Links are not resolved, because the mount may hang or be absent.
  std::error_code error;
  std::string directory = std::filesystem::absolute(location + "/", error).lexically_normal();
  return std::make_unique<SeenBackupTarget>(std::move(target), std::move(directory),
                                            std::move(record));
}

}  // namespace gatehouse::backup
