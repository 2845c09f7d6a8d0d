#include "proxy/host/declarations/store.h"

#include <algorithm>
#include <utility>

#include "common/env/disk_file_system.h"
#include "common/env/whole_file.h"

namespace gatehouse::agent {
namespace {

constexpr std::string_view kAddedEnding = ".yaml";
constexpr std::string_view kDrainedEnding = ".drained";
constexpr char kDefaultInstanceFile[] = "default-instance";

}  // namespace

Store::Store(env::Executor& executor, Sources sources, std::string directory, log::Logger logger)
    : executor_(executor),
      sources_(std::move(sources)),
      directory_(std::move(directory)),
      logger_(std::move(logger)) {}

void Store::open(DeclaredFiles::OnChange on_change, std::function<void(ServiceChange)> on_service) {
  on_service_ = std::move(on_service);
  load();
  files_.emplace(
      executor_, sources_, logger_,
      [this](Declared declared) {
        from_files_ = std::move(declared);
        if (on_change_) on_change_(all());
      },
      directory_ + "-last-valid");
  if (const Status status = carry_drains_over(); !status.ok()) {
    LOG_ERROR(logger_, "cannot save the drains under this host's current name",
              {"error", status.message()});
  }
  on_change_ = std::move(on_change);
  on_change_(all());
}

void Store::reload() {
  const Declared before = all();
  load();
  if (Declared declared = all(); declared != before) on_change_(std::move(declared));
}

void Store::load() {
  const std::vector<std::string> logged = std::exchange(unreadable_, {});
  const auto complain = [&](const Status& why) {
    unreadable_.push_back(why.message());
    if (std::count(logged.begin(), logged.end(), why.message()) > 0) return;
    LOG_ERROR(logger_, "failed to read a service that was added or drained at run time",
              {"error", why.message()});
  };
  if (!file_state(directory_).exists()) return;
  const Result<std::vector<env::DirectoryEntry>> entries = env::DiskFileSystem().list(directory_);
  if (!entries.ok()) return complain(entries.status());
  added_.clear();
  drained_.clear();
  for (const env::DirectoryEntry& entry : *entries) {
    const std::string path = env::join_path(directory_, entry.name);
    const std::string id = entry.name.substr(0, entry.name.rfind('.'));
    if (entry.name.ends_with(kDrainedEnding)) {
      const Result<env::WholeFile> reason = env::read_whole_file(path, kMaxReasonBytes);
      drained_[id] = reason.ok() ? reason->bytes : "";
    }
    if (entry.name.ends_with(Heartbeats::kFileEnding)) heartbeats_.load(id, executor_.now_ms());
    if (!entry.name.ends_with(kAddedEnding)) continue;
    const Result<env::WholeFile> file = env::read_whole_file(path, kMaxEntryBytes);
    const Result<Declaration> service =
        file.ok() ? parse_declaration(path, file->bytes, host_name(), /*saved=*/true)
                  : file.status();
    if (service.ok()) {
      added_[service->id()] = {*service, path};
    } else {
      complain(service.status());
    }
  }
}

Status Store::add(const Declaration& service, const std::string& text) {
  const std::string id = service.id();
  GATEHOUSE_RETURN_IF_ERROR(check_without_domain(service.name, sources_.domain));
  GATEHOUSE_RETURN_IF_ERROR(check_not_in_files(id));
  const auto known = added_.find(id);
  if (known == added_.end() && added_.size() >= kMaxAdded) {
    return resource_exhausted("this host has " + std::to_string(kMaxAdded) + " added services");
  }
  // The name of the file is of another id where the host has been renamed since.
  const std::string path = known != added_.end() ? known->second.path : path_for(id, kAddedEnding);
  GATEHOUSE_RETURN_IF_ERROR(store(path, text));
  added_[id] = {service, path};
  LOG_INFO(logger_, "added a local service", {"id", id});
  on_service_({ServiceChange::Kind::kAdd, service});
  return Status();
}

Status Store::remove(const std::string& id) {
  GATEHOUSE_RETURN_IF_ERROR(check_known(id));
  if (!added_.contains(id)) return check_not_in_files(id);
  GATEHOUSE_RETURN_IF_ERROR(env::remove_durably(added_.at(id).path));
  added_.erase(id);
  if (check_not_in_files(id).ok()) heartbeats_.forget(id);
  Status status;
  if (check_not_in_files(id).ok() && drained_.contains(id)) status = erase_drain(id);
  LOG_INFO(logger_, "removed a local service", {"id", id});
  const bool gone = status.ok() && check_not_in_files(id).ok();
  gone ? report_change(ServiceChange::Kind::kRemove, id) : on_change_(all());
  return status;
}

void Store::remove_expired(const Declaration& service) {
  const std::string id = service.id();
  if (!added_.contains(id) || added_.at(id).service != service || drained_.contains(id)) return;
  const Status status = remove(id);
  LOG_WARN_LIMITED(logger_, "a service has been failing for longer than its remove-after",
                   {"id", id}, {"result", status.ok() ? "removed" : status.message()});
}

Status Store::set_drained(const std::string& id, bool drained, const std::string& reason) {
  if (id != kWholeHost) {
    GATEHOUSE_RETURN_IF_ERROR(check_known(id));
    if (!drained && (leaving_ || drained_.contains(kWholeHost))) {
      // A unit that drains its service when it stops cannot repeat this after the host's resume.
      GATEHOUSE_RETURN_IF_ERROR(erase_drain(id));
      on_change_(all());
      return Status(
          StatusCode::kFailedPrecondition,
          "the whole host is drained; the service returns with gatehousectl service resume --host");
    }
  }
  GATEHOUSE_RETURN_IF_ERROR(drained ? store_drain(id, reason) : erase_drain(id));
  if (id == kWholeHost) leaving_.reset();
  if (!drained) ++resumes_;
  LOG_INFO(logger_, drained ? "drained a local service" : "resumed a local service", {"id", id});
  report_change(drained ? ServiceChange::Kind::kDrain : ServiceChange::Kind::kResume, id);
  return Status();
}

Status Store::drain_until_restart(const std::string& reason) {
  leaving_ = reason;
  LOG_INFO(logger_, "drained this host until the proxy restarts");
  on_change_(all());
  return Status();
}

Status Store::store_drain(const std::string& id, const std::string& reason) {
  if (drained_.empty()) {
    GATEHOUSE_RETURN_IF_ERROR(store(path_for(kDefaultInstanceFile, ""), host_label(host_name())));
  }
  GATEHOUSE_RETURN_IF_ERROR(store(path_for(id, kDrainedEnding), reason));
  drained_[id] = reason;
  return Status();
}

Status Store::erase_drain(const std::string& id) {
  GATEHOUSE_RETURN_IF_ERROR(env::remove_durably(path_for(id, kDrainedEnding)));
  drained_.erase(id);
  // If this file stays, the next drain overwrites it.
  if (drained_.empty()) static_cast<void>(env::remove_durably(path_for(kDefaultInstanceFile, "")));
  return Status();
}

// Renaming the host changes the id of every service that has no instance name of its own.
Status Store::carry_drains_over() {
  const std::string path = path_for(kDefaultInstanceFile, "");
  const std::string label = host_label(host_name());
  const Result<env::WholeFile> saved = env::read_whole_file(path, kMaxEntryBytes);
  if (drained_.empty() || (saved.ok() && saved->bytes == label)) return Status();
  Status status;
  for (const auto& [id, reason] : Drains(drained_)) {
    if (!saved.ok() || !id.starts_with(saved->bytes + '.') || check_known(id).ok()) continue;
    const std::string renamed = label + id.substr(id.find('.'));
    drained_[renamed] = reason;  // even if the disk is full
    if (status.ok()) status = store_drain(renamed, reason);
    if (status.ok()) status = erase_drain(id);
  }
  return status.ok() ? store(path, label) : status;
}

Status Store::report(const std::string& id, const Heartbeat& heartbeat) {
  GATEHOUSE_RETURN_IF_ERROR(check_known(id));
  const std::vector<Declaration>& declared = from_files_.services;
  const auto found = std::find_if(declared.begin(), declared.end(),
                                  [&](const Declaration& each) { return each.id() == id; });
  const Declaration& service = found != declared.end() ? *found : added_.at(id).service;
  if (std::none_of(service.checks.begin(), service.checks.end(),
                   [](const CheckOptions& check) { return check.ttl_ms != 0; })) {
    return Status(StatusCode::kFailedPrecondition,
                  id + " has no TTL check; declare one with \"check: {ttl: 30s}\"");
  }
  if (const Status saved = heartbeats_.record(id, heartbeat); !saved.ok()) {
    LOG_WARN_LIMITED(logger_, "cannot save a heartbeat in --data-dir; a restart will lose it",
                     {"error", saved.message()});
  }
  return Status();
}

Status Store::store(const std::string& path, const std::string& text) {
  env::DiskFileSystem files;
  const std::string temporary = env::hidden_beside(path, ".new");
  Status status = env::create_directories_durably(files, directory_);
  if (status.ok()) status = env::write_new_file(temporary, text, 0600);
  if (status.ok()) status = env::rename_durably(temporary, path);
  if (status.ok()) return status;
  return internal_error("the proxy cannot write to its --data-dir: " + status.message());
}

std::string Store::path_for(const std::string& id, std::string_view ending) {
  return env::join_path(directory_, id).append(ending);
}

Status Store::check_not_in_files(const std::string& id) {
  const auto place = from_files_.places.find(id);
  if (place == from_files_.places.end()) return Status();
  return Status(StatusCode::kFailedPrecondition,
                id + " is declared at " + place->second + ": change that file, or drain it");
}

Status Store::check_known(const std::string& id) {
  if (added_.contains(id) || from_files_.places.contains(id)) return Status();
  const std::string name = id.substr(id.find('.') + 1);
  std::string instances;
  std::string advice;
  for (const Declaration& service : all().services) {
    if (service.name == name) instances.append(" ").append(service.instance);
    // The tool prints an instance in the first form, and DNS has the other two.
    const std::string domain = '.' + sources_.domain;
    if (name == service.id() || name == service.name + domain || name == service.id() + domain) {
      advice = "; name the service " + service.name + " and the instance " + service.instance;
    }
  }
  if (instances.empty()) return not_found("this host has no service " + name + advice);
  return not_found("name one of the instances of " + name + " on this host:" + instances);
}

void Store::report_change(ServiceChange::Kind kind, const std::string& id) {
  if (id == kWholeHost) return on_change_(all());
  const size_t dot = id.find('.');
  on_service_({kind,
               {.name = id.substr(dot + 1), .instance = id.substr(0, dot)},
               drained_.contains(id) ? drained_.at(id) : ""});
}

Declared Store::all() {
  Declared declared = from_files_;
  for (const auto& [id, added] : added_) {
    if (declared.places.emplace(id, added.path).second) declared.services.push_back(added.service);
  }
  declared.drained = drained_;
  declared.resumes = resumes_;
  if (leaving_) declared.drained.emplace(kWholeHost, *leaving_);
  declared.rejected.insert(declared.rejected.end(), unreadable_.begin(), unreadable_.end());
  return declared;
}

}  // namespace gatehouse::agent
