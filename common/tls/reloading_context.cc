#include "common/tls/reloading_context.h"

#include <utility>

namespace gatehouse::tls {
namespace {

std::vector<std::string> without_empty(std::vector<std::string> names) {
  std::erase(names, std::string());
  return names;
}

std::vector<std::string> files_of(const ServerOptions& options) {
  return without_empty(
      {options.cert_file, options.key_file, options.trusted_ca_file, options.crl_file});
}

std::vector<std::string> files_of(const ClientOptions& options) {
  return without_empty({options.ca_file, options.cert_file, options.key_file});
}

Result<std::shared_ptr<const Context>> make(const ServerOptions& options) {
  return Context::server(options);
}

Result<std::shared_ptr<const Context>> make(const ClientOptions& options) {
  return Context::client(options);
}

}  // namespace

ReloadingContext::ReloadingContext(Options options, OnReload on_reload)
    : options_(std::move(options)),
      files_(std::visit([](const auto& chosen) { return files_of(chosen); }, options_)),
      on_reload_(std::move(on_reload)) {}

Result<std::unique_ptr<ReloadingContext>> ReloadingContext::server(ServerOptions options) {
  return open(std::move(options), nullptr);
}

Result<std::unique_ptr<ReloadingContext>> ReloadingContext::client(ClientOptions options,
                                                                   OnReload on_reload) {
  return open(std::move(options), std::move(on_reload));
}

std::unique_ptr<ReloadingContext> ReloadingContext::deferred_client(ClientOptions options,
                                                                    OnReload on_reload) {
  return std::unique_ptr<ReloadingContext>(
      new ReloadingContext(std::move(options), std::move(on_reload)));
}

Result<std::unique_ptr<ReloadingContext>> ReloadingContext::open(Options options,
                                                                 OnReload on_reload) {
  std::unique_ptr<ReloadingContext> self(
      new ReloadingContext(std::move(options), std::move(on_reload)));
  GATEHOUSE_RETURN_IF_ERROR(self->check_files().status());
  return self;
}

std::shared_ptr<const Context> ReloadingContext::current() const {
  const MutexLock lock(current_mutex_);
  return current_;
}

Result<std::shared_ptr<const Context>> ReloadingContext::fresh() const {
  const bool had_one = current() != nullptr;
  const Result<bool> changed = check_files();
  if (!had_one && !changed.ok()) return changed.status();
  if (had_one && on_reload_ && (!changed.ok() || *changed)) on_reload_(changed.status());
  return current();
}

Result<bool> ReloadingContext::check_files() const {
  const MutexLock one_at_a_time(check_mutex_);
  // Looked at before they are read: a file that changes in between is read once too often, never
  // once too seldom.
  std::vector<FileState> now = look();
  if (now == seen_ && current() != nullptr) return false;
  seen_ = std::move(now);
  Result<std::shared_ptr<const Context>> context = load();
  if (!context.ok()) return context.status();
  const MutexLock lock(current_mutex_);
  current_ = *std::move(context);
  return true;
}

Result<std::shared_ptr<const Context>> ReloadingContext::load() const {
  return std::visit([](const auto& chosen) { return make(chosen); }, options_);
}

std::vector<FileState> ReloadingContext::look() const {
  std::vector<FileState> states;
  for (const std::string& file : files_) states.push_back(file_state(file));
  return states;
}

}  // namespace gatehouse::tls
