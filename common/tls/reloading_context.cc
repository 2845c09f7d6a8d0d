#include "common/tls/reloading_context.h"

#include <array>
#include <limits>
#include <utility>

#include "common/base/file_state.h"
#include "common/tls/context_impl.h"
#include "common/tls/revocations.h"

namespace gatehouse::tls {
namespace {

const char* kind_label(CredentialSource::Kind kind) {
  if (kind == CredentialSource::Kind::kIdentity) return "certificate";
  return kind == CredentialSource::Kind::kTrusted ? "ca" : "crl";
}

}  // namespace

struct ReloadingContext::Part {
  CredentialSource source;
  std::array<FileState, 2> seen;  // by the last attempt
  Status result;

  // Called before the files are read, so that a change in between causes another reload.
  bool detect_change() {
    if (source.file.empty()) return false;
    const std::array<FileState, 2> now = {
        file_state(source.file),
        source.key_file.empty() ? FileState() : file_state(source.key_file)};
    return std::exchange(seen, now) != now;
  }
};

ReloadingContext::ReloadingContext(Options options, OnReload on_reload)
    : options_(std::move(options)), on_reload_(std::move(on_reload)) {
  const auto sources = std::visit([](const auto& chosen) { return sources_of(chosen); }, options_);
  for (const CredentialSource& source : sources) parts_.push_back({source});
}

ReloadingContext::~ReloadingContext() = default;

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
  const std::shared_ptr<const Context> before = current();
  if (before == nullptr) return load_all();
  std::shared_ptr<const Context> context = before;
  Status errors;
  for (Part& part : parts_) {
    const bool changed = part.detect_change();
    // An I/O error, such as a lack of descriptors, can go away without a change to the file.
    if (!changed && part.result.code() != StatusCode::kInternal) continue;
    const Status previous = std::exchange(part.result, reload(part, context));
    if (part.result.ok() || (!changed && part.result == previous)) continue;
    errors = errors.ok() ? part.result
                         : Status(errors.code(), errors.message() + "; " + part.result.message());
  }
  if (errors.ok() && context == before) return false;
  publish(std::move(context));
  if (companion_ != nullptr && companion_->current() != nullptr) {
    static_cast<void>(companion_->fresh());  // it reports its own errors
  }
  if (!errors.ok()) return errors;
  return true;
}

Result<std::shared_ptr<const Context>> ReloadingContext::create(
    const Credentials& credentials) const {
  return std::visit([&](const auto& chosen) { return Context::create(chosen, credentials); },
                    options_);
}

Result<bool> ReloadingContext::load_all() const {
  Credentials credentials;
  credentials.seen = std::make_shared<SeenCertificates>();
  for (Part& part : parts_) {
    part.detect_change();
    GATEHOUSE_RETURN_IF_ERROR(load(part.source, credentials));
    if (part.source.kind != CredentialSource::Kind::kIdentity && !part.source.file.empty()) {
      credentials.latest_revoked = std::make_shared<Revocations>();
    }
  }
  Result<std::shared_ptr<const Context>> context = create(credentials);
  if (!context.ok()) return context.status();
  publish(*std::move(context));
  return true;
}

// Makes a Context for each part, so that a file which parses but is unusable fails on its own.
Status ReloadingContext::reload(const Part& part, std::shared_ptr<const Context>& context) const {
  Credentials credentials = context->impl().credentials;
  Status loaded = load(part.source, credentials);
  if (!loaded.ok() && loaded.code() != StatusCode::kUnimplemented) return loaded;
  Result<std::shared_ptr<const Context>> next = create(credentials);
  if (!next.ok()) return next.status();
  context = *std::move(next);
  return loaded;
}

void ReloadingContext::publish(std::shared_ptr<const Context> context) const {
  std::vector<FileStatus> statuses;
  for (const Part& part : parts_) {
    if (part.source.file.empty()) continue;
    const int64_t expiry = expiry_s(part.source.kind, context->impl().credentials);
    statuses.push_back({kind_label(part.source.kind), part.source.file,
                        expiry == kNeverExpires ? std::numeric_limits<double>::infinity()
                                                : static_cast<double>(expiry),
                        part.result.ok()});
  }
  const Credentials& credentials = context->impl().credentials;
  if (credentials.latest_revoked) {
    credentials.latest_revoked->replace(credentials.trusted, credentials.revoked);
  }
  const MutexLock lock(current_mutex_);
  current_.swap(context);
  statuses_.swap(statuses);
}

std::vector<ReloadingContext::FileStatus> ReloadingContext::file_statuses() const {
  if (std::holds_alternative<ClientOptions>(options_) && current() != nullptr) {
    static_cast<void>(fresh());
  }
  const MutexLock lock(current_mutex_);
  return statuses_;
}

}  // namespace gatehouse::tls
