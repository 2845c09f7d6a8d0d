// export: writes the keys of a prefix at one revision.
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "common/env/disk_file_system.h"
#include "common/env/file_error.h"
#include "common/env/replace_file.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/progress.h"
#include "ctl/cli/words.h"
#include "ctl/commands/backup_commands.h"
#include "ctl/commands/command_table.h"
#include "ctl/offline/backup_keys.h"
#include "ctl/transfer/cluster_keys.h"
#include "ctl/transfer/commands.h"
#include "ctl/transfer/key_file.h"
#include "ctl/transfer/value_text.h"

namespace gatehouse::ctl {
namespace {

using WriteExport = std::function<Status(std::string_view)>;
using FillExport = std::function<Status(const WriteExport&)>;

Status fill_stream(std::FILE* stream, const std::string& name, const FillExport& fill) {
  return fill([&](std::string_view bytes) {
    const auto hidden = hide_progress(stream);
    const bool written = std::fwrite(bytes.data(), 1, bytes.size(), stream) == bytes.size() &&
                         std::fflush(stream) == 0;
    return written ? Status() : env::file_error("write", name, errno);
  });
}

Status fill_private_file(const std::string& path, const FillExport& fill) {
  // A fixed name could exist with another mode, or belong to a concurrent export.
  std::string temporary = path + ".part-XXXXXX";
  const int descriptor = mkstemp(temporary.data());
  if (descriptor < 0) return env::file_error("create", path, errno);
  close(descriptor);
  env::DiskFileSystem files;
  Status status = env::replace_file(files, path, temporary, [&](env::File& file) {
    uint64_t size = 0;
    return fill([&](std::string_view bytes) {
      return file.write_at(std::exchange(size, size + bytes.size()), bytes);
    });
  });
  if (!status.ok()) unlink(temporary.c_str());
  return status;
}

// Snapshots have NUL bytes near their start, also when compressed, and no byte order mark.
bool is_binary_file(const std::string& path) {
  std::string start(4096, ' ');
  std::ifstream(path).read(start.data(), std::ssize(start));
  return start.find('\0') != std::string::npos && !start.starts_with("\xff\xfe") &&
         !start.starts_with("\xfe\xff");
}

// Only a regular file is replaced; a link to one is followed.
Status fill_destination(const std::string& path, const FillExport& fill) {
  if (path == "-" || path == "/dev/stdout") return fill_stream(stdout, "standard output", fill);
  struct stat found {};
  if (stat(path.c_str(), &found) != 0) return fill_private_file(path, fill);
  if (S_ISREG(found.st_mode)) {
    if (is_binary_file(path)) {
      return invalid_argument(
          path + " is a binary file, and is not replaced; to read a snapshot, use --from");
    }
    std::error_code error;
    const std::string target = std::filesystem::canonical(path, error);
    return error ? env::file_error("open", path, error.value()) : fill_private_file(target, fill);
  }
  if (!S_ISFIFO(found.st_mode) && !S_ISCHR(found.st_mode))
    return invalid_argument(path + " is not a file or a pipe");
  std::FILE* stream = std::fopen(path.c_str(), "we");
  if (stream == nullptr) return env::file_error("open", path, errno);
  Status status = fill_stream(stream, path, fill);
  std::fclose(stream);
  return status;
}

Status write_export(Invocation& in, const WriteExport& write, std::string& report) {
  constexpr size_t kWriteBytes = size_t{256} << 10;
  const Result<PastKeys> source = in.flags.given("from")
                                      ? open_stored_keys(in)
                                      : PastKeys{in.flags.integer("to-revision"),
                                                 read_from_cluster(in.client(), kUseBackupAdvice)};
  GATEHOUSE_RETURN_IF_ERROR(source.status());
  const etcdserverpb::RangeRequest range = range_of_key(in.words[0], true);
  etcdserverpb::RangeRequest count = range;
  count.set_count_only(true);
  count.set_revision(source->revision);
  etcdserverpb::RangeResponse counted;
  GATEHOUSE_RETURN_IF_ERROR(source->read(count, counted));
  const int64_t revision = source->revision != 0 ? source->revision : counted.header().revision();
  const auto total = static_cast<uint64_t>(counted.count());

  ProgressBar bar("exporting", total, "keys", ProgressBar::kAlsoInLogs);
  const bool with_leased = in.flags.boolean("include-leased");
  uint64_t exported = 0;
  uint64_t omitted = 0;
  std::string text = export_header(in.words[0], revision);
  for (KeyCursor keys(source->read, range, revision);; keys.next()) {
    const Result<const mvccpb::KeyValue*> next = keys.peek();
    GATEHOUSE_RETURN_IF_ERROR(next.status());
    const mvccpb::KeyValue* pair = *next;
    if (pair == nullptr) break;
    bar.add(1);
    if (pair->lease() != 0 && !with_leased) {
      ++omitted;
      continue;
    }
    ++exported;
    text += export_entry(pair->key(), pair->value(), pair->lease());
    if (text.size() >= kWriteBytes) GATEHOUSE_RETURN_IF_ERROR(write(std::exchange(text, {})));
  }
  // The trailer permits `import --prune` to delete whatever is missing.
  if (exported + omitted != total) {
    return internal_error("the server counted " + count_of(total, "key") + " but returned " +
                          std::to_string(exported + omitted) +
                          "; check that all --endpoints belong to one cluster");
  }
  report =
      "Exported " + count_of(exported, "key") + " at revision " + std::to_string(revision) + ".";
  if (omitted > 0)
    report += " Left out " + count_of(omitted, "leased key") + "; see --include-leased.";
  return write(text + export_trailer(exported));
}

Exit run_export(Invocation& in) {
  CTL_RETURN_IF_FAILED(check_point_flags(in.flags, "to"));
  CTL_RETURN_IF_FAILED(refuse_pattern(in.words[0]));
  if (std::error_code ignored;
      std::filesystem::equivalent(in.flags.text("from"), in.words[1], ignored)) {
    return bad_arguments("the export would overwrite --from; name another file");
  }
  CTL_RETURN_IF_FAILED(in.flags.given("from") ? in.prepare_output() : in.connect());
  if (in.out.format != Format::kSimple && in.out.format != Format::kJson)
    return unsupported(in.out.format);
  std::string report;
  CTL_RETURN_IF_ERROR(fill_destination(
      in.words[1], [&](const WriteExport& write) { return write_export(in, write, report); }));
  std::fprintf(stderr, "%s\n", report.c_str());
  return {};
}

}  // namespace

Command export_command() {
  return {.name = "export",
          .arguments = "<prefix> <file> [options]",
          .summary = "Writes the keys of a prefix to a file",
          .details =
              "Writes the keys of a prefix at one revision as JSON lines, which import reads. Only "
              "its owner can read the file. Use \"\" as the prefix for all keys, and - as the file "
              "for standard output.",
          .flags = {{"include-leased", FlagKind::kBool, "", "also export keys that have a lease"},
                    {"to-revision", FlagKind::kInt, "", "revision to export (default: the latest)"},
                    {"to-time", FlagKind::kString, "",
                     "RFC 3339 time to export; requires a backup in --from"},
                    {"from", FlagKind::kString, "",
                     "read this snapshot file, backup directory or s3://bucket/prefix instead of "
                     "the cluster"},
                    {"skip-hash-check", FlagKind::kBool, "",
                     "do not check the snapshot file's hash (required for a copied database)"},
                    kGenerationFlag,
                    kS3EndpointFlag,
                    kWorkDirFlag,
                    lock_flag()},
          .run = run_export,
          .word_count = 2};
}

}  // namespace gatehouse::ctl
