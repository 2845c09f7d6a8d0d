// MemberWatches: the watchers of one client's stream that a member feeds, over one upstream stream.
// Each has a second ID there, because the client's IDs are shared with the watchers of mirrors.
//
// When the upstream stream is lost, another resumes every watcher at its position, so that no event
// is lost or repeated. The client's stream ends if no member takes over in time (resumption.h), if
// a response was incomplete, or if the new member refuses the stream's token. A watcher is canceled
// if the new member's history lacks revisions that the client has seen. Without histories, as with
// etcd, it is canceled if the cluster ID differs. It is also canceled if the cluster turns out to
// be below a revision that it has seen (rewind_check.h).
//
// If a new watcher is refused because the stream's token has expired, the stream ends, so that the
// client logs in again (etcd/go_client.h). The other watchers must first reach the member's revision,
// or they could resume at a compacted one. If they do not, the client gets the refusal instead.
//
// Creations are pipelined, because a member answers them in order. etcd's gRPC proxy does not, and
// chooses its own IDs. A server that ignores an ID therefore gets one creation at a time.
//
// Thread: the upstream's loop.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/client_memory.h"
#include "common/rpc/client.h"
#include "common/rpc/server.h"
#include "etcd/access_grant.h"
#include "etcd/client/watch_reader.h"
#include "etcd/history.h"
#include "etcd/response_header.h"
#include "proxy/api/passthrough.h"
#include "proxy/api/resumption.h"
#include "proxy/api/rewind_check.h"
#include "proxy/api/watch_output.h"
#include "proxy/api/watch_wire.h"
#include "proxy/mirror/metrics.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

class MemberWatches final : private rpc::ClientHandler {
 public:
  // The client's stream. Ids without "member" are the client's.
  class Owner {
   public:
    // While true, responses wait for on_client_can_send().
    virtual bool member_paused() const = 0;
    // The member has accepted the oldest request of create(). Returns the watcher's ID, or nothing
    // if the owner has refused it. Called before the response is sent.
    virtual std::optional<int64_t> on_member_created(const WatchCreate& request,
                                                     int64_t revision) = 0;
    // A request of create() or cancel() has been answered. `id` is the watcher that it has created,
    // if any. May call any method.
    virtual void on_member_answered(std::optional<int64_t> id) = 0;
    // A member has authorized a new watcher, or one that has left a mirror.
    virtual void on_member_accepted(const WatchCreate& request) = 0;
    // The member has checked the stream's watchers at a new access version.
    virtual void on_member_grant(const etcd::AccessGrant& grant) = 0;
    // Before the response that says so is sent.
    virtual void on_member_ended(int64_t id) = 0;
    // An event is about to be sent. An empty key stands for any.
    virtual void on_member_event(std::string_view key, int64_t revision) = 0;
    // A response of `bytes` with events up to `revision` has been sent to a watcher.
    virtual void on_member_cost(const WatchCreate& request, int64_t revision, size_t bytes) = 0;
    // The watcher was sent events or a notification up to `revision`. May call give_up().
    virtual void on_member_sent(int64_t id, int64_t revision) = 0;
    // A notification for the stream, which the owner may send. `requested`: the last request was
    // the client's. May call give_up() or close().
    virtual void on_member_progress(int64_t revision, std::string_view response,
                                    bool requested) = 0;
    // Whether the client could be told now that its other watchers have all events up to `revision`.
    virtual bool can_resume_at(int64_t revision) = 0;
    // The client's next request may be read, perhaps.
    virtual void on_member_ready() = 0;
    virtual void on_member_finished(const rpc::CallResult& result) = 0;

   protected:
    ~Owner() = default;
  };

  // All outlive it.
  MemberWatches(Owner& owner, const rpc::ServerCall& client, WatchOutput& output,
                upstream::Upstream& upstream, const mirror::Metrics& metrics,
                UpstreamLimits limits);
  ~MemberWatches() { close(); }

