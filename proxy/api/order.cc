#include "proxy/api/order.h"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/base/raise.h"
#include "etcd/gateway/peer.h"
#include "etcd/response_header.h"
#include "proto/rpc.pb.h"
#include "proxy/mirror/reader.h"

namespace gatehouse::proxy::api {

namespace {

// The same as a linearizable read. Nothing for what is none, or is linearizable already.
std::optional<std::string> linearizable(const rpc::Method& method, const std::string& request) {
  if (method.name == "Range") {
    // serializable = false; of a field that is there twice the last counts.
    return request + std::string("\x38\x00", 2);
  }
  etcdserverpb::TxnRequest txn;
  if (method.name != "Txn" || !txn.ParseFromString(request)) return std::nullopt;
  bool reads = false;
  for (auto* operations : {txn.mutable_success(), txn.mutable_failure()}) {
    for (etcdserverpb::RequestOp& operation : *operations) {
      // Members order all others by themselves.
      if (!operation.request_range().serializable()) return std::nullopt;
      operation.mutable_request_range()->set_serializable(false);
      reads = true;
    }
  }
  if (!reads) return std::nullopt;
  return txn.SerializeAsString();
}

}  // namespace

// Between the client's call and the handler, which takes this for its call.
class InOrder final : public rpc::ServerHandler, private rpc::ServerCall {
 public:
  InOrder(rpc::ServerCall& call, Order& order, const rpc::Server::HandlerFactory& factory)
      : call_(call),
        order_(order),
        factory_(factory),
        told_(order.told(gateway::session_of(call.peer()))),
        told_before_(told_),
        handler_(factory(*this)) {}

  void on_message(std::string_view message) override {
    request_.assign(message);
    handler_->on_message(message);
  }
  void on_half_close() override {
    half_closed_ = true;
    handler_->on_half_close();
  }
  void on_can_send() override { handler_->on_can_send(); }
  Status too_late() const override { return handler_->too_late(); }
  void on_cancel(const Status& why) override { handler_->on_cancel(why); }

 private:
  const rpc::Method& method() const override { return call_.method(); }
  const rpc::Metadata& metadata() const override { return call_.metadata(); }
  const env::PeerInfo& peer() const override { return call_.peer(); }
  env::Executor& executor() override { return call_.executor(); }
  bool in_process() const override { return call_.in_process(); }
  std::optional<uint64_t> deadline_ms() const override { return call_.deadline_ms(); }
  bool can_send() const override { return call_.can_send(); }
  void want_message() override { call_.want_message(); }

  // Kept until it is known whether the answer is sent.
  void send_initial_metadata(const rpc::Metadata& metadata) override { initial_ = metadata; }

  void send(std::string_view response) override {
    if (admit(response)) call_.send(response);
  }

  void send_part(std::string&& bytes, size_t remaining) override {
    if (!std::exchange(in_parts_, true)) admit(bytes);
    if (!again_) call_.send_part(std::move(bytes), remaining);
  }

  // Decides by its header whether a response is sent, or discarded and requested again.
  bool admit(std::string_view response) {
    const int64_t revision = etcd::header_revision(response);
    if (revision < told_before_ && first_ == nullptr) {
      again_ = linearizable(method(), request_);
      if (again_) return false;
    }
    if (revision < told_before_ && first_ != nullptr) {
      told_ = revision;  // linearizable, and still older: the cluster was put back
    } else {
      raise(told_, revision);
    }
    send_initial();
    return true;
  }

  void finish(const Status& status, const rpc::Metadata& trailing) override {
    if (!again_) {
      send_initial();
      return call_.finish(status, trailing);
    }
    order_.asked_again_.add();
    const std::string request = *std::exchange(again_, std::nullopt);
    initial_.clear();
    in_parts_ = false;
    first_ = std::exchange(handler_, factory_(*this));
    handler_->on_message(request);
    if (half_closed_) handler_->on_half_close();
  }

  void send_initial() {
    if (!initial_.empty()) call_.send_initial_metadata(std::exchange(initial_, {}));
  }

  rpc::ServerCall& call_;
  Order& order_;
  const rpc::Server::HandlerFactory& factory_;
  std::atomic<int64_t>& told_;
  const int64_t told_before_;
  std::string request_;
  bool half_closed_ = false;
  bool in_parts_ = false;
  rpc::Metadata initial_;
  std::optional<std::string> again_;           // the answer was too old: to be asked next
  std::unique_ptr<rpc::ServerHandler> first_;  // has answered; it may be on the stack
  std::unique_ptr<rpc::ServerHandler> handler_;
};

Order::Order(metrics::Registry& registry)
    : asked_again_(registry.counter("gatehouse_proxy_reads_put_in_order_total",
                                    "Serializable reads retried because a member returned an older "
                                    "revision than the client had seen.")) {}

std::atomic<int64_t>& Order::told(std::string_view client) {
  return told_[std::hash<std::string_view>()(client) % kPlaces];
}

rpc::Server::HandlerFactory Order::keep(rpc::Server::HandlerFactory factory) {
  return [this, factory = std::move(factory)](rpc::ServerCall& call) {
    return std::make_unique<InOrder>(call, *this, factory);
  };
}

}  // namespace gatehouse::proxy::api
