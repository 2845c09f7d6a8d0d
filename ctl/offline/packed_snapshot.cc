#include "ctl/offline/packed_snapshot.h"

#include <unistd.h>

#include <cerrno>
#include <cstdlib>

#include "common/codec/archive_format.h"
#include "common/env/disk_file_system.h"
#include "common/env/file_error.h"
#include "ctl/cli/progress.h"

namespace gatehouse::ctl {
namespace {

constexpr size_t kCompressedPieceBytes = size_t{1} << 20;

Result<std::string> read_archive_format(const env::File& file) {
  std::string head(codec::kArchiveHeadBytes, '\0');
  GATEHOUSE_RETURN_IF_ERROR(file.read_at(0, std::as_writable_bytes(std::span(head))).status());
  return std::string(codec::archive_format(head));
}

Status unsupported_archive(const env::File& file, const std::string& format) {
  return invalid_argument(file.path() + " is an archive (" + format +
                          "); unpack it and pass the snapshot file that it contains");
}

}  // namespace

Result<bool> is_compressed_snapshot(const env::File& file) {
  const Result<std::string> format = read_archive_format(file);
  GATEHOUSE_RETURN_IF_ERROR(format.status());
  if (format->empty()) return false;
  if (codec::decompressor_for(*format) != nullptr) return true;
  return unsupported_archive(file, *format);
}

Status decompress_snapshot(const env::File& from, env::File& to) {
  const Result<std::string> format = read_archive_format(from);
  GATEHOUSE_RETURN_IF_ERROR(format.status());
  const auto decompressor = codec::decompressor_for(*format);
  if (decompressor == nullptr) return unavailable(from.path() + " changed while it was read");
  const Result<uint64_t> size = from.size();
  GATEHOUSE_RETURN_IF_ERROR(size.status());
  ProgressBar bar("decompressing " + from.path(), *size, "bytes");

  uint64_t written = 0;
  const auto write = [&](std::string_view bytes) {
    GATEHOUSE_RETURN_IF_ERROR(to.write_at(written, bytes));
    if (std::exchange(written, written + bytes.size()) >= codec::kArchiveHeadBytes) return Status();
    const Result<std::string> inner = read_archive_format(to);
    if (!inner.ok() || inner->empty()) return inner.status();
    return unsupported_archive(from, *inner + " inside " + *format);
  };
  const std::string failure = "cannot decompress " + from.path() + " (" + *format + ")";
  std::string piece(kCompressedPieceBytes, '\0');
  for (uint64_t at = 0;;) {
    const Result<size_t> read = from.read_at(at, std::as_writable_bytes(std::span(piece)));
    GATEHOUSE_RETURN_IF_ERROR(read.status());
    if (*read == 0) break;
    const Status status = decompressor->feed({piece.data(), *read}, write);
    if (!status.ok())
      return status.code() == StatusCode::kDataLoss ? status.with_context(failure) : status;
    at += *read;
    bar.set(at);
  }
  if (!decompressor->complete())
    return {StatusCode::kDataLoss, failure + ": the file is truncated"};
  if (written > 0) return {};
  return {StatusCode::kDataLoss,
          from.path() + " contains no data; check the command that saved it"};
}

UnpackedSnapshot::~UnpackedSnapshot() {
  if (!copy_.empty()) unlink(copy_.c_str());
}

Status UnpackedSnapshot::open(const env::File& file) {
  original_ = file.path();
  const Result<bool> compressed = is_compressed_snapshot(file);
  if (!compressed.ok() || !*compressed) return compressed.status();
  const char* variable = std::getenv("TMPDIR");
  const std::string directory = variable != nullptr && *variable != '\0' ? variable : "/var/tmp";
  std::string name = env::join_path(directory, "gatehouse-snapshot-XXXXXX");
  const int fd = mkstemp(name.data());
  if (fd < 0) return env::file_error("create a file in", directory, errno).with_context("TMPDIR");
  close(fd);
  copy_ = name;
  env::DiskFileSystem files;
  const auto copy = files.open(copy_, env::OpenMode::kReadWrite);
  GATEHOUSE_RETURN_IF_ERROR(copy.status());
  return decompress_snapshot(file, **copy);
}

std::string UnpackedSnapshot::with_original_path(std::string message) const {
  const size_t at = message.find(path());
  if (at != std::string::npos) message.replace(at, path().size(), original_);
  return message;
}

}  // namespace gatehouse::ctl
