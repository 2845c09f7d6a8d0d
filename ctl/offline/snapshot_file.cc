#include <sys/stat.h>

#include <chrono>
#include <optional>

#include "common/base/duration.h"
#include "common/base/hex.h"
#include "common/codec/crc32c.h"
#include "common/env/disk_file_system.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/json.h"
#include "ctl/cli/progress.h"
#include "ctl/commands/families.h"
#include "ctl/offline/database_file.h"
#include "ctl/offline/packed_snapshot.h"
#include "member/backend/read_file.h"
#include "member/mvcc/file_rows.h"
#include "member/schema/meta.h"

namespace gatehouse::ctl {
namespace {

using backend::Bucket;

// The file, and the lock that keeps members from changing it meanwhile.
struct QuietFile {
  std::unique_ptr<env::File> lock;
  backend::FileContents contents;
  std::optional<Waiting> waiting;
};

Exit open_file(const Invocation& in, QuietFile& file) {
  const std::string& path = in.words[0];
  struct stat found {};
  if (stat(path.c_str(), &found) != 0) {
    return {kExitError, "stat " + path + ": no such file or directory"};
  }
  env::DiskFileSystem files;
  Result<std::unique_ptr<env::File>> opened = files.open(path, env::OpenMode::kRead);
  CTL_RETURN_IF_ERROR(opened.status());
  file.lock = std::move(*opened);
  UnpackedSnapshot unpacked;
  CTL_RETURN_IF_ERROR(unpacked.open(*file.lock));
  file.waiting.emplace("reading " + path);
  CTL_RETURN_IF_ERROR(wait_for_lock(*file.lock, in.flags.duration("timeout")));
  Result<backend::FileContents> read = backend::read_file(files, unpacked.path());
  if (!read.ok()) return {kExitError, unpacked.with_original_path(read.status().message())};
  file.contents = std::move(*read);
  return {};
}

// Over all pairs of all buckets, in the order of the buckets' names.
uint32_t hash_of(const backend::Reader& reader) {
  static constexpr Bucket kByName[] = {
      Bucket::kAlarm, Bucket::kAuth,  Bucket::kAuthRoles, Bucket::kAuthUsers,      Bucket::kCluster,
      Bucket::kKey,   Bucket::kLease, Bucket::kMembers,   Bucket::kMembersRemoved, Bucket::kMeta};
  uint32_t crc = 0;
  for (const Bucket bucket : kByName) {
    crc = codec::crc32c(backend::bucket_name(bucket), crc);
    reader.scan(bucket, {}, {}, [&](std::string_view key, std::string_view value) {
      crc = codec::crc32c(value, codec::crc32c(key, crc));
      return true;
    });
  }
  return crc;
}

// One line of what a file says.
Exit emit_row(Output& output, const std::vector<std::string>& header,
              const std::vector<std::string>& row, const std::function<void(Output&)>& fields,
              const std::string& json) {
  return emit(output, etcdserverpb::ResponseHeader(),
              {.simple =
                   [&](Output& out) {
                     std::string line;
                     for (const std::string& cell : row) line += cell + ", ";
                     out.line(line.substr(0, line.size() - 2));
                   },
               .fields = fields,
               .table = [&](Output& out) { out.write(draw_table(header, {row})); },
               .json = [&] { return json; },
               .protobuf = false});
}

}  // namespace

Exit run_snapshot_status(Invocation& in) {
  if (in.words.size() != 1) return bad_arguments("snapshot status requires exactly one argument");
  CTL_RETURN_IF_FAILED(in.prepare_output());
  QuietFile quiet;
  CTL_RETURN_IF_FAILED(open_file(in, quiet));
  const backend::FileContents& file = quiet.contents;
  const Result<mvcc::RowSummary> rows = mvcc::summarize_rows(*file.reader);
  CTL_RETURN_IF_ERROR(rows.status());
  const uint32_t hash = hash_of(*file.reader);
  std::string_view stored;
  (void)file.reader->get(Bucket::kMeta, schema::kStorageVersion, stored);
  const std::string version(stored);
  JsonWriter json;
  json.begin_object().field("hash", hash).field("revision", rows->revision);
  json.field("totalKey", rows->living_keys).field("totalSize", file.bytes);
  json.field("version", version);
  return emit_row(
      in.out, {"Hash", "Revision", "Total Keys", "Total Size", "Version"},
      {to_hex(hash), std::to_string(rows->revision), std::to_string(rows->living_keys),
       humanize_bytes(file.bytes), version},
      [&](Output& out) {
        out.field("Hash", uint64_t{hash});
        out.field("Revision", rows->revision);
        out.field("Keys", rows->living_keys);
        out.field("Size", file.bytes);
        out.field("Version", version);
      },
      json.end_object().take());
}

Exit run_hashkv(Invocation& in) {
  CTL_RETURN_IF_FAILED(in.prepare_output());
  QuietFile quiet;
  CTL_RETURN_IF_FAILED(open_file(in, quiet));
  const backend::FileContents& file = quiet.contents;
  const Result<mvcc::HashResult> result = mvcc::hash_rows(*file.reader, in.flags.integer("rev"));
  CTL_RETURN_IF_ERROR(result.status());
  JsonWriter json;
  json.begin_object().field("hash", result->hash).field("hashRevision", result->revision);
  json.field("compactRevision", result->compact_revision);
  return emit_row(
      in.out, {"Hash", "Hash Revision", "Compact Revision"},
      {std::to_string(result->hash), std::to_string(result->revision),
       std::to_string(result->compact_revision)},
      [&](Output& out) {
        out.field("Hash", uint64_t{result->hash});
        out.field("Hash revision", result->revision);
        out.field("Compact revision", result->compact_revision);
      },
      json.end_object().take());
}

Exit run_defrag_directory(Invocation& in) {
  CTL_RETURN_IF_FAILED(in.prepare_output());
  const std::string& directory = in.flags.text("data-dir");
  const std::string path = directory + "/member/snap/db";
  const std::string failure = "Failed to defragment etcd data[" + directory + "] (";
  struct stat found {};
  if (stat(path.c_str(), &found) != 0) {
    return {kExitError, failure + "stat " + path + ": no such file or directory)"};
  }
  env::DiskFileSystem files;
  const Waiting waiting("defragmenting " + path);
  const auto opened = backend::Backend::open(files, path, {.lock_timeout = lock_timeout(in)});
  if (!opened.ok()) return {kExitError, failure + opened.status().message() + ")"};
  backend::Backend& database = **opened;
  const uint64_t before = database.size_bytes();
  const auto start = std::chrono::steady_clock::now();
  const Status status = database.defragment();
  if (!status.ok()) return {kExitError, failure + status.message() + ")"};
  const auto change = static_cast<int64_t>(database.size_bytes() - before);
  log_line("info", "finished defragmenting directory", [&](JsonWriter& json) {
    json.field("path", path)
        .field("current-db-size-bytes-diff", change)
        .field("current-db-size-bytes", database.size_bytes())
        .field("current-db-size", humanize_bytes(database.size_bytes()))
        .field("current-db-size-in-use-bytes", database.size_in_use_bytes())
        .field("took", format_duration(std::chrono::steady_clock::now() - start));
  });
  return {};
}

}  // namespace gatehouse::ctl
