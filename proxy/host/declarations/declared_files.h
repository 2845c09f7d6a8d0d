// DeclaredFiles: the services and templates that the proxy's configuration file and the files of a
// directory declare, read again when one of them has changed.
//
// What cannot be read is not empty. A file with a mistake changes nothing, and neither does a
// directory that cannot be listed. At the start, the valid entries of such a file apply, together
// with the others that it had when it was last valid (last_valid.h). Each mistake is logged.
// A blank file is such a mistake, and so is one that had entries and now looks truncated. Only an
// empty list, or deleting the file, removes all of its entries.
//
// Thread: that of the executor, which waits for the disk.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/file_state.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "proxy/host/declarations/declaration.h"
#include "proxy/host/declarations/last_valid.h"

namespace gatehouse::agent {

struct Sources {
  std::string config_file;  // "": none
  // Its files end in .yaml, .yml or .json. "": none. It may come and go.
  std::string directory;
  std::string host_name;
  bool dry_run = false;  // nothing is run or written, so the files may belong to anyone
  std::string domain;    // --services-domain

  bool any() const { return !config_file.empty() || !directory.empty(); }
};

// The reason for each drain, which may be empty, by the id of the service.
using Drains = std::map<std::string, std::string>;
// In place of an id: all services of the host, including those that are declared later.
inline constexpr char kWholeHost[] = "@host";
// The reason, if the service or its host is drained.
std::optional<std::string> drain_of(const Drains& drains, const Declaration& service);

// All that is declared on a host.
struct Declared {
  std::vector<Declaration> services;
  std::vector<TemplateDeclaration> templates;
  // "<file>:<line>", by the id of a service or the destination of a template.
  std::map<std::string, std::string> places;
  // Services with keep-if-lost that were removed or changed in the directory before the start.
  std::vector<Declaration> removed;
  Drains drained;
  uint64_t resumes = 0;               // requests so far; each has the records verified
  std::vector<std::string> rejected;  // errors, each with its file and line

  friend bool operator==(const Declared&, const Declared&) = default;
};

// A change of one service at run time.
struct ServiceChange {
  enum class Kind : uint8_t { kAdd, kRemove, kDrain, kResume };

  Kind kind;
  Declaration service;  // only its name and instance, unless it is added
  std::string reason;   // of a drain
};

// Reads the files once.
Declared read_declared(const Sources& sources);

// What a first start would refuse, but for a configuration file that nobody can read; and what
// `check_template` says of each template.
std::vector<std::string> find_mistakes(
    const Sources& sources,
    const std::function<Status(const TemplateDeclaration&)>& check_template);

class DeclaredFiles {
 public:
  static constexpr uint64_t kLookMs = 1000;

  using OnChange = std::function<void(Declared declared)>;

  // `on_change` comes from inside the constructor if there are any, then whenever there are others.
  // `copies` is the directory of LastValid.
  DeclaredFiles(env::Executor& executor, Sources sources, log::Logger logger, OnChange on_change,
                std::string copies = "");

  // Calls `next` once the files that were saved before this call have been reported: immediately if
  // none has changed, and otherwise within 2 * kLookMs, even if a file keeps changing. Callbacks
  // run in the order of the calls.
  void when_current(std::function<void()> next);

 private:
  struct File {
    FileState seen;
    FileState read;
    DeclaredFile content;
    bool missing = false;  // at the last scan
  };

  bool is_current() const;
  // The files that exist, or those known so far if the directory cannot be listed.
  std::vector<std::string> scan();
  void look();
  void read(const std::string& path, File& file);
  DeclaredFile last_valid(const std::string& path) const;
  void add_last_valid(const std::string& path, DeclaredFile& content) const;
  void report();

  const Sources sources_;
  const log::Logger logger_;
  const OnChange on_change_;
  const LastValid last_valid_;
  std::string directory_error_;
  std::map<std::string, File> files_;  // by path
  std::vector<Declaration> removed_;   // see Declared
  Declared reported_;
  // A change takes one scan to be noticed and another to be read.
  std::vector<std::function<void()>> after_next_scan_;
  std::vector<std::function<void()>> after_two_scans_;
  env::Timer timer_;
};

}  // namespace gatehouse::agent
