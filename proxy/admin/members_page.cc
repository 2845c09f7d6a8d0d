#include "proxy/admin/members_page.h"

#include <string>
#include <utility>
#include <vector>

#include "common/httpio/one_request.h"
#include "common/web/answer.h"
#include "etcd/access/http_caller.h"
#include "etcd/client/methods.h"
#include "etcd/gateway/on_behalf.h"
#include "etcd/ui/member_urls.h"
#include "etcd/ui/members.h"
#include "proxy/identity/voucher.h"

namespace gatehouse::admin {

namespace {

constexpr uint64_t kAllMs = 2500;  // a member gives the others two seconds
constexpr uint64_t kOneMs = 1000;
constexpr int kNotFound = 404;

class Statuses final : public http::StreamHandler {
 public:
  Statuses(http::ServerStream& stream, const Context& parts, etcd::PasswordTarget& members)
      : stream_(stream), parts_(parts), caller_(stream, members, kAllMs) {
    // This comes first because it also exchanges a password for a token.
    caller_.call(client::kMemberList.path, "",
                 [this](const rpc::CallResult& result, std::string_view list) {
                   on_member_list(result.status, list);
                 });
  }
  void on_body(std::string_view bytes) override { stream_.consumed(bytes.size()); }
  void on_end(const http::Headers&) override {}
  void on_abort(const http::Abort&) override {
    all_.reset();
    caller_.cancel();
    each_.clear();
  }

 private:
  void on_member_list(const Status& status, std::string_view list) {
    if (status.code() == StatusCode::kUnauthenticated) {
      return web::send(stream_, gateway::error_answer(status), web::Cors::none());
    }
    if (etcd::credentials_of(stream_).kind == etcd::Credentials::Kind::kPassword) login_ = status;
    member_list_ = list;  // empty after other errors: the statuses are useful without URLs
    all_ = ask(parts_.upstream.preferred_address(),
               {.method = "GET", .path = std::string(ui::kMembersPath)}, kAllMs,
               [this](Result<httpio::Response> response) { on_all(std::move(response)); });
  }

  void send(web::Answer answer) {
    if (answer.status == 200) answer.body = ui::add_member_urls(answer.body, member_list_);
    web::send(stream_, answer, web::Cors::none());
  }

  // HTTP requests bypass the upstream, which would replace a certificate user's ticket.
  std::string member_token() const {
    const std::string token = caller_.token();
    identity::Voucher* const voucher = parts_.upstream.options().voucher;
    const auto user = voucher != nullptr ? voucher->user_of(token) : std::nullopt;
    // NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): only a voucher gives a user
    return user ? voucher->token_for(*user) : token;
  }

  std::unique_ptr<httpio::OneRequest> ask(const std::string& address,
                                          httpio::OneRequest::Content content, uint64_t timeout_ms,
                                          httpio::OneRequest::Done done) {
    if (const std::string token = member_token(); !token.empty()) {
      content.headers.add("authorization", token);
    }
    return std::make_unique<httpio::OneRequest>(parts_.upstream.executor(), parts_.http_dialer,
                                                address, std::move(content), timeout_ms,
                                                std::move(done));
  }

  void on_all(Result<httpio::Response> response) {
    if (!response.ok() || response->status == kNotFound) return ask_each();
    pass_on(std::move(*response));
  }

  void ask_each() {
    const std::vector<std::string> endpoints = parts_.upstream.endpoints();
    left_ = endpoints.size();
    for (const std::string& address : endpoints) {
      httpio::OneRequest::Content content;
      content.method = "POST";
      content.path = "/v3/maintenance/status";
      content.headers = {{"content-type", "application/json"}};
      content.body = "{}";
      each_.push_back(ask(address, std::move(content), kOneMs,
                          [this, address](Result<httpio::Response> response) {
                            on_one(address, std::move(response));
                          }));
    }
    if (endpoints.empty()) answer();
  }

  void on_one(const std::string& address, Result<httpio::Response> response) {
    if (!response.ok()) {
      statuses_.add_failure(address, response.status().message());
    } else if (response->status == 200) {
      statuses_.add(response->body);
      any_ = true;
    } else {
      statuses_.add_failure(address, "answered with status " + std::to_string(response->status));
      refusal_ = std::move(*response);
    }
    if (--left_ == 0) answer();
  }

  // Who may not ask any member is told so in its words.
  void answer() {
    if (!any_ && refusal_.status != 0) return pass_on(std::move(refusal_));
    send(statuses_.answer());
  }

  void pass_on(httpio::Response response) {
    // The token could not be renewed, which says nothing about the password.
    if (!login_.ok() && response.status != 200 && etcd::is_token_error(response.body)) {
      return send(gateway::error_answer(login_));
    }
    web::Answer answer;
    answer.status = response.status;
    answer.content_type = response.content_type;
    answer.body = std::move(response.body);
    send(std::move(answer));
  }

  http::ServerStream& stream_;
  const Context& parts_;
  etcd::HttpCaller caller_;
  Status login_;  // of the call that exchanges the caller's password, if there is one
  std::string member_list_;
  std::unique_ptr<httpio::OneRequest> all_;
  std::vector<std::unique_ptr<httpio::OneRequest>> each_;
  size_t left_ = 0;
  ui::MemberStatuses statuses_;
  bool any_ = false;
  httpio::Response refusal_;  // the last; status 0: none
};

}  // namespace

std::unique_ptr<http::StreamHandler> start_member_statuses(http::ServerStream& stream,
                                                           const Context& parts,
                                                           etcd::PasswordTarget& members) {
  return std::make_unique<Statuses>(stream, parts, members);
}

}  // namespace gatehouse::admin
