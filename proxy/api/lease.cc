#include "proxy/api/lease.h"

#include <algorithm>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/client_memory.h"
#include "common/codec/proto_fields.h"
#include "etcd/access/credentials.h"
#include "etcd/client/methods.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "etcd/go_client.h"
#include "etcd/stream_loss.h"
#include "proto/rpc.pb.h"
#include "proxy/api/resumption.h"
#include "proxy/upstream/hand_backs.h"

namespace gatehouse::proxy::api {

namespace {

// `number` is that of the ID field, which differs between request and response.
std::optional<int64_t> parse_lease(std::string_view message, uint32_t number) {
  int64_t lease = 0;
  codec::ProtoFields fields(message);
  while (fields.next()) {
    if (fields.number() == number) lease = fields.int64();
  }
  return fields.ok() ? std::optional(lease) : std::nullopt;
}

}  // namespace

class KeepAlives::Call final : public rpc::ServerHandler {
 public:
  Call(rpc::ServerCall& client, KeepAlives& service) : client_(client), service_(service) {}
  ~Call() override {
    close();
    if (!streams_.empty()) service_.extra_streams_ -= streams_.size() - 1;
  }

  void on_message(std::string_view message) override {
    const std::optional<int64_t> lease =
        parse_lease(message, etcdserverpb::LeaseKeepAliveRequest::kIDFieldNumber);
    if (!lease) return finish(etcd::errors::kUndecodable.status());
    service_.metrics_.keepalives_in.add();
    ++service_.waiting_;
    renewals_.push_back({.lease = *lease});
    if (reopens_ && !hand_back_.armed()) hand_back_.arm(upstream::HandBacks::kNewMs);
    Stream& stream = choose_stream();
    stream.unanswered.push_back(&renewals_.back());
    if (stream.call) {
      send(stream, *lease);
    } else if (!stream.pause.armed()) {
      open(stream);
    }
    proceed();
  }

  void on_half_close() override {
    half_closed_ = true;
    for (const auto& stream : streams_) half_close_if_done(*stream);
    proceed();
  }
  void on_can_send() override { proceed(); }
  void on_cancel(const Status&) override { close(); }

 private:
  static constexpr size_t kRenewalBytes = 160;

  struct Renewal {
    int64_t lease;
    std::optional<std::string> response;
  };

  struct Stream final : rpc::ClientHandler {
    explicit Stream(Call& the_owner)
        : owner(the_owner), pause(owner.client_.executor(), [this] { owner.open(*this); }) {}
    void on_message(std::string_view response) override { owner.on_response(*this, response); }
    void on_finish(const rpc::CallResult& result) override { owner.on_end(*this, result); }

    Call& owner;
    std::unique_ptr<rpc::ClientCall> call;
    std::list<Renewal*> unanswered;
    int failures = 0;      // since the last response
    bool resumed = false;  // the call replaces another, and has had no response yet
    bool half_closed = false;
    env::Timer pause;
  };

  Stream& choose_stream() {
    const auto load = [](const auto& stream) {
      return stream->half_closed ? SIZE_MAX : stream->unanswered.size();
    };
    const size_t enough = service_.upstream_.has_history() ? SIZE_MAX : kRenewalsPerStream;
    for (const auto& stream : streams_) {
      if (load(stream) < enough) return *stream;
    }
    if (streams_.empty() ||
        (streams_.size() < kMaxStreams && service_.extra_streams_ < kMaxExtraStreams)) {
      if (!streams_.empty()) ++service_.extra_streams_;
      return *streams_.emplace_back(std::make_unique<Stream>(*this));
    }
    return **std::ranges::min_element(streams_, {}, load);
  }

  void open(Stream& stream) {
    stream.call = service_.upstream_.start(client::kLeaseKeepAlive.path,
                                           {.stream = true, .repeat = upstream::Repeat::kNever},
                                           onward_options(client_, service_.limits_), stream);
    for (const Renewal* renewal : stream.unanswered) send(stream, renewal->lease);
    stream.half_closed = false;
    half_close_if_done(stream);
  }

  bool is_spare(const Stream& stream) const {
    return stream.unanswered.empty() && &stream != streams_.front().get();
  }

  void drop(const Stream& stream) {
    const auto found =
        std::ranges::find_if(streams_, [&](const auto& each) { return each.get() == &stream; });
    client_.executor().destroy_later(std::move(*found));
    streams_.erase(found);
    --service_.extra_streams_;
  }

  // etcd's gRPC proxy ends a half-closed stream without its responses, so a replacement waits.
  void half_close_if_done(Stream& stream) const {
    if (!(half_closed_ || is_spare(stream))) return;
    if (!stream.call || (stream.resumed && !stream.unanswered.empty())) return;
    if (!std::exchange(stream.half_closed, true)) stream.call->half_close();
  }

