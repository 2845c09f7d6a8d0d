#include "member/state_machine.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "common/base/hex.h"
#include "member/backend/history_mark.h"
#include "member/bootstrap/initial_members.h"
#include "member/bootstrap/own_database.h"
#include "member/history/open_history.h"
#include "member/history/reports.h"
#include "member/history/second_cluster.h"
#include "member/membership/ids.h"
#include "member/membership/release.h"
#include "member/options/version.h"
#include "member/peers/corruption_check.h"
#include "member/peers/hashes.h"
#include "member/replica/convert.h"
#include "member/replica/force_new_cluster.h"
#include "member/replica/lost_entries.h"
#include "member/schema/member_json.h"
#include "member/schema/meta.h"
#include "member/settings.h"

namespace gatehouse::member {

namespace {

// A sync of the log that takes longer is told of.
constexpr std::chrono::seconds kSlowSync{1};

double unix_seconds() {
  return std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count();
}

uint64_t steady_ms() {
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(
                                   std::chrono::steady_clock::now().time_since_epoch())
                                   .count());
}

uint64_t last_term(const raft::Restored& log) {
  if (!log.entries.empty()) return log.entries.back().term;
  return log.snapshot ? log.snapshot->term : 0;
}

membership::HistoryFile history_file(env::FileSystem& files, const Options& options) {
  return {files, env::join_path(options.data_dir, "member")};
}

// Peers dial the stored URLs, whatever the flags say.
void warn_of_changed_peer_scheme(const Options& options, const membership::Members& members,
                                 uint64_t id, const log::Logger& logger) {
  const auto self = members.by_id.find(id);
  if (self == members.by_id.end()) return;
  for (const std::string& stored : self->second.peer_urls) {
    const bool secure = stored.starts_with("https:") || stored.starts_with("unixs:");
    const auto matches = [secure](const Url& url) { return url.tls() == secure; };
    if (std::ranges::any_of(options.listen_peer_urls, matches)) continue;
    LOG_WARN(logger,
             "the stored peer URL and --listen-peer-urls disagree about TLS; if peers cannot "
             "connect, restart with the previous TLS settings",
             {"stored-peer-url", stored});
  }
}

Status v2_keys_error(const Options& options) {
  std::string directory = history::shell_word(options.data_dir);
  if (!options.wal_dir.empty()) directory += " --wal-dir=" + history::shell_word(options.wal_dir);
  const std::vector<std::string> urls = url_texts(options.advertise_client_urls);
  const std::string endpoint =
      urls.empty() ? "" : " --endpoints=" + history::shell_word(urls.front());
  return Status(StatusCode::kFailedPrecondition,
                options.data_dir +
                    " has keys in etcd's v2 store, which this member would discard. Save them with "
                    "`gatehousectl migrate directory " +
                    directory +
                    "` and start the member again. Once the cluster runs, and before v2 clients "
                    "do, run `gatehousectl import-v2 --data-dir=" +
                    directory + endpoint + "` on one host. Serving them needs --enable-v2");
}

}  // namespace

void StateMachine::observe(replica::StorageOptions& with) {
  with.backend.on_commit = [this](const backend::CommitTimes& times) {
    observers_.member.backend_commit.observe(times.total);
    observers_.member.backend_spill.observe(times.spill);
    observers_.member.backend_write.observe(times.write);
  };
  with.backend.on_snapshot = [this](std::chrono::nanoseconds took) {
    observers_.member.snapshot.observe(took);
  };
  with.backend.on_defragment = [this](std::chrono::nanoseconds took) {
    observers_.member.defragment.observe(took);
  };
  with.wal.on_sync = [this](std::chrono::nanoseconds took) {
    observers_.member.wal_sync.observe(took);
    if (took > kSlowSync) {
      LOG_WARN(logger_, "slow fdatasync", {"took", took}, {"expected-duration", kSlowSync});
    }
  };
  with.wal.on_write = [this](uint64_t bytes, std::chrono::nanoseconds took) {
    observers_.member.wal_bytes.add(static_cast<int64_t>(bytes));
    observers_.member.wal_write.observe(took);
  };
}

Status StateMachine::open_web_tokens() {
  const Options::AuthToken& given = options_.auth_token;
  if (given.kind != Options::AuthToken::Kind::kJwt) return Status();
  Result<std::unique_ptr<auth::WebTokens>> made = auth::WebTokens::open(
      {given.sign_method, given.public_key_file, given.private_key_file, given.ttl}, unix_seconds);
  if (!made.ok()) return made.status().with_context("--auth-token");
  web_tokens = *std::move(made);
  return Status();
}

