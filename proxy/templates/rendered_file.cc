#include "proxy/templates/rendered_file.h"

#include <algorithm>
#include <utility>

#include "common/env/whole_file.h"
#include "proxy/templates/nested_instances.h"

namespace gatehouse::templates {

RenderedFile::RenderedFile(const Context& context, TemplateDeclaration declared)
    : context_(context),
      declared_(std::move(declared)),
      reload_path_(env::hidden_beside(declared_.destination, ".reload")),
      source_seen_(file_state(declared_.source)),
      pass_timer_(context.executor, [this] { begin_pass(); }),
      look_timer_(context.executor, [this] { look_at_source(); }) {
  context_.metrics.current.with({declared_.destination}).set(0);
  context_.metrics.replaced.with({declared_.destination});
  look_timer_.arm(kLookMs);
}

RenderedFile::~RenderedFile() {
  if (command_) destination_->discard();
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
  news_ = true;
  schedule();
}

void RenderedFile::look_at_source() {
  look_timer_.arm(kLookMs);
  const FileState now = file_state(declared_.source);
  const bool at_rest = std::exchange(source_seen_, now) == now;
  const bool tampered = !command_ && file_state(declared_.destination) != destination_left_;
  if (!at_rest || !input_ || (now == source_read_ && !tampered)) return;
  news_ = true;
  schedule();
}

void RenderedFile::schedule() {
  if (command_ || (!news_ && last_.ok())) return;
  const uint64_t pause_ms = not_before_ms_ - std::min(not_before_ms_, context_.executor.now_ms());
  pass_timer_.arm(news_ ? pause_ms : std::max(pause_ms, kRetryMs));
}

void RenderedFile::begin_pass() {
  // An editor may be half-way through saving it.
  if (file_state(declared_.source) != source_seen_) return pass_timer_.arm(kLookMs);
  source_read_ = source_seen_;
  news_ = false;
  if (!input_->error.ok()) return end_pass(input_->error);
  std::set<std::string> missing;
  std::set<std::string> omitted;
  Result<std::string> text = render_source(declared_, *input_, &missing, &omitted);
  if (!text.ok()) return end_pass(text.status());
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
  if (!found.ok()) return end_pass(found.status());
  destination_ = *std::move(found);
  if (destination_->holds(*text)) return reload();
  const Status staged = destination_->stage(*std::move(text));
  if (!staged.ok()) return end_pass(staged);
  run("check", declared_.check, destination_->staged_path(), &RenderedFile::replace);
}

void RenderedFile::replace() {
  Status status;
  if (!declared_.reload.empty()) status = env::write_new_file(reload_path_, "", 0600);
  if (status.ok()) status = destination_->install();
  if (!status.ok()) return end_pass(status);
  context_.metrics.replaced.with({declared_.destination}).add();
  LOG_INFO(context_.logger, "replaced a file from its template", {"file", declared_.destination});
  reload();
}

void RenderedFile::reload() {
  if (!file_state(reload_path_).exists()) return end_pass(Status());
  run("reload", declared_.reload, declared_.destination, &RenderedFile::on_reloaded);
}

void RenderedFile::on_reloaded() { end_pass(env::remove_durably(reload_path_)); }

void RenderedFile::end_pass(const Status& status) {
  if (!status.ok() && destination_) destination_->discard();
  destination_left_ = file_state(declared_.destination);
  if (!status.ok() && status.message() != last_.message()) {
    LOG_ERROR(context_.logger,
              "failed to bring a file up to date with its template; will try again",
              {"file", declared_.destination}, {"error", status.message()});
  } else if (status.ok() && !last_.ok()) {
    LOG_INFO(context_.logger, "a file is up to date again", {"file", declared_.destination});
  }
  last_ = status;
  if (context_.on_pass) context_.on_pass(declared_.destination, status);
  context_.metrics.current.with({declared_.destination}).set(status.ok() ? 1 : 0);
  not_before_ms_ = context_.executor.now_ms() + declared_.interval_ms;
  schedule();
}

void RenderedFile::run(const char* what, std::vector<std::string> command, const std::string& file,
                       void (RenderedFile::*next)()) {
  if (command.empty()) return (this->*next)();
  for (std::string& word : command) {
    if (word == "{}" || word.ends_with("={}")) word.replace(word.size() - 2, 2, file);
  }
  command_ =
      context_.commands.run(command, declared_.timeout_ms, [this, what, next](const Status& ended) {
        command_.reset();
        ended.ok() ? (this->*next)() : end_pass(ended.with_context(what));
      });
}

}  // namespace gatehouse::templates
