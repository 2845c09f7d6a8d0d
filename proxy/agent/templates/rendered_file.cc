#include "proxy/agent/templates/rendered_file.h"

#include <algorithm>
#include <utility>

#include "common/env/whole_file.h"
#include "proxy/agent/templates/nested_instances.h"

namespace gatehouse::templates {

RenderedFile::RenderedFile(const Context& context, TemplateDeclaration declared)
    : context_(context),
      declared_(std::move(declared)),
      reload_path_(env::hidden_beside(declared_.destination, ".reload")),
      source_seen_(file_state(declared_.source)) {
  context_.metrics.current.with({declared_.destination}).set(0);
  context_.metrics.replaced.with({declared_.destination});
  static_cast<void>(roll_back());  // the first pass tries again
}

RenderedFile::~RenderedFile() {
  if (changed()) {
    static_cast<void>(roll_back());  // the next process tries again
    destination_->discard();
  }
  context_.metrics.current.remove({declared_.destination});
  context_.metrics.replaced.remove({declared_.destination});
}

void RenderedFile::set_input(Input input) {
  for (const auto& [prefix, warning] : input.exclusions) {
    if (input_ && input_->exclusions.contains(prefix)) continue;
    LOG_WARN(context_.logger, "a template omits keys that start with its prefix",
             {"template", declared_.source}, {"error", warning});
  }
  input_ = std::move(input);
  last_change_ms_ = context_.executor.now_ms();
  if (!std::exchange(outdated_, true)) first_change_ms_ = last_change_ms_;
}

void RenderedFile::poll() {
  const FileState now = file_state(declared_.source);
  const bool at_rest = std::exchange(source_seen_, now) == now;
  if (!at_rest || !input_ || outdated_) return;
  outdated_ = now != source_read_ || file_state(declared_.destination) != destination_left_;
  first_change_ms_ = context_.executor.now_ms();
}

uint64_t RenderedFile::quiet_at_ms() const {
  return std::min(last_change_ms_ + declared_.wait_ms, first_change_ms_ + declared_.max_wait_ms);
}

int64_t RenderedFile::transaction() const {
  return input_ && declared_.services.empty() ? input_->modified : 0;
}

void RenderedFile::render() {
  source_read_ = source_seen_;
  outdated_ = false;
  status_ = try_render();
}

Status RenderedFile::try_render() {
  GATEHOUSE_RETURN_IF_ERROR(roll_back());
  GATEHOUSE_RETURN_IF_ERROR(input_->error);
  GATEHOUSE_RETURN_IF_ERROR(update_sightings());
  std::set<std::string> missing;
  std::set<std::string> omitted;
  Result<std::string> text = render_source(declared_, *input_, &missing, &omitted);
  if (!text.ok()) return text.status();
  for (const std::string& name : missing) {
    if (missing_.contains(name)) continue;
    LOG_WARN(context_.logger, "a template uses a missing key, which is rendered as empty",
             {"template", declared_.source}, {"error", describe_missing(declared_, name)});
  }
  missing_ = std::move(missing);
  for (const std::string& service : omitted) {
    if (omitted_.contains(service)) continue;
    LOG_WARN(context_.logger, "a template omits nested instances", {"template", declared_.source},
             {"error", describe_omission(service)});
  }
  omitted_ = std::move(omitted);
  Result<Destination> found =
      Destination::find(declared_.destination, declared_.mode, destination_);
  if (!found.ok()) return found.status();
  destination_ = *std::move(found);
  if (!destination_->holds(*text)) text_ = *std::move(text);
  return Status();
}

// Fails if the file was rendered from a prefix that is lost.
Status RenderedFile::update_sightings() {
  const Sightings saved = load_sightings(declared_.destination);
  Sightings sightings = input_->sightings;
  // The template is new, or the operator has deleted the saved sightings to accept the loss.
  std::erase_if(sightings, [&](const auto& entry) {
    return entry.second.lost && !saved.contains(entry.first) && !sightings_unsaved_;
  });
  const Status written =
      sightings == saved ? Status() : save_sightings(declared_.destination, sightings);
  if (!std::exchange(sightings_unsaved_, !written.ok()) && !written.ok()) {
    LOG_WARN(context_.logger, "failed to record which cluster a file is rendered from",
             {"file", declared_.destination}, {"error", written.message()});
  }
  const auto lost = std::find_if(sightings.begin(), sightings.end(),
                                 [](const auto& entry) { return entry.second.lost; });
  if (lost == sightings.end()) return Status();
  return not_found(
      "the cluster's history is unrelated to the one that the file was rendered from; keeping the "
      "file until " +
      lost->first + " has keys again, or until you delete " +
      sightings_path(declared_.destination));
}

Status RenderedFile::stage() { return destination_->stage(*text_); }

Status RenderedFile::install(bool reversibly) {
  if (!file_state(staged_path()).exists()) GATEHOUSE_RETURN_IF_ERROR(stage());
  GATEHOUSE_RETURN_IF_ERROR(reversibly ? destination_->back_up() : mark_reload_pending());
  return destination_->install();
}

Status RenderedFile::accept() {
  GATEHOUSE_RETURN_IF_ERROR(mark_reload_pending());
  GATEHOUSE_RETURN_IF_ERROR(destination_->drop_backup());
  context_.metrics.replaced.with({declared_.destination}).add();
  LOG_INFO(context_.logger, "replaced a file from its template", {"file", declared_.destination});
  return Status();
}

Status RenderedFile::roll_back() {
  Result<Destination> found = Destination::find(declared_.destination, {}, {});
  if (!found.ok()) return Status();  // render() reports it
  Status status = found->restore_backup();
  if (!status.ok()) {
    LOG_WARN_LIMITED(context_.logger, "failed to restore the previous version of a file",
                     {"file", declared_.destination}, {"error", status.message()});
  }
  return status;
}

Status RenderedFile::mark_reload_pending() const {
  if (declared_.reload.empty() || reload_pending()) return Status();
  return env::write_new_file(reload_path_, "", 0600);
}

void RenderedFile::on_reloaded(const Status& status) {
  note(status.ok() ? env::remove_durably(reload_path_) : status.with_context("reload"));
}

void RenderedFile::end_pass() {
  if (changed()) destination_->discard();
  text_.reset();
  destination_left_ = file_state(declared_.destination);
  if (!status_.ok() && status_.message() != reported_.message()) {
    LOG_ERROR(context_.logger,
              "failed to bring a file up to date with its template; will try again",
              {"file", declared_.destination}, {"error", status_.message()});
  } else if (status_.ok() && !reported_.ok()) {
    LOG_INFO(context_.logger, "a file is up to date again", {"file", declared_.destination});
  }
  reported_ = status_;
  if (context_.on_pass) context_.on_pass(declared_.destination, status_);
  context_.metrics.current.with({declared_.destination}).set(status_.ok() ? 1 : 0);
}

}  // namespace gatehouse::templates
