// A member in memory: as much of Range, Watch and Status as the proxy's services ask of one, and what
// it was asked for.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/codec/crc32c.h"
#include "common/rpc/server.h"
#include "common/rpc/typed.h"
#include "etcd/errors.h"
#include "etcd/history.h"
#include "etcd/range_proof.h"
#include "etcd/usage/forwarded.h"
#include "proto/rpc.pb.h"
#include "proxy/mirror/keys.h"
#include "tests/etcd/fake_keys.h"

namespace gatehouse::proxy::api::testing {

class FakeMember : public etcd::testing::FakeKeys {
 public:
  FakeMember() {
    on_event = [this](const mvccpb::Event&) {
      for (Stream* stream : streams_) stream->catch_up();
    };
  }

  void add_to(rpc::Server& server) {
    server.add({"etcdserverpb.KV", "Range", rpc::MethodKind::kUnary},
               [this](rpc::ServerCall& call) { return std::make_unique<Read>(call, *this); });
    // Only the proxy's permission checks and proofs, which have nothing but ranges.
    rpc::add_unary<etcdserverpb::TxnRequest, etcdserverpb::TxnResponse>(
        server, "etcdserverpb.KV", "Txn",
        [this](rpc::ServerCall& call, const etcdserverpb::TxnRequest& request,
               etcdserverpb::TxnResponse& response) {
          ++transactions;
          for (const etcdserverpb::RequestOp& operation : request.failure()) {
            const etcdserverpb::RangeRequest& read = operation.request_range();
            GATEHOUSE_RETURN_IF_ERROR(authorize(call.metadata(), {read.key(), read.range_end()}));
          }
          if (request.success_size() > max_txn_ops) return etcd::errors::kTooManyOps.status();
          for (const etcdserverpb::RequestOp& operation : request.success()) {
            GATEHOUSE_RETURN_IF_ERROR(check(call, operation.request_range()));
            answer(operation.request_range(), *response.add_responses()->mutable_response_range());
          }
          set_header(response.mutable_header());
          return Status();
        });
    rpc::add_unary<etcdserverpb::StatusRequest, etcdserverpb::StatusResponse>(
        server, "etcdserverpb.Maintenance", "Status",
        [this](rpc::ServerCall& call, const etcdserverpb::StatusRequest&,
               etcdserverpb::StatusResponse& response) {
          if (!status_metadata.empty()) call.send_initial_metadata(status_metadata);
          set_header(response.mutable_header());
          response.set_leader(has_leader_ ? 1 : 0);
          response.set_version(version);
          std::string field;
          if (cluster_history.known()) etcd::append_status_history(field, cluster_history);
          CHECK(response.MergeFromString(field));
          return status_refusal;
        });
    server.add({"etcdserverpb.Watch", "Watch", rpc::MethodKind::kBidiStream},
               [this](rpc::ServerCall& call) { return std::make_unique<Stream>(call, *this); });
    server.add({"etcdserverpb.Lease", "LeaseKeepAlive", rpc::MethodKind::kBidiStream},
               [this](rpc::ServerCall& call) { return std::make_unique<Renewals>(call, *this); });
  }

  // No watcher is ever sent the events of the next revision.
  void lose_next_event() { lost_revisions_.insert(revision + 1); }

  // The end of a progress interval.
  void notify_idle_watchers() {
    for (Stream* stream : streams_) stream->notify_idle_watchers();
  }
  void delay_stream_of(const std::string& key, uint64_t ms) {
    for (Stream* stream : streams_) {
      for (const auto& [id, watcher] : stream->watchers) {
        if (watcher.key == key) stream->own_delay_ms = ms;
      }
    }
  }
  // `why` has the reason or the compacted revision.
  void cancel_watchers(const etcdserverpb::WatchResponse& why) {
    for (Stream* stream : streams_) stream->cancel_watchers(why);
  }
  void end_watch_streams(const Status& why) {
    for (Stream* stream : std::set(streams_)) stream->end(why);
  }
  void lose_leader() {
    has_leader_ = false;
    for (Stream* stream : std::set(streams_)) stream->end_if_leaderless();
    for (Renewals* stream : std::set(renewals_)) stream->end_if_leaderless();
  }

