#include "proxy/services/watch.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "common/base/client_memory.h"
#include "common/base/limit.h"
#include "etcd/errors.h"
#include "etcd/gateway/peer.h"
#include "proxy/services/watch_sequencer.h"
#include "proxy/services/watch_wire.h"

namespace gatehouse::services {

using mirror::Mirror;
using mirror::WatchGroup;

// Reads the requests of one stream, and chooses the source of each new watcher.
class WatchCall final : public rpc::ServerHandler,
                        private WatchSequencer::Host,
                        private mirror::Reader::Waiter,
                        private Authorizer::Waiter {
 public:
  WatchCall(rpc::ServerCall& call, WatchService& service)
      : call_(call),
        service_(service),
        named_(has_credentials(call.metadata())),
        wants_leader_(rpc::find(call.metadata(), "hasleader") == "true"),
        place_(service.calls_.insert(service.calls_.end(), this)),
        sequencer_(*this, call, service.reader_, service.upstream_, service.limits_) {
    if (!service_.refresh_timer_.armed()) service_.refresh_timer_.arm(WatchService::kRefreshMs);
    if (wants_leader_ && !service_.leader_timer_.armed()) {
      service_.leader_timer_.arm(WatchService::kLeaderLookMs);
    }
  }
  ~WatchCall() override {
    sequencer_.close();
    service_.calls_.erase(place_);
  }

  bool wants_leader() const { return wants_leader_ && sequencer_.open(); }
  WatchSequencer& sequencer() { return sequencer_; }

  // rpc::ServerHandler
  void on_message(std::string_view bytes) override {
    request_ = parse_watch_request(bytes);
    if (!request_) {
      return sequencer_.finish(etcd::errors::kUndecodable.status());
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

  void on_can_send() override { sequencer_.resume(); }
  void on_cancel(const Status&) override { sequencer_.close(); }

 private:
  // WatchSequencer::Host
  WatchGroup* group_for(const WatchCreate& request, int64_t next) override {
    Mirror* const mirror = service_.reader_.find({request.key, request.range_end});
    if (mirror == nullptr || mirror->cut_off_since_ms() != 0) return nullptr;
    return may_begin(*mirror, request, next) ? &service_.group_of(*mirror) : nullptr;
  }
  int64_t floor() const override {
    return service_.reader_.floor_of(gateway::session_of(call_.peer()));
  }
  void on_ready() override { want_next(); }
  void on_closed() override {
    service_.reader_.cancel(*this);
    service_.authorizer_.cancel(*this);
  }

  // As at a member, a request is answered before the next one is read.
  void want_next() {
    if (!waiting() && !creating_ && sequencer_.ready()) call_.want_message();
  }

  // Which mirror's revision the answer will tell; null: none's, or of one that gets no further.
  Mirror* mirror_of(const WatchRequest& request) {
    Mirror* mirror = nullptr;
    if (request.kind == WatchRequest::Kind::kCreate) {
      mirror = service_.reader_.find({request.create.key, request.create.range_end});
    } else if (request.kind == WatchRequest::Kind::kCancel) {
      mirror = sequencer_.mirror_of(request.cancel_id);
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
        sequencer_.cancel(request.cancel_id);
        break;
      case WatchRequest::Kind::kProgress:
        sequencer_.request_progress();
        break;
      case WatchRequest::Kind::kUnknown:
        break;  // of a newer client
    }
    want_next();
  }

  void create(const WatchCreate& request) {
    if (!client_memory::StandingHold::has_room(WatchSequencer::watcher_bytes(request))) {
      count_reached(Limit::kWatchers);
      return sequencer_.refuse(etcd::kNoMemoryForWatcher);
    }
    const mirror::KeyRange range{request.key, request.range_end};
    const bool empty = !range.point() && !range.open() && range.end <= range.key;
    const int64_t id = sequencer_.id_for(request);
    // What may be wrong is a member's to judge, in the words and by the rules of its release: from
    // a negative start it watches from now on, or not at all.
    if (request.start < 0 || empty) return sequencer_.forward(request, id);
    if (sequencer_.has(id)) return sequencer_.refuse_duplicate(request, id);
    Mirror* const mirror = service_.reader_.find(range);
    if (mirror == nullptr || !may_begin(*mirror, request, request.start)) {
      return sequencer_.forward(request, id);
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
    sequencer_.forward(creating.request, creating.id);
    want_next();
  }

  bool may_begin(Mirror& mirror, const WatchCreate& request, int64_t start) {
    return mirror.serving(named_) &&
           service_.reader_.mirrors().takes_watcher(mirror, {request.key, request.range_end}) &&
           mirror.can_reach() && service_.group_of(mirror).reaches(start);
  }

  // mirror::Reader::Waiter
  void on_reached(const Status& status) override {
    if (request_) return take();  // also while no member answers
    CHECK(creating_.has_value());
    const Creating creating = *std::exchange(creating_, std::nullopt);
    // The mirror also serves during an outage, but not a start that a member reports as compacted.
    if (status.code() != StatusCode::kOutOfRange &&
        may_begin(*creating.mirror, creating.request, creating.request.start)) {
      sequencer_.add(service_.group_of(*creating.mirror), creating.request, creating.id,
                     /*confirmed=*/named_ || status.ok());
    } else {
      sequencer_.forward(creating.request, creating.id);
    }
    want_next();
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
  std::optional<WatchRequest> request_;  // came, and waits for its mirror
  std::optional<Creating> creating_;
  WatchSequencer sequencer_;
};

WatchService::WatchService(mirror::Reader& reader, Authorizer& authorizer,
                           upstream::Upstream& upstream, UpstreamLimits limits)
    : reader_(reader),
      authorizer_(authorizer),
      upstream_(upstream),
      limits_(limits),
      progress_timer_(reader.executor(),
                      [this] {
                        for (const Group& each : groups_) each.group->tick();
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
             [this](rpc::ServerCall& call) {
               auto handler = std::make_unique<WatchCall>(call, *this);
               if (stopping_) handler->sequencer().stop();
               return handler;
             });
}

void WatchService::on_mirrors_changed() {
  const bool new_list = std::exchange(list_, &reader_.list()) != &reader_.list();
  for (size_t i = groups_.size(); i-- > 0;) {
    WatchGroup& group = *groups_[i].group;
    if (new_list && !reader_.list().has(group.mirror())) {
      group.dismiss();
      group_by_mirror_.erase(&group.mirror());
      groups_.erase(groups_.begin() + static_cast<ptrdiff_t>(i));
      continue;
    }
    group.on_changed();
    const uint64_t ticks = group.mirror().ticks();
    if (std::exchange(groups_[i].ticks, ticks) != ticks) group.tick();
  }
}

void WatchService::stop() {
  for (WatchCall* call : calls_) call->sequencer().prepare_stop();
  stopping_ = true;
  stop_timer_.arm(kStopMs);
}

void WatchService::end_streams() {
  for (WatchCall* call : calls_) call->sequencer().stop();
}

void WatchService::look_for_leader() {
  const uint64_t now = reader_.executor().now_ms();
  bool leaderless = false;
  for (const Group& each : groups_) {
    if (each.group->mirror().locked_out()) continue;  // it has no watchers
    const uint64_t since = each.group->mirror().cut_off_since_ms();
    leaderless = leaderless || (since != 0 && since + kLeaderlessMs <= now);
  }
  bool any = false;
  std::vector<WatchCall*> ended;
  for (WatchCall* call : calls_) {
    if (!call->wants_leader()) continue;
    any = true;
    if (leaderless && call->sequencer().has_mirrored()) ended.push_back(call);
  }
  for (WatchCall* call : ended) call->sequencer().finish(etcd::errors::kNoLeader.status());
  if (any) leader_timer_.arm(kLeaderLookMs);
}

void WatchService::refresh_positions() {
  for (size_t left = std::min(calls_.size(), kRefreshedStreams); left > 0; --left) {
    calls_.splice(calls_.end(), calls_, calls_.begin());
    calls_.back()->sequencer().refresh();
  }
  if (!calls_.empty()) refresh_timer_.arm(kRefreshMs);
}

WatchGroup& WatchService::group_of(Mirror& mirror) {
  WatchGroup*& group = group_by_mirror_[&mirror];
  if (group != nullptr) return *group;
  list_ = nullptr;  // the mirror may just have left the list
  groups_.push_back({std::make_unique<WatchGroup>(reader_.executor(), mirror, reader_.metrics()),
                     mirror.ticks()});
  group = groups_.back().group.get();
  return *group;
}

void WatchService::tell(debug::Part& part) const {
  for (WatchCall* call : calls_) call->sequencer().describe(part);
}

}  // namespace gatehouse::services
