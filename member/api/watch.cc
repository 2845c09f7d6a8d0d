#include "member/api/watch.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "common/base/client_memory.h"
#include "common/rpc/typed.h"
#include "etcd/errors.h"
#include "member/watch/stream.h"
#include "proto/rpc.pb.h"

namespace gatehouse::api {
namespace {

namespace pb = etcdserverpb;

constexpr uint64_t kWatchPollMs = 500;
// One turn of a busy member can fill the send window of a fast client. Parking its watchers would
// make them read the same events from the store, so the window stretches while memory is plentiful.
constexpr size_t kMaxBurstBytes = size_t{2} << 20;
constexpr uint64_t kMaxBurstMs = 50;

// As Go prints a gRPC status.
std::string long_form(const Status& status) {
  return "rpc error: code = " + std::string(status_code_name(status.code())) +
         " desc = " + status.message();
}

watch::WatchRequest from_message(pb::WatchCreateRequest& message) {
  watch::WatchRequest request;
  request.key = std::move(*message.mutable_key());
  if (request.key.empty()) request.key.assign(1, '\0');
  request.end = std::move(*message.mutable_range_end());
  request.start = message.start_revision();
  request.watch_id = message.watch_id();
  for (const int filter : message.filters()) {
    if (filter == pb::WatchCreateRequest::NOPUT) request.shape.no_put = true;
    if (filter == pb::WatchCreateRequest::NODELETE) request.shape.no_delete = true;
  }
  request.shape.prev_kv = message.prev_kv();
  request.fragment = message.fragment();
  request.progress_notify = message.progress_notify();
  return request;
}

}  // namespace

class WatchCall final : public rpc::ServerHandler, private watch::WatchSink {
 public:
  WatchCall(rpc::ServerCall& call, WatchService& service)
      : call_(call),
        service_(service),
        wants_leader_(rpc::find(call.metadata(), "hasleader") == "true"),
        place_(service.streams_.insert(service.streams_.end(), this)) {
    if (service_.stopped_) {
      finish(etcd::errors::kStopped.status());
    } else if (wants_leader_ && service_.context_.has_leader && !service_.context_.has_leader()) {
      finish(etcd::errors::kNoLeader.status());
    } else {
      stream_.emplace(service_.group_, static_cast<watch::WatchSink&>(*this));
      if (wants_leader_) service_.watch_leader();
      if (!service_.poll_timer_.armed()) service_.poll_timer_.arm(kWatchPollMs);
    }
  }

  ~WatchCall() override { service_.streams_.erase(place_); }

  bool wants_leader() const { return wants_leader_ && stream_.has_value(); }

  // Watchers go now, the handler when the call lets it.
  void finish(const Status& status) {
    stream_.reset();
    call_.finish(status);
  }
  void shut_down() {
    if (!stream_) return;
    stream_->send_final_progress();
    finish(etcd::errors::kStopped.status());
  }
  bool open() const { return stream_.has_value(); }

  // Ends the stream unless all its watchers may continue at this access version.
  void review_access(uint64_t version) {
    if (!stream_ || stream_->watchers() == 0) return;
    etcd::AccessGrant grant = grant_;
    if (etcd::requires_user(version)) {
      // Credentials are ignored while authentication is disabled.
      if (grant.user.empty()) grant = {version, service_.context_.user_of(call_)};
      if (grant.user.empty()) {
        return finish(unavailable("gatehouse: authentication was enabled; watch again"));
      }
      // Several clients ignore the cancellation of a watcher, but all notice the end of its stream.
      for (const auto& [id, watcher] : stream_->all()) {
        if (!service_.context_.may_continue(grant, watcher->range->key, watcher->range->end)) {
          return finish(unavailable("gatehouse: the user's permissions changed; watch again"));
        }
      }
    }
    set_grant({version, std::move(grant.user)});
  }

  void tell(debug::Part& part) const {
    if (!stream_) return;
    const bool can_send = call_.can_send();
    if (stream_->watchers() == 0 && part.item()) {
      part.add("client", call_.peer().address).add("can_send", can_send);
    }
    for (const auto& [id, watcher] : stream_->all()) {
      if (!part.item()) continue;
      const bool synced = service_.group_.synced(*watcher);
      part.add("client", call_.peer().address)
          .add("can_send", can_send)
          .add("watch_id", id)
          .add_key("key", watcher->range->key)
          .add_key("range_end", watcher->range->end)
          .add("state", synced                      ? "synced"
                        : watcher->index == nullptr ? "parked"
                                                    : "behind")
          .add("next_revision", synced
                                    ? std::max(watcher->next, service_.group_.known_revision() + 1)
                                    : watcher->next);
    }
  }

  // rpc::ServerHandler
  void on_message(std::string_view bytes) override {
    service_.review_access();  // a new watcher is granted at the same version as the others
    if (!stream_) return;
    const uint64_t begun = call_.executor().now_us();
    pb::WatchRequest message;
    if (const Status parsed = rpc::parse_message(bytes, message); !parsed.ok()) {
      finish(parsed);
      return;
    }
    serve(message);
    if (const watch::WatchMetrics* metrics = service_.group_.options().metrics;
        metrics != nullptr) {
      metrics->send_control.observe(static_cast<double>(call_.executor().now_us() - begun) / 1e6);
    }
    want_next();
  }

  // The client only says that it will create no more.
  void on_half_close() override {}

  void on_can_send() override {
    if (!stream_) return;
    stream_->on_can_send();
    resume_reading();
  }

  void on_cancel(const Status&) override { stream_.reset(); }

