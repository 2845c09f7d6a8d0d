#include "member/bootstrap/join.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "common/base/hex.h"
#include "common/base/text_list.h"
#include "member/bootstrap/ask_peers.h"
#include "member/bootstrap/initial_members.h"
#include "member/bootstrap/url_lookup.h"
#include "member/membership/peer_urls.h"
#include "member/membership/release.h"
#include "member/options/version.h"
#include "member/peers/versions.h"
#include "member/replica/lost_entries.h"
#include "member/transport/fetch.h"

namespace gatehouse::member {

namespace {

constexpr membership::Release kOldestCluster{3, 5, 0};
constexpr membership::Release kPlaceholderVersion{3, 0, 0};
constexpr std::chrono::seconds kJoinPatience{10};  // as in etcd
constexpr std::chrono::milliseconds kJoinRetryPause{500};
// For each URL. The first round skips a dead peer quickly; later rounds wait for a slow one.
constexpr uint64_t kFirstAttemptMs = 1'000;
constexpr uint64_t kLaterAttemptMs = 4'000;

// The peer URLs of the others.
std::vector<std::string> other_urls(const membership::InitialCluster& initial,
                                    const std::string& name) {
  std::vector<std::string> urls;
  for (const auto& [member, theirs] : initial) {
    if (member != name) urls.insert(urls.end(), theirs.begin(), theirs.end());
  }
  std::sort(urls.begin(), urls.end());
  return urls;
}

// As ask_peers(), but retries until kJoinPatience has passed: the peers may be paused or
// restarting.
Result<transport::Fetched> ask_patiently(const Options& options,
                                         const std::vector<std::string>& urls,
                                         const std::string& path,
                                         const tls::ReloadingContext* dialing,
                                         bool needs_cluster_id, const log::Logger& logger) {
  const auto deadline = std::chrono::steady_clock::now() + kJoinPatience;
  for (uint64_t timeout_ms = kFirstAttemptMs;; timeout_ms = kLaterAttemptMs) {
    Result<transport::Fetched> answer =
        ask_peers(options, urls, path, dialing,
                  {.timeout_ms = timeout_ms, .needs_cluster_id = needs_cluster_id});
    if (answer.ok() || urls.empty() || std::chrono::steady_clock::now() >= deadline) return answer;
    LOG_WARN(logger, "failed to get cluster response; retrying",
             {"error", answer.status().message()},
             {"reason",
              options.data_dir + " has no data, so this member can only join a running cluster"});
    std::this_thread::sleep_for(kJoinRetryPause);
  }
}

// A member publishes its client URLs when it first runs.
bool has_served(const membership::Member& member) { return !member.client_urls.empty(); }

Status already_bootstrapped(uint64_t id) {
  return replica::lost_entries_error(id, "the data directory is empty, but member " + to_hex(id) +
                                             " has already been bootstrapped");
}

}  // namespace

Status check_cluster_version(const Options& options, const std::vector<std::string>& urls,
                             const tls::ReloadingContext* dialing, const log::Logger& logger) {
  const Result<transport::Fetched> answer =
      ask_patiently(options, urls, "/version", dialing, false, logger);
  Status incompatible(StatusCode::kFailedPrecondition, "incompatible with current running cluster");
  if (!answer.ok()) return answer.status().with_context("cannot fetch the cluster version");
  const Result<std::string> version = parse_cluster_version(answer->body);
  if (!version.ok()) return incompatible;
  // Not decided yet: by the members that there are, and this one will be among them.
  std::optional<membership::Release> cluster = membership::parse_release(*version);
  if (!cluster) return Status();
  // The placeholder remains until every member has answered, which may be waiting for this one.
  if (*cluster == kPlaceholderVersion) {
    const Result<membership::Release> server = parse_server_version(answer->body);
    if (!server.ok()) return incompatible;
    cluster = *server;
  }
  const membership::Release own = membership::parse_release(kEtcdVersion)->without_patch();
  // Members of 3.4 would not survive the first request by which this one tells its name.
  if (*cluster < kOldestCluster) {
    return Status(StatusCode::kFailedPrecondition,
                  "incompatible with current running cluster: its version is " + cluster->text() +
                      ", but joining requires at least " + kOldestCluster.text());
  }
  return cluster->without_patch() <= own ? Status() : incompatible;
}

Result<std::vector<membership::Member>> match_members(const membership::InitialCluster& initial,
                                                      std::vector<membership::Member> running,
                                                      const membership::Resolve& resolve) {
  if (running.size() != initial.size()) return invalid_argument("member count is unequal");
  membership::InitialCluster unclaimed = initial;
  const auto claim = [&unclaimed](membership::Member& member, const membership::Resolve& by) {
    std::vector<std::string> names;
    for (const auto& [name, urls] : unclaimed) {
      if (membership::same_urls(urls, member.peer_urls, by)) names.push_back(name);
    }
    if (names.size() != 1) return false;
    member.name = names.front();
    unclaimed.erase(member.name);
    return true;
  };
  // Equal texts come first: they need no DNS, and a stale record must not override them.
  std::vector<membership::Member*> unmatched;
  for (membership::Member& member : running) {
    std::sort(member.peer_urls.begin(), member.peer_urls.end());
    if (!claim(member, nullptr)) unmatched.push_back(&member);
  }
  for (membership::Member* member : unmatched) {
    if (claim(*member, resolve)) continue;
    return invalid_argument("PeerURLs: no match found for existing member (" + to_hex(member->id) +
                            ", [" + join_with(member->peer_urls, " ") + "])");
  }
  return running;
}

Result<RunningCluster> find_running_cluster(const Options& options,
                                            const membership::InitialCluster& initial,
                                            const tls::ReloadingContext* dialing,
                                            const log::Logger& logger) {
  const std::vector<std::string> urls = other_urls(initial, options.name);
  const Result<transport::Fetched> answer =
      ask_patiently(options, urls, "/members", dialing, true, logger);
  if (!answer.ok()) {
    return unavailable("cannot fetch cluster info from peer urls: could not retrieve cluster "
                       "information from the given URLs (" +
                       answer.status().message() + ")");
  }
  Result<std::vector<membership::Member>> running = schema::parse_members(answer->body);
  if (!running.ok()) return running.status().with_context(answer->url + "/members");
  Result<std::vector<membership::Member>> members = std::vector<membership::Member>();
  const auto match = [&](const membership::Resolve& resolve) {
    members = match_members(initial, *running, resolve);
    return members.status();
  };
  if (const Status matched = compare_when_resolved(match, logger); !matched.ok()) {
    return matched.with_context("error validating peerURLs of the cluster " +
                                to_hex(answer->cluster_id));
  }
  for (const membership::Member& member : *members) {
    if (member.name == options.name && has_served(member)) return already_bootstrapped(member.id);
  }
  GATEHOUSE_RETURN_IF_ERROR(check_cluster_version(options, urls, dialing, logger));
  return RunningCluster{answer->cluster_id, std::move(*members)};
}

Status check_not_bootstrapped(const Options& options, const membership::InitialCluster& initial,
                              uint64_t id, const tls::ReloadingContext* dialing) {
  const std::vector<std::string> urls = other_urls(initial, options.name);
  if (urls.empty()) return Status();
  const Result<transport::Fetched> answer =
      ask_peers(options, urls, "/members", dialing, {.needs_cluster_id = true});
  if (!answer.ok()) return Status();
  const Result<std::vector<membership::Member>> running = schema::parse_members(answer->body);
  if (!running.ok()) return Status();
  const bool served = std::any_of(running->begin(), running->end(), [&](const auto& member) {
    return member.id == id && has_served(member);
  });
  return served ? already_bootstrapped(id) : Status();
}

Status check_may_found(const Options& options, const std::vector<membership::Member>& founders,
                       const BackupGuard& guard, const tls::ReloadingContext* dialing) {
  const uint64_t cluster_id = founded_cluster_id(founders);
  Status refusal = guard.check(cluster_id);
  if (refusal.ok()) return refusal;
  uint64_t own_id = 0;
  std::vector<std::string> urls;
  for (const membership::Member& each : founders) {
    if (each.name == options.name) {
      own_id = each.id;
    } else {
      urls.insert(urls.end(), each.peer_urls.begin(), each.peer_urls.end());
    }
  }
  // Founders that have just started may write a backup before they publish their client URLs.
  const auto deadline = std::chrono::steady_clock::now() + kJoinPatience;
  while (!urls.empty() && std::chrono::steady_clock::now() < deadline) {
    const Result<transport::Fetched> answer =
        ask_peers(options, urls, "/members", dialing, {.needs_cluster_id = true});
    if (!answer.ok() || answer->cluster_id != cluster_id) break;
    const Result<std::vector<membership::Member>> running = schema::parse_members(answer->body);
    if (!running.ok()) break;
    for (const membership::Member& each : *running) {
      if (each.id == own_id && has_served(each)) return already_bootstrapped(own_id);
    }
    if (std::ranges::any_of(*running, has_served)) return Status();
    std::this_thread::sleep_for(kJoinRetryPause);
  }
  return refusal;
}

}  // namespace gatehouse::member