  // Watchers of all streams, the feeds' included.
  size_t watchers() const {
    size_t sum = 0;
    for (const Stream* stream : streams_) sum += stream->watchers.size();
    return sum;
  }

  uint64_t cluster_id = 77;
  uint64_t member_id = 1;
  uint64_t term = 2;
  int64_t serializable_revision = 0;  // as a follower that lags; 0: the current one
  int64_t compacted = 0;  // only reads notice it
  std::string version = "3.7.1";
  bool denies = false;
  bool fragments = false;  // marks every response with events as incomplete
  std::function<Status(const rpc::Metadata&, const mirror::KeyRange&)> authorize =
      [](const rpc::Metadata&, const mirror::KeyRange&) { return Status(); };
  rpc::Metadata watch_metadata;  // the initial metadata of new streams
  rpc::Metadata status_metadata;
  Status status_refusal;
  etcd::History cluster_history;
  int transactions = 0;
  int max_txn_ops = 128;
  bool ignores_progress = false;  // as etcd's gRPC proxy
  // Of the responses on streams of forwarded watchers, and on those of mirrors.
  uint64_t watch_delay_ms = 0;
  uint64_t feed_delay_ms = 0;
  uint64_t read_delay_ms = 0;  // between reading and responding
  uint64_t linearizable_delay_ms = 0;
  size_t payload_bytes = 0;  // of the pairs in all responses and events
  int reads = 0;  // that asked for pairs
  int revisions_asked = 0;
  int proofs = 0;  // ranges, of which a transaction can have many
  int progress_requests = 0;
  int64_t last_watch_start = 0;
  int64_t pairs_sent = 0;
  // As etcd's gRPC proxy: it numbers the watchers itself, and answers their creations out of order.
  bool ignores_watch_ids = false;
  uint64_t renewal_ms = 0;  // as an etcd follower, it renews one lease of a stream at a time
  std::vector<int64_t> renewed;
  size_t renewal_streams = 0;

 private:
  bool lacks_required_leader(const rpc::ServerCall& call) const {
    return !has_leader_ && rpc::find(call.metadata(), "hasleader") == "true";
  }

  Status check(const rpc::ServerCall& call, const etcdserverpb::RangeRequest& request) const {
    if (denies) return etcd::errors::kUserEmpty.status();
    if (lacks_required_leader(call) || (!has_leader_ && !request.serializable())) {
      return etcd::errors::kNoLeader.status();
    }
    GATEHOUSE_RETURN_IF_ERROR(authorize(call.metadata(), {request.key(), request.range_end()}));
    const bool gone = request.revision() > 0 && request.revision() < compacted;
    return gone ? etcd::errors::kCompacted.status() : Status();
  }

  class Read final : public rpc::ServerHandler {
   public:
    Read(rpc::ServerCall& call, FakeMember& member) : call_(call), member_(member) {}

    void on_message(std::string_view bytes) override {
      CHECK(rpc::parse_message(bytes, request_).ok());
    }
    void on_half_close() override {
      const Status allowed = member_.check(call_, request_);
      if (!allowed.ok()) return call_.finish(allowed);
      const bool lags = request_.serializable() && member_.serializable_revision != 0;
      if (lags) request_.set_revision(member_.serializable_revision);
      member_.answer(request_, response_,
                     rpc::find(call_.metadata(), etcd::kAskDigestKey).has_value());
      if (lags) response_.mutable_header()->set_revision(request_.revision());
      const uint64_t delay_ms =
          member_.read_delay_ms + (request_.serializable() ? 0 : member_.linearizable_delay_ms);
      delay_ms == 0 ? respond() : timer_.arm(delay_ms);
    }
    void on_cancel(const Status&) override { timer_.cancel(); }

   private:
    void respond() {
      rpc::send_message(call_, response_);
      call_.finish(Status());
    }

    rpc::ServerCall& call_;
    FakeMember& member_;
    etcdserverpb::RangeRequest request_;
    etcdserverpb::RangeResponse response_;
    env::Timer timer_{call_.executor(), [this] { respond(); }};
  };

  class Renewals final : public rpc::ServerHandler {
   public:
    Renewals(rpc::ServerCall& call, FakeMember& member) : call_(call), member_(member) {
      ++member_.renewal_streams;
      member_.renewals_.insert(this);
      if (member_.lacks_required_leader(call_)) leader_timer_.arm(0);
    }
    ~Renewals() override {
      --member_.renewal_streams;
      member_.renewals_.erase(this);
    }

