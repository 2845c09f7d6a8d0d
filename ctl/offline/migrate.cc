// migrate: the storage version of a stopped data directory, as etcdutl changes it.
#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <optional>

#include "common/codec/proto_fields.h"
#include "common/env/disk_file_system.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/json.h"
#include "ctl/commands/families.h"
#include "member/apply/request.h"
#include "member/backend/backend.h"
#include "member/membership/release.h"
#include "member/schema/meta.h"
#include "member/wal/log.h"

namespace gatehouse::ctl {
namespace {

using backend::Bucket;
using membership::Release;

constexpr Release kOldestStorage{3, 5, 0};
constexpr Release kNewestStorage{3, 7, 0};

std::string short_text(const Release& release) {
  return std::to_string(release.major) + "." + std::to_string(release.minor);
}

Exit read_target(const Invocation& in, Release& target) {
  const std::string& text = in.flags.text("target-version");
  if (std::count(text.begin(), text.end(), '.') != 1) {
    return bad_arguments("wrong target version format, expected \"X.Y\", got " + go_quote(text));
  }
  const std::optional<Release> parsed = membership::parse_release(text + ".0");
  if (!parsed) return bad_arguments("failed to parse target version: " + text);
  target = *parsed;
  if (target < kOldestStorage) {
    return bad_arguments("target version " + go_quote(short_text(target)) +
                         " not supported. Minimal \"3.5\"");
  }
  return {};
}

// Releases before 3.6 say nothing, and those before 3.5 do not even have the term.
std::optional<Release> storage_release(const backend::Reader& rows) {
  std::string_view value;
  if (rows.get(Bucket::kMeta, schema::kStorageVersion, value)) {
    return membership::parse_release(value);
  }
  if (!rows.get(Bucket::kMeta, schema::kTerm, value)) return std::nullopt;
  if (schema::decode_number(value) == 0) return std::nullopt;
  return kOldestStorage;
}

// The release that the log's entries ask for: what members write to it is older than 3.5, but for
// tests of a downgrade, which name theirs.
Status release_of_log(env::FileSystem& files, const std::string& directory, Release& least) {
  const auto snapshots = wal::valid_snapshots(files, directory);
  GATEHOUSE_RETURN_IF_ERROR(snapshots.status());
  if (snapshots->empty()) return not_found(directory + ": the log has no snapshot record");
  const auto contents = wal::read(files, directory, snapshots->back());
  GATEHOUSE_RETURN_IF_ERROR(contents.status());
  for (const raft::Entry& entry : contents->entries) {
    if (entry.type != raft::EntryType::kNormal) continue;
    const auto request = apply::parse_request(entry.data.view());
    if (!request || request->kind != apply::Kind::kDowngradeVersionTest) continue;
    codec::ProtoFields field(request->body);
    while (field.next()) {
      if (field.number() != 1 || !field.is_bytes()) continue;
      least = std::max(least, membership::parse_release(field.bytes()).value_or(Release()));
    }
  }
  return {};
}

Status check_plan(const Release& current, const Release& target, const Release& least) {
  const std::string failure = "cannot create migration plan: ";
  if (current.major != target.major) {
    return invalid_argument(failure + "changing major storage version is not supported");
  }
  const Release highest = std::max(current, target).without_patch();
  if (highest > kNewestStorage) {
    const Release unknown = current > target ? highest : Release{3, kNewestStorage.minor + 1, 0};
    return invalid_argument(failure + "version " + go_quote(unknown.text()) + " is not supported");
  }
  if (target < current && target < least) {
    return Status(StatusCode::kFailedPrecondition,
                  "cannot downgrade storage, WAL contains newer entries, as the target version (" +
                      target.text() + ") is lower than the version (" + least.text() +
                      ") detected from WAL logs");
  }
  return {};
}

}  // namespace

Exit run_migrate(Invocation& in) {
  Release target;
  CTL_RETURN_IF_FAILED(read_target(in, target));
  const std::string member = in.flags.text("data-dir") + "/member";
  const std::string path = member + "/snap/db";
  struct stat found {};
  if (stat(path.c_str(), &found) != 0) {
    return {kExitError, "stat " + path + ": no such file or directory"};
  }
  env::DiskFileSystem files;
  const auto opened = backend::Backend::open(files, path, {.lock_timeout = lock_timeout(in)});
  CTL_RETURN_IF_ERROR(opened.status());
  backend::Backend& database = **opened;
  const std::optional<Release> current = storage_release(*database.read());
  if (!current) {
    return {kExitError,
            "missing term information: the directory is from etcd 3.4 or older; use `migrate "
            "directory`"};
  }
  if (*current == target) {
    log_line("info", "storage version up-to-date",
             [&](JsonWriter& json) { json.field("storage-version", short_text(target)); });
    return {};
  }
  Release least;
  CTL_RETURN_IF_ERROR(release_of_log(files, member + "/wal", least));
  const Status plan = check_plan(*current, target, least);
  if (!plan.ok() && !in.flags.boolean("force")) return failed(plan);
  membership::put_storage_version(database.writer(), target);
  database.writer().end();
  CTL_RETURN_IF_ERROR(database.commit());
  if (!plan.ok()) {
    log_line("warn", "forcefully set storage version", [&](JsonWriter& json) {
      json.field("storage-version", short_text(target)).field("error", plan.message());
    });
    return {};
  }
  for (Release at = current->without_patch(); at != target;) {
    at.minor = target > at ? at.minor + 1 : at.minor - 1;
    log_line("info", "updated storage version",
             [&](JsonWriter& json) { json.field("new-storage-version", at.text()); });
  }
  return {};
}

}  // namespace gatehouse::ctl
