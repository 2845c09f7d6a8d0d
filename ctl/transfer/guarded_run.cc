#include "ctl/transfer/guarded_run.h"

#include <cstdio>

#include "ctl/transfer/cluster_keys.h"

namespace gatehouse::ctl {
namespace {

std::string guard_flag(int64_t base) { return "--if-unchanged-since " + std::to_string(base); }

}  // namespace

Exit connect_for_planner(Invocation& in, std::unique_ptr<Client>& client) {
  if (in.flags.given("if-unchanged-since") && in.flags.integer("if-unchanged-since") < 1) {
    return bad_arguments("--if-unchanged-since must be 1 or greater");
  }
  ClientOptions options;
  CTL_RETURN_IF_FAILED(in.client_options(options));
  if (options.max_request_bytes == 0) options.max_request_bytes = INT32_MAX;
  Result<std::unique_ptr<Client>> connected = Client::connect(std::move(options));
  if (!connected.ok()) return failed(connected.status(), kExitBadConnection);
  client = *std::move(connected);
  return in.out.format == Format::kSimple ? Exit() : unsupported(in.out.format);
}

Result<int64_t> choose_base(Invocation& in, Client& client, const etcdserverpb::RangeRequest& range,
                            const SavedBase& state, int64_t current) {
  if (in.flags.given("if-unchanged-since")) return in.flags.integer("if-unchanged-since");
  const SavedBase::Run earlier = state.read();
  if (earlier.base <= 0 || earlier.base > current) return current;
  const std::string command(in.path.back()->name);
  const std::string revision = "revision " + std::to_string(earlier.base);
  const bool applies = in.flags.boolean("yes");
  if (earlier.conflicts && !applies) {
    warn_user("an earlier " + command + " kept what other clients wrote after " + revision +
              ". This preview overwrites it; --yes without --if-unchanged-since still keeps it.");
    return current;
  }
  if (!earlier.conflicts && state.abandoned()) {
    in.out.line("Not resuming the " + command + " that was abandoned at " + revision + ".");
    return current;
  }
  const std::string run = (earlier.conflicts ? "earlier " : "interrupted ") + command;
  const std::string restart =
      "To start over and revert later changes too, add: " + guard_flag(current);
  if (!is_compacted(client, range.key(), earlier.base)) {
    in.out.line("Resuming an " + run + ". Keys that changed since it began are kept.");
    in.out.line(restart);
    return earlier.base;
  }
  // The operator may expect a resumed run, which would keep the later changes.
  if (!applies) return current;
  return invalid_argument("cannot resume the " + run + ", because " + revision +
                          " has been compacted. " + restart);
}

Exit run_guarded(Invocation& in, Client& client, const SavedBase& state, int64_t base,
                 const ListPairs& pairs, const ListPairs& audit) {
  const std::string command(in.path.back()->name);
  const std::string guard = guard_flag(base);
  const bool applies = in.flags.boolean("yes");
  const SavedBase::Run earlier = state.read();
  const bool resumes = base == earlier.base;
  // The operator did not choose this base, which may be months old, and expects the whole result.
  const bool refuses_conflicts =
      resumes && earlier.conflicts && !in.flags.given("if-unchanged-since");
  if (applies && !resumes && !state.write({.base = base})) {
    in.out.line("If this is interrupted, run it again with " + guard);
  }
  in.out.flush();
  PlanResult result = run_planner(in, client, state, pairs, applies ? audit : ListPairs(), guard,
                                  refuses_conflicts);
  in.out.flush();
  if (!applies) return result.exit;
  if (!result.finished && result.may_have_written) {
    const bool compacted = result.exit.message.ends_with(kCompactedBaseAdvice);
    result.exit.message += "\nThe " + command + " is incomplete. To finish, run it again " +
                           (compacted ? "without --yes, and apply that preview" : "with " + guard);
  }
  // A command that fails may be run again, and must then keep later writes.
  if (result.conflicts) {
    if (!state.write({.base = base, .conflicts = true})) {
      result.exit.message += "\nAnother run overwrites the skipped keys unless it has " + guard;
    }
  } else if (result.finished && std::ferror(stdout) != 0) {
    std::fprintf(stderr, "The %s is complete; only its output was lost.\n", command.c_str());
  } else if (result.finished || (!resumes && !result.may_have_written)) {
    state.remove();
  }
  return result.exit;
}

}  // namespace gatehouse::ctl
