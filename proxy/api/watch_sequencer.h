// WatchSequencer: the watchers of one client's stream. It moves them between mirrors and a member,
// and decides when each source may send.
//
// Clients resume every watcher of a stream after the revision R of a progress notification. So all
// events up to R precede the notification, and no later event does. The sources run independently
// until the client requests progress, and then meet at R:
//
//   1. If there are mirrored watchers, a probe finds the cluster's revision, the minimum for R.
//   2. If there are forwarded watchers, the member chooses R. Should a mirror have sent a later
//      event by then, the mirrors are held and the member is asked again.
//   3. The member's stream is paused while the mirrors deliver up to R. The notification follows.
//
// Held events stay at their source. As in etcd, a request is ignored while a watcher starts in the
// future. One notification may answer several requests.
//
// Requests take effect in order, but none waits for a round trip of an earlier one: creations are
// forwarded at once, and other requests are queued until the member has answered those before them.
//
// When a mirror's member announces that someone has lost access, the mirror's watchers get no further
// event until a member has confirmed their users' permissions (grant_checks.h). A watcher that
// cannot be checked in that way moves to a member, which checks its token.
//
// Thread: the call's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/client_memory.h"
#include "common/base/unique_function.h"
#include "common/debug/part.h"
#include "common/env/lifetime.h"
#include "etcd/access_grant.h"
#include "proxy/api/grant_checks.h"
#include "proxy/api/member_watches.h"
#include "proxy/api/provisional_watch.h"
#include "proxy/api/watch_output.h"
#include "proxy/api/watch_wire.h"
#include "proxy/mirror/reader.h"
#include "proxy/mirror/watch_group.h"

namespace gatehouse::proxy::api {

class WatchSequencer final : private mirror::WatchOwner, private MemberWatches::Owner {
 public:
  // A progress request is dropped after this long, which releases the events that it holds.
  static constexpr uint64_t kRequestMs = 5000;
  static constexpr uint64_t kRetryMs = 100;
  static constexpr uint64_t kReviewRetryMs = 500;
  static constexpr size_t kMaxRequests = 64;
  // No request is read while this many are unanswered, or the queued ones take this much memory.
  static constexpr size_t kMaxQueued = 4096;
  static constexpr size_t kMaxQueuedBytes = size_t{4} << 20;

  // The reader of the client's requests.
  class Host {
   public:
    // The group that can take over a watcher at revision `next`, or null. A member has authorized
    // the watcher.
    virtual mirror::WatchGroup* group_for(const WatchCreate& request, int64_t next) = 0;
    // The highest revision that the client's connection has seen, or 0 if all mirrors have it.
    virtual int64_t floor() const = 0;
    virtual GrantChecks& grant_checks() = 0;
    // ready() may have become true.
    virtual void on_ready() = 0;
    virtual void on_closed() = 0;

   protected:
    ~Host() = default;
  };

  // All outlive it. Call close() before destroying it.
  WatchSequencer(Host& host, rpc::ServerCall& call, mirror::Reader& reader,
                 upstream::Upstream& upstream, UpstreamLimits limits);

  bool has_memory_for(const WatchCreate& request) const;

  // --- The client's requests. Each is answered from here.
  // Whether there is room for another request.
  bool ready() const;
  // Whether all creations and cancellations have been answered.
  bool idle() const { return queue_.empty(); }
  // Whether the mirrors are working on a notification, which a creation or cancellation should not
  // overtake.
  bool notifying() const { return probe_.waiting() || target() != 0; }
  void forward(const WatchCreate& request);
  // Requires idle(). The watcher is created at `revision`, or at the mirror's if that is higher.
  // Unless `confirmed`, see provisional_watch.h.
  void add(mirror::WatchGroup& group, const WatchCreate& request, int64_t revision, bool confirmed,
           const etcd::AccessGrant& grant);
  void refuse_for_memory() { submit({.kind = Queued::Kind::kRefusal}); }
  void cancel(int64_t id) { submit({.kind = Queued::Kind::kCancel, .id = id}); }
  void request_progress() { submit({.kind = Queued::Kind::kProgress}); }

  bool open() const { return open_; }
  bool has(int64_t id) const { return slots_.contains(id); }
  bool has_watchers() const { return !slots_.empty(); }
  bool has_mirrored() const { return mirrored_ > 0; }
  // Null unless a mirror feeds this watcher.
  mirror::Mirror* mirror_of(int64_t id) const;
  bool resumes() const { return resumes_; }  // see mirror::Mirrors::resumes()
  bool is_fed_by(const mirror::Mirror& mirror) const;
  void describe(debug::Part& part) const;

  // Call it from ServerHandler::on_can_send().
  void resume();
  // Moves forwarded watchers to mirrors, and updates the positions of the others.
  void refresh();
  // A mirror has another access version.
  void on_access_changed();

  // Brings the watchers up to date and then calls stop(). That may never happen.
  void prepare_stop();
  // Sends each watcher its resume point, and ends the stream because the proxy is stopping.
  void stop();
  void finish(const Status& status, const rpc::Metadata& trailing = {});
  // Drops all watchers and sends nothing more.
  void close();

 private:
  struct Slot {
    WatchCreate request;
    client_memory::StandingHold memory;
    int64_t seen = 0;                          // the client's resume point is after this revision
    int64_t created_at = -1;                   // for a Go client's watcher without a start revision
    std::unique_ptr<mirror::Watcher> watcher;  // null if it is forwarded
    mirror::Mirror* mirror = nullptr;
    std::unique_ptr<ProvisionalWatch> provisional;
    etcd::AccessGrant grant;               // while it is mirrored
    std::unique_ptr<env::Lifetime> check;  // while the grant is being checked