Status StateMachine::open(const tls::ReloadingContext* dialing, std::function<void()> wake_writer,
                          const std::optional<InitialMembers>& admitted) {
  GATEHOUSE_RETURN_IF_ERROR(open_web_tokens());
  replica::StorageOptions with = storage_options(options_);
  const std::string log = with.wal_directory.empty()
                              ? env::join_path(with.data_directory, "member/wal")
                              : with.wal_directory;
  const Result<bool> restart = wal::exists(files_, log);
  if (!restart.ok()) return restart.status();
  if (*restart) {
    if (replica::has_unconverted_v2_keys(files_, env::join_path(with.data_directory, "member"),
                                         log)) {
      return v2_keys_error(options_);
    }
    with.initial_members = members_of_restart(options_);
  } else {
    Result<InitialMembers> initial =
        admitted ? *admitted : choose_initial_members(options_, dialing, logger_);
    if (!initial.ok()) return initial.status();
    with.initial_members = std::move(initial->members);
    with.joined_cluster = initial->joined_cluster;
  }
  initial_members = with.initial_members;
  observe(with);
  Result<replica::Storage> opened = replica::open_storage(files_, with, logger_);
  if (!opened.ok()) return opened.status();
  storage = std::move(*opened);
  GATEHOUSE_RETURN_IF_ERROR(replica::check_supported(storage));
  const auto reader = storage.backend->read();
  std::string_view auth_revision;
  if (!reader->get(backend::Bucket::kAuth, schema::kAuthRevision, auth_revision)) {
    // As etcd: the store of users begins at its first revision, outside of the log.
    storage.backend->writer().put(backend::Bucket::kAuth, schema::kAuthRevision,
                                  schema::encode_number(1));
    storage.backend->writer().end();
  }
  users = std::make_unique<auth::Store>(
      static_cast<uint64_t>(std::chrono::milliseconds(options_.auth_token_ttl).count()), steady_ms);
  GATEHOUSE_RETURN_IF_ERROR(users->restore(*reader));
  cluster = std::make_unique<membership::Cluster>(storage.identity.node_id,
                                                  storage.identity.cluster_id,
                                                  static_cast<size_t>(options_.max_learners));
  GATEHOUSE_RETURN_IF_ERROR(cluster->restore(*reader));
  GATEHOUSE_RETURN_IF_ERROR(replica::convert_membership(files_, storage, *cluster, logger_));
  GATEHOUSE_RETURN_IF_ERROR(
      history::check_force_is_intended(files_, options_, *cluster, storage.restored));
  GATEHOUSE_RETURN_IF_ERROR(check_own_database(files_, env::join_path(options_.data_dir, "member"),
                                               storage, *cluster->members(),
                                               options_.force_new_cluster));
  if (storage.backend->adopted()) {
    LOG_INFO(logger_,
             "the database was adopted without checksums; earlier damage cannot be detected",
             {"path", env::join_path(storage.snap_directory, "db")});
  }
  GATEHOUSE_RETURN_IF_ERROR(
      membership::check_not_newer("cluster", cluster->members()->version, kEtcdVersion));
  GATEHOUSE_RETURN_IF_ERROR(
      membership::check_not_newer("storage", storage.storage_version, kEtcdVersion));
  membership::align_storage_version(storage.backend->writer(), *cluster->members());
  replica::set_configuration(storage, *cluster->members());
  warn_of_changed_peer_scheme(options_, *cluster->members(), storage.identity.node_id, logger_);
  uint64_t term_before_force = 0;
  if (options_.force_new_cluster && !storage.first_start) {
    term_before_force =
        std::max(last_term(storage.restored),
                 history::term_of_running_cluster(options_, *cluster, storage.restored, dialing));
    // After a crash from here on, the data does not pass for its former history.
    GATEHOUSE_RETURN_IF_ERROR(history_file(files_, options_).unseal());
    GATEHOUSE_RETURN_IF_ERROR(replica::force_new_cluster(storage, *cluster->members(), logger_));
    GATEHOUSE_RETURN_IF_ERROR(replica::clear_lost_entries(files_, storage.snap_directory));
  }
  GATEHOUSE_RETURN_IF_ERROR(history::record_force(files_, options_));

  lease::Options lease_options;
  lease_options.minimum_ttl =
      lease::minimum_ttl(static_cast<uint64_t>(options_.election_ticks()),
                         static_cast<uint64_t>(options_.heartbeat_interval.count()));
  if (options_.gates.lease_checkpoint) {
    lease_options.checkpoint_interval_ms = lease::kCheckpointIntervalMs;
    lease_options.early_checkpoint_ms = lease::kEarlyCheckpointMs;
  }
  lease_options.metrics = observers_.leases;
  lessor = std::make_unique<lease::Lessor>(lease_options, steady_ms);
  GATEHOUSE_RETURN_IF_ERROR(lessor->restore(*reader));
  GATEHOUSE_RETURN_IF_ERROR(alarms.restore(*reader));
  alarms.on_change(
      [this](const alarm::Alarm& alarm, bool on) { observers_.member.set_alarm(alarm, on); });
  cluster->on_members([this](const membership::Members& members) {
    observers_.member.set_known_peers(storage.identity.node_id, members);
  });
  cluster->on_version([this](const std::string& version, membership::Cluster::VersionFrom from) {
    observers_.member.set_cluster_version(version);
    log_version(version.substr(0, version.rfind('.')),
                from == membership::Cluster::VersionFrom::kStore);
  });

  mvcc::StoreOptions rules;
  rules.compaction_batch = options_.compaction_batch_limit;
  rules.compaction_sleep_ms = static_cast<uint64_t>(options_.compaction_sleep_interval.count());
  rules.leases = lessor.get();
  rules.metrics = &observers_.store;
  rules.logger = logger_;
  rules.wake_writer = std::move(wake_writer);
  Result<std::unique_ptr<mvcc::Store>> made = mvcc::Store::open(*storage.backend, rules);
  if (!made.ok()) return made.status();
  store = std::move(*made);
  GATEHOUSE_RETURN_IF_ERROR(load_history(term_before_force));
  if (options_.autopilot && !options_.force_new_cluster) {
    GATEHOUSE_RETURN_IF_ERROR(history::check_not_a_clone(options_, *cluster, dialing));
  }
  if (options_.gates.initial_corrupt_check && hash_is_stable(*store->view(), 0)) {
    GATEHOUSE_RETURN_IF_ERROR(CorruptionCheck::at_start(
        storage.identity.node_id, [this](int64_t revision) { return store->hash_kv(revision); },
        [this, dialing](int64_t revision) {
          return ask_peer_hashes(options_, dialing, *cluster, revision);
        },
        logger_, options_.autopilot ? cluster->members()->by_id.size() / 2 + 1 : 1));
  }
  feed = std::make_unique<watch::WatchFeed>(store->view()->revision(), &observers_.watches);
  return Status();
}