 private:
  // watch::WatchSink
  bool can_send() const override {
    return call_.can_send() ||
           (call_.executor().now_ms() < burst_ends_ms_ && burst_bytes_ < kMaxBurstBytes &&
            client_memory::held_bytes() < client_memory::budget_bytes() / 8);
  }
  void on_damage() override {
    if (!service_.context_.only_voter()) abort(backend::damage_error("watch at another member"));
  }
  void abort(const Status& why) override {
    if (end_aborted_) return;
    const bool retry = backend::is_damage(why) && !service_.context_.only_voter();
    end_aborted_ = std::make_unique<env::Timer>(
        call_.executor(), [this, status = retry ? unavailable(why.message()) : why] {
          if (open()) finish(status);
        });
    end_aborted_->arm(0);
  }
  void on_streamed() override { resume_reading(); }
  void send_part(std::string&& part, size_t remaining) override {
    burst_ends_ms_ = 0;
    if (!ending()) call_.send_part(std::move(part), remaining);
  }
  void send(std::string_view response) override {
    if (ending()) return;
    const bool had_room = call_.can_send();
    call_.send(response);
    burst_bytes_ = (had_room ? 0 : burst_bytes_) + response.size();
    if (had_room && !call_.can_send()) burst_ends_ms_ = call_.executor().now_ms() + kMaxBurstMs;
  }

  // The watcher group is calling, so the stream cannot be destroyed here.
  bool ending() const { return end_aborted_ != nullptr; }

  void set_grant(etcd::AccessGrant grant) {
    grant.oldest_valid = service_.context_.oldest_valid_version();
    if (grant == grant_) return;
    grant_ = std::move(grant);
    if (wants_grants_) stream_->send(etcd::encode_grant_notice(grant_));
  }

  void resume_reading() {
    if (std::exchange(reading_paused_, false)) want_next();
  }

  // A client that does not read its answers gets no more requests served: they would pile up.
  void want_next() {
    if (call_.can_send() && !stream_->streaming()) {
      call_.want_message();
    } else {
      reading_paused_ = true;
    }
  }

  void serve(pb::WatchRequest& message) {
    switch (message.request_union_case()) {
      case pb::WatchRequest::kCreateRequest:
        create(*message.mutable_create_request());
        break;
      case pb::WatchRequest::kCancelRequest:
        stream_->cancel(message.cancel_request().watch_id());
        break;
      case pb::WatchRequest::kProgressRequest:
        stream_->request_progress();
        break;
      case pb::WatchRequest::REQUEST_UNION_NOT_SET:
        break;  // of a newer client
    }
  }

  void create(pb::WatchCreateRequest& message) {
    watch::WatchRequest request = from_message(message);
    // A negative start is refused before anybody asks who calls.
    if (request.start >= 0 && service_.context_.may_watch) {
      const Status may = service_.context_.may_watch(call_, request.key, request.end);
      if (!may.ok()) {
        stream_->refuse(long_form(may));
        return;
      }
      if (stream_->watchers() == 0) {
        set_grant({service_.access_version_, service_.context_.user_of(call_)});
      }
    }
    stream_->create(std::move(request));
  }

  rpc::ServerCall& call_;
  WatchService& service_;
  const bool wants_leader_;
  const bool wants_grants_ = rpc::find(call_.metadata(), etcd::kAskGrantKey).has_value();
  const std::list<WatchCall*>::iterator place_;
  etcd::AccessGrant grant_;                   // of all its watchers
  std::optional<watch::WatchStream> stream_;  // until the call has ended
  bool reading_paused_ = false;
  size_t burst_bytes_ = 0;  // sent since the window last had room
  uint64_t burst_ends_ms_ = 0;
  std::unique_ptr<env::Timer> end_aborted_;
};

WatchService::WatchService(watch::WatchGroup& group, WatchContext context)
    : group_(group),
      context_(std::move(context)),
      leader_timer_(group.executor(), [this] { look_at_leader(); }) {
  group_.before_events([this] { review_access(); });
}

WatchService::~WatchService() {
  CHECK(streams_.empty());
  group_.before_events(nullptr);
}

void WatchService::tell(debug::Part& part) const {
  for (const WatchCall* call : streams_) call->tell(part);
}

void WatchService::shut_down() {
  stopped_ = true;
  leader_timer_.cancel();
  poll_timer_.cancel();
  group_.deliver_pending();
  for (WatchCall* call : streams_) call->shut_down();
}

void WatchService::review_access() {
  const uint64_t version = context_.access_version();
  if (std::exchange(access_version_, version) == version) return;
  for (WatchCall* call : streams_) call->review_access(version);
}

void WatchService::poll() {
  if (streams_.empty()) return;
  poll_timer_.arm(kWatchPollMs);
  review_access();  // even if no event follows
  const Status refusal = context_.refusal ? context_.refusal() : Status();
  if (refusal.ok()) return;
  for (WatchCall* call : streams_) {
    if (call->open()) call->finish(refusal);
  }
}

void WatchService::watch_leader() {
  if (!context_.has_leader || leader_timer_.armed()) return;
  leaderless_ = 0;
  leader_timer_.arm(context_.election_timeout_ms);
}

void WatchService::look_at_leader() {
  leaderless_ = context_.has_leader() ? 0 : leaderless_ + 1;
  bool any = false;
  for (WatchCall* call : streams_) {
    if (!call->wants_leader()) continue;
    if (leaderless_ >= kLeaderlessTimeouts) {
      call->finish(etcd::errors::kNoLeader.status());
    } else {
      any = true;
    }
  }
  if (any) leader_timer_.arm(context_.election_timeout_ms);
}

void add_watch(rpc::Server& server, WatchService& service) {
  server.add({"etcdserverpb.Watch", "Watch", rpc::MethodKind::kBidiStream},
             [&service](rpc::ServerCall& call) -> std::unique_ptr<rpc::ServerHandler> {
               return std::make_unique<WatchCall>(call, service);
             });
}

}  // namespace gatehouse::api
