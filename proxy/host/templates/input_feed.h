// InputFeed: follows the keys and services of several templates, all at one revision.
//
// Thread: the cluster's executor.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proxy/host/sources/kept_instances.h"
#include "proxy/host/sources/prefix_set.h"
#include "proxy/host/templates/render.h"

namespace gatehouse::templates {

using Declarations = std::vector<TemplateDeclaration>;

class InputFeed {
 public:
  struct Options {
    std::string key_namespace;   // before the keys that templates name
    std::string service_prefix;  // as agent::service_key() takes them
    std::string service_domain;
    std::string host_name;
    std::string host_address;
    sources::KeptContext* kept = nullptr;  // if set, expired instances may be kept

    // As the members see them.
    std::string prefix_of_service(const std::string& name) const;
    std::vector<std::string> prefixes_of(const TemplateDeclaration& declared) const;
  };

  // `on_change` is called from later turns: first with the snapshots of all templates, and then
  // with those that have changed. `saved` is from an earlier feed. The cluster, the limit and
  // `options.kept` outlive it.
  InputFeed(sources::Cluster& cluster, sources::MemoryLimit& limit, Options options,
            Declarations declared, const sources::Sightings& saved,
            std::function<void(Snapshots)> on_change);

  // Sends all snapshots again.
  void set_host_address(const std::string& address) {
    options_.host_address = address;
    prefixes_.reload();
  }

 private:
  using Copies = sources::PrefixSet::Copies;

  Copies wanted_copies(const sources::Sightings& saved) const;
  Snapshot snapshot_of(const TemplateDeclaration& declared) const;
  void on_copies(const Copies& copies);
  bool is_live(const std::string& key) const;
  void send();

  Options options_;
  const Declarations declared_;
  const std::function<void(Snapshots)> on_change_;
  std::set<std::string> service_prefixes_;
  // As last reported, because those of `prefixes_` are inconsistent while it lists them.
  Copies copies_;
  std::optional<sources::KeptInstances> kept_;
  Input::Values kept_records_;  // as last sent, by key
  bool started_ = false;        // snapshots have been sent
  sources::PrefixSet prefixes_;
};

// Joins the groups that have a prefix in common, so that each prefix has only one feed.
std::vector<Declarations> join_by_prefix(const std::vector<Declarations>& groups,
                                         const InputFeed::Options& options);

}  // namespace gatehouse::templates
