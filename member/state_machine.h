// StateMachine: what a member has on its disk, and what it keeps of that in memory.
//
// Threads: open() and close() on one; of the parts each says its own.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "common/env/entropy.h"
#include "common/env/file_system.h"
#include "common/log/log.h"
#include "common/tls/reloading_context.h"
#include "member/alarm/alarm_store.h"
#include "member/auth/store.h"
#include "member/auth/web_tokens.h"
#include "member/bootstrap/initial_members.h"
#include "member/lease/lessor.h"
#include "member/lease/metrics.h"
#include "member/membership/cluster.h"
#include "member/metrics.h"
#include "member/mvcc/metrics.h"
#include "member/mvcc/store.h"
#include "member/options/options.h"
#include "member/replica/replica.h"
#include "member/replica/storage.h"
#include "member/watch/feed.h"

namespace gatehouse::member {

class StateMachine {
 public:
  struct Observers {
    Metrics& member;
    const lease::Metrics& leases;
    const mvcc::Metrics& store;
    const watch::WatchMetrics& watches;
  };

  // All that is referred to outlives it.
  StateMachine(const Options& options, env::FileSystem& files, env::Entropy& entropy,
               const Observers& observers, log::Logger logger)
      : options_(options),
        files_(files),
        entropy_(entropy),
        observers_(observers),
        logger_(std::move(logger)) {}

  // Reads the data directory, or makes it: then other members may be asked, with the TLS of
  // `dialing`, before anything is written. `wake_writer`: mvcc::StoreOptions. Errors name the file,
  // the flag or the member.
  // `admitted`: the members of a first start, if the autopilot has already determined them.
  Status open(const tls::ReloadingContext* dialing, std::function<void()> wake_writer,
              const std::optional<InitialMembers>& admitted = std::nullopt);
  // After all that uses it: commits.
  void close();

  replica::Replica::State parts();

  // There after open().
  std::unique_ptr<membership::Cluster> cluster;
  alarm::AlarmStore alarms;
  std::unique_ptr<auth::Store> users;
  std::unique_ptr<auth::WebTokens> web_tokens;  // with --auth-token=jwt,…
  std::unique_ptr<lease::Lessor> lessor;
  replica::Storage storage;
  std::unique_ptr<mvcc::Store> store;
  std::unique_ptr<watch::WatchFeed> feed;
  std::vector<membership::Member> initial_members;  // empty where it has a log already

 private:
  void observe(replica::StorageOptions& with);
  void log_version(const std::string& version, bool from_store);
  Status open_web_tokens();
  Status load_history(uint64_t term_before_force);

  const Options& options_;
  env::FileSystem& files_;
  env::Entropy& entropy_;
  const Observers observers_;
  const log::Logger logger_;
  std::string logged_version_;
};

}  // namespace gatehouse::member
