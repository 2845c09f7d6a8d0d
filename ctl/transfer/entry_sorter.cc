#include "ctl/transfer/entry_sorter.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <queue>
#include <tuple>

#include "common/env/disk_file_system.h"
#include "common/env/file_error.h"

namespace gatehouse::ctl {
namespace {

// In a run, this precedes the key and the value.
struct RunEntryHeader {
  uint64_t key_bytes;
  uint64_t value_bytes;
  int64_t lease;
  uint64_t line;
};

bool entry_precedes(const FileEntry& a, const FileEntry& b) {
  return std::tie(a.key, a.line) < std::tie(b.key, b.line);
}

class RunReader {
 public:
  RunReader(const env::File& file, uint64_t start, uint64_t end)
      : file_(file), offset_(start), end_(end) {}

  bool at_end() const { return offset_ == end_; }
  FileEntry& entry() { return entry_; }

  Status read_entry() {
    RunEntryHeader header{};
    GATEHOUSE_RETURN_IF_ERROR(read(reinterpret_cast<char*>(&header), sizeof header));
    entry_ = {std::string(header.key_bytes, '\0'), std::string(header.value_bytes, '\0'),
              header.lease, header.line};
    GATEHOUSE_RETURN_IF_ERROR(read(entry_.key.data(), header.key_bytes));
    return read(entry_.value.data(), header.value_bytes);
  }

 private:
  static constexpr size_t kBufferBytes = size_t{64} << 10;

  Status read(char* to, size_t size) {
    while (size > 0) {
      if (position_ == buffer_.size()) {
        buffer_.resize(kBufferBytes);
        const Result<size_t> filled =
            file_.read_at(offset_, std::as_writable_bytes(std::span(buffer_)));
        GATEHOUSE_RETURN_IF_ERROR(filled.status());
        if (*filled == 0) return internal_error(file_.path() + " was truncated");
        buffer_.resize(*filled);
        position_ = 0;
      }
      const size_t copied = buffer_.copy(to, size, position_);
      position_ += copied;
      offset_ += copied;
      to += copied;
      size -= copied;
    }
    return {};
  }

  const env::File& file_;
  uint64_t offset_;
  uint64_t end_;
  std::string buffer_;
  size_t position_ = 0;
  FileEntry entry_;
};

}  // namespace

Status EntrySorter::add(FileEntry entry) {
  pending_bytes_ += sizeof entry + entry.key.size() + entry.value.size();
  pending_.push_back(std::move(entry));
  return pending_bytes_ < run_bytes_ ? Status() : write_run();
}

Status EntrySorter::create_file() {
  if (const char* variable = std::getenv("TMPDIR"); directory_.empty() && variable != nullptr) {
    directory_ = variable;
  }
  if (directory_.empty()) directory_ = "/var/tmp";  // /tmp is often in memory
  std::string path = env::join_path(directory_, "gatehouse-import-XXXXXX");
  const int descriptor = mkstemp(path.data());
  if (descriptor < 0) return env::file_error("create a file in", directory_, errno);
  auto file = env::DiskFileSystem().open(path, env::OpenMode::kReadWrite);
  unlink(path.c_str());
  close(descriptor);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  file_ = *std::move(file);
  return {};
}

Status EntrySorter::write_run() {
  if (!file_) GATEHOUSE_RETURN_IF_ERROR(create_file().with_context("--work-dir"));
  std::sort(pending_.begin(), pending_.end(), entry_precedes);
  std::string run;
  run.reserve(pending_bytes_);
  for (const FileEntry& entry : pending_) {
    const RunEntryHeader header{entry.key.size(), entry.value.size(), entry.lease, entry.line};
    run.append(reinterpret_cast<const char*>(&header), sizeof header)
        .append(entry.key)
        .append(entry.value);
  }
  GATEHOUSE_RETURN_IF_ERROR(file_->write_at(run_bounds_.back(), run).with_context("--work-dir"));
  run_bounds_.push_back(run_bounds_.back() + run.size());
  pending_.clear();
  pending_bytes_ = 0;
  return {};
}

Status EntrySorter::for_each(const TakeEntry& take) {
  if (!file_) {
    std::sort(pending_.begin(), pending_.end(), entry_precedes);
    for (const FileEntry& entry : pending_) GATEHOUSE_RETURN_IF_ERROR(take(entry));
    return {};
  }
  if (!pending_.empty()) GATEHOUSE_RETURN_IF_ERROR(write_run());
  std::vector<RunReader> runs;
  runs.reserve(run_bounds_.size());
  const auto later = [&runs](size_t a, size_t b) {
    return entry_precedes(runs[b].entry(), runs[a].entry());
  };
  std::priority_queue<size_t, std::vector<size_t>, decltype(later)> queue(later);
  for (size_t i = 0; i + 1 < run_bounds_.size(); ++i) {
    GATEHOUSE_RETURN_IF_ERROR(
        runs.emplace_back(*file_, run_bounds_[i], run_bounds_[i + 1]).read_entry());
    queue.push(i);
  }
  while (!queue.empty()) {
    const size_t i = queue.top();
    queue.pop();
    GATEHOUSE_RETURN_IF_ERROR(take(std::move(runs[i].entry())));
    if (runs[i].at_end()) continue;
    GATEHOUSE_RETURN_IF_ERROR(runs[i].read_entry());
    queue.push(i);
  }
  return {};
}

}  // namespace gatehouse::ctl
