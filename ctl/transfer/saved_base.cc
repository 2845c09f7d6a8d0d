#include "ctl/transfer/saved_base.h"

#include <cstdlib>
#include <fstream>

#include "common/codec/crc32c.h"
#include "ctl/cli/go_text.h"
#include "etcd/history.h"

namespace gatehouse::ctl {

SavedBase::SavedBase(const std::string& command, uint64_t cluster_id, uint64_t history_id,
                     const etcdserverpb::RangeRequest& range, int64_t source)
    : history_id_(history_id) {
  const char* state = std::getenv("XDG_STATE_HOME");
  const char* home = std::getenv("HOME");
  if (state != nullptr && *state != '\0') {
    path_ = state;
  } else if (home != nullptr && *home != '\0') {
    path_ = std::string(home) + "/.local/state";
  } else {
    return;
  }
  path_ /= "gatehouse/" + command + "-" + hex16(cluster_id) + "-" + std::to_string(source) + "-" +
           std::to_string(codec::crc32c(range.SerializeAsString()));
}

SavedBase::Run SavedBase::read() const {
  Run run;
  uint64_t history_id = 0;
  std::ifstream(path_) >> run.base >> history_id >> run.conflicts;
  return etcd::histories_differ(history_id, history_id_) ? Run() : run;
}

bool SavedBase::abandoned() const {
  std::error_code error;
  const auto written = std::filesystem::last_write_time(path_, error);
  return !error && std::chrono::file_clock::now() - written > kAbandonedAfter;
}

bool SavedBase::write(Run run) const {
  std::error_code ignored;
  std::filesystem::create_directories(path_.parent_path(), ignored);
  std::ofstream file(path_);
  file << run.base << '\n' << history_id_ << '\n' << run.conflicts << '\n';
  return file.flush().good();
}

void SavedBase::touch() const {
  std::error_code ignored;
  std::filesystem::last_write_time(path_, std::chrono::file_clock::now(), ignored);
}

void SavedBase::remove() const {
  std::error_code ignored;
  std::filesystem::remove(path_, ignored);
}

}  // namespace gatehouse::ctl
