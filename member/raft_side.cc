#include "member/raft_side.h"

#include <chrono>
#include <future>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "common/base/hex.h"
#include "common/base/utf8.h"
#include "member/bootstrap/initial_members.h"
#include "member/settings.h"
#include "proto/rpc.pb.h"

namespace gatehouse::member {

Status RaftSide::configure_backup() {
  const auto open_target = [this](const backup::TargetOptions& target) {
    return node_.environment.open_backup_target(target);
  };
  auto backup = backup::Service::create(options_.backup, open_target, node_.registry, logger_);
  if (!backup.ok()) return backup.status();
  backup_ = std::move(*backup);
  return Status();
}

Status RaftSide::open(size_t lanes) {
  CHECK(thread_ == nullptr && state_.store != nullptr);
  thread_ = std::make_unique<loop::LoopThreads>("raft", 1);
  operations_ =
      std::make_unique<Operations>(loop(), *state_.cluster, options_.strict_reconfig_check,
                                   static_cast<uint64_t>(options_.heartbeat_interval.count()));
  wal::WriterCallbacks callbacks;
  callbacks.on_durable = [this](uint64_t sequence) {
    if (replica::Replica* replica = replica_seen_.load()) replica->on_durable(sequence);
  };
  callbacks.on_failed = [this](const Status& why) {
    owner_.fail(why.with_context("the write-ahead log"));
  };
  log_writer_ = node_.environment.make_log_writer(state_.storage, loop(), std::move(callbacks));
  Status status;
  thread_->run_on(0, [&] { status = open_replica(lanes); });
  return status;
}

Status RaftSide::open_replica(size_t lanes) {
  const Peers::Deps deps{*state_.cluster,
                         *state_.store,
                         *state_.lessor,
                         *state_.storage.backend,
                         state_.alarms,
                         node_.background,
                         replication_,
                         node_.disk.files,
                         state_.storage.snap_directory,
                         quota_bytes(options_),
                         options_.force_new_cluster && !state_.storage.first_start};
  peers_ = std::make_unique<Peers>(loop(), options_, deps, node_.tls.dialing.get(), node_.registry,
                                   node_.cluster_metrics, logger_);
  history_.emplace(loop(),
                   history::Agreement::Deps{options_, *state_.cluster, *state_.store, *peers_,
                                            *this, node_.disk.files, replication_},
                   state_.storage.restored, logger_);
  replica::ReplicaOptions options = replica_options(options_);
  options.metrics = node_.replica_metrics;
  options.file_number = [identify = node_.disk.identify](const std::string& path) {
    const Result<autopilot::FileIdentity> identity = identify(path);
    // Files on two filesystems can have the same inode number.
    return identity.ok() ? std::optional(identity->inode + identity->birth_ns) : std::nullopt;
  };
  auto made = replica::Replica::create(loop(), node_.disk.files, options, state_.storage,
                                       *log_writer_, *peers_, replication_, state_.parts(), lanes,
                                       static_cast<replica::Host&>(*this), logger_);
  if (!made.ok()) return made.status();
  replica_ = std::move(*made);
  peers_->share_traffic(node_.usage->meter);
  peers_->set_replica(replica_.get());
  operations_->set_replica(replica_.get(), peers_.get());
  replica_seen_ = replica_.get();
  if (state_.storage.first_start) peers_->begin_with(state_.initial_members);
  peers_->follow_members();
  return peers_->listen(options_.listen_peer_urls, node_.tls.peer.get());
}

void RaftSide::start() {
  CHECK(replica_ != nullptr);
  thread_->run_on(0, [this] {
    history_->start(*replica_);
    participant_.emplace(
        loop(),
        history::Survey::Deps{options_, *state_.cluster, *replica_, *peers_, node_.disk.files},
        node_.registry, logger_);
    if (backup_) start_backup();
    if (options_.autopilot) start_autopilot();
    participant_->start(autopilot_ ? std::optional(autopilot_->copies()) : std::nullopt);
    replica_->start();
    check_for_corruption();
    monitor_integrity();
    replica_pages_ = std::make_unique<ReplicaPages>(node_.pages, loop(), *replica_, *peers_);
  });
}

void RaftSide::start_backup() {
  const int64_t minimum_ttl =
      lease::minimum_ttl(static_cast<uint64_t>(options_.election_ticks()),
                         static_cast<uint64_t>(options_.heartbeat_interval.count()));
  std::string description = options_.name;
  for (const std::string& url : url_texts(options_.advertise_client_urls)) description += " " + url;
  backup_->start({loop(), *replica_, state_.parts(), quota_bytes(options_), minimum_ttl,
                  replace_invalid_utf8(description), [this](const membership::Members& members) {
                    return configured_cluster_id(options_, members);
                  }});
}

void RaftSide::start_autopilot() {
  autopilot_.emplace(loop(),
                     autopilot::Autopilot::Deps{
                         options_, *replica_, state_.parts(), *this, *peers_, *participant_,
                         node_.background, replication_, node_.disk, node_.journal,
                         operations_->guard_space(state_.alarms), state_.storage.first_start},
                     logger_);
}

void RaftSide::check_for_corruption() {
  CorruptionCheck::Options options;
  options.self = state_.storage.identity.node_id;
  options.interval_ms = static_cast<uint64_t>(options_.corrupt_check_interval.count());
  if (options_.gates.compact_hash_check) {
    options.compact_interval_ms =
        static_cast<uint64_t>(options_.compact_hash_check_interval.count());
  }
  corruption_check_ = std::make_unique<CorruptionCheck>(
      loop(), node_.background, options, static_cast<CorruptionCheck::Host&>(*this), logger_);
}

void RaftSide::monitor_integrity() {
  integrity_.emplace(
      loop(),
      integrity::Monitor::Deps{*replica_, state_.parts(), *peers_, node_.background, node_.registry,
                               options_.autopilot, replica_options(options_).max_backlog_bytes / 2,
                               [this](const Status& why) { owner_.fail(why); },
                               [this] { return autopilot_->rejoin_obstacle().empty(); }},
      logger_);
}

void RaftSide::wake_writer() {
  if (replica::Replica* replica = replica_seen_.load()) replica->wake_writer();
}

void RaftSide::on_leader_changed() {
  node_.metrics.leader_changes.add();
  peers_->on_leader_changed();
  if (participant_) participant_->on_progress();
}

uint64_t RaftSide::unix_ms() {
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(
                                   std::chrono::system_clock::now().time_since_epoch())
                                   .count());
}

