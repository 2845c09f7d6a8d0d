#include "proxy/host/templates/file_group.h"

#include <algorithm>
#include <map>
#include <utility>

namespace gatehouse::templates {
namespace {

bool is_placeholder(const std::string& word) { return word == "{}" || word.ends_with("={}"); }

bool takes_path(const std::vector<std::string>& command) {
  return std::any_of(command.begin(), command.end(), is_placeholder);
}

bool has_failed(const RenderedFile* file) { return !file->status().ok(); }

std::vector<RenderedFile*> files_of(const std::vector<std::vector<RenderedFile*>>& units) {
  std::vector<RenderedFile*> files;
  for (const auto& unit : units) files.insert(files.end(), unit.begin(), unit.end());
  return files;
}

// Whether the unit has something to install. If one of its files has failed, the changed ones fail.
bool admit(const std::vector<RenderedFile*>& unit) {
  const auto failed = std::find_if(unit.begin(), unit.end(), has_failed);
  if (failed == unit.end()) {
    return std::any_of(unit.begin(), unit.end(), std::mem_fn(&RenderedFile::changed));
  }
  const Status why = unavailable("must be replaced together with " +
                                 (*failed)->declared().destination + ", which has failed");
  for (RenderedFile* file : unit) {
    if (file->changed()) file->note(why);
  }
  return false;
}

}  // namespace

std::vector<std::vector<TemplateDeclaration>> group_by_reload(
    const std::vector<TemplateDeclaration>& declared) {
  std::vector<std::vector<TemplateDeclaration>> groups;
  std::map<std::vector<std::string>, std::vector<TemplateDeclaration>> shared;
  for (const TemplateDeclaration& each : declared) {
    const bool alone = each.reload.empty() || takes_path(each.reload);
    (alone ? groups.emplace_back() : shared[each.reload]).push_back(each);
  }
  for (auto& [command, group] : shared) groups.push_back(std::move(group));
  return groups;
}

FileGroup::FileGroup(RenderedFile::Context context,
                     const std::vector<TemplateDeclaration>& declared)
    : context_(std::move(context)) {
  for (const TemplateDeclaration& each : declared) files_.emplace_back(context_, each);
  poll_timer_.arm(kPollMs);
}

void FileGroup::set_snapshots(const Snapshots& snapshots) {
  for (RenderedFile& file : files_) {
    const auto snapshot = snapshots.find(file.declared().destination);
    if (snapshot != snapshots.end()) file.set_snapshot(snapshot->second);
  }
  schedule();
}

void FileGroup::poll() {
  poll_timer_.arm(kPollMs);
  if (!units_.empty()) return;
  for (RenderedFile& file : files_) file.poll();
  schedule();
}

// Among the files that need a pass, the shortest interval and the longest wait apply.
void FileGroup::schedule() {
  if (!units_.empty()) return;
  uint64_t pause_ms = UINT64_MAX;
  uint64_t due_ms = context_.executor.now_ms();
  for (const RenderedFile& file : files_) {
    if (file.outdated()) {
      pause_ms = std::min(pause_ms, file.declared().interval_ms);
      due_ms = std::max(due_ms, file.quiet_at_ms());
    } else if (has_failed(&file)) {
      pause_ms = std::min(pause_ms, std::max(file.declared().interval_ms, kRetryMs));
    }
  }
  if (pause_ms == UINT64_MAX) return;
  if (last_pass_ms_) due_ms = std::max(due_ms, *last_pass_ms_ + pause_ms);
  pass_timer_.arm(due_ms - context_.executor.now_ms());
}

FileGroup::Units FileGroup::units_to_render() {
  Units units;
  std::map<int64_t, Files> by_transaction;
  for (RenderedFile& file : files_) {
    const int64_t revision = file.transaction();
    (revision == 0 ? units.emplace_back() : by_transaction[revision]).push_back(&file);
  }
  for (auto& [revision, unit] : by_transaction) units.push_back(std::move(unit));
  std::erase_if(units, [](const Files& unit) {
    return std::none_of(unit.begin(), unit.end(), [](const RenderedFile* file) {
      return file->outdated() || has_failed(file);
    });
  });
  return units;
}

void FileGroup::begin_pass() {
  Units units = units_to_render();
  Files files = files_of(units);
  if (std::any_of(files.begin(), files.end(), std::mem_fn(&RenderedFile::source_is_changing))) {
    return;  // poll() schedules the pass again
  }
  units_ = std::move(units);
  for (RenderedFile* file : files) {
    file->render();
    if (file->changed()) file->note(file->stage());
  }
  std::erase_if(files, [](const RenderedFile* file) {
    return !file->changed() || has_failed(file) || !takes_path(file->declared().check);
  });
  check_staged(std::move(files));
}

void FileGroup::check_staged(Files remaining) {
  if (remaining.empty()) {
    Units& all = attempts_.emplace_back();
    for (const Files& unit : units_) {
      if (admit(unit)) all.push_back(unit);
    }
    return install_next();
  }
  RenderedFile* file = remaining.back();
  remaining.pop_back();
  run(file->declared().check, file->staged_path(), file->declared().timeout_ms,
      [this, file, remaining](const Status& status) {
        if (!status.ok()) file->note(status.with_context("check"));
        check_staged(remaining);
      });
}

void FileGroup::install_next() {
  if (attempts_.empty()) return reload();
  const Files files = files_of(attempts_.front());
  Files checked = files;
  std::erase_if(checked, [](const RenderedFile* file) {
    return file->declared().check.empty() || takes_path(file->declared().check);
  });
  for (RenderedFile* file : files) {
    if (!file->changed()) continue;
    const Status status = file->install(/*reversibly=*/files.size() > 1 || !checked.empty());
    if (!status.ok()) return end_attempt(status);
  }
  check_installed(std::move(checked));
}

void FileGroup::check_installed(Files remaining) {
  if (remaining.empty()) return end_attempt(Status());
  const TemplateDeclaration& next = remaining.front()->declared();
  std::erase_if(remaining,
                [&](const RenderedFile* file) { return file->declared().check == next.check; });
  run(next.check, "", next.timeout_ms, [this, remaining](const Status& status) {
    status.ok() ? check_installed(remaining) : end_attempt(status.with_context("check"));
  });
}

void FileGroup::end_attempt(const Status& status) {
  const Units units = std::move(attempts_.front());
  attempts_.pop_front();
  const bool splits = !status.ok() && units.size() > 1;
  for (const Files& unit : units) {
    for (RenderedFile* file : unit) {
      if (!file->changed()) continue;
      file->note(status.ok() ? file->accept() : file->roll_back());
      if (!splits) file->note(status);
    }
    if (splits && admit(unit)) attempts_.push_back({unit});
  }
  install_next();
}

void FileGroup::reload() {
  if (!context_.reloads) return end_pass();
  Files pending = files_of(units_);
  // The program must not load a file that could be neither accepted nor rolled back.
  const auto stuck =
      std::find_if(files_.begin(), files_.end(), std::mem_fn(&RenderedFile::on_trial));
  std::erase_if(pending, [](const RenderedFile* file) {
    return has_failed(file) || !file->reload_pending();
  });
  const auto done = [this, pending](const Status& status) {
    for (RenderedFile* file : pending) file->on_reloaded(status);
    end_pass();
  };
  const TemplateDeclaration& first = files_.front().declared();
  if (pending.empty() || first.reload.empty()) return done(Status());
  if (stuck != files_.end()) {
    return done(unavailable("postponed until " + stuck->declared().destination + " is restored"));
  }
  uint64_t timeout_ms = 0;
  for (const RenderedFile* file : pending) {
    timeout_ms = std::max(timeout_ms, file->declared().timeout_ms);
  }
  run(first.reload, first.destination, timeout_ms, done);
}

void FileGroup::end_pass() {
  for (RenderedFile* file : files_of(units_)) file->end_pass();
  units_.clear();
  last_pass_ms_ = context_.executor.now_ms();
  schedule();
}

void FileGroup::run(std::vector<std::string> command, const std::string& path, uint64_t timeout_ms,
                    std::function<void(const Status&)> done) {
  for (std::string& word : command) {
    if (is_placeholder(word)) word.replace(word.size() - 2, 2, path);
  }
  command_ = context_.commands.run(command, timeout_ms,
                                   [this, done = std::move(done)](const Status& status) {
                                     const auto finished = std::move(command_);
                                     done(status);
                                   });
}

}  // namespace gatehouse::templates
