// RenderedFile: a file that follows its template and its input. One pass at a time, and `interval`
// between the end of one and the next:
//
//   render ──> .FILE.new ──> check ──> .FILE.reload, rename to FILE ──> reload ──> no .FILE.reload
//
// A text that FILE has already skips to the reload, which is due while .FILE.reload is there: so
// neither a failed command nor the end of this process loses it. A pass that fails is a line in the
// log and is tried again; up to the rename it leaves FILE as it was.
//
// Thread: the executor's, which waits for the disk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/file_state.h"
#include "common/env/command_runner.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "proxy/local_services/template_declaration.h"
#include "proxy/templates/destination.h"
#include "proxy/templates/metrics.h"
#include "proxy/templates/render.h"

namespace gatehouse::templates {

class RenderedFile {
 public:
  static constexpr uint64_t kLookMs = 1000;   // at the template and the file, for changes
  static constexpr uint64_t kRetryMs = 5000;  // after a failure, unless there is news before

  struct Context {
    env::Executor& executor;
    env::CommandRunner& commands;
    const Metrics& metrics;
    log::Logger logger;
    std::function<void(const std::string& destination, const Status&)> on_pass;  // may be empty
  };

  // Touches nothing before the first input. What `context` refers to outlives it.
  RenderedFile(const Context& context, TemplateDeclaration declared);
  ~RenderedFile();

  void set_input(Input input);

 private:
  void look_at_source();
  void schedule();
  void begin_pass();
  void replace();
  void reload();
  void on_reloaded();
  void end_pass(const Status& status);
  // Goes on with `next` if the command succeeds, or if there is none.
  void run(const char* what, std::vector<std::string> command, const std::string& file,
           void (RenderedFile::*next)());

  const Context context_;
  const TemplateDeclaration declared_;
  const std::string reload_path_;
  std::optional<Input> input_;
  std::optional<Destination> destination_;  // of the pass
  FileState destination_left_;              // by the last pass
  std::set<std::string> missing_;           // keys that the log has named
  std::set<std::string> omitted_;           // services that it has named
  FileState source_seen_;
  FileState source_read_;
  bool news_ = false;  // since the last pass began
  uint64_t not_before_ms_ = 0;
  Status last_;  // of the last pass
  std::unique_ptr<env::RunningCommand> command_;
  env::Timer pass_timer_;
  env::Timer look_timer_;
};

}  // namespace gatehouse::templates
