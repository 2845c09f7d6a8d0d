#include "etcd/v2keys/keys.h"

#include <optional>
#include <utility>
#include <variant>

#include "common/base/buffers.h"
#include "common/base/client_memory.h"
#include "common/base/limit.h"
#include "etcd/v2keys/clock.h"
#include "etcd/v2keys/operation.h"
#include "etcd/v2keys/poll.h"

namespace gatehouse::v2keys {

namespace {

std::optional<Method> method_of(std::string_view name) {
  if (name == "GET") return Method::kGet;
  if (name == "HEAD") return Method::kHead;
  if (name == "PUT") return Method::kPut;
  if (name == "POST") return Method::kPost;
  if (name == "DELETE") return Method::kDelete;
  return std::nullopt;
}

bool has_form(const http::RequestHead& head) {
  const std::string_view type = head.headers.get("content-type").value_or("");
  const std::string_view media = type.substr(0, type.find(';'));
  return media == "application/x-www-form-urlencoded";
}

class Keys final : public http::StreamHandler {
 public:
  Keys(Service& service, http::ServerStream& stream, Method method, std::string path)
      : service_(service), stream_(stream), method_(method), path_(std::move(path)) {
    accept_size(web::declared_body_bytes(stream.request()).value_or(0));
  }

  void on_body(std::string_view bytes) override {
    if (rest_) return rest_->on_body(bytes);
    stream_.consumed(bytes.size());
    if (!accept_size(form_.size() + bytes.size())) return;
    form_.append(bytes);
    incomplete_.set(form_.size());
  }
  size_t incomplete_request_bytes() const override { return incomplete_.bytes(); }

  void on_end(const http::Headers& trailers) override {
    if (rest_) return rest_->on_end(trailers);
    incomplete_.set(0);
    const http::RequestHead& head = stream_.request();
    if (!has_form(head)) form_.clear();
    auto request = read_request(method_, std::move(path_), web::query_of(head), form_);
    free_buffer(form_);
    if (const Error* error = std::get_if<Error>(&request)) {
      return answer(error_response(*error, /*index=*/0));
    }
    Request& asked = std::get<Request>(request);
    asked.one_member = service_.one_member();
    if (asked.wait) poll_ = std::make_unique<Poll>(service_, stream_, asked);
    operation_ = make_operation(service_.layout(), asked, unix_ms());
    go_on(operation_->begin());
  }

  // The client went. A write that is under way may be done.
  void on_abort(const http::Abort&) override {
    caller_.cancel();
    poll_.reset();
  }

 private:
  // Answers the request if a body of this size is too large.
  bool accept_size(uint64_t bytes) {
    if (bytes <= Service::kMaxBodyBytes) return true;
    count_reached(Limit::kRequestBytes);
    const Response error =
        error_response({ErrorCode::kInvalidForm, "http: POST too large"}, /*index=*/0);
    rest_ = web::answer_now(stream_, service_.answer_of(error), service_.cors());
    return false;
  }

  void go_on(Step step) {
    if (const Response* response = std::get_if<Response>(&step)) return answer(*response);
    const Call& call = std::get<Call>(step);
    collected_.set(operation_->held_bytes());
    if (collected_.bytes() <= rpc::kMaxWholeMessageBytes) return send(call);
    if (!client_memory::has_room_for_requests()) return refuse(client_memory::cancellation());
    if (turn_ != nullptr || !client_memory::over_budget()) return send(call);
    auto turn = service_.await_turn(stream_.peer(), [this, call] { send(call); });
    if (!turn.ok()) return refuse(turn.status());
    turn_ = *std::move(turn);
  }

  void refuse(const Status& why) {
    answer(error_response({ErrorCode::kRaftInternal, why.message()}, /*index=*/0));
  }

  void send(const Call& call) {
    caller_.call(call.method, call.message,
                 [this](const rpc::CallResult& result, std::string_view message) {
                   go_on(operation_->resume(result.status, message));
                 });
  }

  void answer(const Response& response) {
    operation_.reset();
    collected_.set(0);
    turn_.reset();
    const rpc::CallOptions as_caller = caller_.watch_options();  // reads the request
    if (response.wait_from) return poll_->begin(response, as_caller);
    web::send(stream_, service_.answer_of(response), service_.cors());
    service_.tidy(response, as_caller);
  }

  Service& service_;
  http::ServerStream& stream_;
  const Method method_;
  std::string path_;
  client_memory::Hold incomplete_;  // form_, while it arrives
  std::string form_;
  std::unique_ptr<http::StreamHandler> rest_;  // once the body is too large: reads what still comes
  std::unique_ptr<Operation> operation_;
  client_memory::Hold collected_;  // by operation_
  std::shared_ptr<rpc::MemoryBudget::Reservation> turn_;
  std::unique_ptr<Poll> poll_;  // of a wait
  etcd::HttpCaller caller_ = service_.caller(stream_);
};

}  // namespace

std::unique_ptr<http::StreamHandler> start_keys(Service& service, http::ServerStream& stream,
                                                std::string path) {
  const std::optional<Method> method = method_of(stream.request().method);
  if (!method) {
    web::Answer answer = web::text_error(405, "Method Not Allowed");
    answer.headers.add("allow", "HEAD,GET,PUT,POST,DELETE");
    return web::answer_now(stream, answer, service.cors());
  }
  return std::make_unique<Keys>(service, stream, *method, std::move(path));
}

}  // namespace gatehouse::v2keys
