#include "member/history/copy_detector.h"

#include <memory>
#include <span>
#include <utility>

#include "common/env/replace_file.h"

namespace gatehouse::history {

namespace {

using autopilot::FileIdentity;
using autopilotpb::Provenance;
using Disk = CopyDetector::Disk;

constexpr std::string_view kProvenanceFile = "provenance";
constexpr size_t kMaxProvenanceBytes = size_t{16} << 10;
// Limits the rate of writes while surveys are frequent.
constexpr uint64_t kProvenanceDelayMs = 1'000;

Result<Provenance> read_provenance(const Disk& disk, const std::string& path) {
  Provenance record;
  const auto file = disk.files.open(path, env::OpenMode::kRead);
  if (file.status().code() == StatusCode::kNotFound) return record;
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  std::string bytes(kMaxProvenanceBytes, 0);
  const Result<size_t> size = (*file)->read_at(0, std::as_writable_bytes(std::span(bytes)));
  GATEHOUSE_RETURN_IF_ERROR(size.status());
  bytes.resize(*size);
  if (!record.ParseFromString(bytes)) return Status(StatusCode::kDataLoss, path + " is damaged");
  const Result<FileIdentity> identity = disk.identify(path);
  GATEHOUSE_RETURN_IF_ERROR(identity.status());
  if (!is_same_file(*identity, {record.inode(), record.birth_ns()})) record.set_copy(true);
  return record;
}

Status write_provenance(const Disk& disk, const std::string& directory, Provenance record) {
  const std::string path = env::join_path(directory, kProvenanceFile);
  const std::string temporary = path + ".tmp";
  return env::replace_file(disk.files, path, temporary, [&](env::File& file) -> Status {
    const Result<FileIdentity> identity = disk.identify(temporary);
    GATEHOUSE_RETURN_IF_ERROR(identity.status());
    record.set_inode(identity->inode);
    record.set_birth_ns(identity->birth_ns);
    return file.write_at(0, record.SerializeAsString());
  });
}

}  // namespace

CopyDetector::CopyDetector(env::Executor& executor, env::BackgroundPool& background, Disk disk,
                           const std::string& data_directory, bool assumed, log::Logger logger)
    : executor_(executor),
      background_(background),
      disk_(std::move(disk)),
      directory_(env::join_path(data_directory, "member")),
      consent_path_(consent_path(data_directory)),
      logger_(std::move(logger)),
      assumed_(assumed) {
  const auto stored = read_provenance(disk_, env::join_path(directory_, kProvenanceFile));
  if (stored.ok()) {
    record_ = *stored;
  } else {
    LOG_WARN(logger_, "cannot tell whether the data directory is a copy; assuming that it is",
             {"error", stored.status().message()});
    record_.set_copy(true);
  }
  on_saved(write_provenance(disk_, directory_, record_));
}

void CopyDetector::set_copy(bool copy) {
  assumed_ = assumed_ && copy;
  if (copy == is_proven()) return;
  record_.set_copy(copy);
  dirty_ = true;
  save();
}

void CopyDetector::observe(const autopilot::ClusterState& state) {
  google::protobuf::RepeatedPtrField<autopilotpb::Sighting> sightings;
  for (const autopilot::MemberState& each : state.members) {
    if (each.member.id == state.self) continue;
    autopilotpb::Sighting& sighting = *sightings.Add();
    sighting.set_id(each.member.id);
    for (const autopilotpb::Sighting& earlier : record_.sightings()) {
      if (earlier.id() == each.member.id) sighting = earlier;
    }
    if (!each.report || !each.report->caught_up()) continue;
    dirty_ = dirty_ || sighting.applied_index() != each.report->applied_index();
    sighting.set_applied_index(each.report->applied_index());
  }
  record_.mutable_sightings()->Swap(&sightings);
  if (dirty_ && !timer_.armed()) timer_.arm(kProvenanceDelayMs);
}

void CopyDetector::fill(autopilotpb::MemberReport& report) const {
  report.set_copy(is_copy());
  *report.mutable_sightings() = record_.sightings();
}

std::string CopyDetector::consent_path(const std::string& data_directory) {
  return env::join_path(data_directory, "member/accept-copy");
}

bool CopyDetector::take_consent() {
  const Result<bool> exists = disk_.files.exists(consent_path_);
  return exists.ok() && *exists && disk_.files.remove_file(consent_path_).ok();
}

void CopyDetector::save() {
  if (saving_ || !std::exchange(dirty_, false)) return;
  saving_ = true;
  const auto status = std::make_shared<Status>();
  background_.run(
      executor_,
      [disk = disk_, directory = directory_, record = record_, status] {
        *status = write_provenance(disk, directory, record);
      },
      lifetime_.guard([this, status] { on_saved(*status); }));
}

void CopyDetector::on_saved(const Status& status) {
  saving_ = false;
  if (status.ok()) return save();
  dirty_ = true;  // the next survey retries
  LOG_WARN_LIMITED(logger_, "cannot save the autopilot's state", {"error", status.message()});
}

}  // namespace gatehouse::history
