#include "member/autopilot/startup.h"

#include <utility>

#include "member/autopilot/policy.h"
#include "member/bootstrap/join.h"

namespace gatehouse::autopilot {
namespace {

// The members of the cluster that this start would found. Empty if it would found none, or if it
// has the default peer URL, which no other host can call.
Result<member::InitialMembers> reachable_founders(env::FileSystem& files,
                                                  const member::Options& options,
                                                  const tls::ReloadingContext* dialing,
                                                  const log::Logger& logger) {
  if (!options.new_cluster || member::url_texts(options.initial_advertise_peer_urls) ==
                                  std::vector<std::string>{member::kDefaultPeerUrl}) {
    return member::InitialMembers();
  }
  const Result<bool> first = is_first_start(files, options);
  GATEHOUSE_RETURN_IF_ERROR(first.status());
  if (!*first) return member::InitialMembers();
  return member::choose_initial_members(options, dialing, logger);
}

}  // namespace

Result<std::optional<member::InitialMembers>> prepare_start(
    const Disk& disk, const member::Options& options, tls::ReloadingContext* listening,
    const tls::ReloadingContext* dialing, const Setback& setback, const log::Logger& logger,
    const RunJoiner& run) {
  release_ballast(disk.files, options.data_dir);  // the last run may have ended on a full disk
  const Result<bool> needed = needs_joiner(disk.files, options, setback);
  GATEHOUSE_RETURN_IF_ERROR(needed.status());
  membership::Member founder;
  if (!*needed) {
    Result<member::InitialMembers> founders =
        reachable_founders(disk.files, options, dialing, logger);
    GATEHOUSE_RETURN_IF_ERROR(founders.status());
    if (founders->members.empty()) return std::optional<member::InitialMembers>();
    if (founders->members.size() > 1) return std::optional(std::move(*founders));
    founder = founders->members.front();
  }

  Result<member::InitialMembers> initial = internal_error("the joiner did not finish");
  bool canceled = false;
  {
    loop::EventLoop loop;
    Joiner joiner(loop, {options, disk, listening, dialing, *needed ? nullptr : &founder}, setback,
                  logger, [&](Result<member::InitialMembers> result) {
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
