// MemberWatches: the watchers of one client's stream that a member feeds, over one upstream stream.
// Towards the member each has an id of its own, since the client's ids are shared with the watchers
// of mirrors. One may come from a mirror and go to one; the client does not notice.
//
// When that stream ends, because its member dies, stops or does not answer, another one takes its
// place, with all watchers from where the client has them: it misses nothing and is told nothing
// twice. It hears of the end when no member takes them for too long (resumption.h), and when a
// response was under way in fragments, whose rest would have to come from the same member. It also
// ends when the new member refuses the stream's token, which may have expired long ago. A watcher
// is canceled if the new member's history lacks revisions that the client has seen.
//
// A member answers creations in the order in which they come to it.
//
// Thread: the upstream's loop.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string_view>

#include "common/rpc/client.h"
#include "common/rpc/server.h"
#include "proxy/mirror/metrics.h"
#include "proxy/services/passthrough.h"
#include "proxy/services/resumption.h"
#include "proxy/services/watch_wire.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::services {

class MemberWatches final : private rpc::ClientHandler {
 public:
  // The client's stream. Ids without "member" are the client's.
  class Owner {
   public:
    // What the member has put before its first response.
    virtual void on_member_metadata(const rpc::Metadata& metadata) = 0;
    virtual bool can_send() const = 0;
    // One encoded etcdserverpb.WatchResponse for the client.
    virtual void send(std::string_view response) = 0;
    // A creation that the client asked for was accepted; false: its id is taken by now, so that the
    // member is told to end it. Before the response is sent.
    virtual bool on_member_created(const WatchCreate& request, int64_t id, int64_t member_id) = 0;
    // Before the response that says so is sent.
    virtual void on_member_ended(int64_t id) = 0;
    // Of this watcher all events below `next` have been sent. `request` is valid until give_up().
    virtual void on_member_told(const WatchCreate& request, int64_t id, int64_t next) = 0;
    virtual void on_member_progress(int64_t revision, std::string_view response) = 0;
    // The client's next request may be read, perhaps.
    virtual void on_member_ready() = 0;
    virtual void on_member_finished(const rpc::CallResult& result) = 0;

   protected:
    ~Owner() = default;
  };

  // All outlive it.
  MemberWatches(Owner& owner, const rpc::ServerCall& client, upstream::Upstream& upstream,
                const mirror::Metrics& metrics, UpstreamLimits limits);
  ~MemberWatches() { close(); }

  // What the client asks for; the answer goes to it as it comes. One at a time.
  void create(const WatchCreate& request, int64_t id) { create(request, id, next_member_id_++); }
  // With an id that the member has given already: it refuses that in its own words.
  void create_again(const WatchCreate& request, int64_t id, int64_t member_id) {
    create(request, id, member_id);
  }
  void cancel(int64_t member_id);
  void ask_progress();
  // The client's last request has no answer yet.
  bool asked() const { return asked_; }
  bool can_send() const { return !call_ || call_->can_send(); }

  // Goes on with a watcher of which the client has had all below `next`. Returns its id there.
  int64_t take_over(const WatchCreate& request, int64_t id, int64_t next);
  // The client gets nothing more of it from here.
  void give_up(int64_t member_id);

  // The client takes messages again.
  void on_client_can_send();
  void close();

 private:
  struct Watched {
    int64_t id;
    WatchCreate request;
    int64_t next = 0;       // the client has all below
    bool partial = false;   // and a part of a response, of which more fragments follow
    bool diverged = false;  // some of that is not in the current history
  };
  struct Creation {
    int64_t member_id;
    Watched watched;
    bool quiet;  // the client has had its answer long ago
  };

  void create(const WatchCreate& request, int64_t id, int64_t member_id);
  // Creates anew what was on the stream before.
  void open();
  bool in_fragments() const;
  // Ends the client's stream. `last_response` provides the header for cancellations.
  void finish(const rpc::CallResult& result, std::string_view last_response = {});
  void note_position(Watched& watched, const WatchResponseHead& head, std::string_view response);
  void add(int64_t member_id, Watched watched);
  void remove(int64_t member_id);
  bool needs_new_token(const Creation& creation, std::string_view refusal) const;
  void note_history(std::string_view encoded);
  void on_resumed(int64_t member_id, const WatchResponseHead& head, std::string_view response);
  // Sends `response` as the watcher's last.
  void end(int64_t member_id, std::string_view response);
  void on_created(const WatchResponseHead& head, std::string_view response);

  // rpc::ClientHandler
  void on_initial_metadata(const rpc::Metadata& metadata) override;
  void on_message(std::string_view response) override;
  void on_can_send() override { owner_.on_member_ready(); }
  void on_finish(const rpc::CallResult& result) override;

  Owner& owner_;
  const rpc::ServerCall& client_;
  upstream::Upstream& upstream_;
  const mirror::Metrics& metrics_;
  const UpstreamLimits limits_;
  const uint64_t started_ms_ = upstream_.executor().now_ms();
  std::unique_ptr<rpc::ClientCall> call_;  // while there is something to watch or to ask
  Resumption resumption_;
  std::map<int64_t, Watched> watchers_;  // by the member's id
  std::deque<Creation> creations_;       // not answered, in order
  int64_t next_member_id_ = 1;           // 0 would let it choose
  int64_t cancelling_ = 0;
  uint64_t history_id_ = 0;  // of the watchers' positions; 0: unknown
  bool asked_ = false;
  bool waits_ = false;  // for room towards the client
};

}  // namespace gatehouse::services
