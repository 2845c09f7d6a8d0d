#include "etcd/usage/http_audit.h"

#include <string>
#include <utility>

#include "common/codec/base64.h"
#include "common/rpc/wire.h"
#include "common/web/answer.h"
#include "etcd/access/credentials.h"
#include "etcd/usage/audit_entry.h"

namespace gatehouse::usage {
namespace {

bool is_http_refusal(int status) {
  return status == 401 || status == 403 || status == 413 || status == 421 || status == 429;
}

// Without a colon the text might be a password.
std::string basic_user(std::string_view credentials) {
  const Result<std::string> pair = codec::base64_decode(credentials);
  const size_t colon = pair.ok() ? pair->find(':') : std::string::npos;
  return colon == std::string::npos ? "" : pair->substr(0, colon);
}

bool is_always_logged(const etcd::HttpRoute& row, std::string_view method, const AuditLog& log) {
  if (row.options.gateway || row.permission == etcd::HttpPermission::kPublic) return false;
  if (method == "GET" || method == "HEAD") return log.includes_reads() || row.options.audit_reads;
  return method != "OPTIONS";
}

class AuditedStream final : public web::StreamDecorator {
 public:
  AuditedStream(http::ServerStream& stream, AuditLog& log, const etcd::HttpRoute* row,
                Recorder* recorder, const etcd::TokenCache* tokens, const web::StartHandler& start)
      : StreamDecorator(stream),
        client_(stream),
        log_(log),
        becomes_call_(row == nullptr || row->options.gateway),
        always_logged_(row != nullptr && is_always_logged(*row, stream.request().method, log)),
        recorder_(recorder),
        tokens_(tokens) {
    start_handler(start);
    routed_ = true;
  }
  ~AuditedStream() override { destroy_handler(); }

  void on_abort(const http::Abort& why) override {
    if (!std::exchange(answered_, true) && always_logged_) write("Canceled");
    StreamDecorator::on_abort(why);
  }
  void send_head(int status, const http::Headers& headers) override {
    if (!std::exchange(answered_, true)) on_answer(status, headers);
    StreamDecorator::send_head(status, headers);
  }
  void send_body(std::string_view bytes) override {
    if (std::exchange(may_be_refusal_, false) && etcd::is_auth_error(bytes)) write("400");
    StreamDecorator::send_body(bytes);
  }
  void give_body(std::string&& bytes) override { client_.give_body(std::move(bytes)); }

 private:
  void on_answer(int status, const http::Headers& headers) {
    if (!becomes_call_) {
      if (is_http_refusal(status) || always_logged_) return write(std::to_string(status));
      may_be_refusal_ = status == 400;
      return;
    }
    // Routers refuse a request before there is a handler. Later answers are the Recorder's to log.
    if (routed_) return;
    if (is_http_refusal(status) || status == 400) return write(std::to_string(status));
    const std::optional<Status> refusal = rpc::status_from(headers);
    if (refusal && (refusal->code() == StatusCode::kResourceExhausted || recorder_ == nullptr)) {
      write(status_code_name(refusal->code()), refusal->message());
    }
  }

  void write(std::string_view result, std::string_view error = {}) {
    AuditEntry entry;
    entry.address = peer().address;
    if (peer().certificate_verified) entry.certificate = peer().certificate_common_name;
    const etcd::Credentials credentials = etcd::credentials_of(client_);
    if (credentials.kind == etcd::Credentials::Kind::kPassword) {
      entry.request.arguments["name"] = basic_user(credentials.value);
      // The name is only a claim until a login has produced a token.
      const std::string token = tokens_ != nullptr ? tokens_->find(credentials.value) : "";
      if (recorder_ != nullptr && !token.empty()) {
        rpc::Metadata metadata;
        metadata.emplace_back("token", token);
        entry.user = recorder_->user_of(metadata, peer());
      }
    } else if (recorder_ != nullptr) {
      entry.user = recorder_->user_of(etcd::options_as_caller(client_).metadata, peer());
    }
    if (recorder_ != nullptr) {
      const Recorder::Options& options = recorder_->options();
      entry.route = options.route;
      if (options.find_local_client) {
        entry.local_client = options.find_local_client(local_connection(peer()));
      }
    }
    entry.method.append(request().method).append(" ").append(web::path_of(request()));
    entry.result = result;
    entry.error = error;
    log_.write(audit_line(entry));
  }

  http::ServerStream& client_;
  AuditLog& log_;
  // Decided by the path, because a client can put gRPC's content type on any request.
  const bool becomes_call_;
  const bool always_logged_;
  Recorder* const recorder_;
  const etcd::TokenCache* const tokens_;
  bool answered_ = false;
  bool may_be_refusal_ = false;  // etcd reports a missing token as a bad request
  bool routed_ = false;
};

}  // namespace

std::unique_ptr<http::StreamHandler> start_audited(http::ServerStream& stream, AuditLog& log,
                                                   const etcd::HttpRoute* row, Recorder* recorder,
                                                   const etcd::TokenCache* tokens,
                                                   const web::StartHandler& start) {
  return std::make_unique<AuditedStream>(stream, log, row, recorder, tokens, start);
}

}  // namespace gatehouse::usage