void RaftSide::read_revisions(Read then) {
  replica_->read_index([this, then = std::move(then)](const Status& status) {
    const auto view = state_.store->view();
    then(status, view->revision(), view->compacted());
  });
}

void RaftSide::verify(const std::set<uint64_t>& peers, std::function<void(const Status&)> then) {
  peers_->hashes().verify(peers, [this, then = std::move(then)] {
    const auto result = std::make_shared<Status>();
    node_.background.run(
        loop(), [this, result] { *result = state_.storage.backend->verify(); },
        [then, result] { then(*result); });
  });
}

void RaftSide::on_agreement(const std::set<uint64_t>& peers) {
  const auto members = state_.cluster->members();
  for (const auto& [id, member] : members->by_id) {
    if (id == state_.cluster->local_id() || peers.contains(id)) continue;
    if (!member.is_learner || !state_.alarms.list(alarm::kCorrupt, id).empty()) return;
  }
  state_.storage.backend->confirm();
  peers_->hashes().confirm(peers);
  if (autopilot_) return;  // it clears alarms itself, unless it is paused
  for (const alarm::Alarm& each : state_.alarms.list(alarm::kCorrupt)) {
    LOG_INFO(logger_, "all members have the same hash: clearing the CORRUPT alarm",
             {"member-id", to_hex(each.member)});
    etcdserverpb::AlarmRequest message;
    message.set_action(etcdserverpb::AlarmRequest::DEACTIVATE);
    message.set_alarm(etcdserverpb::CORRUPT);
    message.set_memberid(each.member);
    const std::string body = message.SerializeAsString();
    apply::Request request;
    request.kind = apply::Kind::kAlarm;
    request.body = body;
    replica_->own_lane().propose(request, [](const apply::Outcome&) {});  // the next check retries
  }
}

void RaftSide::run_autopilot_command(autopilot::Command command, autopilot::Commands::Done done) {
  loop().post([this, command, done = std::move(done)] {
    if (autopilot_) return autopilot_->commands().run(command, done);
    if (options_.autopilot) return done(unavailable("the member is starting or stopping"));
    done(Status(
        StatusCode::kFailedPrecondition,
        options_.name + " runs without --autopilot; use the endpoint of a member that has it"));
  });
}

void RaftSide::stop_backup() {
  if (backup_) backup_->stop();
}

void RaftSide::stop() {
  replica_seen_ = nullptr;
  if (peers_) {
    std::promise<void> stopped;
    loop().post([&] {
      replica_pages_.reset();
      corruption_check_.reset();
      integrity_.reset();
      autopilot_.reset();
      participant_.reset();
      history_->stop();
      peers_->set_replica(nullptr);
      if (replica_) replica_->stop();
      peers_->stop([&] { stopped.set_value(); });
    });
    stopped.get_future().wait();
  }
  node_.background.wait();
  replication_.wait();  // a snapshot that is being put in place is, before the state machine goes
  log_writer_.reset();  // writes what waits
  if (history_) history_->flush();
}

void RaftSide::close() {
  CHECK(log_writer_ == nullptr);
  operations_.reset();
  if (!thread_) return;
  thread_->run_on(0, [&] {
    history_.reset();
    peers_.reset();
    replica_.reset();
  });
  thread_->join();
}

}  // namespace gatehouse::member
