#include "member/api/gate.h"

#include <optional>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "common/rpc/metadata.h"
#include "common/rpc/typed.h"
#include "etcd/errors.h"
#include "etcd/history_metadata.h"
#include "member/membership/history_record.h"
#include "proto/rpc.pb.h"

namespace gatehouse::api {

namespace {

bool is_stream(const rpc::ServerCall& call) {
  return call.method().kind != rpc::MethodKind::kUnary;
}

// What an operator needs to diagnose and replace a damaged member.
bool is_administrative(const rpc::Method& method) {
  return method.service == "etcdserverpb.Maintenance" || method.service == "etcdserverpb.Cluster" ||
         method.name == "Authenticate";
}

bool expects_other_history(const rpc::ServerCall& call, const membership::Cluster& cluster) {
  const std::optional<std::string_view> expected =
      rpc::find(call.metadata(), etcd::kExpectHistoryKey);
  if (!expected) return false;
  const auto record = cluster.history_record();
  // A founder learns its new ID a moment after it begins to serve.
  if (!record->history.known())
    return record->history.origin == etcd::History::Origin::kFounded &&
           cluster.members()->by_id.size() == 1;
  return *expected != etcd::history_id_text(record->history.id);
}

rpc::Metadata history_metadata(const rpc::Method& method, const membership::Cluster& cluster,
                               const replica::Progress& progress) {
  rpc::Metadata metadata = {
      {std::string(etcd::kHistoryKey), etcd::encode_history(cluster.history())},
      {std::string(etcd::kHasLeaderKey), progress.leader != 0 ? "true" : "false"}};
  // Only the probes of proxies need to know why a member stops.
  if (method.name != "Status") return metadata;
  for (const etcd::Condition& each : progress.conditions.all()) {
    if (each.stops_member) metadata.emplace_back(etcd::kStoppedByKey, each.cause);
  }
  return metadata;
}

class Refused final : public rpc::ServerHandler {
 public:
  void on_message(std::string_view) override {}
  void on_half_close() override {}
  void on_cancel(const Status&) override {}
};

// A learner answers what may be stale only.
class IfSerializable final : public rpc::ServerHandler {
 public:
  IfSerializable(rpc::ServerCall& call, std::unique_ptr<rpc::ServerHandler> range)
      : call_(call), range_(std::move(range)) {}

  void on_message(std::string_view message) override {
    etcdserverpb::RangeRequest request;
    const bool parsed = rpc::parse_message(message, request).ok();
    if (parsed && !request.serializable()) {
      refused_ = true;
      return call_.finish(etcd::errors::kNotForLearner.status());
    }
    range_->on_message(message);
  }
  void on_half_close() override {
    if (!refused_) range_->on_half_close();
  }
  void on_can_send() override {
    if (!refused_) range_->on_can_send();
  }
  void on_cancel(const Status& why) override { range_->on_cancel(why); }

 private:
  rpc::ServerCall& call_;
  const std::unique_ptr<rpc::ServerHandler> range_;
  bool refused_ = false;
};

// Ends its stream when there was no leader for three election timeouts in a row.
class WithLeader final : public rpc::ServerHandler {
 public:
  WithLeader(rpc::ServerCall& call, std::unique_ptr<rpc::ServerHandler> stream,
             const replica::Progress& progress, uint64_t election_timeout_ms)
      : call_(call),
        stream_(std::move(stream)),
        progress_(progress),
        timeout_ms_(election_timeout_ms),
        timer_(call.executor(), [this] { look(); }) {
    timer_.arm(timeout_ms_);
  }

  void on_message(std::string_view message) override {
    if (stream_ != nullptr) stream_->on_message(message);
  }
  void on_half_close() override {
    if (stream_ != nullptr) stream_->on_half_close();
  }
  void on_can_send() override {
    if (stream_ != nullptr) stream_->on_can_send();
  }
  void on_cancel(const Status& why) override {
    timer_.cancel();
    if (stream_ != nullptr) stream_->on_cancel(why);
  }

