// Templates: the files of this host that are rendered from keys and services.
//
//   the upstream's loop                             a thread of its own, which may wait for the
//   disk a PrefixCopy for each input ── copies ───────>  a RenderedFile for each template
//
// A file is left alone until all its inputs have been listed: a proxy that starts while the members
// are away empties nothing.
//
// Thread: the upstream's loop.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/loop/child_processes.h"
#include "common/loop/loop_threads.h"
#include "common/metrics/metrics.h"
#include "proxy/templates/rendered_file.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::templates {

class Templates {
 public:
  struct Options {
    std::string key_namespace;   // before the keys that templates name
    std::string service_prefix;  // as local_services::service_key() takes them
    std::string service_domain;
  };

  // What is referred to outlives it.
  Templates(upstream::Upstream& upstream, Options options, metrics::Registry& registry);
  ~Templates();

  // All that is declared, in place of what was before. The file of a template that goes stays.
  void declare(const std::vector<TemplateDeclaration>& declared);

 private:
  class Feed;

  upstream::Upstream& upstream_;
  const Options options_;
  const Metrics metrics_;
  loop::LoopThreads thread_{"templates", 1};

  // Of that thread.
  loop::ChildProcesses commands_{thread_[0]};
  const RenderedFile::Context context_;
  std::map<std::string, RenderedFile> files_;  // by destination

  std::map<std::string, std::unique_ptr<Feed>> feeds_;  // by destination
};

}  // namespace gatehouse::templates
