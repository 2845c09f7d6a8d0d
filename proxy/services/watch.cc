#include "proxy/services/watch.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "common/base/client_memory.h"
#include "common/base/limit.h"
#include "etcd/errors.h"
#include "etcd/gateway/peer.h"
#include "proxy/services/member_watches.h"
#include "proxy/services/provisional_watch.h"
#include "proxy/services/watch_output.h"
#include "proxy/services/watch_wire.h"

namespace gatehouse::services {

namespace {

using mirror::Mirror;
using mirror::WatchGroup;
using mirror::Watcher;

constexpr std::string_view kDuplicate = "mvcc: duplicate watch ID provided on the WatchStream";

// The range is kept by the stream, and again by the mirror's index or for the member's stream.
size_t watcher_bytes(const WatchCreate& request) {
  constexpr size_t kFixedBytes = 512;
  return kFixedBytes + 4 * (request.key.size() + request.range_end.size());
}

}  // namespace

class WatchCall final : public rpc::ServerHandler,
                        private mirror::WatchOwner,
                        private MemberWatches::Owner,
                        private mirror::Reader::Waiter,
                        private Authorizer::Waiter {
 public:
  WatchCall(rpc::ServerCall& call, WatchService& service)
      : call_(call),
        service_(service),
        named_(has_credentials(call.metadata())),
        wants_leader_(rpc::find(call.metadata(), "hasleader") == "true"),
        place_(service.calls_.insert(service.calls_.end(), this)),
        output_(call, [this] { on_can_send(); }),
        members_(*this, call, output_, service.upstream_, service.reader_.metrics(),
                 service.limits_) {
    if (!service_.refresh_timer_.armed()) service_.refresh_timer_.arm(WatchService::kRefreshMs);
    if (wants_leader_ && !service_.leader_timer_.armed()) {
      service_.leader_timer_.arm(WatchService::kLeaderLookMs);
    }
  }
  ~WatchCall() override {
    abandon();
    service_.calls_.erase(place_);
  }

  bool wants_leader() const { return wants_leader_ && open_; }
  void tell(debug::Part& part) const {
    for (const auto& [id, slot] : slots_) {
      if (!part.item()) continue;
      part.add("client", call_.peer().address).add("can_send", call_.can_send()).add("watch_id", id);
      const Watcher* const watcher = slot.watcher.get();
      if (watcher == nullptr) {
        part.add("from", "member").add("watch_id_there", slot.member_id);
        continue;
      }
      const bool synced = watcher->group->synced(*watcher);
      part.add("from", "mirror")
          .add_key("key", watcher->range->key)
          .add_key("range_end", watcher->range->end)
          .add("state", synced            ? "synced"
                        : watcher->parked ? "parked"
                                          : "behind")
          .add("next_revision",
               synced ? std::max(watcher->next, watcher->group->known() + 1) : watcher->next);
    }
  }

  bool has_mirror_watchers() const { return mirror_watchers_ > 0; }
  void refresh_positions() { members_.refresh_positions(); }

  void finish(const Status& status, const rpc::Metadata& trailing = {}) {
    abandon();
    output_.finish(status, trailing);
  }

  // The time for periodic progress, of watchers of one group or of all.
  void tick(const WatchGroup* only) {
    for (auto& [id, slot] : slots_) {
      Watcher* const watcher = slot.watcher.get();
      if (watcher == nullptr || !watcher->progress_notify) continue;
      if (only != nullptr && watcher->group != only) continue;
      if (std::exchange(watcher->got_events, false)) continue;
      const int64_t revision = watcher->group->known();
      if (!watcher->group->synced(*watcher) || watcher->start > revision || !can_send()) continue;
      send(etcd::encode_control(watcher->group->mirror().header(),
                                {.watch_id = id, .revision = revision}));
    }
  }

  // rpc::ServerHandler
  void on_message(std::string_view bytes) override {
    request_ = parse_watch_request(bytes);
    if (!request_) {
      return finish(etcd::errors::kUndecodable.status());
    }
    // No header of ours is older than what this client has seen.
    Mirror* const mirror = mirror_of(*request_);
    if (mirror != nullptr && mirror->can_reach() && mirror->store.revision() < floor()) {
      return service_.reader_.wait_for(*mirror, floor(), *this);
    }
    take();
  }

  // The client only says that it will create no more.
  void on_half_close() override {}

  void on_can_send() override {
    if (!open_) return;
    output_.resume();
    members_.on_client_can_send();
    if (!can_send()) return;
    for (auto& [id, slot] : slots_) {
      if (slot.watcher != nullptr && slot.watcher->parked) {
        slot.watcher->group->unpark(*slot.watcher);
      }
    }
    want_next();
  }

  void on_cancel(const Status&) override { abandon(); }

 private:
  struct Slot {
    WatchCreate request;
    client_memory::StandingHold memory;
    std::unique_ptr<Watcher> watcher;  // null: a member's
    Mirror* mirror = nullptr;          // of the watcher
    int64_t member_id = 0;
    std::unique_ptr<ProvisionalWatch> provisional;  // if no member had confirmed the watcher
  };

  // mirror::WatchOwner
  bool can_send() const override { return output_.can_send(); }
  void send(std::string_view response) override { output_.send(response); }
  void send_large(std::unique_ptr<mirror::LargeResponse> response) override {
    output_.send_large(std::move(response));
  }
  void on_left(Watcher& watcher) override {
    const int64_t id = watcher.id;
    const int64_t next = watcher.next;
    Slot& slot = slots_.find(id)->second;
    --mirror_watchers_;
    if (next != 0) {
      slot.watcher.reset();
      slot.mirror = nullptr;
      slot.member_id = members_.take_over(slot.request, id, next);
      return;
    }
    const int64_t oldest = slot.mirror->store.oldest();
    send(etcd::encode_control(slot.mirror->header(), {.watch_id = id,
                                                      .canceled = true,
                                                      .compact_revision = oldest + 1,
                                                      .reason = kAnotherCluster}));
    slots_.erase(id);
  }

  // One request at a time, each answered before the next is read, as a member does; none while
  // answers pile up on either side.
  void want_next() {
    if (!open_ || waiting() || creating_ || members_.asked()) return;
    if (!can_send() || !members_.can_send()) return;
    call_.want_message();
  }

  // What the client's connection has seen and some mirror has not; 0: nothing.
  int64_t floor() const { return service_.reader_.floor_of(gateway::session_of(call_.peer())); }

  // Which mirror's revision the answer will tell; null: none's, or of one that gets no further.
  Mirror* mirror_of(const WatchRequest& request) {
    Mirror* mirror = nullptr;
    if (request.kind == WatchRequest::Kind::kCreate) {
      mirror = service_.reader_.find({request.create.key, request.create.range_end});
    } else if (request.kind == WatchRequest::Kind::kCancel) {
      const auto found = slots_.find(request.cancel_id);
      if (found != slots_.end()) mirror = found->second.mirror;
    }
    return mirror != nullptr && mirror->serving(named_) ? mirror : nullptr;
  }

  void take() {
    const WatchRequest request = *std::exchange(request_, std::nullopt);
    switch (request.kind) {
      case WatchRequest::Kind::kCreate:
        create(request.create);
        break;
      case WatchRequest::Kind::kCancel:
        cancel(request.cancel_id);
        break;
      case WatchRequest::Kind::kProgress:
        ask_progress();
        break;
      case WatchRequest::Kind::kUnknown:
        break;  // of a newer client
    }
    want_next();
  }

  void create(const WatchCreate& request) {
    if (!client_memory::StandingHold::has_room(watcher_bytes(request))) {
      count_reached(Limit::kWatchers);
      return send(etcd::encode_control({}, {.revision = floor(),
                                            .created = true,
                                            .canceled = true,
                                            .reason = etcd::kNoMemoryForWatcher}));
    }
    const mirror::KeyRange range{request.key, request.range_end};
    const bool empty = !range.point() && !range.open() && range.end <= range.key;
    int64_t id = request.watch_id;
    if (id == 0) {
      while (slots_.contains(next_id_)) ++next_id_;
      id = next_id_;
    }
    // What may be wrong is a member's to judge, in the words and by the rules of its release: from
    // a negative start it watches from now on, or not at all.
    if (request.start < 0 || empty) return members_.create(request, id);
    if (slots_.contains(id)) return refuse_duplicate(request, id);
    Mirror* const mirror = service_.reader_.find(range);
    mirror::Mirrors& mirrors = service_.reader_.mirrors();
    if (mirrors.counts(mirror)) mirrors.census.count_watcher(range);
    if (mirror == nullptr || !may_begin(*mirror, request.start)) {
      return members_.create(request, id);
    }
    creating_ = Creating{mirror, request, id};
    // The probe is anonymous, too: it fails once authentication is on.
    const int64_t history = request.start <= mirror->store.revision() ? request.start : 0;
    if (!named_) return service_.reader_.wait_current(*mirror, *this, history);
    service_.authorizer_.ask(call_.metadata(), *mirror, range, /*serializable=*/false, *this);
  }

  // Authorizer::Waiter. What is current then is current enough for "from now on", too.
  void on_authorized(int64_t revision) override {
    const WatchCreate& request = creating_->request;
    // The one before may have gone.
    creating_->mirror = service_.reader_.find({request.key, request.range_end});
    if (revision != 0 && creating_->mirror != nullptr && creating_->mirror->can_reach()) {
      if (request.start > 0 && request.start <= creating_->mirror->store.revision()) {
        return service_.reader_.wait_current(*creating_->mirror, *this, request.start);
      }
      return service_.reader_.wait_for(*creating_->mirror, revision, *this);
    }
    const Creating creating = *std::exchange(creating_, std::nullopt);
    members_.create(creating.request, creating.id);
    want_next();
  }

  bool may_begin(Mirror& mirror, int64_t start) {
    return mirror.serving(named_) && mirror.can_reach() && service_.group_of(mirror).reaches(start);
  }

  void refuse_duplicate(const WatchCreate& request, int64_t id) {
    const Slot& taken = slots_.find(id)->second;
    if (taken.watcher == nullptr) return members_.create_again(request, id, taken.member_id);
    send(etcd::encode_control(taken.mirror->header(),
                              {.revision = std::max(taken.mirror->store.revision(), floor()),
                               .created = true,
                               .canceled = true,
                               .reason = kDuplicate}));
  }

  // An id is taken when its watcher is there: who was refused has used up none.
  Slot& new_slot(const WatchCreate& request, int64_t id) {
    if (request.watch_id == 0) ++next_id_;
    Slot& slot = slots_[id];
    slot.request = request;
    slot.memory.set(watcher_bytes(request));
    return slot;
  }

  // mirror::Reader::Waiter
  void on_reached(const Status& status) override {
    if (request_) return take();  // also while no member answers
    if (creating_) {
      const Creating creating = *std::exchange(creating_, std::nullopt);
      // Also while no member answers: what the mirror has is what there is. But not when one says
      // that the start is compacted.
      if (status.code() != StatusCode::kOutOfRange &&
          may_begin(*creating.mirror, creating.request.start)) {
        add(*creating.mirror, creating.request, creating.id, /*confirmed=*/named_ || status.ok());
      } else {
        members_.create(creating.request, creating.id);
      }
    } else if (status.ok()) {
      go_on_with_progress();
    }
    want_next();
  }

  void add(Mirror& mirror, const WatchCreate& request, int64_t id, bool confirmed) {
    Slot& slot = new_slot(request, id);
    if (!confirmed) {
      mirror::WatchOwner& stream = *this;
      slot.provisional = std::make_unique<ProvisionalWatch>(stream, provisional_timer_);
    }
    const int64_t revision = watch(mirror, slot, id, request.start);
    send(etcd::encode_control(mirror.header(),
                              {.watch_id = id, .revision = revision, .created = true}));
  }

  // Returns the revision for its created frame.
  int64_t watch(Mirror& mirror, Slot& slot, int64_t id, int64_t start) {
    slot.watcher = std::make_unique<Watcher>();
    slot.mirror = &mirror;
    Watcher& watcher = *slot.watcher;
    watcher.owner = this;
    if (slot.provisional) watcher.owner = slot.provisional.get();
    watcher.id = id;
    watcher.range = std::make_shared<const etcd::WatchedRange>(
        etcd::WatchedRange{slot.request.key, slot.request.range_end});
    watcher.start = start;
    watcher.shape = slot.request.shape;
    watcher.fragment = slot.request.fragment;
    watcher.progress_notify = slot.request.progress_notify;
    ++mirror_watchers_;
    return service_.group_of(mirror).add(watcher);
  }

  void move_provisional_watchers() {
    for (auto it = slots_.begin(); it != slots_.end();) {
      Slot& slot = (it++)->second;  // on_left() may erase it
      if (!slot.watcher || !slot.provisional || !slot.provisional->needs_member()) continue;
      slot.watcher->group->remove(*slot.watcher);
      on_left(*slot.watcher);
    }
  }

  void cancel(int64_t id) {
    const auto found = slots_.find(id);
    if (found == slots_.end()) return;
    const Slot& slot = found->second;
    if (slot.watcher == nullptr) return members_.cancel(slot.member_id);
    const Mirror& mirror = *slot.mirror;
    slot.watcher->group->remove(*slot.watcher);
    --mirror_watchers_;
    slots_.erase(found);
    send(etcd::encode_control(
        mirror.header(), {.watch_id = id, .revision = mirror.store.revision(), .canceled = true}));
  }

  // ---- progress

  // Those that watchers of this stream are fed by.
  std::vector<Mirror*> feeders() const {
    std::vector<Mirror*> found;
    for (const auto& [id, slot] : slots_) {
      if (slot.watcher == nullptr) continue;
      if (std::find(found.begin(), found.end(), slot.mirror) == found.end()) {
        found.push_back(slot.mirror);
      }
    }
    return found;
  }

  void ask_progress() {
    if (waiting()) return;
    const std::vector<Mirror*> fed_by = feeders();
    if (!fed_by.empty()) return service_.reader_.wait_current(*fed_by.front(), *this);
    progress_revision_ = INT64_MAX;
    members_.ask_progress();
  }

  // One mirror has what was there when the client asked; then the others, too.
  void go_on_with_progress() {
    const std::vector<Mirror*> fed_by = feeders();
    for (Mirror* mirror : fed_by) {
      if (mirror->store.revision() >= awaited_revision()) continue;
      return service_.reader_.wait_for(*mirror, awaited_revision(), *this);
    }
    int64_t revision = INT64_MAX;
    for (Mirror* mirror : fed_by) {
      WatchGroup& group = service_.group_of(*mirror);
      group.on_changed();
      revision = std::min(revision, group.known());
    }
    size_t of_member = 0;
    for (const auto& [id, slot] : slots_) {
      if (slot.watcher == nullptr) {
        ++of_member;
      } else if (!slot.watcher->group->synced(*slot.watcher) || slot.watcher->start > revision) {
        return;
      }
    }
    if (slots_.empty()) return;
    if (of_member > 0) {
      progress_revision_ = revision;
      return members_.ask_progress();
    }
    send(etcd::encode_control(fed_by.front()->header(), {.revision = revision}));
  }

  // ---- MemberWatches::Owner

  bool on_member_created(const WatchCreate& request, int64_t id, int64_t member_id) override {
    if (slots_.contains(id)) {
      // From a negative start: a member that refuses none would now look at the id.
      refuse_duplicate(request, id);
      return false;
    }
    new_slot(request, id).member_id = member_id;
    return true;
  }

  void on_member_ended(int64_t id) override { slots_.erase(id); }

  // If a mirror has the range by now it can go on from here.
  void on_member_told(const WatchCreate& request, int64_t id, int64_t next) override {
    if (service_.reader_.list().empty()) return;
    Mirror* const mirror = service_.reader_.find({request.key, request.range_end});
    if (mirror == nullptr || !may_begin(*mirror, next)) return;
    Slot& slot = slots_.find(id)->second;
    members_.give_up(slot.member_id);
    slot.provisional.reset();
    watch(*mirror, slot, id, next);
  }

  void on_member_progress(int64_t revision, std::string_view response) override {
    const std::vector<Mirror*> fed_by = feeders();
    if (revision <= progress_revision_ || fed_by.empty()) return send(response);
    send(etcd::encode_control(fed_by.front()->header(), {.revision = progress_revision_}));
  }

  void on_member_ready() override { want_next(); }
  void on_member_finished(const rpc::CallResult& result) override {
    finish(result.status, result.trailing);
  }

  // Watchers go now, the handler when the call lets it.
  void abandon() {
    open_ = false;
    service_.reader_.cancel(*this);
    service_.authorizer_.cancel(*this);
    for (auto& [id, slot] : slots_) {
      if (slot.watcher != nullptr && slot.watcher->group != nullptr) {
        slot.watcher->group->remove(*slot.watcher);
      }
    }
    slots_.clear();
    mirror_watchers_ = 0;
    members_.close();
  }

  struct Creating {
    Mirror* mirror;
    WatchCreate request;
    int64_t id;
  };

  rpc::ServerCall& call_;
  WatchService& service_;
  const bool named_;  // who came with a token
  const bool wants_leader_;
  const std::list<WatchCall*>::iterator place_;
  bool open_ = true;
  std::optional<WatchRequest> request_;  // came, and waits for its mirror
  std::map<int64_t, Slot> slots_;
  int64_t next_id_ = 0;
  size_t mirror_watchers_ = 0;
  std::optional<Creating> creating_;

  int64_t progress_revision_ = INT64_MAX;  // what the mirrors have, while a member is asked
  WatchOutput output_;
  MemberWatches members_;
  env::Timer provisional_timer_{service_.reader_.executor(),
                                [this] { move_provisional_watchers(); }};
};

WatchService::WatchService(mirror::Reader& reader, Authorizer& authorizer,
                           upstream::Upstream& upstream, UpstreamLimits limits)
    : reader_(reader),
      authorizer_(authorizer),
      upstream_(upstream),
      limits_(limits),
      progress_timer_(reader.executor(),
                      [this] {
                        tick(nullptr);
                        progress_timer_.arm(kProgressMs);
                      }),
      leader_timer_(reader.executor(), [this] { look_for_leader(); }) {
  reader_.set_listener(this);
  progress_timer_.arm(kProgressMs);
}

WatchService::~WatchService() {
  reader_.set_listener(nullptr);
  CHECK(calls_.empty());
}

void WatchService::add_to(rpc::Server& server) {
  server.add({"etcdserverpb.Watch", "Watch", rpc::MethodKind::kBidiStream},
             [this](rpc::ServerCall& call) { return std::make_unique<WatchCall>(call, *this); });
}

void WatchService::on_mirrors_changed() {
  for (size_t i = groups_.size(); i-- > 0;) {
    WatchGroup& group = *groups_[i].group;
    if (!reader_.list().has(group.mirror())) {
      group.dismiss();
      groups_.erase(groups_.begin() + static_cast<ptrdiff_t>(i));
      continue;
    }
    group.on_changed();
    const uint64_t ticks = group.mirror().ticks();
    if (std::exchange(groups_[i].ticks, ticks) != ticks) tick(&group);
  }
}

void WatchService::tick(const WatchGroup* only) {
  for (WatchCall* call : calls_) call->tick(only);
}

void WatchService::look_for_leader() {
  const uint64_t now = reader_.executor().now_ms();
  bool leaderless = false;
  for (const Group& each : groups_) {
    const uint64_t since = each.group->mirror().cut_off_since_ms();
    leaderless = leaderless || (since != 0 && since + kLeaderlessMs <= now);
  }
  bool any = false;
  std::vector<WatchCall*> ended;
  for (WatchCall* call : calls_) {
    if (!call->wants_leader()) continue;
    any = true;
    if (leaderless && call->has_mirror_watchers()) ended.push_back(call);
  }
  for (WatchCall* call : ended) call->finish(etcd::errors::kNoLeader.status());
  if (any) leader_timer_.arm(kLeaderLookMs);
}

void WatchService::refresh_positions() {
  for (size_t left = std::min(calls_.size(), kRefreshedStreams); left > 0; --left) {
    calls_.splice(calls_.end(), calls_, calls_.begin());
    calls_.back()->refresh_positions();
  }
  if (!calls_.empty()) refresh_timer_.arm(kRefreshMs);
}

WatchGroup& WatchService::group_of(Mirror& mirror) {
  for (const Group& each : groups_) {
    if (&each.group->mirror() == &mirror) return *each.group;
  }
  groups_.push_back({std::make_unique<WatchGroup>(reader_.executor(), mirror, reader_.metrics()),
                     mirror.ticks()});
  return *groups_.back().group;
}

void WatchService::tell(debug::Part& part) const {
  for (const WatchCall* call : calls_) call->tell(part);
}

}  // namespace gatehouse::services