 private:
  void look() {
    leaderless_ = progress_.leader != 0 ? 0 : leaderless_ + 1;
    if (leaderless_ < kLeaderlessTimeouts) return timer_.arm(timeout_ms_);
    if (stream_ == nullptr) return;
    // It must say nothing more, which it might on its way out.
    stream_->on_cancel(etcd::errors::kNoLeader.status());
    stream_.reset();
    call_.finish(etcd::errors::kNoLeader.status());
  }

  static constexpr int kLeaderlessTimeouts = 3;

  rpc::ServerCall& call_;
  std::unique_ptr<rpc::ServerHandler> stream_;
  const replica::Progress& progress_;
  const uint64_t timeout_ms_;
  int leaderless_ = 0;
  env::Timer timer_;
};

// Begins with the call when all that was committed before it is applied here, which takes a leader,
// or after `patience_ms` without that.
class WhenCaughtUp final : public rpc::ServerHandler {
 public:
  using Make = std::function<std::unique_ptr<rpc::ServerHandler>()>;

  WhenCaughtUp(rpc::ServerCall& call, replica::Lane& lane, std::optional<uint64_t> patience_ms,
               Make make)
      : call_(call), lane_(lane), make_(std::move(make)), patience_(call.executor(), [this] {
          stop_waiting();
          begin();
        }) {
    read_ = lane_.read_index([this](const Status& status) {
      read_ = 0;
      patience_.cancel();
      status.ok() ? begin() : call_.finish(status);
    });
    if (patience_ms) patience_.arm(*patience_ms);
  }
  ~WhenCaughtUp() override { stop_waiting(); }

  void on_message(std::string_view message) override {
    if (handler_ != nullptr) return handler_->on_message(message);
    message_ = message;  // no other comes before it is asked for
  }
  void on_half_close() override {
    if (handler_ != nullptr) return handler_->on_half_close();
    ended_ = true;
  }
  void on_can_send() override {
    if (handler_ != nullptr) handler_->on_can_send();
  }
  Status too_late() const override {
    return handler_ != nullptr ? handler_->too_late() : rpc::ServerHandler::too_late();
  }
  void on_cancel(const Status& why) override {
    stop_waiting();
    if (handler_ != nullptr) handler_->on_cancel(why);
  }

 private:
  void begin() {
    handler_ = make_();
    if (message_) handler_->on_message(*message_);
    if (ended_) handler_->on_half_close();
  }
  void stop_waiting() {
    patience_.cancel();
    if (read_ != 0) lane_.cancel_read(std::exchange(read_, 0));
  }