  // The client's requests. They are answered in order.
  void create(const WatchCreate& request);
  // Requires accepted(), and that no request is unanswered.
  void cancel(int64_t id);
  // The same without waiting for the member. Events that are still on their way are dropped.
  void cancel_now(int64_t id);
  void ask_progress();
  // Asks again, because the answer is missing or could not be used.
  void repeat_progress();
  // Requests progress for the proxy's own use if the member has moved on, so that idle watchers do
  // not resume at a revision that has been compacted.
  void refresh_positions();
  bool can_send() const { return !call_ || call_->can_send(); }

  bool accepted(int64_t id) const { return watchers_.at(id).attachment.accepted; }
  int64_t member_id(int64_t id) const { return watchers_.at(id).attachment.member_id; }
  // The watcher has been sent all events up to this revision.
  int64_t position(int64_t id) const { return watchers_.at(id).next - 1; }
  // Whether all watchers have, according to the member.
  bool delivered(int64_t revision) const;
  bool reliable() const { return progress_.reliable; }
  // Whether a watcher that the proxy has moved to this member may still be catching up.
  bool resuming() const;
  // Of the watchers that the member has accepted. Empty from etcd.
  const etcd::AccessGrant& grant() const { return grant_; }
  // Of the last creation.
  const etcd::ResponseHeader& header() const { return header_; }

  // Continues a watcher that has been sent all events below `next` of this history and cluster.
  // An ID of 0 is unknown. The cluster is known to have had the revision `reached`.
  void take_over(const WatchCreate& request, int64_t id, int64_t next, uint64_t history_id,
                 uint64_t cluster_id, int64_t reached);
  // Whether the member has accepted the watcher, and no request or response is in flight for it.
  bool movable(int64_t id) const;
  // Cancels the watcher without notifying the client. Requires movable().
  void give_up(int64_t id);
  // A watcher was created with the stream's credentials, here or on a mirror.
  void note_accepted();

  // The client takes messages again.
  void on_client_can_send();
  void close();

 private:
  // A watcher's state on the current upstream stream.
  struct Attachment {
    int64_t member_id = 0;  // as requested, and once accepted, as answered
    bool accepted = false;
    int64_t resumed_at = 0;       // its start revision, if the proxy chose it
    int64_t created_at = 0;       // the member's revision when it accepted the watcher
    size_t earlier_requests = 0;  // for progress, whose answers may not include the watcher
    int64_t notified = 0;         // by the last notification for the stream that included it
    bool live = false;            // its start revision was not compacted
  };
  struct Watched {
    int64_t id;
    WatchCreate request;
    int64_t next = 0;       // the client has all below
    int64_t reached = 0;    // by the cluster, which may be below a requested start revision
    uint64_t history_id = 0;  // of that position; 0: unknown
    uint64_t cluster_id = 0;  // the same, unless a history shows that the position is valid
    bool partial = false;   // and a part of a response, of which more fragments follow
    bool diverged = false;  // some of that is not in the current history
    bool reported = false;  // by on_member_accepted()
    Attachment attachment{};
  };
  struct Creation {
    // For the client's request, for a watcher that it has already, or by replace_future_watchers().
    enum class Purpose : uint8_t { kNew, kResume, kReplace };
    Purpose purpose;
    int64_t start;
    Watched watched;
    int64_t replaces = 0;  // a member ID
  };
  // A message, or its first part, that arrived during a pause or a mirror's large response.
  struct Held {
    std::string bytes;
    size_t remaining;
    client_memory::Hold memory;
  };

  // The member's response to a new watcher whose token has expired.
  struct Refusal {
    std::string response;
    int64_t revision;
    uint64_t until_ms;
  };

  // Above any ID that a server would choose, so that the first response shows whether ours count.
  static constexpr int64_t kFirstMemberId = 1 << 20;

