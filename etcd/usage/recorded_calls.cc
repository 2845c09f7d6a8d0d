// The decorator of a server's call that feeds a CallRecord.
#include <cstring>
#include <utility>
#include <vector>

#include "etcd/errors.h"
#include "etcd/usage/call_record.h"
#include "etcd/usage/recorder.h"

namespace gatehouse::usage {
namespace {

class RecordedServerCall final : public rpc::ServerHandler, private rpc::ServerCall {
 public:
  RecordedServerCall(Recorder& recorder, const MethodInfo& info, rpc::ServerCall& call,
                     const rpc::Server::HandlerFactory& factory, const canonical::Schema* schema,
                     canonical::Purpose purpose)
      : call_(call),
        schema_(schema),
        purpose_(purpose),
        record_(recorder, info, call.metadata(), call.peer()) {
    handler_ = factory(*this);
  }

  void on_message(std::string_view message) override {
    using canonical::Form;
    std::string rewritten;
    const Form form = schema_ == nullptr
                          ? Form::kCanonical
                          : canonical::canonicalize(*schema_, purpose_, message, rewritten);
    if (form == Form::kRewritten) message = rewritten;
    record_.on_request(message);
    if (form == Form::kMalformed) {
      const Status malformed = etcd::errors::kUndecodable.status();
      finish(malformed, {});
      return handler_->on_cancel(malformed);
    }
    handler_->on_message(message);
    // The copy may contain a password.
    if (form == Form::kRewritten) explicit_bzero(rewritten.data(), rewritten.size());
  }
  void on_half_close() override { handler_->on_half_close(); }
  void on_can_send() override { handler_->on_can_send(); }
  Status too_late() const override { return handler_->too_late(); }
  void on_cancel(const Status& why) override {
    record_.on_finish(why);
    handler_->on_cancel(why);
  }

 private:
  const rpc::Method& method() const override { return call_.method(); }
  const rpc::Metadata& metadata() const override { return call_.metadata(); }
  const env::PeerInfo& peer() const override { return call_.peer(); }
  env::Executor& executor() override { return call_.executor(); }
  bool in_process() const override { return call_.in_process(); }
  std::optional<uint64_t> deadline_ms() const override { return call_.deadline_ms(); }
  void send_initial_metadata(const rpc::Metadata& initial) override {
    call_.send_initial_metadata(initial);
  }
  void send(std::string_view message) override {
    record_.on_response(message);
    call_.send(message);
  }
  void send_pieces(std::vector<std::string>&& pieces) override {
    for (const std::string& piece : pieces) record_.on_response_part(piece);
    call_.send_pieces(std::move(pieces));
  }
  void send_part(std::string&& bytes, size_t remaining) override {
    record_.on_response_part(bytes);
    call_.send_part(std::move(bytes), remaining);
  }
  bool can_send() const override { return call_.can_send(); }
  void finish(const Status& status, const rpc::Metadata& trailing) override {
    record_.on_finish(status);
    call_.finish(status, trailing);
  }
  void want_message() override { call_.want_message(); }

  rpc::ServerCall& call_;
  const canonical::Schema* const schema_;  // null for a method that etcd does not have
  const canonical::Purpose purpose_;
  CallRecord record_;
  std::unique_ptr<rpc::ServerHandler> handler_;
};

}  // namespace

void Recorder::attach_to(rpc::Server& server, canonical::Purpose purpose) {
  using Factory = rpc::Server::HandlerFactory;
  server.wrap([this, purpose](const rpc::Method& method, Factory factory) -> Factory {
    if (method.service.starts_with("grpc.")) return factory;
    // These never enter the log, and an unknown field asks for the history (etcd/history.h).
    const bool extended = method.path() == "/etcdserverpb.Maintenance/Status" ||
                          method.path() == "/etcdserverpb.Cluster/MemberList";
    const canonical::Purpose use = extended ? canonical::Purpose::kForward : purpose;
    return [this, use, &info = method_info(method.path()),
            schema = canonical::request_schema(method.path()),
            inner = std::move(factory)](rpc::ServerCall& call) {
      return std::make_unique<RecordedServerCall>(*this, info, call, inner, schema, use);
    };
  });
}

}  // namespace gatehouse::usage