    int64_t last_seen() const;
  };
  struct Request {
    int64_t minimum;  // from the probe; 0 if all watchers were forwarded
    uint64_t deadline_ms;
    size_t count;  // of the client's requests that have shared the probe
  };
  struct Queued {
    enum class Kind : uint8_t { kForwarded, kRefusal, kCancel, kProgress };
    Kind kind;
    int64_t id = 0;
    size_t bytes = 0;
  };
  class Wait final : public mirror::Reader::Waiter {
   public:
    explicit Wait(UniqueFunction<void(const Status&)> done) : done_(std::move(done)) {}
    void on_reached(const Status& status) override { done_(status); }
    bool for_progress() const override { return true; }

   private:
    UniqueFunction<void(const Status&)> done_;
  };

  // mirror::WatchOwner
  bool can_send() const override { return output_.can_send(); }
  int64_t ceiling() const override { return ceiling_; }
  void send(std::string_view response) override { output_.send(response); }
  void send_large(std::unique_ptr<mirror::LargeResponse> response) override {
    output_.send_large(std::move(response));
  }
  void on_events(int64_t revision) override;
  void on_advanced() override;
  void on_idle(mirror::Watcher& watcher) override;
  void on_left(mirror::Watcher& watcher) override;

  // MemberWatches::Owner
  bool member_paused() const override { return target() != 0; }
  std::optional<int64_t> on_member_created(const WatchCreate& request, int64_t revision) override;
  void on_member_answered(std::optional<int64_t> id) override;
  void on_member_accepted(const WatchCreate& request) override;
  void on_member_grant(const etcd::AccessGrant& grant) override { announce(grant); }
  void on_member_ended(int64_t id) override { slots_.erase(id); }
  void on_member_event(std::string_view key, int64_t revision) override {
    reader_.note_event(key, revision);
    on_events(revision);
  }
  void on_member_cost(const WatchCreate& request, int64_t revision, size_t bytes) override;
  void on_member_sent(int64_t id, int64_t revision) override;
  void on_member_progress(int64_t revision, std::string_view response, bool requested) override;
  bool can_resume_at(int64_t revision) override;
  void on_member_ready() override { host_.on_ready(); }
  void on_member_finished(const rpc::CallResult& result) override;

  // Watchers: watch_sequencer.cc
  static size_t watcher_bytes(const WatchCreate& request);
  bool has_forwarded() const { return slots_.size() > mirrored_; }
  void submit(const Queued& request);
  void run(const Queued& request, bool was_queued);
  void remove(int64_t id, bool was_queued);
  void move_to_member(Slot& slot);
  // Returns the new slot's ID. If the requested one is taken, refuses the request with `header`.
  std::optional<int64_t> new_slot(const WatchCreate& request, const etcd::ResponseHeader& header);
  void note_created(Slot& slot, int64_t revision);
  int64_t attach(mirror::WatchGroup& group, Slot& slot, int64_t id, int64_t start,
                 const etcd::AccessGrant& grant);
  void move_to_mirror(int64_t id, Slot& slot);
  void move_to_mirrors();
  void move_provisional_watchers();

  // Access: watch_sequencer_access.cc
  void announce(const etcd::AccessGrant& grant);
  void set_grant(Slot& slot, const etcd::AccessGrant& grant);
  void review_access();
  void on_checked(int64_t id, GrantChecks::Outcome outcome, uint64_t version);

  // Progress: watch_sequencer_progress.cc
  int64_t target() const { return ceiling_ == kNoCeiling ? 0 : ceiling_; }
  mirror::Mirror* any_mirror() const;
  int64_t highest_seen() const;
  void begin_progress();
  void probe();
  void on_probed();
  void enqueue(int64_t minimum, size_t count = 1);
  void on_retry();
  void set_ceiling(int64_t ceiling);
  void advance();
  bool mirrors_delivered(int64_t revision);
  void notify(int64_t revision, std::string_view response);
  void drop_requests();
  void send_resume_points();

  static constexpr int64_t kNoCeiling = INT64_MAX;
  static constexpr int64_t kHeld = 0;

  Host& host_;
  rpc::ServerCall& call_;
  mirror::Reader& reader_;
  const bool resumes_ = reader_.mirrors().resumes(call_.metadata());
  client_memory::StandingHold stream_memory_;  // beyond that of any other request
  bool open_ = true;
  bool stopping_ = false;
  std::map<int64_t, Slot> slots_;
  int64_t next_id_ = 0;
  size_t mirrored_ = 0;
  int64_t last_event_ = 0;   // the revision of the last one that was sent
  std::list<Queued> queue_;  // empty, or it begins with a forwarded request
  client_memory::StandingHold queue_memory_;
  WatchOutput output_;
  MemberWatches members_;
  env::Timer provisional_timer_{reader_.executor(), [this] { move_provisional_watchers(); }};
  env::Timer review_timer_{reader_.executor(), [this] { review_access(); }};
  const bool wants_grants_ = rpc::find(call_.metadata(), etcd::kAskGrantKey).has_value();
  etcd::AccessGrant announced_;

  std::vector<Request> requests_;  // for progress, oldest first
  int64_t ceiling_ = kNoCeiling;   // for the mirrors: kHeld in step 2, and R in step 3
  bool rejected_ = false;          // the member's last answer could not be used
  size_t probing_ = 0;             // progress requests that wait for the probe in flight
  size_t unprobed_ = 0;            // and those that wait for the next one
  Wait probe_{[this](const Status&) { on_probed(); }};
  Wait lagging_mirror_{[this](const Status& status) {
    if (status.ok()) advance();
  }};
  env::Timer retry_timer_{reader_.executor(), [this] { on_retry(); }};
  env::Timer resume_timer_{reader_.executor(), [this] { resume(); }};
};

}  // namespace gatehouse::proxy::api
