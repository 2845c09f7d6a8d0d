// Templates: the files of this host that are rendered from keys and services.
//
// The templates that share a prefix or a reload command have one InputFeed, on the cluster's
// executor. It sends snapshots to their FileGroups, on a separate thread that may wait for the disk.
//
// A file is left alone until all its inputs have been listed: a proxy that starts while the members
// are away empties nothing.
//
// Thread: the cluster's executor.
#pragma once

#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/debug/part.h"
#include "common/env/lifetime.h"
#include "common/loop/child_processes.h"
#include "common/loop/loop_threads.h"
#include "common/metrics/metrics.h"
#include "proxy/host/templates/failing_files.h"
#include "proxy/host/templates/file_group.h"
#include "proxy/host/templates/input_feed.h"

namespace gatehouse::templates {

class Templates {
 public:
  using Options = InputFeed::Options;

  // What is referred to outlives it.
  Templates(sources::Cluster& cluster, sources::MemoryLimit& limit, Options options,
            metrics::Registry& registry, FailingFiles& failing);
  ~Templates();

  // All that is declared, in place of what was before. The file of a template that goes stays.
  void declare(const std::vector<TemplateDeclaration>& declared);

  void set_host_address(const std::string& address);
  // An item for each template.
  void describe(debug::Part& part) const;

 private:
  struct Feed {
    Declarations declared;
    std::optional<InputFeed> inputs;  // once the saved sightings have been read
    env::Lifetime lifetime;
  };

  void remove_group(const Declarations& group);
  void add_feed(const Declarations& declared);
  void forward(Snapshots snapshots);

  sources::Cluster& cluster_;
  sources::MemoryLimit& limit_;
  Options options_;
  const Metrics metrics_;
  FailingFiles& failing_;
  mutable Mutex mutex_;
  std::map<std::string, Status> results_ GUARDED_BY(mutex_);  // of the last pass, by destination
  Snapshots pending_ GUARDED_BY(mutex_);                      // that the thread has not taken yet
  loop::LoopThreads thread_{"templates", 1};

  // Of that thread.
  loop::ChildProcesses commands_{thread_[0]};
  const RenderedFile::Context context_;
  std::map<std::string, FileGroup> files_;  // by first destination

  std::vector<Declarations> groups_;
  std::list<Feed> feeds_;
};

}  // namespace gatehouse::templates