    void end_if_leaderless() {
      if (!member_.lacks_required_leader(call_)) return;
      on_cancel({});
      call_.finish(etcd::errors::kNoLeader.status());
    }

    void on_message(std::string_view bytes) override {
      CHECK(rpc::parse_message(bytes, request_).ok());
      if (!member_.lacks_required_leader(call_)) timer_.arm(member_.renewal_ms);
    }
    void on_half_close() override {
      half_closed_ = true;
      if (!timer_.armed()) call_.finish(Status());
    }
    void on_cancel(const Status&) override { timer_.cancel(); }

   private:
    void answer() {
      member_.renewed.push_back(request_.id());
      etcdserverpb::LeaseKeepAliveResponse response;
      response.set_id(request_.id());
      response.set_ttl(10);
      rpc::send_message(call_, response);
      half_closed_ ? call_.finish(Status()) : call_.want_message();
    }

    rpc::ServerCall& call_;
    FakeMember& member_;
    etcdserverpb::LeaseKeepAliveRequest request_;
    bool half_closed_ = false;
    env::Timer timer_{call_.executor(), [this] { answer(); }};
    env::Timer leader_timer_{call_.executor(), [this] { end_if_leaderless(); }};
  };

  struct Watcher {
    std::string key;
    std::string end;
    int64_t next;
    int64_t start;
    bool filtered;
    bool idle = true;
    mirror::KeyRange range() const { return {key, end}; }
  };

  class Stream final : public rpc::ServerHandler {
   public:
    Stream(rpc::ServerCall& call, FakeMember& member) : call_(call), member_(member) {
      member_.streams_.insert(this);
      if (!member_.watch_metadata.empty()) call.send_initial_metadata(member_.watch_metadata);
      if (member_.lacks_required_leader(call_)) leader_timer_.arm(0);
    }
    ~Stream() override { member_.streams_.erase(this); }

    void on_message(std::string_view bytes) override {
      if (member_.lacks_required_leader(call_)) return;
      etcdserverpb::WatchRequest request;
      CHECK(rpc::parse_message(bytes, request).ok());
      etcdserverpb::WatchResponse answer;
      member_.set_header(answer.mutable_header());
      answer.set_watch_id(-1);
      if (request.has_progress_request()) {
        ++member_.progress_requests;
        if (member_.ignores_progress) return call_.want_message();
        for (const auto& [id, watcher] : watchers) {
          if (watcher.start > member_.revision) return call_.want_message();
        }
      }
      if (request.has_create_request()) {
        const auto& create = request.create_request();
        answer.set_created(true);
        const bool chooses = create.watch_id() == 0 || member_.ignores_watch_ids;
        int64_t id = chooses ? next_id_ : create.watch_id();
        while (chooses && watchers.contains(id)) ++id;
        const Status allowed =
            member_.authorize(call_.metadata(), {create.key(), create.range_end()});
        if (!allowed.ok()) {
          answer.set_canceled(true);
          answer.set_cancel_reason(std::string(allowed.message()));
          if (member_.ignores_watch_ids) answer.mutable_header()->Clear();
        } else if (watchers.contains(id)) {
          answer.set_canceled(true);
          answer.set_cancel_reason("mvcc: duplicate watch ID provided on the WatchStream");
        } else {
          const int64_t from =
              create.start_revision() > 0 ? create.start_revision() : member_.revision + 1;
          watchers[id] = {create.key(), create.range_end(), from, create.start_revision(),
                          create.filters_size() == 2};
          forwarded_ = rpc::find(call_.metadata(), usage::kForwardedFor).has_value();
          if (chooses) next_id_ = id + 1;
          member_.last_watch_start = from;
          answer.set_watch_id(id);
        }
      } else if (request.has_cancel_request()) {
        const int64_t id = request.cancel_request().watch_id();
        if (watchers.erase(id) == 0) return call_.want_message();
        answer.set_canceled(true);
        answer.set_watch_id(id);
      }
      send(answer);
      catch_up();
      call_.want_message();
    }
    void on_half_close() override {}
    void on_cancel(const Status&) override {
      watchers.clear();
      delay_timer_.cancel();
      leader_timer_.cancel();
    }

