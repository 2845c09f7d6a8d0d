#include "proxy/host/templates/rendered_file.h"

#include <algorithm>
#include <utility>

#include "common/env/whole_file.h"
#include "proxy/host/templates/last_instances.h"
#include "proxy/host/templates/origin_file.h"

namespace gatehouse::templates {

RenderedFile::RenderedFile(const Context& context, TemplateDeclaration declared)
    : context_(context),
      declared_(std::move(declared)),
      reload_path_(env::hidden_beside(declared_.destination, ".reload")),
      last_instances_(load_last_instances(declared_.destination)),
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

void RenderedFile::set_snapshot(Snapshot snapshot) {
  snapshot_ = std::move(snapshot);
  last_change_ms_ = context_.executor.now_ms();
  if (!std::exchange(outdated_, true)) first_change_ms_ = last_change_ms_;
}

void RenderedFile::poll() {
  const FileState now = file_state(declared_.source);
  const bool at_rest = std::exchange(source_seen_, now) == now;
  if (!at_rest || !snapshot_ || outdated_) return;
  outdated_ = now != source_read_ || file_state(declared_.destination) != destination_left_;
  first_change_ms_ = context_.executor.now_ms();
}

uint64_t RenderedFile::quiet_at_ms() const {
  return std::min(last_change_ms_ + declared_.wait_ms, first_change_ms_ + declared_.max_wait_ms);
}

int64_t RenderedFile::transaction() const {
  return snapshot_ && declared_.services.empty() ? snapshot_->modified : 0;
}

void RenderedFile::render() {
  source_read_ = source_seen_;
  outdated_ = false;
  shortage_ = Status();
  status_ = try_render();
}

Status RenderedFile::try_render() {
  GATEHOUSE_RETURN_IF_ERROR(roll_back());
  GATEHOUSE_RETURN_IF_ERROR(snapshot_->error);
  GATEHOUSE_RETURN_IF_ERROR(update_sightings());
  Input input = snapshot_->input();
  log_exclusions(input);
  Result<Rendering> rendering = render_source(declared_, input);
  if (!rendering.ok()) return rendering.status();
  for (const auto& [service, why] : rendering->shortages) rendering->warnings.insert(why.message());
  for (const std::string& warning : rendering->warnings) {
    if (warnings_.contains(warning)) continue;
    LOG_WARN(context_.logger, "a template lacks instances", {"template", declared_.source},
             {"error", warning});
  }
  warnings_ = rendering->warnings;
  remember_instances(input, *rendering);
  GATEHOUSE_RETURN_IF_ERROR(make_up_for_shortages(std::move(input), *rendering));
  Result<Destination> found =
      Destination::find(declared_.destination, declared_.mode, destination_);
  if (!found.ok()) return found.status();
  destination_ = *std::move(found);
  if (!destination_->holds(rendering->text)) text_ = std::move(rendering->text);
  return Status();
}

void RenderedFile::log_exclusions(const Input& input) {
  for (const auto& [prefix, warning] : input.exclusions) {
    if (exclusions_.contains(prefix)) continue;
    LOG_WARN(context_.logger, "a template omits keys that start with its prefix",
             {"template", declared_.source}, {"error", warning});
  }
  exclusions_ = input.exclusions;
}

void RenderedFile::remember_instances(const Input& input, const Rendering& rendering) {
  Input::Services services;
  for (const std::string& name : declared_.services) {
    if (declared_.min_instances == 0 || input.all_services) break;
    const Input::Services& from =
        rendering.shortages.contains(name) ? last_instances_ : input.services;
    if (from.contains(name)) services[name] = from.at(name);
  }
  if (std::exchange(last_instances_, services) == services) return;
  if (const Status saved = save_last_instances(declared_.destination, services); !saved.ok()) {
    LOG_WARN_LIMITED(context_.logger, "failed to record the instances that a file is rendered from",
                     {"file", declared_.destination}, {"error", saved.message()});
  }
}

Status RenderedFile::make_up_for_shortages(Input input, Rendering& rendering) {
  if (rendering.shortages.empty()) return {};
  for (const auto& [service, why] : rendering.shortages) {
    if (!last_instances_.contains(service)) return why.with_context(declared_.source);
    input.services[service] = last_instances_.at(service);
  }
  Result<Rendering> again = render_source(declared_, input);
  if (!again.ok()) return again.status();
  const Status& first = rendering.shortages.begin()->second;
  if (!again->shortages.empty()) return first.with_context(declared_.source);
  shortage_ = not_found(first.message() + "; the file keeps its last instances");
  rendering.text = std::move(again->text);
  return {};
}

// Fails if the file was rendered from a prefix that is lost.
Status RenderedFile::update_sightings() {
  const Sightings saved = load_sightings(declared_.destination);
  Sightings sightings = snapshot_->sightings;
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
  const Status& outcome = status_.ok() ? shortage_ : status_;
  if (!outcome.ok() && outcome.message() != reported_.message()) {
    LOG_ERROR(context_.logger,
              "failed to bring a file up to date with its template; will try again",
              {"file", declared_.destination}, {"error", outcome.message()});
  } else if (outcome.ok() && !reported_.ok()) {
    LOG_INFO(context_.logger, "a file is up to date again", {"file", declared_.destination});
  }
  reported_ = outcome;
  if (context_.on_pass) context_.on_pass(declared_.destination, outcome);
  context_.metrics.current.with({declared_.destination}).set(outcome.ok() ? 1 : 0);
}

}  // namespace gatehouse::templates
