// RenderedFile: one file that follows its template and its input. A FileGroup decides when each
// step runs. Hidden files next to FILE let the next process continue after a crash:
//
//   .FILE.new       the staged text
//   .FILE.rollback  the previous text, while the installed one is not accepted yet
//   .FILE.reload    a reload is pending
//   .FILE.origin    see origin_file.h
//   .FILE.instances see last_instances.h
//
// Thread: the executor's, which waits for the disk.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "common/base/file_state.h"
#include "common/env/command_runner.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "proxy/host/declarations/template_declaration.h"
#include "proxy/host/templates/destination.h"
#include "proxy/host/templates/metrics.h"
#include "proxy/host/templates/render.h"

namespace gatehouse::templates {

class RenderedFile {
 public:
  struct Context {
    env::Executor& executor;
    env::CommandRunner& commands;
    const Metrics& metrics;
    log::Logger logger;
    std::function<void(const std::string& destination, const Status&)> on_pass;  // may be empty
    bool reloads = true;  // otherwise they are left pending for the next process
  };

  // Both roll back a text that was installed but not accepted. `context` outlives it.
  RenderedFile(const Context& context, TemplateDeclaration declared);
  ~RenderedFile();

  const TemplateDeclaration& declared() const { return declared_; }
  void set_snapshot(Snapshot snapshot);
  // Notices changes to the template and to the file. Call it periodically, between passes.
  void poll();
  bool outdated() const { return outdated_; }
  // The time until which `wait` postpones the next pass.
  uint64_t quiet_at_ms() const;
  // An editor may be halfway through saving the template.
  bool source_is_changing() const { return file_state(declared_.source) != source_seen_; }
  // The revision that last changed its keys; 0 if that is unknown or it also uses services.
  int64_t transaction() const;

  // The steps of a pass, in order. render() needs a snapshot. The next three apply if changed().
  void render();
  Status stage();
  Status install(bool reversibly);
  Status accept();
  // Undoes a reversible install() that was not accepted, if there is one.
  Status roll_back();
  void on_reloaded(const Status& status);
  void end_pass();

  bool changed() const { return text_.has_value(); }
  std::string staged_path() const { return destination_->staged_path(); }
  // It is installed, but neither accepted nor rolled back.
  bool on_trial() const { return destination_ && destination_->has_backup(); }
  bool reload_pending() const { return file_state(reload_path_).exists(); }
  // The first error of the current or last pass.
  const Status& status() const { return status_; }
  void note(const Status& status) {
    if (status_.ok()) status_ = status;
  }

 private:
  Status try_render();
  // Renders the text with the last instances of each service that has too few.
  Status make_up_for_shortages(Input input, Rendering& rendering);
  void log_exclusions(const Input& input);
  void remember_instances(const Input& input, const Rendering& rendering);
  Status update_sightings();
  Status mark_reload_pending() const;

  const Context& context_;
  const TemplateDeclaration declared_;
  const std::string reload_path_;
  std::optional<Snapshot> snapshot_;
  std::optional<std::string> text_;         // of the pass, if it differs from the file
  std::optional<Destination> destination_;  // of the pass
  FileState destination_left_;              // by the last pass
  std::set<std::string> warnings_;          // that the log has
  std::map<std::string, std::string> exclusions_;  // likewise
  Input::Services last_instances_;
  FileState source_seen_;
  FileState source_read_;
  bool outdated_ = false;         // something has changed since render()
  uint64_t first_change_ms_ = 0;  // of the input, since then
  uint64_t last_change_ms_ = 0;
  bool sightings_unsaved_ = false;
  Status status_;
  Status shortage_;  // the file is written all the same, but is not current
  Status reported_;
};

}  // namespace gatehouse::templates
