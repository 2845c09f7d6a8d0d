// Store: all that is declared on this host: by files, and at run time through the local API. What
// the API changes is durable before it takes effect, so a restart neither loses a service nor
// brings back a drained one. In the store's directory, which the first change makes:
//
//   <instance>.<name>.yaml      an added service, as its client sent it
//   <instance>.<name>.drained   the reason, which may be empty
//   <instance>.<name>.heartbeat see heartbeats.h
//   @host.drained               the reason why the whole host is drained
//   default-instance            while there are drains: the host's label that their names use
//
// A directory beside it, whose name ends in "-last-valid", is that of last_valid.h.
//
// Of a file's service and an added one with the same id, the file's holds.
//
// Thread: that of the executor, which waits for the disk; the const functions on any.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/env/executor.h"
#include "common/log/log.h"
#include "proxy/host/declarations/declared_files.h"
#include "proxy/host/declarations/heartbeats.h"

namespace gatehouse::agent {

class Store {
 public:
  static constexpr size_t kMaxAdded = 1000;
  static constexpr size_t kMaxEntryBytes = size_t{16} * 1024;

  Store(env::Executor& executor, Sources sources, std::string directory, log::Logger logger);

  env::Executor& executor() const { return executor_; }
  const std::string& host_name() const { return sources_.host_name; }
  uint64_t started_ms() const { return started_ms_; }
  const Heartbeats& heartbeats() const { return heartbeats_; }

  // Once, before any change. `on_change` is called from inside it, and then for every change that
  // `on_service` does not report. Both may be called from inside the functions below.
  void open(DeclaredFiles::OnChange on_change, std::function<void(ServiceChange)> on_service);
  Declared all();
  // After open(): reads the directory again, which another process may have changed.
  void reload();
  // See DeclaredFiles::when_current().
  void when_current(std::function<void()> next) {
    files_ ? files_->when_current(std::move(next)) : next();
  }

  // `service` is what parse_declaration() makes of `text`. Replaces one that was added before.
  // FailedPrecondition where a file declares it; that goes for remove(), too.
  Status add(const Declaration& service, const std::string& text);
  // By Declaration::id(). NotFound names the instances that there are.
  Status remove(const std::string& id);
  // Removes it, unless it has been declared differently or drained since. Logs errors.
  void remove_expired(const Declaration& service);
  // Also takes kWholeHost. While that is drained, resuming a service ends only the service's own
  // drain, and returns FailedPrecondition.
  Status set_drained(const std::string& id, bool drained, const std::string& reason = "");
  // Drains the whole host without storing that, as before a reboot. A resume also ends it.
  Status drain_until_restart(const std::string& reason);
  // FailedPrecondition unless the service has a TTL check. Does not call `on_change`.
  Status report(const std::string& id, const Heartbeat& heartbeat);

 private:
  struct Added {
    Declaration service;
    std::string path;
  };

  void load();
  Status carry_drains_over();
  Status store_drain(const std::string& id, const std::string& reason);
  Status erase_drain(const std::string& id);
  Status store(const std::string& path, const std::string& text);
  std::string path_for(const std::string& id, std::string_view ending);
  Status check_not_in_files(const std::string& id);
  Status check_known(const std::string& id);
  void report_change(ServiceChange::Kind kind, const std::string& id);

  env::Executor& executor_;
  const uint64_t started_ms_ = executor_.now_ms();
  const Sources sources_;
  const std::string directory_;
  const log::Logger logger_;
  DeclaredFiles::OnChange on_change_;
  std::function<void(ServiceChange)> on_service_;
  Declared from_files_;
  std::map<std::string, Added> added_;  // by id
  Drains drained_;
  std::optional<std::string> leaving_;  // the reason of drain_until_restart()
  uint64_t resumes_ = 0;
  std::vector<std::string> unreadable_;  // errors of load()
  Heartbeats heartbeats_{directory_};
  std::optional<DeclaredFiles> files_;
};

}  // namespace gatehouse::agent
