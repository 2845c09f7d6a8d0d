// InputFeed: follows the keys and services of several templates, all at one revision.
//
// Thread: the upstream's loop.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proxy/host/catalog/prefix_set.h"
#include "proxy/host/templates/render.h"
#include "proxy/host/catalog/kept_instances.h"

namespace gatehouse::templates {

class InputFeed {
 public:
  struct Options {
    std::string key_namespace;   // before the keys that templates name
    std::string service_prefix;  // as agent::service_key() takes them
    std::string service_domain;
    std::string host_name;
    std::string host_address;
    kept::Host* kept = nullptr;  // if set, expired instances may be kept; it outlives the feed
  };

  // `on_inputs` is called from later turns: first with the inputs of all templates, and then with
  // those that have changed. `saved` is from an earlier feed. The upstream outlives it.
  InputFeed(upstream::Upstream& upstream, Options options,
            std::vector<TemplateDeclaration> declared, const Sightings& saved,
            std::function<void(Inputs inputs)> on_inputs);

  // Sends all inputs again.
  void set_host_address(const std::string& address) {
    options_.host_address = address;
    prefixes_.reload();
  }

 private:
  std::string prefix_of_service(const std::string& name) const;
  std::vector<std::string> prefixes_of(const TemplateDeclaration& declared) const;
  PrefixSet::Copies wanted_copies(const Sightings& saved) const;
  Input input_of(const TemplateDeclaration& declared) const;
  void on_copies(const PrefixSet::Copies& copies);
  bool is_live(const std::string& key) const;
  void send();

  Options options_;
  const std::vector<TemplateDeclaration> declared_;
  const std::function<void(Inputs)> on_inputs_;
  std::set<std::string> service_prefixes_;
  // As last reported, because those of `prefixes_` are inconsistent while it lists them.
  PrefixSet::Copies copies_;
  std::optional<kept::KeptInstances> kept_;
  Input::Values kept_records_;  // as last sent, by key
  bool started_ = false;        // inputs have been sent
  PrefixSet prefixes_;
};

}  // namespace gatehouse::templates
