// Peers: the other members, between the transport and the replica.
//
// Thread: that of the replica's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/env/background_pool.h"
#include "common/httpio/connection_log.h"
#include "common/httpio/server.h"
#include "common/log/log.h"
#include "common/loop/event_loop.h"
#include "common/metrics/metrics.h"
#include "common/net/tcp_dialer.h"
#include "common/tls/reloading_context.h"
#include "etcd/transcode/transcoder.h"
#include "member/lease/lessor.h"
#include "member/membership/cluster.h"
#include "member/membership/history_record.h"
#include "member/mvcc/store.h"
#include "member/options/options.h"
#include "member/peers/certificate_names.h"
#include "member/peers/hashes.h"
#include "member/peers/heartbeat_watch.h"
#include "member/peers/leader_calls.h"
#include "member/peers/metrics.h"
#include "member/peers/snapshot_port.h"
#include "member/peers/statuses.h"
#include "member/peers/versions.h"
#include "member/replica/replica.h"
#include "member/transport/peer_port.h"
#include "member/transport/transport.h"
#include "member/usage/cluster_traffic.h"

namespace gatehouse::member {

// How peers are dialled; `tls` is null where none can speak TLS.
net::TcpDialerOptions peer_dialer_options(const Options& options, const tls::ReloadingContext* tls);

class Peers final : public replica::PeerSender,
                    private transport::Handler,
                    private transport::PeerPortHooks {
 public:
  // What answers the peers' questions. All outlive it.
  struct Deps {
    membership::Cluster& cluster;
    mvcc::Store& store;
    lease::Lessor& lessor;
    backend::Backend& backend;
    const alarm::AlarmStore& alarms;
    env::BackgroundPool& background;   // hashes
    env::BackgroundPool& replication;  // work that replication waits for
    env::FileSystem& files;
    std::string snap_directory;
    uint64_t quota_bytes = 0;
    bool forced = false;  // this start removes all other members
  };

  // `tls_dialing` is null where none can speak TLS.
  Peers(loop::EventLoop& loop, const Options& options, const Deps& deps,
        const tls::ReloadingContext* tls_dialing, metrics::Registry& registry,
        const ClusterMetrics& metrics, log::Logger logger);
  ~Peers();

  // Null before it is stopped.
  void set_replica(replica::Replica* replica);

  // Binds the peer URLs. `tls` may be null.
  Status listen(const std::vector<Url>& urls, tls::ReloadingContext* tls);

  // Follows the members: new ones are spoken to, removed ones no more. `initial` are those of a
  // first start, of whom the cluster does not know yet.
  void follow_members();
  void begin_with(const std::vector<membership::Member>& initial);

  // This member leads from now on, or no more.
  void on_leader_changed() { heartbeats_.reset(); }

  // Ends all traffic; `done` from a later turn, when nothing is left.
  void stop(UniqueFunction<void()> done);

  // replica::PeerSender
  void send(std::vector<raft::Message> messages) override;

  // Nothing while it is not reachable, or is no peer; else since when, in the loop's milliseconds.
  std::optional<uint64_t> active_since(uint64_t id) const { return transport_->active_since(id); }

  std::vector<transport::Transport::PeerView> views() const { return transport_->peers(); }

  // Peers can read the meter from now on. It outlives this object.
  void share_traffic(const usage::Meter& meter) { meter_ = &meter; }
  void collect_traffic(const std::string& request, usage::ClusterTraffic::Done done) {
    traffic_ ? traffic_->collect(request, std::move(done)) : done({});
  }

  membership::HistoryReport history_report() const;
  // The parts of that report that history::Survey keeps up to date.
  struct Standing {
    std::vector<uint64_t> continued_beside;
    uint64_t led_since_term = 0;
  };
  Standing& standing() { return standing_; }
  void on_history_changed() { transport_->recheck_histories(); }
  // Whether a peer was refused for its history in the last few seconds.
  bool in_history_conflict() const { return loop_.now_ms() < history_conflict_until_ms_; }
  // Those of the sender of the latest snapshot.
  const membership::Landmarks& snapshot_landmarks() const { return snapshot_landmarks_; }

  // The peers of this member's history that have asked for a stream since the last call, by ID.
  std::map<uint64_t, transport::Caller> take_callers() { return std::exchange(callers_, {}); }
  // All peers of other histories that have ever called.
  const std::map<uint64_t, transport::Caller>& rivals() const { return rivals_; }
  // Runs after each call of either kind, until it is set to null.
  void on_caller(std::function<void()> listener) { on_caller_ = std::move(listener); }

  transport::ConnectionPool& pool() { return pool_; }
  std::string members_json() override;

  // Serves /autopilot until it is set to null.
  using AutopilotHandler = UniqueFunction<void(const std::string& request, Reply reply)>;
  void set_autopilot(AutopilotHandler handler) { autopilot_ = std::move(handler); }

  // Valid while there is a replica.
  LeaderCalls& leader() { return *leader_; }
  PeerVersions& versions() { return *versions_; }
  PeerHashes& hashes() { return *hashes_; }
  // PeerStatuses::ask(); where there is no replica, nobody answers.
  void ask_statuses(PeerStatuses::Done done, bool any_id = false) {
    statuses_ != nullptr ? statuses_->ask(std::move(done), any_id) : done({});
  }

 private:
  // transport::Handler
  void on_message(raft::Message message) override;
  void report_unreachable(raft::NodeId id) override;
  void report_snapshot(raft::NodeId id, bool arrived) override;
  void report_gone(raft::NodeId id) override;
  void note_current(raft::NodeId id, bool current) override;
  std::string history_claim(raft::NodeId to) const override {
    return deps_.cluster.history_claim(to);
  }
  bool refuses_history(std::string_view claim) override;
  void note_caller(const transport::Caller& caller) override;
  bool is_removed(raft::NodeId id) const override {
    return deps_.cluster.members()->removed.contains(id);
  }
  void on_removed_self(std::string_view reason) override;
  void open_snapshot(raft::Message message,
                     UniqueFunction<void(Result<transport::OutgoingSnapshot>)> ready) override;
  Result<std::unique_ptr<transport::SnapshotSink>> accept_snapshot(
      const raft::Message& message) override;

  // transport::PeerPortHooks
  void autopilot(const std::string& request, Reply reply) override;
  std::string version_json() override;
  std::string status() override;
  Answer history() override;
  void promote(std::string member_id, std::string token, Reply reply) override;
  void hash_kv(std::string request_json, Reply reply) override;
  void verify(Reply reply) override;
  void confirm(Reply reply) override;
  void traffic(const std::string& request, Reply reply) override {
    if (meter_ == nullptr) return reply({.status = 503});
    usage::answer_peer(*meter_, loop_, deps_.background, request, std::move(reply));
  }
  void renew_lease(std::string request, Reply reply) override;
  void lease_time_to_live(std::string request, Reply reply) override;
  void downgrade_enabled(Reply reply) override;

  void renew_lease(int64_t id, Reply reply);
  void lease_time_to_live(int64_t id, bool keys, Reply reply);
  // What the lessor is asked is answered as of all that was acknowledged by anybody.
  void when_caught_up(Reply reply, UniqueFunction<void(Reply)> then);

  loop::EventLoop& loop_;
  const Deps deps_;
  const ClusterMetrics& metrics_;
  const log::Logger logger_;
  httpio::ConnectionLog connection_log_;
  net::TcpDialer dialer_;
  transport::ConnectionPool pool_{loop_, dialer_};
  const transcode::Transcoder transcoder_;
  SnapshotPort snapshots_;
  HeartbeatWatch heartbeats_;
  std::unique_ptr<transport::Transport> transport_;
  CertificateNames certificate_names_;
  std::unique_ptr<httpio::HttpServer> server_;
  std::set<uint64_t> known_;
  std::map<uint64_t, std::vector<std::string>> urls_;  // of those, as the transport has them
  replica::Replica* replica_ = nullptr;
  Standing standing_;
  std::unique_ptr<LeaderCalls> leader_;
  std::unique_ptr<PeerVersions> versions_;
  const usage::Meter* meter_ = nullptr;
  std::optional<usage::ClusterTraffic> traffic_;
  std::unique_ptr<PeerHashes> hashes_;
  std::unique_ptr<PeerStatuses> statuses_;
  std::map<uint64_t, transport::Caller> callers_;
  std::map<uint64_t, transport::Caller> rivals_;
  std::function<void()> on_caller_;
  uint64_t history_conflict_until_ms_ = 0;
  membership::Landmarks snapshot_landmarks_;
  const bool autopilot_enabled_;
  AutopilotHandler autopilot_;
};

}  // namespace gatehouse::member
