// InputFeed: follows the keys and services of one template, as the proxy's own user.
//
// Thread: the upstream's loop.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "common/env/executor.h"
#include "proxy/templates/render.h"
#include "proxy/upstream/prefix_copy.h"

namespace gatehouse::templates {

class InputFeed {
 public:
  struct Options {
    std::string key_namespace;   // before the keys that templates name
    std::string service_prefix;  // as local_services::service_key() takes them
    std::string service_domain;
  };

  // `on_input` comes from later turns: once everything has been listed or something was denied, and
  // after each change. The upstream outlives it.
  InputFeed(upstream::Upstream& upstream, const Options& options, TemplateDeclaration declared,
            std::function<void(Input input)> on_input);

  const TemplateDeclaration& declared() const { return declared_; }

 private:
  void send();

  const TemplateDeclaration declared_;
  const std::function<void(Input)> on_input_;
  env::Timer timer_;
  std::map<std::string, upstream::PrefixCopy> keys_;      // by prefix
  std::map<std::string, upstream::PrefixCopy> services_;  // by name
};

}  // namespace gatehouse::templates
