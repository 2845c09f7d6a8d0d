#include "member/autopilot/startup.h"

#include <utility>

#include "member/autopilot/policy.h"
#include "member/bootstrap/join.h"

namespace gatehouse::autopilot {
namespace {

// The members of the cluster that this start would found. Empty if it would found none.
Result<member::InitialMembers> founders_of_start(env::FileSystem& files,
                                                 const member::Options& options,
                                                 const tls::ReloadingContext* dialing,
                                                 const log::Logger& logger) {
  if (!options.new_cluster) return member::InitialMembers();
  const Result<bool> first = is_first_start(files, options);
  GATEHOUSE_RETURN_IF_ERROR(first.status());
  if (!*first) return member::InitialMembers();
  return member::choose_initial_members(options, dialing, logger);
}

// No other host can call the default peer URL.
bool is_reachable(const member::Options& options) {
  return member::url_texts(options.initial_advertise_peer_urls) !=
         std::vector<std::string>{member::kDefaultPeerUrl};
}

// Null if there is no backup. Also if there is a database: that start founds nothing, and has a
// more exact error of its own.
Result<std::unique_ptr<backup::Target>> open_backup_to_guard(env::FileSystem& files,
                                                             const member::Options& options,
                                                             const OpenBackup& open_backup) {
  const Result<bool> database =
      DataDirectory(files, options.data_dir, options.wal_dir).has_database();
  GATEHOUSE_RETURN_IF_ERROR(database.status());
  if (*database || options.backup.target.location.empty()) return std::unique_ptr<backup::Target>();
  return open_backup();
}

Result<member::InitialMembers> await_joiner(const Joiner::Deps& deps, const Setback& setback,
                                            const log::Logger& logger, const RunJoiner& run) {
  Result<member::InitialMembers> initial = internal_error("the joiner did not finish");
  bool canceled = false;
  {
    loop::EventLoop loop;
    Joiner joiner(loop, deps, setback, logger, [&](Result<member::InitialMembers> result) {
      initial = std::move(result);
      loop.stop();
    });
    run(
        loop,
        [&] {
          canceled = true;
          joiner.cancel();
        },
        joiner.reason());
  }
  if (canceled) return Status(StatusCode::kCanceled, "interrupted");
  return initial;
}

Result<std::optional<member::InitialMembers>> found_without_autopilot(Joiner::Deps deps,
                                                                      const Setback& setback,
                                                                      const log::Logger& logger,
                                                                      const RunJoiner& run) {
  Result<member::InitialMembers> founders =
      founders_of_start(deps.disk.files, deps.options, deps.dialing, logger);
  GATEHOUSE_RETURN_IF_ERROR(founders.status());
  if (founders->members.empty()) return std::optional<member::InitialMembers>();
  // Callers come first: if the cluster still runs, a restore would be the wrong advice.
  if (founders->members.size() == 1 && is_reachable(deps.options)) {
    deps.sole_founder = &founders->members.front();
    GATEHOUSE_RETURN_IF_ERROR(await_joiner(deps, setback, logger, run).status());
  }
  GATEHOUSE_RETURN_IF_ERROR(
      member::check_may_found(deps.options, founders->members, deps.backup, deps.dialing));
  return std::optional(std::move(*founders));
}

}  // namespace

Result<std::optional<member::InitialMembers>> prepare_start(
    const Disk& disk, const member::Options& options, tls::ReloadingContext* listening,
    const tls::ReloadingContext* dialing, const Setback& setback, const log::Logger& logger,
    const RunJoiner& run, const OpenBackup& open_backup) {
  release_ballast(disk.files, options.data_dir);  // the last run may have ended on a full disk
  const Result<bool> needed = needs_joiner(disk.files, options, setback);
  GATEHOUSE_RETURN_IF_ERROR(needed.status());
  Result<std::unique_ptr<backup::Target>> target =
      open_backup_to_guard(disk.files, options, open_backup);
  GATEHOUSE_RETURN_IF_ERROR(target.status());
  member::BackupGuard guard(options.backup.target.location, std::move(*target));
  const Joiner::Deps deps{options, disk, guard, listening, dialing};
  if (!*needed) return found_without_autopilot(deps, setback, logger, run);

  Result<member::InitialMembers> initial = await_joiner(deps, setback, logger, run);
  GATEHOUSE_RETURN_IF_ERROR(initial.status());
  std::vector<std::string> urls;
  bool admitted_by_autopilot = false;
  for (const membership::Member& each : initial->members) {
    if (each.name == options.name) {
      admitted_by_autopilot = is_promotable(each.id);
    } else if (!each.client_urls.empty()) {
      urls.insert(urls.end(), each.peer_urls.begin(), each.peer_urls.end());
    }
  }
  // An operator may have added this member to a cluster of any etcd release.
  if (!admitted_by_autopilot && !urls.empty()) {
    GATEHOUSE_RETURN_IF_ERROR(member::check_cluster_version(options, urls, dialing, logger));
  }
  return std::optional(std::move(*initial));
}

}  // namespace gatehouse::autopilot