    void end_if_leaderless() {
      if (member_.lacks_required_leader(call_)) end(etcd::errors::kNoLeader.status());
    }
    void end(const Status& why) {
      on_cancel({});
      call_.finish(why);
    }
    void cancel_watchers(etcdserverpb::WatchResponse answer) {
      member_.set_header(answer.mutable_header());
      answer.set_canceled(true);
      for (const auto& [id, watcher] : std::exchange(watchers, {})) {
        answer.set_watch_id(id);
        send(answer);
      }
    }
    void notify_idle_watchers() {
      for (auto& [id, watcher] : watchers) {
        etcdserverpb::WatchResponse answer;
        member_.set_header(answer.mutable_header());
        answer.set_watch_id(id);
        if (std::exchange(watcher.idle, true)) send(answer);
      }
    }

    void catch_up() {
      for (auto& [id, watcher] : watchers) {
        etcdserverpb::WatchResponse answer;
        member_.set_header(answer.mutable_header());
        answer.set_watch_id(id);
        for (const mvccpb::Event& event : member_.history) {
          if (event.kv().mod_revision() < watcher.next || watcher.filtered) continue;
          if (!watcher.range().contains(event.kv().key())) continue;
          if (member_.lost_revisions_.contains(event.kv().mod_revision())) continue;
          *answer.add_events() = event;
          member_.payload_bytes += event.kv().ByteSizeLong();
          watcher.idle = false;
        }
        watcher.next = std::max(watcher.next, member_.revision + 1);
        answer.set_fragment(member_.fragments);
        if (answer.events_size() > 0) send(answer);
      }
    }

    std::map<int64_t, Watcher> watchers;
    uint64_t own_delay_ms = 0;

   private:
    void send(const etcdserverpb::WatchResponse& response) {
      const uint64_t delay_ms =
          own_delay_ms + (forwarded_ ? member_.watch_delay_ms : member_.feed_delay_ms);
      if (member_.ignores_watch_ids && response.created()) {
        delayed_.emplace_front(call_.executor().now_ms() + 1, response);
        return send_due();
      }
      delayed_.emplace_back(call_.executor().now_ms() + delay_ms, response);
      send_due();
    }
    void send_due() {
      const uint64_t now_ms = call_.executor().now_ms();
      for (; !delayed_.empty(); delayed_.pop_front()) {
        const auto& [due_ms, response] = delayed_.front();
        if (due_ms > now_ms) return delay_timer_.arm(due_ms - now_ms);
        rpc::send_message(call_, response);
      }
    }

    rpc::ServerCall& call_;
    FakeMember& member_;
    bool forwarded_ = false;
    int64_t next_id_ = 0;
    std::deque<std::pair<uint64_t, etcdserverpb::WatchResponse>> delayed_;
    env::Timer delay_timer_{call_.executor(), [this] { send_due(); }};
    env::Timer leader_timer_{call_.executor(), [this] { end_if_leaderless(); }};
  };

  void set_header(etcdserverpb::ResponseHeader* header) const {
    header->set_cluster_id(cluster_id);
    header->set_member_id(member_id);
    header->set_revision(revision);
    header->set_raft_term(term);
  }

  void answer(const etcdserverpb::RangeRequest& request, etcdserverpb::RangeResponse& response,
              bool digests = false) {
    ++(request.count_only() ? revisions_asked : request.min_mod_revision() > 0 ? proofs : reads);
    range(request, response);
    set_header(response.mutable_header());
    pairs_sent += response.kvs_size();
    for (const mvccpb::KeyValue& pair : response.kvs()) payload_bytes += pair.ByteSizeLong();
    if (!digests) return;
    etcd::RangeDigest digest;
    for (const mvccpb::KeyValue& pair : select(request)) {
      digest.add(codec::crc32c(pair.SerializeAsString()));
    }
    std::string field;
    digest.append_to(field);
    CHECK(response.MergeFromString(field));
  }

  bool has_leader_ = true;
  std::set<int64_t> lost_revisions_;
  std::set<Stream*> streams_;
  std::set<Renewals*> renewals_;
};

}  // namespace gatehouse::proxy::api::testing
