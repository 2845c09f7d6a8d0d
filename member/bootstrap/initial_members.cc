#include "member/bootstrap/initial_members.h"

#include <algorithm>
#include <utility>

#include "member/bootstrap/discovery.h"
#include "member/bootstrap/join.h"
#include "member/bootstrap/srv.h"
#include "member/bootstrap/url_lookup.h"
#include "member/membership/ids.h"
#include "member/membership/initial_cluster.h"

namespace gatehouse::member {

Result<membership::InitialCluster> find_initial_cluster(const Options& options,
                                                        const log::Logger& logger) {
  if (!options.discovery_srv.empty()) return discover_by_srv(options, logger);
  if (!options.discovery.endpoints.empty() && options.new_cluster) {
    return discover_by_cluster(options, logger);
  }
  return membership::parse_initial_cluster(options.initial_cluster);
}

Result<InitialMembers> choose_initial_members(const Options& options,
                                              const tls::ReloadingContext* dialing,
                                              const log::Logger& logger) {
  const Result<membership::InitialCluster> initial = find_initial_cluster(options, logger);
  if (!initial.ok()) return initial.status();
  if (!options.new_cluster) {
    GATEHOUSE_RETURN_IF_ERROR(membership::check_existing_cluster(*initial, options.name));
    Result<RunningCluster> running = find_running_cluster(options, *initial, dialing, logger);
    if (!running.ok() && options.force_new_cluster) {
      return Status(running.status().code(),
                    "--force-new-cluster: " + options.data_dir +
                        " has no data. Remove the flag here, and set it on a member that has "
                        "data. Joining failed too: " +
                        running.status().message());
    }
    if (!running.ok()) return running.status();
    return InitialMembers{std::move(running->members), running->id};
  }
  const auto check = [&](const membership::Resolve& resolve) {
    return membership::check_new_cluster(*initial, options.name,
                                         url_texts(options.initial_advertise_peer_urls), resolve);
  };
  GATEHOUSE_RETURN_IF_ERROR(compare_when_resolved(check, logger));
  const uint64_t id =
      membership::member_id(initial->at(options.name), options.initial_cluster_token);
  GATEHOUSE_RETURN_IF_ERROR(check_not_bootstrapped(options, *initial, id, dialing));
  return InitialMembers{membership::initial_members(*initial, options.initial_cluster_token)};
}

uint64_t founded_cluster_id(const std::vector<membership::Member>& founders) {
  std::vector<uint64_t> ids(founders.size());
  std::ranges::transform(founders, ids.begin(), &membership::Member::id);
  return membership::cluster_id(std::move(ids));
}

uint64_t configured_cluster_id(const Options& options, const membership::Members& current) {
  const std::string& token = options.initial_cluster_token;
  const bool discovered = !options.discovery_srv.empty() || !options.discovery.endpoints.empty();
  const Result<membership::InitialCluster> initial =
      membership::parse_initial_cluster(options.initial_cluster);
  if (!discovered && initial.ok() && initial->size() >= current.by_id.size()) {
    return founded_cluster_id(membership::initial_members(*initial, token));
  }
  std::vector<uint64_t> ids;
  ids.reserve(current.by_id.size());
  for (const auto& [id, member] : current.by_id)
    ids.push_back(membership::member_id(member.peer_urls, token));
  return membership::cluster_id(std::move(ids));
}

std::vector<membership::Member> members_of_restart(const Options& options) {
  const bool discovered = !options.discovery_srv.empty() || !options.discovery.endpoints.empty();
  // With --autopilot, an empty log is that of a member that has joined, whatever the flags say.
  if (!options.new_cluster || discovered || options.autopilot) return {};
  const Result<membership::InitialCluster> initial =
      membership::parse_initial_cluster(options.initial_cluster);
  if (!initial.ok() || !initial->contains(options.name)) return {};
  return membership::initial_members(*initial, options.initial_cluster_token);
}

}  // namespace gatehouse::member
