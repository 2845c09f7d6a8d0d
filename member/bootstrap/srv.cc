#include "member/bootstrap/srv.h"

#include <string_view>
#include <utility>

#include "member/bootstrap/url_lookup.h"

namespace gatehouse::member {

namespace {

std::string_view scheme_of(std::string_view url) { return url.substr(0, url.find("://")); }

std::string with_scheme(const std::string& scheme, const std::string& url) {
  return scheme + url.substr(scheme_of(url).size());
}

}  // namespace

Result<membership::InitialCluster> cluster_of(const std::vector<SrvMembers>& found,
                                              const std::string& name,
                                              const std::vector<std::string>& advertised,
                                              const membership::Resolve& resolve) {
  membership::InitialCluster cluster;
  size_t unnamed = 0;
  for (const SrvMembers& members : found) {
    for (const loop::SrvRecord& record : members.records) {
      const std::string url =
          members.scheme + "://" + record.target + ":" + std::to_string(record.port);
      bool own = false;
      for (const std::string& mine : advertised) {
        if (!membership::same_url(with_scheme(members.scheme, mine), url, resolve)) continue;
        if (scheme_of(mine) != members.scheme) {
          return invalid_argument("bootstrap at " + url + " from DNS has scheme mismatch with expected peer " +
                                  mine);
        }
        own = true;
      }
      cluster[own ? name : std::to_string(unnamed++)].push_back(url);
    }
  }
  if (!cluster.contains(name)) {
    return invalid_argument("cannot find local etcd member \"" + name + "\" in SRV records");
  }
  return cluster;
}

Result<membership::InitialCluster> discover_by_srv(const Options& options,
                                                   const log::Logger& logger) {
  const std::string suffix =
      options.discovery_srv_name.empty() ? "" : "-" + options.discovery_srv_name;
  std::vector<SrvMembers> found;
  Status why;
  for (const std::string scheme : {"https", "http"}) {
    const std::string service = scheme == "https" ? "_etcd-server-ssl" : "_etcd-server";
    Result<std::vector<loop::SrvRecord>> records =
        loop::look_up_srv(service + suffix + "._tcp." + options.discovery_srv);
    if (records.ok()) {
      found.push_back({scheme, std::move(*records)});
    } else {
      // A lookup that has failed matters more than a name that does not exist.
      if (why.code() != StatusCode::kUnavailable) why = records.status();
    }
  }
  const std::string flag = "--discovery-srv " + options.discovery_srv;
  if (found.empty()) return why.with_context(flag);
  const std::vector<std::string> advertised = url_texts(options.initial_advertise_peer_urls);
  Result<membership::InitialCluster> cluster = membership::InitialCluster();
  const auto find_own_records = [&](const membership::Resolve& resolve) {
    cluster = cluster_of(found, options.name, advertised, resolve);
    // The name in another of this member's records may still be missing from DNS.
    const bool partial = cluster.ok() && cluster->at(options.name).size() < advertised.size();
    return partial ? not_found("an advertised URL has no record") : cluster.status();
  };
  const Status compared = compare_when_resolved(find_own_records, logger);
  if (!cluster.ok()) return compared.with_context(flag);
  LOG_INFO(logger, "got bootstrap from DNS for etcd-server",
           {"initial-cluster", membership::to_text(*cluster)});
  return cluster;
}

}  // namespace gatehouse::member
