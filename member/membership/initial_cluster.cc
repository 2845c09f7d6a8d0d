#include "member/membership/initial_cluster.h"

#include <algorithm>
#include <set>

#include "common/base/text_list.h"
#include "member/membership/ids.h"
#include "member/membership/peer_urls.h"

namespace gatehouse::membership {
namespace {

// As Go prints a list with %q.
std::string quoted(const std::vector<std::string>& items) {
  std::vector<std::string> in_quotes;
  for (const std::string& item : items) in_quotes.push_back("\"" + item + "\"");
  return "[" + join_with(in_quotes, " ") + "]";
}

// For a message: each URL with its preferred address, if it has one.
std::vector<std::string> resolved(std::vector<std::string> urls, const Resolve& resolve) {
  if (!resolve) return urls;
  for (std::string& url : urls) {
    if (const std::vector<std::string> found = resolve(url); !found.empty()) url = found.front();
  }
  return urls;
}

// The sorted items of `a` that `b` does not have.
std::vector<std::string> without(std::vector<std::string> a, std::vector<std::string> b) {
  std::ranges::sort(a);
  std::ranges::sort(b);
  std::vector<std::string> rest;
  std::set_difference(a.begin(), a.end(), b.begin(), b.end(), std::back_inserter(rest));
  return rest;
}

Status check_advertised(const std::string& name, const std::vector<std::string>& initial,
                        const std::vector<std::string>& advertised, const Resolve& resolve) {
  if (same_urls(advertised, initial, resolve)) return Status();
  const std::vector<std::string> extra = without(advertised, initial);
  std::vector<std::string> missing = without(initial, advertised);
  const std::string difference =
      extra.size() != missing.size()
          ? "len(" + quoted(advertised) + ") != len(" + quoted(initial) + ")"
          : "resolved urls: \"" + join_with(resolved(extra, resolve), ",") + "\" != \"" +
                join_with(resolved(missing, resolve), ",") + "\"";
  if (!missing.empty()) {
    for (std::string& url : missing) url = name + "=" + url;
    return invalid_argument("--initial-cluster has " + join_with(missing, ",") +
                            " but missing from --initial-advertise-peer-urls=" +
                            join_with(advertised, ",") + " (" + difference + ")");
  }
  return invalid_argument("--initial-advertise-peer-urls has " + join_with(extra, ",") +
                          " but missing from --initial-cluster=" + to_text({{name, advertised}}));
}

}  // namespace

Result<InitialCluster> parse_initial_cluster(std::string_view text) {
  std::map<std::string, std::vector<std::string>> given;
  for (const std::string_view item : split_at(text, ',')) {
    if (item.empty()) continue;
    const size_t equals = std::min(item.find('='), item.size());
    given[std::string(item.substr(0, equals))].emplace_back(
        item.substr(std::min(equals + 1, item.size())));
  }
  InitialCluster cluster;
  for (const auto& [name, texts] : given) {
    Result<std::vector<std::string>> urls = parse_urls(texts);
    if (!urls.ok()) return urls.status().with_context("error setting up initial cluster");
    cluster.emplace(name, std::move(*urls));
  }
  return cluster;
}

std::string to_text(const InitialCluster& cluster) {
  std::vector<std::string> pairs;
  for (const auto& [name, urls] : cluster) {
    for (const std::string& url : urls) pairs.push_back(name + "=" + url);
  }
  std::sort(pairs.begin(), pairs.end());
  return join_with(pairs, ",");
}

Status check_existing_cluster(const InitialCluster& cluster, const std::string& name) {
  if (!cluster.contains(name)) {
    return invalid_argument("couldn't find local name \"" + name +
                            "\" in the initial cluster configuration");
  }
  std::set<std::string_view> seen;
  for (const auto& [member, urls] : cluster) {
    for (const std::string& url : urls) {
      if (!seen.insert(url).second) {
        return invalid_argument("initial cluster " + to_text(cluster) + " has duplicate url");
      }
    }
  }
  return Status();
}

Status check_new_cluster(const InitialCluster& cluster, const std::string& name,
                         const std::vector<std::string>& advertised, const Resolve& resolve) {
  if (const auto own = cluster.find(name); own != cluster.end()) {
    std::vector<std::string> sorted = advertised;
    std::sort(sorted.begin(), sorted.end());
    GATEHOUSE_RETURN_IF_ERROR(check_advertised(name, own->second, sorted, resolve));
  }
  return check_existing_cluster(cluster, name);
}

std::vector<Member> initial_members(const InitialCluster& cluster, std::string_view token) {
  std::vector<Member> members;
  for (const auto& [name, urls] : cluster) {
    members.push_back({.id = member_id(urls, token), .peer_urls = urls, .name = name});
  }
  std::sort(members.begin(), members.end(),
            [](const Member& a, const Member& b) { return a.id < b.id; });
  return members;
}

}  // namespace gatehouse::membership
