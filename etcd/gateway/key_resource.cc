#include "etcd/gateway/key_resource.h"

#include <chrono>
#include <string>
#include <utility>

#include "common/base/client_memory.h"
#include "common/rpc/typed.h"
#include "common/web/parameters.h"
#include "etcd/access/credentials.h"
#include "etcd/client/methods.h"
#include "etcd/errors.h"
#include "etcd/gateway/key_request.h"
#include "etcd/transcode/envelope.h"
#include "proto/rpc.pb.h"

namespace gatehouse::gateway {
namespace {

namespace pb = etcdserverpb;

web::Answer key_error(int http_status, const Status& status) {
  web::Answer answer;
  answer.status = http_status;
  answer.body = transcode::error_body(status);
  return answer;
}

// This path is not etcd's, so it can use the statuses that HTTP clients expect.
web::Answer key_error(const Status& status) {
  const std::string& message = status.message();
  if (status.code() == StatusCode::kUnauthenticated || etcd::is_token_error(message)) {
    web::Answer answer = key_error(401, status);
    answer.headers.add("www-authenticate", R"(Basic realm="gatehouse", charset="UTF-8")");
    return answer;
  }
  const bool too_large = message == etcd::errors::kRequestTooLarge.text ||
                         message.find("larger than max") != std::string::npos;
  return key_error(too_large ? 413 : transcode::http_status(status.code()), status);
}

// `mod_revision` is 0 if the key does not exist.
web::Answer precondition_failed(int64_t mod_revision) {
  const std::string state =
      mod_revision == 0 ? "does not exist" : "has the ETag " + entity_tag(mod_revision);
  web::Answer answer = key_error(
      412, Status(StatusCode::kFailedPrecondition, "precondition failed: the key " + state));
  if (mod_revision != 0) answer.headers.add("etag", entity_tag(mod_revision));
  return answer;
}

class KeyResource final : public http::StreamHandler {
 public:
  explicit KeyResource(Context context)
      : context_(std::move(context)), started_us_(context_.executor.now_us()) {
    context_.info.in_flight.add();
    Result<KeyRequest> request = parse_key_request(context_.stream.request());
    if (request.ok()) {
      request_ = *std::move(request);
      accept_size(web::declared_body_bytes(context_.stream.request()).value_or(0));
      return;
    }
    const bool bad_method = request.status().code() == StatusCode::kUnimplemented;
    web::Answer answer = key_error(bad_method ? 405 : 400, request.status());
    if (bad_method) answer.headers.add("allow", "GET, HEAD, PUT, DELETE");
    respond(std::move(answer));
  }
  ~KeyResource() override { context_.info.in_flight.sub(); }

  void on_body(std::string_view bytes) override {
    if (refusal_) return refusal_->on_body(bytes);
    context_.stream.consumed(bytes.size());
    if (!accept_size(value_.size() + bytes.size())) return;
    value_.append(bytes);
    memory_.set(value_.size());
  }
  size_t incomplete_request_bytes() const override { return request_ended_ ? 0 : value_.size(); }

  void on_end(const http::Headers& trailers) override {
    if (refusal_) return refusal_->on_end(trailers);
    request_ended_ = true;
    if (request_.method == KeyRequest::Method::kGet) return read();
    if (request_.method == KeyRequest::Method::kDelete) {
      const Status status = web::refuse_body(value_);
      if (!status.ok()) return respond(key_error(status));
    }
    request_.ttl_s > 0 ? grant_lease() : write();
  }

  void on_abort(const http::Abort&) override { call_.reset(); }

 private:
  // Answers the request if a value of this size is too large.
  bool accept_size(uint64_t bytes) {
    const size_t limit = context_.limits.max_body_bytes;
    if (bytes > limit) respond(key_error(body_too_large(limit)));
    return bytes <= limit;
  }

  template <typename Response, typename Request>
  void call(std::string_view method, const Request& request,
            void (KeyResource::*next)(const Response&)) {
    const Status fits =
        rpc::check_send_size(request.ByteSizeLong(), context_.limits.max_send_bytes);
    if (!fits.ok()) return reject(key_error(fits));
    call_ = rpc::call_unary(
        context_.info.target, method, context_.options, rpc::serialize_message(request),
        [this, next](const rpc::CallResult& result, std::string_view bytes) {
          Response response;
          const Status status =
              result.status.ok() ? rpc::parse_message(bytes, response) : result.status;
          if (status.ok()) return (this->*next)(response);
          web::Answer error = key_error(status);
          // Otherwise the write may have happened, and revoking its lease would delete the key.
          const bool refused = error.status == 401 || error.status == 403 || error.status == 413;
          refused ? reject(std::move(error)) : respond(std::move(error));
        },
        [this](const rpc::Metadata& initial) { source_.note(initial); });
  }

  void read() {
    pb::RangeRequest range;
    range.set_key(request_.key);
    range.set_revision(request_.revision);
    range.set_serializable(request_.serializable);
    call(client::kRange.path, range, &KeyResource::on_read);
  }

  void on_read(const pb::RangeResponse& response) {
    store_revision_ = response.header().revision();
    if (response.kvs().empty()) return respond(key_error(not_found("key not found")));
    const mvccpb::KeyValue& pair = response.kvs(0);
    if (request_.if_match && !request_.if_match->matches(pair.mod_revision())) {
      return respond(precondition_failed(pair.mod_revision()));
    }
    web::Answer answer;
    if (request_.if_none_match && request_.if_none_match->matches(pair.mod_revision())) {
      answer.status = 304;
    }
    answer.content_type = "application/octet-stream";
    if (answer.status == 200) answer.body = pair.value();
    describe_key(answer, pair.mod_revision(), pair.lease());
    respond(std::move(answer));
  }