  // Opens a stream unless there is one, and repeats on it what the previous one had.
  void open();
  void close_stream();
  // Forgets the stream, and answers a cancellation that it owed.
  void detach();
  void answer_cancellation();
  void resume(Watched& watched);
  // Returns the member ID that it requests.
  int64_t queue_creation(Creation creation);
  void send_creation(Creation& creation);
  Watched* find_accepted(int64_t member_id);
  void attach(Watched& watched, const Attachment& attachment);
  void replace_future_watchers();
  void on_replacement(const Creation& creation, const WatchResponseHead& head);
  bool in_fragments() const;
  // Ends the client's stream. `last_response` provides the header for cancellations.
  void finish(const rpc::CallResult& result, std::string_view last_response = {});
  // `next` is ignored for a fragment. May give the watcher up.
  void on_events_sent(Watched& watched, bool fragment, int64_t next, size_t bytes);
  void on_progress(int64_t revision, std::string_view response);
  void request_progress(bool own);
  bool hold(std::string_view bytes, size_t remaining);
  void read_on();
  Watched& add(Watched watched);
  void remove(int64_t id);
  bool needs_new_token(const Creation& creation, std::string_view refusal) const;
  bool could_use_new_login(std::string_view refusal) const;
  void hold_refusal(int64_t revision, std::string_view response);
  void review_refusal();
  void release_refusal();
  void follow_history(Watched& watched) const;
  void note_history(std::string_view encoded);
  void on_resumed(const Creation& creation, int64_t requested_id, const WatchResponseHead& head,
                  std::string_view response);
  void on_rewound(int64_t id);
  // Sends `response` as the watcher's last.
  void end(int64_t id, std::string_view response);
  void on_created(const WatchResponseHead& head, std::string_view response);
  void on_new(Watched watched, const WatchResponseHead& head, std::string_view response);

  // rpc::ClientHandler
  void on_initial_metadata(const rpc::Metadata& metadata) override;
  void on_message(std::string_view response) override;
  bool accepts_parts() const override { return true; }
  void on_part(std::string_view bytes, size_t remaining) override;
  void on_can_send() override { owner_.on_member_ready(); }
  void on_finish(const rpc::CallResult& result) override;

  Owner& owner_;
  const rpc::ServerCall& client_;
  WatchOutput& output_;
  upstream::Upstream& upstream_;
  const mirror::Metrics& metrics_;
  const UpstreamLimits limits_;
  const uint64_t started_ms_ = upstream_.executor().now_ms();
  std::unique_ptr<rpc::ClientCall> call_;  // while there is something to watch or to ask
  Resumption resumption_;
  RewindCheck rewind_check_{client_, upstream_, [this](int64_t id) { on_rewound(id); }};
  std::optional<Refusal> refusal_;
  env::Timer refusal_timer_{upstream_.executor(), [this] { review_refusal(); }};
  std::map<int64_t, Watched> watchers_;   // by the client's ID
  std::map<int64_t, Watched*> accepted_;  // on the current stream, by the member's ID
  std::deque<Creation> creations_;        // not answered, in order
  bool one_at_a_time_ = false;            // only the first of them has been sent
  int64_t next_member_id_ = kFirstMemberId;
  std::optional<int64_t> cancelling_;  // the client's ID
  etcd::History history_;  // as the current member has reported it
  etcd::ResponseHeader header_;
  etcd::AccessGrant grant_;
  std::optional<uint64_t> accepted_connection_;  // Upstream::last_connection() at the first watcher
  bool retried_ = false;  // a stream that no member had processed was opened again
  bool waits_ = false;  // for room towards the client
  std::unique_ptr<client::WatchReader> relayed_;  // of a response that arrives in parts
  size_t relayed_bytes_ = 0;
  std::optional<Held> held_;

  // Progress requests on the current stream. A member ignores them while a watcher is behind, so
  // responses cannot be matched to requests.
  struct Progress {
    uint64_t member = 0;    // its ID in the cluster
    bool reliable = false;  // see etcd/watch_progress.h
    bool gatehouse = false;
    int64_t revision = 0;  // the highest that the member has reported
    size_t requests = 0;
    size_t answers = 0;
    bool own = false;          // the last request was the proxy's, so the client gets no response
    uint64_t own_from_ms = 0;  // until then, the client may be waiting for one
  };
  Progress progress_;
};

}  // namespace gatehouse::proxy::api
