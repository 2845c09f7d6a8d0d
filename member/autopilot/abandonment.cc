#include "member/autopilot/abandonment.h"

#include <utility>

#include "etcd/history.h"

namespace gatehouse::autopilot {

Abandonment::Abandonment(env::FileSystem& files, const std::string& data_directory,
                         uint64_t history_id, log::Logger logger)
    : files_(files),
      directory_(env::join_path(data_directory, "member")),
      // The ID keeps the record from applying to a history that this member forces later.
      path_(env::join_path(directory_, "abandoned-" + etcd::history_id_text(history_id))),
      logger_(std::move(logger)) {}

bool Abandonment::is_recorded() const {
  const Result<bool> exists = files_.exists(path_);
  return exists.ok() && *exists;
}

void Abandonment::set_recorded(bool recorded) {
  if (recorded == is_recorded()) return;
  Status status =
      recorded ? files_.open(path_, env::OpenMode::kCreate).status() : files_.remove_file(path_);
  if (status.ok()) status = files_.sync_directory(directory_);
  if (status.ok()) return;
  LOG_WARN_LIMITED(logger_, "cannot save the autopilot's state", {"error", status.message()});
}

}  // namespace gatehouse::autopilot
