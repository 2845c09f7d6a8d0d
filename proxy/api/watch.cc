#include "proxy/api/watch.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "common/base/limit.h"
#include "etcd/errors.h"
#include "etcd/gateway/peer.h"
#include "etcd/go_client.h"
#include "etcd/usage/forwarded.h"
#include "proxy/api/watch_sequencer.h"
#include "proxy/api/watch_wire.h"
#include "proxy/mirror/decision.h"

namespace gatehouse::proxy::api {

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
        authenticated_(has_credentials(call.metadata())),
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
  // Whether it is another proxy's own, and every member may have restarted since it began.
  bool hides_restart() const {
    return service_.upstream_.oldest_connection() > connection_ && sequencer_.has_watchers() &&
           rpc::find(call_.metadata(), usage::kPurpose).has_value();
  }
  const rpc::ServerCall& client() const { return call_; }
  WatchSequencer& sequencer() { return sequencer_; }
  bool stopping() const { return stopping_; }
  void prepare_stop() {
    stopping_ = true;
    sequencer_.prepare_stop();
  }

  // Lets a member decide on a creation that waits for a probe, which may hang without a leader.
  void forward_creation() {
    if (!pending_ || pending_->kind != WatchRequest::Kind::kCreate) return;
    stop_waiting();
    pass_pending();
    proceed();
  }

  // rpc::ServerHandler
  void on_message(std::string_view bytes) override {
    next_ = parse_watch_request(bytes);
    if (!next_) return sequencer_.finish(etcd::errors::kUndecodable.status());
    proceed();
  }

  // The client only says that it will create no more.
  void on_half_close() override {}

  void on_can_send() override { sequencer_.resume(); }
  void on_cancel(const Status&) override { sequencer_.close(); }

 private:
  // WatchSequencer::Host
  WatchGroup* group_for(const WatchCreate& request, int64_t next) override {
    Mirror* const mirror = service_.reader_.find({request.key, request.range_end});
    if (mirror == nullptr || !mirror->condition().watched()) return nullptr;
    if (mirror->borrowed() && !sequencer_.resumes())
      service_.reader_.metrics().unshared_by_client.add();
    return may_begin(*mirror, request, next) ? &service_.group_of(*mirror) : nullptr;
  }
  int64_t floor() const override {
    return service_.reader_.floor_of(gateway::session_of(call_.peer()));
  }
  GrantChecks& grant_checks() override { return service_.grant_checks_; }
  void on_ready() override {
    // The sequencer must not get a request from within its own callback.
    next_ ? proceed_timer_.arm(0) : want_next();
  }
  void on_closed() override {
    stop_waiting();
    next_.reset();
  }

  void stop_waiting() {
    service_.reader_.cancel(*this);
    service_.authorizer_.cancel(*this);
  }

  void want_next() {
    if (!next_ && sequencer_.ready()) call_.want_message();
  }

  void proceed() {
    if (!next_) return want_next();
    if (pending_) {
      // During an outage, only the mirror can answer.
      if (!service_.upstream_.usable()) return;
      stop_waiting();
      pass_pending();
    }
    if (next_->kind != WatchRequest::Kind::kProgress && sequencer_.notifying()) return;
    WatchRequest request = *std::exchange(next_, std::nullopt);
    switch (request.kind) {
      case WatchRequest::Kind::kCreate:
        create(std::move(request));
        break;
      case WatchRequest::Kind::kCancel:
        cancel(std::move(request));
        break;
      case WatchRequest::Kind::kProgress:
        sequencer_.request_progress();
        break;
      case WatchRequest::Kind::kUnknown:
        break;  // of a newer client
    }
    want_next();
  }

  // Hands the pending request to the sequencer without the mirror's help.
  void pass_pending() {
    const WatchRequest request = *std::exchange(pending_, std::nullopt);
    if (request.kind == WatchRequest::Kind::kCancel) return sequencer_.cancel(request.cancel_id);
    sequencer_.forward(request.create);
  }

  // The events of the client's own writes precede the cancellation.
  void cancel(WatchRequest request) {
    Mirror* const mirror = sequencer_.mirror_of(request.cancel_id);
    if (mirror == nullptr || !mirror->serving(authenticated_) || !mirror->can_reach() ||
        mirror->store.revision() >= floor()) {
      return sequencer_.cancel(request.cancel_id);
    }
    pending_ = std::move(request);
    service_.reader_.wait_for(*mirror, floor(), *this);
  }

