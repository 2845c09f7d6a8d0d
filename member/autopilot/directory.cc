#include "member/autopilot/directory.h"

#include <span>
#include <utility>

#include "common/env/replace_file.h"
#include "member/wal/log.h"

namespace gatehouse::autopilot {

namespace {

constexpr size_t kMaxRecordBytes = size_t{64} << 10;

// Sets `out` or returns the error.
Status check_exists(env::FileSystem& files, const std::string& path, bool& out) {
  const Result<bool> found = files.exists(path);
  if (found.ok()) out = *found;
  return found.status();
}

}  // namespace

DataDirectory::DataDirectory(env::FileSystem& files, std::string data, std::string wal)
    : files_(files),
      data_(std::move(data)),
      wal_(std::move(wal)),
      record_(env::join_path(data_, ".rejoin")) {}

Result<bool> DataDirectory::has_log() const {
  return wal::exists(files_, wal_.empty() ? env::join_path(data_, "member/wal") : wal_);
}

Result<bool> DataDirectory::has_database() const {
  return files_.exists(env::join_path(data_, "member/snap/db"));
}

Result<std::optional<autopilotpb::Candidate>> DataDirectory::read_record() const {
  std::optional<autopilotpb::Candidate> record;
  const auto file = files_.open(record_, env::OpenMode::kRead);
  if (file.status().code() == StatusCode::kNotFound) return record;
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  std::string bytes(kMaxRecordBytes, '\0');
  const Result<size_t> size = (*file)->read_at(0, std::as_writable_bytes(std::span(bytes)));
  GATEHOUSE_RETURN_IF_ERROR(size.status());
  bytes.resize(*size);
  if (!record.emplace().ParseFromString(bytes) || record->replaces() == 0) {
    return Status(StatusCode::kFailedPrecondition,
                  record_ + " is damaged. Start with an empty data directory and --join");
  }
  return record;
}

Status DataDirectory::write_record(const autopilotpb::Candidate& record) const {
  GATEHOUSE_RETURN_IF_ERROR(unused_name().status());
  GATEHOUSE_RETURN_IF_ERROR(env::create_directories_durably(files_, data_));
  return env::replace_file(files_, record_, record.SerializeAsString());
}

Status DataDirectory::remove_record() const {
  const Status removed = files_.remove_file(record_);
  if (removed.code() == StatusCode::kNotFound) return Status();
  return removed.ok() ? files_.sync_directory(data_) : removed;
}

// A name is used once `member` is in it, or if it has log segments whose database was deleted.
// Anything else is an interrupted move, which continues under the same name.
Result<std::string> DataDirectory::unused_name() const {
  for (size_t number = 1; number <= kMaxSetAside; ++number) {
    std::string name = "set-aside-" + std::to_string(number);
    bool begun = false;
    bool used = false;
    GATEHOUSE_RETURN_IF_ERROR(check_exists(files_, env::join_path(data_, name), begun));
    if (begun || !wal_.empty()) {
      GATEHOUSE_RETURN_IF_ERROR(check_exists(
          files_, begun ? env::join_path(data_, name + "/member") : env::join_path(wal_, name),
          used));
    }
    if (!used) return name;
  }
  return Status(StatusCode::kFailedPrecondition,
                data_ + ": data has been set aside " + std::to_string(kMaxSetAside) +
                    " times. Check the disk, then delete the set-aside-* directories");
}

Status DataDirectory::move_log(const std::string& name) const {
  const auto entries = files_.list(wal_);
  if (entries.status().code() == StatusCode::kNotFound) return Status();
  GATEHOUSE_RETURN_IF_ERROR(entries.status());
  const std::string target = env::join_path(wal_, name);
  GATEHOUSE_RETURN_IF_ERROR(env::create_directories_durably(files_, target));
  for (const env::DirectoryEntry& entry : *entries) {
    if (!entry.name.ends_with(wal::kSegmentSuffix)) continue;
    GATEHOUSE_RETURN_IF_ERROR(
        files_.rename(env::join_path(wal_, entry.name), env::join_path(target, entry.name)));
  }
  GATEHOUSE_RETURN_IF_ERROR(files_.sync_directory(target));
  return files_.sync_directory(wal_);
}

Result<std::string> DataDirectory::set_aside() const {
  const std::string member = env::join_path(data_, "member");
  bool has_member = false;
  GATEHOUSE_RETURN_IF_ERROR(check_exists(files_, member, has_member));
  const Result<bool> log = has_log();
  if (!has_member && log.ok() && !*log) return std::string();

  const Result<std::string> name = unused_name();
  GATEHOUSE_RETURN_IF_ERROR(name.status());
  std::string target = env::join_path(data_, *name);
  GATEHOUSE_RETURN_IF_ERROR(env::create_directories_durably(files_, member));
  GATEHOUSE_RETURN_IF_ERROR(env::create_directories_durably(files_, target));
  if (!wal_.empty()) GATEHOUSE_RETURN_IF_ERROR(move_log(*name));
  GATEHOUSE_RETURN_IF_ERROR(env::rename_durably(files_, member, env::join_path(target, "member")));
  GATEHOUSE_RETURN_IF_ERROR(files_.sync_directory(data_));
  return target;
}

}  // namespace gatehouse::autopilot