  void send(Stream& stream, int64_t lease) {
    service_.metrics_.keepalives_out.add();
    std::string request;
    codec::append_int64_field(request, etcdserverpb::LeaseKeepAliveRequest::kIDFieldNumber, lease);
    stream.call->send(request);
  }

  void on_response(Stream& stream, std::string_view response) {
    stream.failures = 0;
    stream.resumed = false;
    // etcd's gRPC proxy does not answer in order.
    const std::optional<int64_t> lease =
        parse_lease(response, etcd::fields::LeaseKeepAliveResponse::kID);
    const auto found = std::ranges::find_if(
        stream.unanswered, [&](const Renewal* renewal) { return renewal->lease == lease; });
    if (found != stream.unanswered.end()) {
      (*found)->response = response;
      stream.unanswered.erase(found);
    }
    if (stream.unanswered.empty()) half_close_if_done(stream);
    stream.call->want_message();
    proceed();
  }

  void on_end(Stream& stream, const rpc::CallResult& result) {
    const std::unique_ptr<rpc::ClientCall> ended = std::move(stream.call);  // it may own `result`
    if (is_spare(stream)) {
      drop(stream);
      return proceed();
    }
    if (half_closed_ && stream.unanswered.empty()) return proceed();
    const Status& status = result.status;
    const bool resumed = std::exchange(stream.resumed, true);
    const bool cut_short =
        status.ok() || (stream.half_closed && status.code() == StatusCode::kUnknown);
    if (etcd::is_token_error(status.message())) {
      // A new stream gets a new token only if the proxy signs it.
      if (!service_.upstream_.signs(client_.metadata())) {
        return finish(resumed ? must_reopen() : status, result.trailing);
      }
    } else if (!cut_short && !etcd::is_stream_loss(status)) {
      return finish(status, result.trailing);
    }
    // A client that requires a leader learns that there is none even while it renews nothing.
    const bool leaderless = etcd::errors::kNoLeader.matches(status);
    if (stream.unanswered.empty() && !leaderless) return;
    if (++stream.failures < kMaxAttempts) return open(stream);
    const bool waits = leaderless ? outlasts_election(client_, service_.upstream_)
                                  : outlasts_outage(client_, service_.upstream_);
    if (waits) return stream.pause.arm(Resumption::kPauseMs);
    finish(status, result.trailing);
  }

  // The client's leases may still be renewed at its next endpoint.
  void hand_back_if_cut_off() {
    if (renewals_.empty()) return;
    if (!service_.upstream_.holds_calls()) return hand_back_.arm(upstream::HandBacks::kNewMs);
    finish(etcd::kNoConnection.status());
  }

  // Sends the responses that are due, and reads the next request if there is room for it.
  void proceed() {
    for (; !renewals_.empty() && renewals_.front().response; renewals_.pop_front()) {
      client_.send(*renewals_.front().response);
      --service_.waiting_;
    }
    memory_.set(renewals_.size() * kRenewalBytes);
    // The members end their streams first, or they would count each REST renewal as canceled.
    const auto is_open = [](const auto& stream) { return stream->call != nullptr; };
    if (half_closed_ && renewals_.empty() && std::ranges::none_of(streams_, is_open)) {
      return finish(Status());
    }
    const bool room =
        renewals_.empty() || (renewals_.size() < kMaxRenewals && !client_memory::over_budget());
    if (room && client_.can_send()) client_.want_message();
  }

  void finish(const Status& status, const rpc::Metadata& trailing = {}) {
    client_.finish(status, trailing);
    close();
  }

  void close() {
    for (const auto& stream : streams_) {
      stream->call.reset();
      stream->pause.cancel();
      stream->unanswered.clear();
    }
    service_.waiting_ -= std::exchange(renewals_, {}).size();
  }

  rpc::ServerCall& client_;
  KeepAlives& service_;
  const bool reopens_ = etcd::reopens_stream(client_.metadata());
  env::Timer hand_back_{client_.executor(), [this] { hand_back_if_cut_off(); }};
  std::list<Renewal> renewals_;  // in the client's order
  client_memory::Hold memory_;
  std::vector<std::unique_ptr<Stream>> streams_;
  bool half_closed_ = false;
};

void KeepAlives::add_to(rpc::Server& server) {
  server.add({"etcdserverpb.Lease", "LeaseKeepAlive", rpc::MethodKind::kBidiStream},
             [this](rpc::ServerCall& call) { return std::make_unique<Call>(call, *this); });
}

}  // namespace gatehouse::proxy::api
