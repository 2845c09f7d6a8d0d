#include "ctl/transfer/guarded_run.h"

#include <cstdio>

namespace gatehouse::ctl {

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

Exit require_base_to_apply(const Invocation& in, const std::string& what) {
  if (!in.flags.boolean("yes") || in.flags.given("if-unchanged-since")) return {};
  return bad_arguments(what +
                       " --yes requires --if-unchanged-since, so that it keeps later writes. Run "
                       "it without --yes, and add the flags that the preview prints");
}

int64_t base_revision(const Invocation& in, int64_t current) {
  return in.flags.given("if-unchanged-since") ? in.flags.integer("if-unchanged-since") : current;
}

Exit run_guarded(Invocation& in, Client& client, int64_t base, const ListPairs& pairs,
                 const ListPairs& audit) {
  const std::string command(in.path.back()->name);
  const std::string guard = "--if-unchanged-since " + std::to_string(base);
  const bool applies = in.flags.boolean("yes");
  const bool guarded = in.flags.given("if-unchanged-since");
  if (applies && !guarded) in.out.line("If this is interrupted, run it again with " + guard);
  in.out.flush();
  PlanResult result = run_planner(in, client, pairs, applies ? audit : ListPairs(), guard);
  in.out.flush();
  if (!applies) return result.exit;
  if (!result.finished && result.may_have_written) {
    const bool compacted = result.exit.message.ends_with(kCompactedBaseAdvice);
    result.exit.message += "\nThe " + command + " is incomplete. To finish, run it again " +
                           (compacted ? "without --yes, and apply that preview" : "with " + guard);
  }
  if (result.conflicts && !guarded) {
    result.exit.message += "\nAnother run overwrites the skipped keys unless it has " + guard;
  } else if (result.finished && !result.conflicts && std::ferror(stdout) != 0) {
    std::fprintf(stderr, "The %s is complete; only its output was lost.\n", command.c_str());
  }
  return result.exit;
}

}  // namespace gatehouse::ctl
