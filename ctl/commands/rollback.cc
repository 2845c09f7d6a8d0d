// rollback: chooses the old state and the base revision. The base revision is all that a second run
// needs to finish an interrupted one.
#include <cstdio>

#include "ctl/client/methods.h"
#include "ctl/commands/backup_commands.h"
#include "ctl/commands/kv.h"
#include "ctl/transfer/planner.h"
#include "ctl/offline/backup_keys.h"
#include "etcd/errors.h"

namespace gatehouse::ctl {
namespace {

Exit check_rollback_flags(const FlagValues& flags) {
  for (const char* flag : {"to-revision", "if-unchanged-since"}) {
    if (flags.given(flag) && flags.integer(flag) < 1) {
      return bad_arguments(std::string("--") + flag + " must be 1 or greater");
    }
  }
  if (!flags.given("to-time")) {
    if (flags.given("to-revision")) return {};
    return {kExitError, R"(required flag(s) "to-revision" not set; or use --to-time with --from)",
            true};
  }
  if (flags.given("to-revision")) return bad_arguments("use either --to-time or --to-revision");
  if (!flags.given("from"))
    return bad_arguments("--to-time requires --from, because only a backup records times");
  return check_backup_time(flags.text("to-time"));
}

Result<etcdserverpb::RangeResponse> count_keys_at(Client& client, etcdserverpb::RangeRequest range,
                                                  int64_t revision) {
  range.set_count_only(true);
  range.set_revision(revision);
  etcdserverpb::RangeResponse response;
  GATEHOUSE_RETURN_IF_ERROR(client.call(rpc::kRange, range, &response));
  return response;
}

Result<RunningCluster> describe_running_cluster(Client& client,
                                                const etcdserverpb::RangeRequest& range) {
  const auto current = count_keys_at(client, range, 0);
  GATEHOUSE_RETURN_IF_ERROR(current.status());
  etcdserverpb::StatusRequest request;
  CHECK(request.ParseFromString(std::string(etcd::kStatusRequestWithHistory)));
  etcdserverpb::StatusResponse response;
  const Status status = client.call(rpc::kStatus, request, &response);
  // Some versions of etcd answer only root, and a gateway may offer only the KV service.
  if (status.code() != StatusCode::kPermissionDenied &&
      status.code() != StatusCode::kUnimplemented) {
    GATEHOUSE_RETURN_IF_ERROR(status.with_context("reading the cluster's history"));
  }
  return RunningCluster{
      current->header().cluster_id(), current->header().revision(),
      etcd::history_of_status(response.SerializeAsString()).value_or(etcd::History())};
}

std::string rollback_guard(int64_t base) { return "--if-unchanged-since " + std::to_string(base); }

Result<int64_t> choose_rollback_base(Invocation& in, Client& client,
                                     const etcdserverpb::RangeRequest& range,
                                     const RollbackState& state, int64_t current) {
  if (in.flags.given("if-unchanged-since")) return in.flags.integer("if-unchanged-since");
  const int64_t unfinished = state.read();
  if (unfinished <= 0 || unfinished > current) return current;
  if (state.abandoned()) {
    in.out.line("Not resuming the rollback that was abandoned at revision " +
                std::to_string(unfinished) + ".");
    return current;
  }
  const std::string restart =
      "To start over and revert later changes too, add: " + rollback_guard(current);
  if (!etcd::errors::kCompacted.matches(count_keys_at(client, range, unfinished).status())) {
    in.out.line("Resuming an interrupted rollback. Keys that changed since it began are kept.");
    in.out.line(restart);
    return unfinished;
  }
  // The operator may expect a resumed run, which would keep the later changes.
  if (!in.flags.boolean("yes")) return current;
  return invalid_argument("cannot resume the interrupted rollback, because revision " +
                          std::to_string(unfinished) + " has been compacted. " + restart);
}

KeyCursor::ReadPage read_from_cluster(Client& client, const char* if_compacted) {
  return [&client, if_compacted](const etcdserverpb::RangeRequest& request,
                                 etcdserverpb::RangeResponse& page) {
    const Status status = client.call(rpc::kRange, request, &page);
    const std::string revision = "revision " + std::to_string(request.revision());
    if (!etcd::errors::kCompacted.matches(status)) return status.with_context(revision);
    return Status(status.code(), revision + " has been compacted; " + if_compacted);
  };
}

Exit roll_back_range(Invocation& in, Client& client, const etcdserverpb::RangeRequest& range) {
  // Reading a backup can take minutes. Writes during that time count as concurrent.
  const Result<RunningCluster> cluster = describe_running_cluster(client, range);
  CTL_RETURN_IF_ERROR(cluster.status());
  const Result<PastKeys> old =
      in.flags.given("from")
          ? open_backup_keys(in, client, *cluster, range)
          : PastKeys{in.flags.integer("to-revision"),
                     read_from_cluster(client, "read it from a backup with --from")};
  CTL_RETURN_IF_ERROR(old.status());
  const RollbackState state(cluster->id, cluster->history.id, range, old->revision);
  const Result<int64_t> base = choose_rollback_base(in, client, range, state, cluster->revision);
  CTL_RETURN_IF_ERROR(base.status());
  const KeyCursor::ReadPage read_base =
      read_from_cluster(client, "pass a later revision as --if-unchanged-since");

  in.out.line("Changes from revision " + std::to_string(*base) + " back to revision " +
              std::to_string(old->revision) + ":");
  const std::string guard = rollback_guard(*base);
  const bool applies = in.flags.boolean("yes");
  const bool resumes = *base == state.read();
  if (applies && !resumes && !state.write(*base)) {
    in.out.line("If this is interrupted, run it again with " + guard);
  }
  in.out.flush();
  const RollbackResult result = revert_keys(in, client, state, {old->read, range, old->revision},
                                            {read_base, range, *base}, guard);
  in.out.flush();
  // The command is about to fail, so it may be run again, and must then keep later writes.
  if (applies && result.finished && std::ferror(stdout) != 0) {
    std::fputs("The rollback is complete; only its output was lost.\n", stderr);
    return result.exit;
  }
  if (applies && (result.finished || (!resumes && !result.may_have_written))) state.remove();
  return result.exit;
}

}  // namespace

Exit run_rollback(Invocation& in) {
  CTL_RETURN_IF_FAILED(check_rollback_flags(in.flags));
  etcdserverpb::RangeRequest range;
  range.set_key(in.words[0]);
  if (in.flags.boolean("prefix")) prefix_range(*range.mutable_key(), *range.mutable_range_end());
  ClientOptions options;
  CTL_RETURN_IF_FAILED(in.client_options(options));
  // The cluster has accepted these values before, so only its own limit should apply.
  if (options.max_request_bytes == 0) options.max_request_bytes = INT32_MAX;
  const Result<std::unique_ptr<Client>> client = Client::connect(std::move(options));
  if (!client.ok()) return failed(client.status(), kExitBadConnection);
  if (in.out.format != Format::kSimple) return unsupported(in.out.format);
  return roll_back_range(in, **client, range);
}

Command rollback_command() {
  return {
      .name = "rollback",
      .arguments = "<key> (--to-revision <revision> | --to-time <time> --from <backup>) [options]",
      .summary = "Reverts keys to an earlier revision or time",
      .details =
          "Reverts keys in a running cluster: restores deleted and modified keys, and "
          "deletes keys that were created since. Prints the changes, and applies them only "
          "with --yes.\n\nKeys that another client changes meanwhile are skipped. An "
          "interrupted rollback can be run again.",
      .flags = {{"to-revision", FlagKind::kInt, "", "revision to revert to"},
                {"to-time", FlagKind::kString, "",
                 "RFC 3339 time to revert to, such as 2026-03-01T12:00:00Z; requires --from"},
                {"prefix", FlagKind::kBool, "", "revert all keys with this prefix"},
                {"yes", FlagKind::kBool, "", "apply the changes"},
                {"if-unchanged-since", FlagKind::kInt, "",
                 "skip keys that changed after this revision (default: the current one)"},
                {"detach-expired-leases", FlagKind::kBool, "",
                 "restore keys whose lease no longer exists as permanent keys"},
                {"keep-leased", FlagKind::kBool, "",
                 "skip keys on live leases, such as locks and registrations"},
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
