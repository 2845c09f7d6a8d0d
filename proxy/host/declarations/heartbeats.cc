#include "proxy/host/declarations/heartbeats.h"

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <fstream>

#include "common/base/file_state.h"
#include "common/env/disk_file_system.h"
#include "common/env/file_error.h"
#include "common/env/whole_file.h"

namespace gatehouse::agent {

std::optional<Heartbeat> Heartbeats::find(const std::string& id) const {
  const MutexLock lock(mutex_);
  const auto found = latest_.find(id);
  return found == latest_.end() ? std::nullopt : std::optional(found->second);
}

Status Heartbeats::record(const std::string& id, const Heartbeat& heartbeat) {
  {
    const MutexLock lock(mutex_);
    latest_[id] = heartbeat;
  }
  if (!file_state(directory_).exists()) {
    env::DiskFileSystem files;
    GATEHOUSE_RETURN_IF_ERROR(env::create_directories_durably(files, directory_));
  }
  const std::string path = path_for(id);
  const std::string temporary = env::hidden_beside(path, ".new");
  std::ofstream file(temporary);
  file << (heartbeat.passing ? '+' : '-') << heartbeat.reason;
  file.close();
  if (file && std::rename(temporary.c_str(), path.c_str()) == 0) return Status();
  return env::file_error("write", path, errno);
}

void Heartbeats::load(const std::string& id, uint64_t now_ms) {
  const std::string path = path_for(id);
  const std::chrono::nanoseconds modified(file_state(path).modified_ns);
  const Result<env::WholeFile> file = env::read_whole_file(path, kMaxReasonBytes + 1);
  const auto age = std::chrono::duration_cast<std::chrono::milliseconds>(
      std::chrono::system_clock::now().time_since_epoch() - modified);
  // If the clock was set back, the report's age is unknown.
  if (!file.ok() || file->bytes.empty() || age.count() < 0) return;
  const Heartbeat saved{.passing = file->bytes.front() == '+',
                        .reason = file->bytes.substr(1),
                        .received_ms = static_cast<int64_t>(now_ms) - age.count()};
  const MutexLock lock(mutex_);
  Heartbeat& known = latest_.try_emplace(id, saved).first->second;
  if (known.received_ms < saved.received_ms) known = saved;
}

void Heartbeats::forget(const std::string& id) {
  static_cast<void>(std::remove(path_for(id).c_str()));
  const MutexLock lock(mutex_);
  latest_.erase(id);
}

std::string Heartbeats::path_for(const std::string& id) const {
  return env::join_path(directory_, id).append(kFileEnding);
}

}  // namespace gatehouse::agent
