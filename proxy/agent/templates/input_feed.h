// InputFeed: follows the keys and services of several templates, all at one revision.
//
// Thread: the upstream's loop.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "proxy/agent/templates/prefix_set.h"
#include "proxy/agent/templates/render.h"

namespace gatehouse::templates {

class InputFeed {
 public:
  struct Options {
    std::string key_namespace;   // before the keys that templates name
    std::string service_prefix;  // as agent::service_key() takes them
    std::string service_domain;
    std::string host_name;
    std::string host_address;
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
  Input input_of(const TemplateDeclaration& declared, const PrefixSet::Copies& copies) const;
  void send(const PrefixSet::Copies& copies) const;

  Options options_;
  const std::vector<TemplateDeclaration> declared_;
  const std::function<void(Inputs)> on_inputs_;
  PrefixSet prefixes_;
};

}  // namespace gatehouse::templates