  void create(WatchRequest message) {
    if (!sequencer_.has_memory_for(message.create)) {
      count_reached(Limit::kWatchers);
      return sequencer_.refuse_for_memory();
    }
    const WatchCreate& request = pending_.emplace(std::move(message)).create;
    const mirror::KeyRange range{request.key, request.range_end};
    const bool empty = !range.point() && !range.open() && range.end <= range.key;
    // Releases differ in what they do with an empty range or a negative start.
    if (request.start < 0 || empty || !sequencer_.idle()) return pass_pending();
    mirror_ = service_.reader_.find(range);
    if (mirror_ == nullptr) return pass_pending();
    // Only a member can say that there is no leader.
    if (wants_leader_ && !service_.reader_.member_answers()) return pass_pending();
    const mirror::Decision decision =
        mirror::decide({.condition = mirror_->condition(),
                        .automatic = mirror_->automatic(),
                        .can_reach = mirror_->can_reach(),
                        .member_answers = service_.reader_.member_answers(),
                        .request = mirror::Request::kWatch,
                        .permission = authenticated_ ? mirror::Permission::kUnchecked
                                                     : mirror::Permission::kAnonymous,
                        .fits = fits(*mirror_, request, request.start)});
    if (decision.action == mirror::Action::kForward) return pass_pending();
    if (decision.action == mirror::Action::kAuthorize) {
      return service_.authorizer_.ask(call_.metadata(), *mirror_, range, /*serializable=*/false,
                                      *this);
    }
    // The probe is anonymous, too: it fails once authentication is on.
    const int64_t history = request.start <= mirror_->store.revision() ? request.start : 0;
    service_.reader_.wait_current(*mirror_, *this, history);
  }

  // Authorizer::Waiter
  void on_authorized(const etcd::ResponseHeader& header) override {
    const int64_t revision = header.revision;
    const WatchCreate& request = pending_->create;
    mirror_ = service_.reader_.find({request.key, request.range_end});  // it may have been replaced
    if (revision != 0 && mirror_ != nullptr && mirror_->can_reach()) {
      if (request.start > 0 && request.start <= mirror_->store.revision()) {
        return service_.reader_.wait_current(*mirror_, *this, request.start);
      }
      return service_.reader_.wait_for(*mirror_, revision, *this);
    }
    pass_pending();
    proceed();
  }

  bool fits(Mirror& mirror, const WatchCreate& request, int64_t start) {
    return service_.reader_.mirrors().takes_watcher(mirror, {request.key, request.range_end},
                                                    request.filtered(), sequencer_.resumes()) &&
           service_.group_of(mirror).reaches(start);
  }
  bool may_begin(Mirror& mirror, const WatchCreate& request, int64_t start) {
    return mirror.serving(authenticated_) && mirror.can_reach() && fits(mirror, request, start);
  }

  // mirror::Reader::Waiter
  bool needs_contents() const override {
    return pending_->kind != WatchRequest::Kind::kCreate || pending_->create.start != 0;
  }
  void on_reached(const Status& status) override {
    // The mirror also serves during an outage, but not a start that a member reports as compacted.
    if (pending_->kind == WatchRequest::Kind::kCreate && status.code() != StatusCode::kOutOfRange &&
        (status.ok() || !wants_leader_) &&
        may_begin(*mirror_, pending_->create, pending_->create.start)) {
      const int64_t revision = status.ok() ? awaited_revision() : 0;
      if (revision > mirror_->store.revision()) {
        service_.reader_.raise_floor(gateway::session_of(call_.peer()), revision);
        mirror_->want(revision);  // the client's cached reads need it, even if an outage follows
      }
      sequencer_.add(service_.group_of(*mirror_), std::exchange(pending_, std::nullopt)->create,
                     revision, /*confirmed=*/authenticated_ || status.ok(), grant());
    } else {
      pass_pending();
    }
    proceed();
  }

  rpc::ServerCall& call_;
  WatchService& service_;
  const bool authenticated_;  // who came with a token
  const bool wants_leader_;
  const uint64_t connection_ = service_.upstream_.last_connection();
  bool stopping_ = false;
  const std::list<WatchCall*>::iterator place_;
  std::optional<WatchRequest> pending_;  // waits for a mirror or a permission check
  Mirror* mirror_ = nullptr;             // of a pending creation
  std::optional<WatchRequest> next_;     // has been read, but not begun
  env::Timer proceed_timer_{call_.executor(), [this] { proceed(); }};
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
  upstream_.set_oldest_connection_listener([this] { end_streams_of_proxies(); });
  progress_timer_.arm(kProgressMs);
}