  void grant_lease() {
    pb::LeaseGrantRequest grant;
    grant.set_ttl(request_.ttl_s);
    call(client::kLeaseGrant.path, grant, &KeyResource::on_lease);
  }

  void on_lease(const pb::LeaseGrantResponse& response) {
    request_.lease = response.id();
    owns_lease_ = true;
    write();
  }

  // A missing key has the mod_revision 0. Comparisons cannot express "or", so each transaction
  // takes one tag of If-Match.
  void add_preconditions(pb::TxnRequest& txn) {
    const auto require = [&](pb::Compare::CompareResult relation, int64_t mod_revision) {
      pb::Compare& compare = *txn.add_compare();
      compare.set_key(request_.key);
      compare.set_target(pb::Compare::MOD);
      compare.set_result(relation);
      compare.set_mod_revision(mod_revision);
    };
    if (auto& tags = request_.if_match) {
      if (tags->any) {
        require(pb::Compare::GREATER, 0);
      } else {
        require(pb::Compare::EQUAL, tags->revisions.empty() ? -1 : tags->revisions.back());
      }
      if (!tags->revisions.empty()) tags->revisions.pop_back();
    }
    if (const auto& tags = request_.if_none_match) {
      if (tags->any) require(pb::Compare::EQUAL, 0);
      for (const int64_t revision : tags->revisions) require(pb::Compare::NOT_EQUAL, revision);
    }
    if (txn.compare().empty()) return;  // an unconditional write needs no read permission
    pb::RangeRequest& current = *txn.add_failure()->mutable_request_range();
    current.set_key(request_.key);
    current.set_keys_only(true);
  }

  void write() {
    pb::TxnRequest txn;
    add_preconditions(txn);
    if (request_.method == KeyRequest::Method::kDelete) {
      txn.add_success()->mutable_request_delete_range()->set_key(request_.key);
    } else {
      pb::PutRequest& put = *txn.add_success()->mutable_request_put();
      put.set_key(request_.key);
      put.set_value(value_);
      put.set_lease(request_.lease);
    }
    call(client::kTxn.path, txn, &KeyResource::on_written);
  }

  void on_written(const pb::TxnResponse& response) {
    if (response.responses().empty()) {
      return respond(key_error(internal_error("the member's response is incomplete")));
    }
    store_revision_ = response.header().revision();
    const pb::ResponseOp& result = response.responses(0);
    if (!response.succeeded()) {
      if (request_.if_match && !request_.if_match->revisions.empty()) return write();
      const auto& found = result.response_range().kvs();
      return reject(precondition_failed(found.empty() ? 0 : found[0].mod_revision()));
    }
    web::Answer answer;
    answer.status = 204;
    answer.content_type = "";
    if (request_.method == KeyRequest::Method::kPut) {
      describe_key(answer, store_revision_, request_.lease);
    } else if (result.response_delete_range().deleted() == 0) {
      answer = key_error(not_found("key not found"));
    }
    respond(std::move(answer));
  }

  // Responds to a request that has written nothing. If the revocation fails, the lease expires.
  void reject(web::Answer answer) {
    if (!owns_lease_) return respond(std::move(answer));
    pb::LeaseRevokeRequest revoke;
    revoke.set_id(request_.lease);
    call_ = rpc::call_unary(context_.info.target, client::kLeaseRevoke.path, context_.options,
                            rpc::serialize_message(revoke),
                            [this, answer = std::move(answer)](
                                const rpc::CallResult&, std::string_view) { respond(answer); });
  }

  static void describe_key(web::Answer& answer, int64_t mod_revision, int64_t lease) {
    answer.headers.add("etag", entity_tag(mod_revision));
    if (lease != 0) answer.headers.add("x-gatehouse-lease", std::to_string(lease));
  }

  void respond(web::Answer answer) {
    if (store_revision_ != 0) {
      answer.headers.add("x-gatehouse-revision", std::to_string(store_revision_));
    }
    answer.headers.add("cache-control", "private, no-cache");
    answer.headers.add("access-control-expose-headers",
                       "etag, x-gatehouse-revision, x-gatehouse-lease");
    source_.add_to(answer.headers);
    // Values are untrusted and share an origin with the API: a browser must not render them, run
    // them as scripts, or let another site embed them.
    answer.headers.add("x-content-type-options", "nosniff");
    answer.headers.add("content-security-policy", "default-src 'none'; sandbox");
    answer.headers.add("cross-origin-resource-policy", "same-origin");
    context_.info.count(answer.status);
    context_.info.duration().observe(
        std::chrono::microseconds(context_.executor.now_us() - started_us_));
    if (request_ended_) return web::send(context_.stream, answer, context_.cors);
    refusal_ = web::answer_now(context_.stream, answer, context_.cors);
  }

  const Context context_;
  const uint64_t started_us_;
  KeyRequest request_;
  client_memory::Hold memory_;  // of value_
  std::string value_;
  int64_t store_revision_ = 0;
  etcd::SourceHeaders source_;
  bool request_ended_ = false;
  bool owns_lease_ = false;
  std::unique_ptr<http::StreamHandler> refusal_;  // discards the body after an early error
  std::unique_ptr<rpc::ClientCall> call_;
};

}  // namespace

std::unique_ptr<http::StreamHandler> start_key_resource(Context context) {
  return std::make_unique<KeyResource>(std::move(context));
}

}  // namespace gatehouse::gateway