  rpc::ServerCall& call_;
  replica::Lane& lane_;
  const Make make_;
  env::Timer patience_;
  uint64_t read_ = 0;
  std::unique_ptr<rpc::ServerHandler> handler_;
  std::optional<std::string> message_;
  bool ended_ = false;
};

}  // namespace

Gate::OnLearner Gate::on_learner(const rpc::Method& method) {
  if (method.service == "etcdserverpb.Maintenance") {
    return method.name == "Status" || method.name == "Snapshot" ? OnLearner::kServed
                                                                : OnLearner::kRefused;
  }
  return method.service == "etcdserverpb.KV" && method.name == "Range"
             ? OnLearner::kServedIfSerializable
             : OnLearner::kRefused;
}

// A member publishes its client URLs through the log, after everything that preceded its start.
bool Gate::is_joining() {
  if (cluster_ == nullptr || joined_) return false;
  const auto members = cluster_->members();
  const membership::Member* const self = members->find(cluster_->local_id());
  joined_ = self != nullptr && !self->client_urls.empty();
  return !joined_;
}

bool Gate::lacks_leader(const rpc::ServerCall& call) const {
  return progress_.leader == 0 && rpc::find(call.metadata(), "hasleader") == "true";
}

uint64_t Gate::patience_ms(const rpc::ServerCall& call) const {
  const uint64_t lost_ms = progress_.leader_lost_ms;
  if (lost_ms == 0) return election_timeout_ms_;
  const uint64_t until_ms = lost_ms + election_timeout_ms_;
  const uint64_t now_ms = lane_.executor().now_ms();
  return is_stream(call) && until_ms > now_ms ? until_ms - now_ms : 0;
}

Status Gate::refusal(const rpc::ServerCall& call, OnLearner on_learner) {
  if (progress_.damage.refuses_clients && !is_administrative(call.method())) {
    return progress_.damage.error();
  }
  if (progress_.is_learner && on_learner == OnLearner::kRefused)
    return etcd::errors::kNotForLearner.status();
  if (!lacks_leader(call)) return Status();
  if (is_stream(call) && progress_.leader_lost_ms == 0) {
    return unavailable("etcdserver: this member has found no leader since it started");
  }
  return etcd::errors::kNoLeader.status();
}

std::unique_ptr<rpc::ServerHandler> Gate::pass(rpc::ServerCall& call,
                                               const rpc::Server::HandlerFactory& factory) {
  if (progress_.damage.refuses_clients) return pass_now(call, factory);
  const auto later = [&](std::optional<uint64_t> patience_ms) {
    return std::make_unique<WhenCaughtUp>(
        call, lane_, patience_ms, [this, &call, &factory] { return pass_now(call, factory); });
  };
  if (callers_.may_be_known_later(call, progress_.applied.load(std::memory_order_relaxed))) {
    return later(std::nullopt);
  }
  if (lacks_leader(call)) {
    if (const uint64_t patience = patience_ms(call); patience > 0) return later(patience);
  }
  return pass_now(call, factory);
}

std::unique_ptr<rpc::ServerHandler> Gate::pass_now(rpc::ServerCall& call,
                                                   const rpc::Server::HandlerFactory& factory) {
  const rpc::Method& method = call.method();
  const OnLearner on_learner = progress_.is_learner ? Gate::on_learner(method) : OnLearner::kServed;
  const Status refused = refusal(call, on_learner);
  if (!refused.ok()) {
    call.finish(refused);
    return std::make_unique<Refused>();
  }
  if (is_joining() &&
      (method.service == "etcdserverpb.KV" || method.service == "etcdserverpb.Watch")) {
    return std::make_unique<WhenCaughtUp>(
        call, lane_, std::nullopt,
        [this, &call, &factory, on_learner] { return admit(call, factory, on_learner); });
  }
  return admit(call, factory, on_learner);
}

std::unique_ptr<rpc::ServerHandler> Gate::admit(rpc::ServerCall& call,
                                                const rpc::Server::HandlerFactory& factory,
                                                OnLearner on_learner) {
  const rpc::Method& method = call.method();
  if (cluster_ != nullptr && !call.metadata().empty()) {
    if (expects_other_history(call, *cluster_)) {
      call.finish(unavailable(
          "this member's data is from another history than the one that the proxy uses; run "
          "gatehousectl doctor on all endpoints"));
      return std::make_unique<Refused>();
    }
    if (rpc::find(call.metadata(), etcd::kAskHistoryKey)) {
      call.send_initial_metadata(history_metadata(method, *cluster_, progress_));
    }
  }
  std::unique_ptr<rpc::ServerHandler> handler = factory(call);
  if (progress_.is_learner && on_learner == OnLearner::kServedIfSerializable) {
    return std::make_unique<IfSerializable>(call, std::move(handler));
  }
  // Watch looks by itself, once for all its streams.
  if (is_stream(call) && method.service != "etcdserverpb.Watch" &&
      rpc::find(call.metadata(), "hasleader") == "true") {
    return std::make_unique<WithLeader>(call, std::move(handler), progress_,
                                        election_timeout_ms_);
  }
  return handler;
}

void add_gated(const rpc::Server& services, Gate& gate, rpc::Server& server) {
  for (const rpc::Method& method : services.methods()) {
    if (server.find(method.path()).ok()) continue;  // of an earlier call
    const Result<rpc::Server::Registered> found = services.find(method.path());
    CHECK(found.ok());
    server.add(method, [&gate, factory = found->factory](rpc::ServerCall& call) {
      return gate.pass(call, *factory);
    });
  }
}

}  // namespace gatehouse::api
