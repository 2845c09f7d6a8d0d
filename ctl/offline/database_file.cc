#include "ctl/offline/database_file.h"

#include <array>
#include <string_view>
#include <thread>

#include "common/codec/sha256.h"
#include "ctl/cli/progress.h"
#include "ctl/offline/packed_snapshot.h"

namespace gatehouse::ctl {
namespace {

constexpr uint64_t kHashBytes = 32;
constexpr uint64_t kSectorBytes = 512;  // a database is a multiple of it
constexpr size_t kPieceBytes = 1 << 20;
constexpr std::chrono::milliseconds kLockRetryPause{50};

std::string byte_list(std::string_view bytes) {
  std::string list;
  for (const char c : bytes) {
    list += (list.empty() ? "" : " ") + std::to_string(static_cast<unsigned char>(c));
  }
  return "[" + list + "]";
}

struct SavedFile {
  std::unique_ptr<env::File> file;
  uint64_t bytes = 0;  // of the database
  bool hashed = false;
};

Result<SavedFile> open_saved(env::FileSystem& files, const std::string& path) {
  Result<std::unique_ptr<env::File>> file = files.open(path, env::OpenMode::kRead);
  if (file.status().code() == StatusCode::kNotFound) {
    return not_found("open " + path + ": no such file or directory");
  }
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  const Result<uint64_t> size = (*file)->size();
  GATEHOUSE_RETURN_IF_ERROR(size.status());
  const bool hashed = *size % kSectorBytes == kHashBytes;
  return SavedFile{*std::move(file), hashed ? *size - kHashBytes : *size, hashed};
}

// Gives the database to `take`, piece by piece; then DataLoss if the hash behind it is not its.
template <typename Take>
Status read_saved(const SavedFile& saved, bool check, const std::string& title, Take take) {
  ProgressBar bar(title, saved.bytes, "bytes");
  codec::Sha256 hash;
  std::string piece(kPieceBytes, '\0');
  for (uint64_t at = 0; at < saved.bytes;) {
    const size_t wanted = static_cast<size_t>(std::min<uint64_t>(kPieceBytes, saved.bytes - at));
    const Result<size_t> read =
        saved.file->read_at(at, std::as_writable_bytes(std::span(piece.data(), wanted)));
    GATEHOUSE_RETURN_IF_ERROR(read.status());
    if (*read == 0)
      return Status(StatusCode::kDataLoss, saved.file->path() + ": was truncated while being read");
    const std::string_view part(piece.data(), *read);
    if (check) hash.update(part);
    GATEHOUSE_RETURN_IF_ERROR(take(at, part));
    at += *read;
    bar.set(at);
  }
  if (!check) return {};
  std::string wanted(kHashBytes, '\0');
  const Result<size_t> read =
      saved.file->read_at(saved.bytes, std::as_writable_bytes(std::span(wanted)));
  GATEHOUSE_RETURN_IF_ERROR(read.status());
  const auto digest = hash.finish();
  const std::string got(digest.begin(), digest.end());
  if (got == wanted) return {};
  return Status(StatusCode::kDataLoss,
                "expected sha256 " + byte_list(wanted) + ", got " + byte_list(got));
}

Status missing_snapshot_hash() {
  return {StatusCode::kFailedPrecondition, "snapshot missing hash but --skip-hash-check=false"};
}

// The hash is checked and removed afterwards, because only the size shows whether there is one.
Status decompress_database(env::FileSystem& files, const env::File& from, const std::string& to,
                           bool check_hash) {
  const auto copy = files.open(to, env::OpenMode::kCreateExclusive);
  GATEHOUSE_RETURN_IF_ERROR(copy.status());
  GATEHOUSE_RETURN_IF_ERROR(decompress_snapshot(from, **copy));
  const Result<SavedFile> saved = open_saved(files, to);
  GATEHOUSE_RETURN_IF_ERROR(saved.status());
  if (check_hash) {
    if (!saved->hashed) return missing_snapshot_hash();
    GATEHOUSE_RETURN_IF_ERROR(read_saved(*saved, true, "checking the hash",
                                         [](uint64_t, std::string_view) { return Status(); }));
  }
  GATEHOUSE_RETURN_IF_ERROR((*copy)->truncate(saved->bytes));
  return (*copy)->sync_data();
}

}  // namespace

Status copy_database(env::FileSystem& files, const std::string& from, const std::string& to,
                     bool check_hash) {
  const Result<SavedFile> source = open_saved(files, from);
  GATEHOUSE_RETURN_IF_ERROR(source.status());
  const Result<bool> compressed = is_compressed_snapshot(*source->file);
  GATEHOUSE_RETURN_IF_ERROR(compressed.status());
  if (*compressed) return decompress_database(files, *source->file, to, check_hash);
  if (check_hash && !source->hashed) return missing_snapshot_hash();
  Result<std::unique_ptr<env::File>> copy = files.open(to, env::OpenMode::kCreateExclusive);
  GATEHOUSE_RETURN_IF_ERROR(copy.status());
  GATEHOUSE_RETURN_IF_ERROR(
      read_saved(*source, check_hash, "copying the database",
                 [&](uint64_t at, std::string_view part) { return (*copy)->write_at(at, part); }));
  return (*copy)->sync_data();
}

Result<bool> check_saved_hash(env::FileSystem& files, const std::string& path) {
  const Result<SavedFile> saved = open_saved(files, path);
  GATEHOUSE_RETURN_IF_ERROR(saved.status());
  if (!saved->hashed) {
    if (saved->bytes % kSectorBytes == 0) return false;
    return Status(StatusCode::kDataLoss,
                  path + ": " + std::to_string(saved->bytes) + " bytes: cut off");
  }
  const Status status = read_saved(*saved, true, "reading " + path,
                                   [](uint64_t, std::string_view) { return Status(); });
  if (!status.ok()) return status.with_context(path);
  return true;
}

Status wait_for_lock(env::File& database, std::chrono::nanoseconds timeout) {
  const auto start = std::chrono::steady_clock::now();
  while (true) {
    Status locked = database.try_lock(env::File::LockKind::kFlock);
    if (locked.code() != StatusCode::kFailedPrecondition) return locked;
    if (timeout.count() > 0 && std::chrono::steady_clock::now() - start >= timeout) {
      return Status(locked.code(),
                    locked.message() + " (stop the member that uses it, or see --timeout)");
    }
    std::this_thread::sleep_for(kLockRetryPause);
  }
}

}  // namespace gatehouse::ctl