Status StateMachine::load_history(uint64_t term_before_force) {
  const raft::Restored& log = storage.restored;
  history::HistoryFacts facts{.term_before_force = term_before_force};
  // The first leader has term 2.
  facts.blank = log.snapshot == nullptr && (log.entries.empty() || log.entries.back().term <= 1);
  facts.restored = log.snapshot != nullptr && log.snapshot->term == 1 && log.entries.empty();
  if (facts.restored) {
    facts.restored_checksum = history::checksum_contents(*storage.backend->read(), *store->view());
  }
  facts.forced = options_.force_new_cluster && !storage.first_start;
  facts.last_index = (log.snapshot ? log.snapshot->index : 0) + log.entries.size();
  facts.revision = store->view()->revision();
  facts.token = membership::hash_token(options_.initial_cluster_token);
  facts.unix_ms = static_cast<uint64_t>(unix_seconds() * 1000);
  const auto record =
      history::open_history(history_file(files_, options_), facts, entropy_, logger_);
  GATEHOUSE_RETURN_IF_ERROR(record.status());
  cluster->set_history_record(*record);
  // `cluster` is destroyed after `storage`.
  backend::mark_commits(*storage.backend, [&own = *cluster] {
    return backend::history_mark(own.history_record()->history.id);
  });
  return Status();
}

// Scripts wait for these lines.
void StateMachine::log_version(const std::string& version, bool from_store) {
  const std::string before = std::exchange(logged_version_, version);
  const std::string cluster_id = to_hex(storage.identity.cluster_id);
  const std::string member_id = to_hex(storage.identity.node_id);
  if (from_store) {
    LOG_INFO(logger_, "set cluster version from store", {"cluster-version", version});
  } else if (before.empty()) {
    LOG_INFO(logger_, "set initial cluster version", {"cluster-id", cluster_id},
             {"local-member-id", member_id}, {"cluster-version", version});
  } else {
    LOG_INFO(logger_, "updated cluster version", {"cluster-id", cluster_id},
             {"local-member-id", member_id}, {"from", before}, {"to", version});
  }
  LOG_INFO(logger_, "enabled capabilities for version", {"cluster-version", version});
}

replica::Replica::State StateMachine::parts() {
  return {
      {*storage.backend, *store, *lessor, alarms, *cluster, *users}, *feed, quota_bytes(options_)};
}

void StateMachine::close() {
  feed.reset();
  store.reset();
  storage.backend.reset();
}

}  // namespace gatehouse::member
