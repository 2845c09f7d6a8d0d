// FileGroup: the files that share a reload command. It runs one pass at a time:
//
//   render and stage ──> checks with {} ──> install ──> checks without {} ──> reload, once
//                                              ^                │ failure
//                                              └── roll back <──┘
//
// Files with the same RenderedFile::transaction(), such as a certificate and its key, form a *unit*
// that is replaced as a whole or not at all. A unit that fails does not hold up the others: after a
// rollback of several, each is tried by itself. A failed file takes part in every later pass.
//
// Thread: the executor's, which waits for the disk.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "proxy/host/templates/rendered_file.h"

namespace gatehouse::templates {

// A template without a reload command, or with one that takes its destination, is by itself.
std::vector<std::vector<TemplateDeclaration>> group_by_reload(
    const std::vector<TemplateDeclaration>& declared);

class FileGroup {
 public:
  static constexpr uint64_t kPollMs = 1000;   // for changes to the templates and the files
  static constexpr uint64_t kRetryMs = 5000;  // after a failure, unless something changes earlier

  // Renders nothing before the first snapshots. What `context` refers to outlives it.
  FileGroup(RenderedFile::Context context, const std::vector<TemplateDeclaration>& declared);

  // Ignores those of other files.
  void set_snapshots(const Snapshots& snapshots);

 private:
  using Files = std::vector<RenderedFile*>;
  using Units = std::vector<Files>;

  void poll();
  void schedule();
  Units units_to_render();
  void begin_pass();
  void check_staged(Files remaining);
  void install_next();
  void check_installed(Files remaining);
  void end_attempt(const Status& status);
  void reload();
  void end_pass();
  void run(std::vector<std::string> command, const std::string& path, uint64_t timeout_ms,
           std::function<void(const Status&)> done);

  const RenderedFile::Context context_;
  std::deque<RenderedFile> files_;
  Units units_;                 // of the current pass; empty between passes
  std::deque<Units> attempts_;  // the units of each are installed and checked together
  std::optional<uint64_t> last_pass_ms_;
  std::unique_ptr<env::RunningCommand> command_;
  env::Timer pass_timer_{context_.executor, [this] { begin_pass(); }};
  env::Timer poll_timer_{context_.executor, [this] { poll(); }};
};

}  // namespace gatehouse::templates
