// rollback: passes the keys of an old revision, from the cluster or a backup, to the planner.
#include <fmt/format.h>

#include "ctl/cli/progress.h"
#include "ctl/commands/backup_commands.h"
#include "ctl/offline/backup_keys.h"
#include "ctl/transfer/cluster_keys.h"
#include "ctl/transfer/guarded_run.h"
#include "ctl/transfer/value_text.h"

namespace gatehouse::ctl {
namespace {

Status compare_revisions(KeyCursor old_keys, KeyCursor base_keys, const ComparePair& compare) {
  const Waiting waiting("comparing the keys");
  for (;; old_keys.next()) {
    const Result<const mvccpb::KeyValue*> old = old_keys.peek();
    GATEHOUSE_RETURN_IF_ERROR(old.status());
    GATEHOUSE_RETURN_IF_ERROR(compare_through(*old, base_keys, compare));
    if (*old == nullptr) return {};
  }
}

// Refuses a change to "/prod-eu/a" under the prefix "/prod". A prefix without any directory below
// it, such as "job" for "job1" and "job2", can only be meant as the start of names.
class RollbackSiblings {
 public:
  explicit RollbackSiblings(std::string_view prefix) : prefix_(prefix) {}

  Status check(const mvccpb::KeyValue* wanted, const mvccpb::KeyValue* existing) {
    const std::string& key = (wanted != nullptr ? wanted : existing)->key();
    const bool changes = wanted == nullptr || existing == nullptr ||
                         wanted->value() != existing->value() ||
                         wanted->lease() != existing->lease();
    if (sibling_.empty() && changes && continues_name(prefix_, key)) sibling_ = key;
    has_directory_ = has_directory_ || key.find('/', prefix_.size()) != std::string::npos;
    if (sibling_.empty() || !has_directory_) return {};
    return invalid_argument(fmt::format(
        "the prefix {} does not end with a slash, so the rollback would also change {}; end it "
        "with a slash",
        go_quote(prefix_), go_quote(sibling_)));
  }

 private:
  std::string_view prefix_;
  std::string sibling_;  // the first one that would change
  bool has_directory_ = false;
};

// The revisions of a foreign backup say nothing about this cluster.
bool reads_own_backup(const Invocation& in) {
  return in.flags.given("from") && !in.flags.boolean("allow-foreign-backup");
}

Exit roll_back_range(Invocation& in, Client& client, const etcdserverpb::RangeRequest& range) {
  // Reading a backup can take minutes. Writes during that time count as concurrent.
  const Result<RunningCluster> cluster = describe_running_cluster(client, range);
  CTL_RETURN_IF_ERROR(cluster.status());
  const Result<PastKeys> old =
      in.flags.given("from")
          ? open_backup_keys(in, client, *cluster, range)
          : PastKeys{in.flags.integer("to-revision"), read_from_cluster(client, kUseBackupAdvice)};
  CTL_RETURN_IF_ERROR(old.status());
  const int64_t base = base_revision(in, cluster->revision);
  if (in.flags.given("if-unchanged-since") && base < old->revision &&
      !in.flags.boolean("allow-foreign-backup")) {
    return bad_arguments("--if-unchanged-since " + std::to_string(base) +
                         " is before the target revision " + std::to_string(old->revision) +
                         "; revert to the last good revision, and give the last bad one here");
  }
  Result<PastKeys> base_keys = PastKeys{base, read_from_cluster(client, kCompactedBaseAdvice)};
  if (in.flags.boolean("base-in-backup")) {
    base_keys = open_backup_keys(in, client, *cluster, range, base);
    CTL_RETURN_IF_ERROR(base_keys.status().with_context("--base-in-backup"));
  } else if (reads_own_backup(in) && is_compacted(client, range.key(), base)) {
    base_keys = open_backup_keys(in, client, *cluster, range, base);
    CTL_RETURN_IF_ERROR(base_keys.status().with_context(
        "revision " + std::to_string(base) + " has been compacted; " + kCompactedBaseAdvice));
  }

  in.out.line("Changes from revision " + std::to_string(base) + " back to revision " +
              std::to_string(old->revision) + ":");
  bool found = false;
  const ListPairs pairs = [&](const ComparePair& compare) {
    RollbackSiblings siblings(in.words[0]);
    return compare_revisions({old->read, range, old->revision}, {base_keys->read, range, base},
                             [&](const auto* wanted, const auto* existing) -> Status {
                               found = true;
                               GATEHOUSE_RETURN_IF_ERROR(siblings.check(wanted, existing));
                               return compare(wanted, existing);
                             });
  };
  CTL_RETURN_IF_FAILED(run_guarded(in, client, base, pairs, {}));
  if (found || in.flags.boolean("prefix")) return {};
  return {
      kExitError,
      "the key exists at neither revision. To revert all keys that start with it, add --prefix"};
}

}  // namespace

Exit run_rollback(Invocation& in) {
  CTL_RETURN_IF_FAILED(check_point_flags(in.flags, "to"));
  if (!in.flags.given("to-time") && !in.flags.given("to-revision")) {
    return {kExitError, R"(required flag(s) "to-revision" not set; or use --to-time with --from)",
            true};
  }
  if (in.flags.boolean("base-in-backup") &&
      !(reads_own_backup(in) && in.flags.given("if-unchanged-since"))) {
    return bad_arguments(
        "--base-in-backup requires --if-unchanged-since and this cluster's backup in --from. With "
        "--allow-foreign-backup, omit --base-in-backup and --if-unchanged-since");
  }
  CTL_RETURN_IF_FAILED(require_base_to_apply(in, "rollback"));
  std::unique_ptr<Client> client;
  CTL_RETURN_IF_FAILED(connect_for_planner(in, client));
  return roll_back_range(in, *client, range_of_key(in.words[0], in.flags.boolean("prefix")));
}

Command rollback_command() {
  return {
      .name = "rollback",
      .arguments = "<key> (--to-revision <revision> | --to-time <time> --from <backup>) [options]",
      .summary = "Reverts keys to an earlier revision or time",
      .details =
          "Reverts keys in a running cluster: restores deleted and modified keys, and "
          "deletes keys that were created since. Prints the changes, and applies them only "
          "with --yes and the --if-unchanged-since that the preview prints.\n\nKeys that another "
          "client has changed since that revision are skipped. An interrupted rollback can be run "
          "again.",
      .flags =
          {{"to-revision", FlagKind::kInt, "", "revision to revert to"},
           {"to-time", FlagKind::kString, "",
            "RFC 3339 time to revert to, such as 2026-03-01T12:00:00Z; requires --from"},
           {"prefix", FlagKind::kBool, "", "revert all keys with this prefix"},
           kYesFlag,
           kIfUnchangedSinceFlag,
           {"base-in-backup", FlagKind::kBool, "",
            "--if-unchanged-since is a revision of the backup; fail unless the cluster shares it"},
           kDetachExpiredLeasesFlag,
           kKeepLeasedFlag,
           {"allow-foreign-backup", FlagKind::kBool, "",
            "accept a point of a backup that is not a past state of this cluster"},
           {"from", FlagKind::kString, "",
            "read the old keys from this backup, a directory or s3://bucket/prefix"},
           kGenerationFlag,
           kS3EndpointFlag,
           kWorkDirFlag},
      .run = run_rollback,
      .word_count = 1};
}

}  // namespace gatehouse::ctl
