// backup prune: applies the retention in place of the members, or deletes a whole generation.
#include <algorithm>
#include <set>

#include "common/base/duration.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/progress.h"
#include "ctl/commands/backup_commands.h"
#include "ctl/offline/backup_reader.h"
#include "member/backup/clock.h"
#include "member/backup/reader/selection.h"
#include "member/backup/writer/log_merger.h"
#include "member/backup/writer/retention.h"

namespace gatehouse::ctl {
namespace {

using backup::Retention;

Exit parse_prune_rules(const FlagValues& flags, Retention::Rules& rules) {
  rules.merge_grace = backup::merge_batch({});
  if (flags.given("keep-daily")) rules.daily = flags.unsigned_integer("keep-daily");
  if (flags.given("keep-weekly")) rules.weekly = flags.unsigned_integer("keep-weekly");
  if (!flags.given("retention")) return {};
  const auto retention = parse_duration_with_days(flags.text("retention"));
  if (!retention.ok() || *retention < std::chrono::milliseconds(1)) {
    return bad_arguments("--retention must be a positive duration, such as 36h or 7d");
  }
  rules.retention_ms = static_cast<uint64_t>(*retention / std::chrono::milliseconds(1));
  return {};
}

Result<Retention::Paths> plan_retention(BackupReader& reader, const Retention::Rules& rules,
                                        Exit& outcome) {
  const Waiting waiting("reading the objects that remain");
  backup::Ages ages([] { return uint64_t{0}; });  // only what the members measured counts
  Retention retention(reader.target(), reader.generations(), ages, rules);
  GATEHOUSE_RETURN_IF_ERROR(retention.update_ages());
  Retention::Paths paths;
  std::set<std::string> seen;
  for (const backup::Generation& generation : reader.generations()) {
    const Result<Retention::Paths> expired = retention.expired(generation);
    if (reader.skip_unreadable(generation, expired.status())) continue;
    GATEHOUSE_RETURN_IF_ERROR(expired.status());
    for (const std::string& path : *expired) {
      if (seen.insert(path).second) paths.push_back(path);
    }
  }
  if (!retention.damage().empty()) {
    outcome = {
        kExitError,
        "expired objects are kept because their replacements are damaged; run \"backup verify\":"};
    for (const std::string& damage : retention.damage()) outcome.message += "\n  " + damage;
  }
  return paths;
}

Result<Retention::Paths> plan_whole_generation(backup::Target& target,
                                               const backup::Generation& generation) {
  if (backup::distance_ms(backup::wall_clock_ms(), generation.updated_ms()) < backup::kInactiveMs) {
    return invalid_argument(
        "generation " + generation.name +
        " was written in the last minute; stop its cluster or change its --backup-to first");
  }
  // Undeleted objects may lie below the recorded floors.
  const Result<backup::Generation> whole =
      backup::read_generation(target, generation.name, backup::Floors());
  GATEHOUSE_RETURN_IF_ERROR(whole.status());
  return Retention::all_objects(*whole);
}

void print_prune_plan(Output& out, backup::Generation generation,
                      const std::set<std::string>& paths) {
  out.line("Generation " + generation.name + " of history " +
           etcd::describe_history(generation.label.history, backup::wall_clock_ms()));
  const auto deleted = [&](const auto& each) { return paths.contains(each.path(generation.name)); };
  const size_t snapshots =
      std::erase_if(generation.snapshots, deleted) + std::erase_if(generation.archive, deleted);
  const size_t segments = std::erase_if(generation.segments, deleted);
  out.line("  delete: snapshots: " + std::to_string(snapshots) +
           ", log segments: " + std::to_string(segments));
  if (generation.snapshots.empty() && generation.archive.empty()) out.line("  keep:   nothing");
  for (const auto& each : generation.archive) out.line("  keep:   " + backup::describe(each.point));
  for (const backup::Window& window : generation.windows()) {
    out.line("  keep:   " + backup::describe(window.first) + " to " +
             backup::describe(window.last));
  }
}

}  // namespace

Exit run_backup_prune(Invocation& in) {
  CTL_RETURN_IF_FAILED(in.prepare_output());
  if (in.out.format != Format::kSimple) return unsupported(in.out.format);
  Retention::Rules rules;
  CTL_RETURN_IF_FAILED(parse_prune_rules(in.flags, rules));
  const bool overridden = rules.retention_ms || rules.daily || rules.weekly;
  const bool all = in.flags.boolean("all");
  if (all && (overridden || in.flags.text("generation").empty())) {
    return bad_arguments("--all requires --generation and excludes the retention flags");
  }
  BackupReader reader;
  CTL_RETURN_IF_ERROR(reader.open(in, in.words[0]));
  const std::vector<backup::Generation>& catalog = reader.generations();
  const auto foreign = [&](const backup::Generation& each) {
    return each.label.forked || !each.same_history(catalog.front());
  };
  if (overridden && catalog.size() > 1 && std::ranges::any_of(catalog, foreign)) {
    return {kExitError, "the backup may belong to several clusters; choose one with --generation:" +
                            backup::describe_windows(catalog)};
  }
  CTL_RETURN_IF_ERROR(reader.check_readable_after(reader.updated_ms()));
  Exit outcome;
  const Result<Retention::Paths> paths =
      all ? plan_whole_generation(reader.target(), catalog.front())
          : plan_retention(reader, rules, outcome);
  CTL_RETURN_IF_ERROR(paths.status());

  const std::set<std::string> lookup(paths->begin(), paths->end());
  for (const backup::Generation& generation : catalog) print_prune_plan(in.out, generation, lookup);
  const std::string count = std::to_string(paths->size()) + " objects.";
  if (paths->empty() && outcome.code != kExitOk) return outcome;
  if (paths->empty() || !in.flags.boolean("yes")) {
    in.out.line(paths->empty() ? "Nothing has expired."
                               : "Would delete " + count + " To apply this, add: --yes");
    return outcome;
  }
  in.out.flush();
  CTL_RETURN_IF_ERROR(reader.remove(*paths));
  in.out.line("Deleted " + count);
  return outcome;
}

}  // namespace gatehouse::ctl
