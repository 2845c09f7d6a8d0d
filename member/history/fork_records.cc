#include "member/history/fork_records.h"

#include <utility>

#include "common/base/hex.h"
#include "etcd/history.h"
#include "member/transport/identity.h"

namespace gatehouse::history {

ForkRecords::ForkRecords(env::FileSystem& files, const std::string& data_directory,
                         uint64_t history_id, log::Logger logger)
    : files_(files),
      directory_(env::join_path(data_directory, "member")),
      history_id_(history_id),
      logger_(std::move(logger)) {
  reload();
}

// The ID keeps a record from applying to a history that this member forces later.
std::string ForkRecords::prefix(std::string_view kind) const {
  return std::string(kind) + "-" + etcd::history_id_text(history_id_) + "-";
}

std::string ForkRecords::abandoned_path(uint64_t fork) const {
  return env::join_path(directory_, prefix("abandoned") + etcd::history_id_text(fork));
}

void ForkRecords::reload() {
  const auto entries = files_.list(directory_);
  if (!entries.ok()) {
    LOG_WARN_LIMITED(logger_, "failed to read the records of forced peers",
                     {"error", entries.status().message()});
    return;
  }
  for (const auto& [start, verdict] : {std::pair(prefix("fork"), Verdict::kContinued),
                                       std::pair(prefix("abandoned"), Verdict::kAbandoned)}) {
    for (const env::DirectoryEntry& entry : *entries) {
      const std::string& name = entry.name;
      if (!name.starts_with(start)) continue;
      const uint64_t fork = parse_hex(name.substr(start.size())).value_or(0);
      if (fork != 0) verdicts_[fork] = verdict;
    }
  }
}

std::vector<uint64_t> ForkRecords::with(Verdict verdict) const {
  std::vector<uint64_t> forks;
  for (const auto& [fork, own] : verdicts_) {
    if (own == verdict) forks.push_back(fork);
  }
  return forks;
}

void ForkRecords::record(uint64_t fork, Verdict verdict) {
  if (verdicts_.contains(fork) && verdicts_.at(fork) == verdict) return;
  const Status status = save(fork, verdict);
  verdicts_[fork] = verdict;
  if (!status.ok())
    LOG_WARN(logger_, "failed to record a forced peer", {"error", status.message()});
}

Status ForkRecords::save(uint64_t fork, Verdict verdict) {
  const auto create = [this](const std::string& path) {
    const Result<bool> exists = files_.exists(path);
    GATEHOUSE_RETURN_IF_ERROR(exists.status());
    if (!*exists) GATEHOUSE_RETURN_IF_ERROR(files_.open(path, env::OpenMode::kCreate).status());
    return files_.sync_directory(directory_);
  };
  // In this order, so that a crash cannot turn one verdict into the other.
  if (verdict == Verdict::kAbandoned) {
    GATEHOUSE_RETURN_IF_ERROR(create(abandoned_path(fork)));
  } else if (verdicts_.contains(fork)) {
    GATEHOUSE_RETURN_IF_ERROR(files_.remove_file(abandoned_path(fork)));
  }
  return create(env::join_path(directory_, prefix("fork") + etcd::history_id_text(fork)));
}

}  // namespace gatehouse::history