WatchService::~WatchService() {
  reader_.set_listener(nullptr);
  upstream_.set_oldest_connection_listener(nullptr);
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
  bool access_changed = false;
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
    if (groups_[i].leaderless_refusals != group.mirror().leaderless_refusals()) {
      leader_timer_.arm(0);
    }
    const uint64_t version = group.mirror().store.access_version();
    if (std::exchange(groups_[i].access_version, version) != version) access_changed = true;
  }
  if (!access_changed) return;
  for (WatchCall* call : calls_) call->sequencer().on_access_changed();
}

size_t WatchService::streams() const {
  return calls_.size() - static_cast<size_t>(std::ranges::count_if(calls_, &WatchCall::stopping));
}

void WatchService::stop_some(size_t count) {
  for (auto call = calls_.begin(); call != calls_.end() && count > 0; ++call) {
    if ((*call)->stopping()) continue;
    (*call)->prepare_stop();
    --count;
  }
  stop_timer_.arm(kStopMs);
}

void WatchService::stop() {
  stop_some(calls_.size());
  stopping_ = true;
}

void WatchService::end_streams() {
  for (WatchCall* call : calls_) {
    if (call->stopping()) call->sequencer().stop();
  }
}

void WatchService::end_streams_of_proxies() {
  for (WatchCall* call : calls_) {
    if (call->hides_restart()) call->sequencer().stop();
  }
}

void WatchService::look_for_leader() {
  const uint64_t now = reader_.executor().now_ms();
  const bool any = std::ranges::any_of(calls_, &WatchCall::wants_leader);
  const auto needs_leader_watch = [](const Group& each) {
    const Mirror& mirror = each.group->mirror();
    return (mirror.borrowed() || mirror.cut_off_since_ms() != 0) && mirror.watchers() > 0;
  };
  const bool asks = any && std::ranges::any_of(groups_, needs_leader_watch);
  if (!asks) leader_watch_.stop();
  const bool refused = asks && leader_watch_.leaderless();
  std::vector<const Mirror*> leaderless;
  std::vector<const Mirror*> reported;  // the members themselves say that they have no leader
  for (Group& each : groups_) {
    const Mirror& mirror = each.group->mirror();
    if (mirror.disputed(now)) each.quorum_ms = now;
    const uint64_t since = mirror.cut_off_since_ms();
    const bool unfed = since != 0 && std::max(since, each.quorum_ms) + kLeaderlessMs <= now;
    if (unfed && !upstream_.has_leader()) leaderless.push_back(&mirror);
    const uint64_t refusals = mirror.leaderless_refusals();
    const bool feed_refused = std::exchange(each.leaderless_refusals, refusals) != refusals;
    if (feed_refused || (refused && needs_leader_watch(each))) reported.push_back(&mirror);
  }
  std::vector<WatchCall*> ended;
  std::vector<WatchCall*> handed_back;
  const bool outage = any && upstream_.holds_calls();
  for (WatchCall* call : calls_) {
    if (!call->wants_leader()) continue;
    if (outage && !call->sequencer().has_watchers() &&
        etcd::reopens_stream(call->client().metadata())) {
      handed_back.push_back(call);
      continue;
    }
    if (!reader_.member_answers()) call->forward_creation();
    const auto feeds = [call](const Mirror* each) { return call->sequencer().is_fed_by(*each); };
    if ((std::ranges::any_of(reported, feeds) && !outlasts_election(call->client(), upstream_)) ||
        (std::ranges::any_of(leaderless, feeds) && !outlasts_outage(call->client(), upstream_))) {
      ended.push_back(call);
    }
  }
  for (WatchCall* call : ended) call->sequencer().finish(etcd::errors::kNoLeader.status());
  for (WatchCall* call : handed_back) call->sequencer().finish(etcd::kNoConnection.status());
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
                     mirror.ticks(), mirror.leaderless_refusals()});
  group = groups_.back().group.get();
  return *group;
}

void WatchService::tell(debug::Part& part) const {
  for (WatchCall* call : calls_) call->sequencer().describe(part);
}

}  // namespace gatehouse::proxy::api
