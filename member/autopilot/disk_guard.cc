#include "member/autopilot/disk_guard.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "member/autopilot/policy.h"

namespace gatehouse::autopilot {

namespace {

constexpr uint64_t kSampleMs = 50;
// No disk loses this much between two relaxed samples.
constexpr uint64_t kAmpleBytes = 8192 * kMiB;
constexpr uint64_t kRelaxedSampleMs = 1'000;
// The log takes space in segments of 64 MB.
constexpr uint64_t kMinReserveBytes = 128 * kMiB;
constexpr uint64_t kMaxReserveBytes = 1024 * kMiB;

std::string ballast_path(const std::string& data_directory) {
  return env::join_path(data_directory, "member/.ballast");
}

const std::string& log_directory(const member::Options& options) {
  return options.wal_dir.empty() ? options.data_dir : options.wal_dir;
}

// Errors are ignored: a member works without ballast, and the next sample tries again.
void adjust_ballast(const Disk& disk, const std::string& directory, const DiskSpace& space) {
  if (space.free_bytes < disk.ballast_bytes / 4) return release_ballast(disk.files, directory);
  if (space.free_bytes < space.reserve_bytes() + 2 * disk.ballast_bytes) return;
  const auto file = disk.files.open(ballast_path(directory), env::OpenMode::kCreateExclusive);
  if (file.ok() && !(*file)->allocate(0, disk.ballast_bytes).ok()) {
    release_ballast(disk.files, directory);
  }
}

}  // namespace

uint64_t DiskSpace::reserve_bytes() const {
  return std::clamp(size_bytes / 20, kMinReserveBytes, kMaxReserveBytes);
}

DiskSpace measure_disk(const std::string& path) {
  std::error_code error;
  for (auto at = std::filesystem::absolute(path, error);; at = at.parent_path()) {
    const std::filesystem::space_info space = std::filesystem::space(at, error);
    if (!error) return {space.capacity, space.available};
    if (!at.has_relative_path()) return {};
  }
}

void add_disk_metrics(metrics::Registry& registry, const member::Options& options) {
  const auto add = [&](const char* label, const std::string& path) {
    registry.computed_gauge("gatehouse_disk_free_bytes",
                            "Available space on the directory's filesystem.",
                            [path] { return static_cast<double>(measure_disk(path).free_bytes); },
                            {{"directory", label}});
    registry.computed_gauge("gatehouse_disk_size_bytes", "Size of the directory's filesystem.",
                            [path] { return static_cast<double>(measure_disk(path).size_bytes); },
                            {{"directory", label}});
  };
  add("data", options.data_dir);
  add("wal", log_directory(options));
}

void release_ballast(env::FileSystem& files, const std::string& data_directory) {
  static_cast<void>(files.remove_file(ballast_path(data_directory)));  // there may be none
}

DiskGuard::DiskGuard(env::Executor& executor, env::BackgroundPool& background, Disk disk,
                     const member::Options& options, const backend::Backend& backend,
                     std::function<void()> on_sample)
    : executor_(executor),
      background_(background),
      disk_(std::move(disk)),
      options_(options),
      backend_(backend),
      on_sample_(std::move(on_sample)) {
  timer_.arm(0);
}

void DiskGuard::sample() {
  const auto spaces = std::make_shared<std::pair<DiskSpace, DiskSpace>>();
  background_.run(
      executor_,
      [disk = disk_, &options = options_, spaces] {
        *spaces = {disk.measure(options.data_dir), disk.measure(log_directory(options))};
        adjust_ballast(disk, options.data_dir, spaces->first);
      },
      lifetime_.guard([this, spaces] { evaluate(spaces->first, spaces->second); }));
}

void DiskGuard::evaluate(DiskSpace data, DiskSpace wal) {
  // Applied writes that the database has yet to commit.
  const uint64_t committed = backend_.size_bytes();
  const uint64_t buffered = std::max(backend_.expected_size_bytes(), committed) - committed;
  data.free_bytes -= std::min(data.free_bytes, buffered);
  data_ = data;

  const bool was_low = low();
  shortage_.clear();
  const auto check = [&](const std::string& directory, const DiskSpace& space) {
    // Writes resume above the level at which they stop, so that the alarm does not flap.
    const uint64_t needed = space.reserve_bytes() + (was_low ? space.reserve_bytes() / 8 : 0);
    if (space.assumed_free_bytes() >= needed) return;
    shortage_ = directory + " has " + std::to_string(space.free_bytes / kMiB) +
                " MiB free; writes need " + std::to_string(needed / kMiB) + " MiB";
  };
  check(log_directory(options_), wal);
  check(options_.data_dir, data);
  const bool ample = std::min(data.assumed_free_bytes(), wal.assumed_free_bytes()) >= kAmpleBytes;
  timer_.arm(ample ? kRelaxedSampleMs : kSampleMs);
  on_sample_();
}

}  // namespace gatehouse::autopilot
