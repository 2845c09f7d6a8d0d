#include "proxy/api/observe.h"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "common/codec/proto_fields.h"
#include "etcd/access/credentials.h"
#include "etcd/fields.h"
#include "proto/v3election.pb.h"
#include "proxy/api/authorizer.h"
#include "proxy/api/resumption.h"

namespace gatehouse::proxy::api {

namespace {

constexpr std::string_view kObservePath = "/v3electionpb.Election/Observe";
constexpr std::string_view kClosedEarly = "election: observe closed early";

// Of a LeaderResponse.
struct Proclamation {
  std::string key;
  int64_t revision = 0;
  friend bool operator==(const Proclamation&, const Proclamation&) = default;
};

Proclamation proclamation_of(std::string_view response) {
  Proclamation found;
  codec::ProtoFields fields(response);
  while (fields.next()) {
    if (fields.number() != v3electionpb::LeaderResponse::kKvFieldNumber) continue;
    codec::ProtoFields pair(fields.bytes());
    while (pair.next()) {
      if (pair.number() == etcd::fields::KeyValue::kKey) found.key.assign(pair.bytes());
      if (pair.number() == etcd::fields::KeyValue::kModRevision) found.revision = pair.int64();
    }
  }
  return found;
}

class ObserveCall final : public rpc::ServerHandler {
 public:
  ObserveCall(rpc::ServerCall& client, upstream::Upstream& upstream, UpstreamLimits limits)
      : client_(client),
        upstream_(upstream),
        limits_(limits),
        resumption_(
            client, upstream, [this] { open(); },
            [this](const rpc::CallResult& result) {
              member_.reset();
              client_.finish(result.status, result.trailing);
            }) {}

  void on_message(std::string_view request) override {
    request_.assign(request);
    open();
  }
  void on_half_close() override {}
  void on_can_send() override {
    if (std::exchange(member_waits_, false) && member_) member_->want_message();
  }
  void on_cancel(const Status&) override {
    member_.reset();
    resumption_.cancel();
  }

 private:
  void open() {
    resumption_.on_opened();
    answered_ = false;
    member_ =
        upstream_.start(kObservePath, {.stream = true, .repeat = upstream::Repeat::kUntilAnswered},
                        onward_options(client_, limits_), member_side_);
    member_->send(request_);
    member_->half_close();
  }

  // Both sides have messages.
  struct MemberSide final : rpc::ClientHandler {
    explicit MemberSide(ObserveCall& owner) : self(owner) {}
    void on_initial_metadata(const rpc::Metadata& metadata) override { self.on_metadata(metadata); }
    void on_message(std::string_view response) override { self.on_response(response); }
    void on_finish(const rpc::CallResult& result) override { self.on_end(result); }
    ObserveCall& self;
  };

  void on_metadata(const rpc::Metadata& metadata) {
    resumption_.on_heard();
    if (!std::exchange(began_, true)) client_.send_initial_metadata(metadata);
  }

  void on_response(std::string_view response) {
    resumption_.on_heard();
    began_ = true;
    answered_ = true;
    Proclamation proclamation = proclamation_of(response);
    if (proclamation != last_) client_.send(response);
    last_ = std::move(proclamation);
    if (client_.can_send()) {
      member_->want_message();
    } else {
      member_waits_ = true;
    }
  }

  void on_end(const rpc::CallResult& result) {
    rpc::CallResult kept = result;  // it may be the call's
    // The stream has no end of its own. A member that finds no leader ends it nevertheless
    // (etcd 3.4 with OK, later ones with these words), and so does one whose client may not read
    // the election: with OK, before any message.
    if (lasts_ && !answered_ && has_credentials(client_.metadata()) &&
        (kept.status.ok() || etcd::is_auth_error(kept.status.message()))) {
      member_.reset();
      resumption_.cancel();
      return client_.finish(must_reopen());
    }
    const bool refused = kept.status.ok() && last_ == Proclamation();
    if (kept.status.message() == kClosedEarly || (kept.status.ok() && !refused)) {
      kept.status = unavailable(std::string(kClosedEarly));
    }
    member_.reset();
    member_waits_ = false;
    // It reached a member once: until then a failure is the client's to hear at once.
    lasts_ = lasts_ || kept.executed != rpc::Executed::kNo;
    if (refused || !lasts_ || !resumption_.on_end(kept)) client_.finish(kept.status, kept.trailing);
  }

  rpc::ServerCall& client_;
  upstream::Upstream& upstream_;
  const UpstreamLimits limits_;
  MemberSide member_side_{*this};
  std::string request_;
  std::unique_ptr<rpc::ClientCall> member_;
  Resumption resumption_;
  Proclamation last_;
  bool began_ = false;     // to answer
  bool answered_ = false;  // by the current member
  bool lasts_ = false;
  bool member_waits_ = false;  // for room towards the client
};

}  // namespace

void add_observe(rpc::Server& server, upstream::Upstream& upstream, UpstreamLimits limits) {
  server.add({"v3electionpb.Election", "Observe", rpc::MethodKind::kServerStream},
             [&upstream, limits](rpc::ServerCall& call) {
               return std::make_unique<ObserveCall>(call, upstream, limits);
             });
}

}  // namespace gatehouse::proxy::api
