#include "proxy/identity/certificate_users.h"

#include <string>
#include <utility>

#include "common/web/stream_decorator.h"
#include "etcd/access/credentials.h"
#include "proxy/identity/issued_token.h"

namespace gatehouse::identity {
namespace {

// Longer ones are no refusals: a watch says its own in a message, REST in a body.
constexpr size_t kMaxRefusalBytes = 512;

}  // namespace

// The stream with one more field, for who handles it; and the handler, for the stream.
class CertificateUsers::Vouched final : public web::StreamDecorator {
 public:
  Vouched(http::ServerStream& stream, CertificateUsers& users, const std::string& token,
          const Start& start)
      : StreamDecorator(stream),
        users_(users),
        users_lifetime_(users.lifetime_.observe()),
        request_(stream.request()) {
    request_.headers.add("authorization", token);
    request_.headers.add(kIssuedTokenHeader, "true");
    start_handler(start);
  }
  ~Vouched() override { destroy_handler(); }

 private:
  const http::RequestHead& request() const override { return request_; }
  void send_head(int status, const http::Headers& headers) override {
    look_at(headers.get("grpc-message").value_or(""));
    StreamDecorator::send_head(status, headers);
  }
  void send_body(std::string_view bytes) override {
    look_at(bytes);
    StreamDecorator::send_body(bytes);
  }
  void send_end(const http::Headers& trailers) override {
    look_at(trailers.get("grpc-message").value_or(""));
    StreamDecorator::send_end(trailers);
  }

  void look_at(std::string_view text) const {
    if (!text.empty() && !users_lifetime_.expired()) users_.look_at(text);
  }

  CertificateUsers& users_;
  const env::Lifetime::Observer users_lifetime_;
  http::RequestHead request_;
};

CertificateUsers::CertificateUsers(env::Executor& executor, Voucher& voucher,
                                   rpc::CallTarget& members, log::Logger logger, bool polls)
    : voucher_(voucher), revision_(executor, voucher, members, std::move(logger), polls) {}

CertificateUsers::~CertificateUsers() { lifetime_.cancel(); }

std::unique_ptr<http::StreamHandler> CertificateUsers::start(http::ServerStream& stream,
                                                             const Start& start) {
  const etcd::Credentials caller = etcd::credentials_of(stream);
  if (caller.kind != etcd::Credentials::Kind::kCertificate || caller.value.empty()) {
    return start(stream);
  }
  const std::string token = voucher_.token_for(std::string(caller.value));
  if (token.empty()) return start(stream);
  return std::make_unique<Vouched>(stream, *this, token, start);
}

void CertificateUsers::look_at(std::string_view text) {
  if (text.size() > kMaxRefusalBytes) return;
  // The v2 API has one text for all refusals.
  if (etcd::is_auth_error(text) ||
      text.find("Insufficient credentials") != std::string_view::npos) {
    revision_.verify();
  }
}

}  // namespace gatehouse::identity
