#include "member/backup/directory_target.h"

#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <system_error>
#include <thread>

#include "common/env/disk_file_system.h"
#include "common/env/entropy.h"
#include "common/env/replace_file.h"
#include "common/env/whole_file.h"
#include "member/backup/clock.h"
#include "member/backup/waiter.h"

namespace gatehouse::backup {
namespace {

// Bounds the threads and the memory that a hung mount can hold.
constexpr int kMaxFileOperations = 12;
constexpr uint64_t kAbandonedFileMs = 3'600'000;
constexpr std::string_view kIncomingDirectory = ".incoming";

std::string parent_of(const std::string& path) { return std::filesystem::path(path).parent_path(); }

Status write_atomically(const std::string& root, const std::string& path, std::string_view bytes,
                        const CheckRoom& check_room) {
  env::DiskFileSystem files;
  const std::string incoming = env::join_path(root, kIncomingDirectory);
  GATEHOUSE_RETURN_IF_ERROR(env::create_directories_durably(files, incoming));
  if (check_room) GATEHOUSE_RETURN_IF_ERROR(check_room(root, bytes.size()));
  const std::string temporary =
      env::join_path(incoming, generation_name(wall_clock_ms(), env::SystemEntropy().next()));
  GATEHOUSE_RETURN_IF_ERROR(env::write_new_file(temporary, bytes, 0600));
  Status status = env::create_directories_durably(files, parent_of(path));
  if (status.ok()) status = env::rename_durably(files, temporary, path);
  if (!status.ok()) static_cast<void>(files.remove_file(temporary));
  return status;
}

// Removes the temporary files of writers that crashed. Their names start with a time.
void remove_abandoned_files(const std::string& root) {
  env::DiskFileSystem files;
  const std::string incoming = env::join_path(root, kIncomingDirectory);
  const Result<Listing> entries = files.list(incoming);
  if (!entries.ok()) return;
  const std::string limit = format_basic_time(wall_clock_ms() - kAbandonedFileMs);
  for (const env::DirectoryEntry& entry : *entries) {
    if (is_generation_name(entry.name) && entry.name < limit) {
      static_cast<void>(files.remove_file(env::join_path(incoming, entry.name)));
    }
  }
}

Status remove_with_empty_parents(const std::string& root, const std::string& path) {
  Status status = env::DiskFileSystem().remove_file(env::join_path(root, path));
  if (!status.ok() && status.code() != StatusCode::kNotFound) return status;
  std::string parent = parent_of(path);
  while (!parent.empty() && ::rmdir(env::join_path(root, parent).c_str()) == 0) {
    parent = parent_of(parent);
  }
  return {};
}

// A generation may have been moved to another disk and linked back.
Result<Listing> list_with_linked_generations(const std::string& directory) {
  Result<Listing> entries = env::DiskFileSystem().list(directory);
  GATEHOUSE_RETURN_IF_ERROR(entries.status());
  for (env::DirectoryEntry& entry : *entries) {
    if (entry.directory || !is_generation_name(entry.name)) continue;
    const std::string path = env::join_path(directory, entry.name);
    std::error_code error;
    entry.directory = std::filesystem::is_symlink(path, error);
  }
  return entries;
}

// The objects behind a broken link must not pass for deleted.
Status check_generation_link(const std::string& root, const std::string& path) {
  const std::string link = env::join_path(root, path.substr(0, path.find('/')));
  std::error_code error;
  if (!std::filesystem::is_symlink(link, error) || std::filesystem::is_directory(link, error))
    return {};
  return {StatusCode::kFailedPrecondition,
          link + " is a link to no accessible directory; repair or remove it"};
}

// For a member that has yet to see a backup, this is the only sign of a share that is not mounted.
Status check_parent(const std::string& root) {
  std::error_code error;
  const std::filesystem::path parent =
      std::filesystem::absolute(root + "/..", error).lexically_normal();
  if (std::filesystem::status(parent, error).type() != std::filesystem::file_type::not_found) {
    return {};
  }
  return unavailable(root + ": " + parent.string() + " does not exist; mount or create it");
}

class DirectoryTarget final : public Target {
 public:
  DirectoryTarget(std::string root, CheckRoom check_room)
      : root_(std::move(root)), check_room_(std::move(check_room)) {}

  Status put(const std::string& path, std::string bytes) override {
    const size_t size = bytes.size();
    return run<Status>(
        path, size, [root = root_, bytes = std::move(bytes), room = check_room_](const auto& file) {
          return write_atomically(root, file, bytes, room);
        });
  }

  Result<std::string> get(const std::string& path, size_t expected_bytes) override {
    return run<Result<std::string>>(
        path, expected_bytes, [root = root_, path](const auto& file) -> Result<std::string> {
          Result<env::WholeFile> whole = env::read_whole_file(file, kMaxObjectBytes);
          if (!whole.ok()) GATEHOUSE_RETURN_IF_ERROR(check_generation_link(root, path));
          GATEHOUSE_RETURN_IF_ERROR(whole.status());
          return std::move(whole->bytes);
        });
  }

  Result<Listing> list(const std::string& directory, const std::string& /*start_after*/) override {
    auto entries = run<Result<Listing>>(directory, kChunkBytes, list_with_linked_generations);
    if (entries.status().code() == StatusCode::kNotFound) return Listing();
    return entries;
  }

  Status remove(const std::string& path) override {
    return run<Status>(path, 0, [root = root_, path](const auto&) {
      remove_abandoned_files(root);
      return remove_with_empty_parents(root, path);
    });
  }

  void cancel() override { waiter_.cancel(); }

 private:
  // A system call on a hung mount cannot be interrupted. Each operation therefore runs on a
  // detached thread, and must own everything that it uses.
  template <typename T, typename Operation>
  T run(const std::string& path, size_t bytes, Operation operation) {
    const std::string file = env::join_path(root_, path);
    if (*running_ >= kMaxFileOperations) {
      return unavailable(root_ + ": the file system is not responding");
    }
    return waiter_.wait<T>(file, transfer_timeout_ms(bytes), [&](const auto& deliver) {
      ++*running_;
      try {
        std::thread([operation = std::move(operation), file, deliver, running = running_,
                     root = root_] {
          const Status reachable = check_parent(root);
          T result = reachable.ok() ? operation(file) : T(reachable);
          --*running;
          deliver(std::move(result));
        }).detach();
      } catch (const std::system_error& error) {
        --*running_;
        deliver(unavailable(file + ": cannot start a thread: " + error.what()));
      }
    });
  }

  const std::string root_;
  const CheckRoom check_room_;
  const std::shared_ptr<std::atomic<int>> running_ = std::make_shared<std::atomic<int>>(0);
  Waiter waiter_;
};

}  // namespace

Status check_location(const std::string& location, const std::string& data_directory) {
  if (location.find(':') < location.find('/')) return {};
  const auto normal = [](const std::string& directory) {
    std::error_code error;
    return std::filesystem::absolute(directory + "/", error).lexically_normal().string();
  };
  if (!normal(location).starts_with(normal(data_directory))) return {};
  return invalid_argument(
      "it is inside the data directory and would be lost with it; use another file system");
}

std::unique_ptr<Target> open_directory_target(std::string root, CheckRoom check_room) {
  return std::make_unique<DirectoryTarget>(std::move(root), std::move(check_room));
}

}  // namespace gatehouse::backup
