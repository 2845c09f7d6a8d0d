#include "proxy/identity/certificate_users.h"

#include <string>
#include <utility>

#include "etcd/access/credentials.h"
#include "proxy/identity/issued_token.h"

namespace gatehouse::identity {
namespace {

// Longer ones are no refusals: a watch says its own in a message, REST in a body.
constexpr size_t kMaxRefusalBytes = 512;

}  // namespace

// The stream with one more field, for who handles it; and the handler, for the stream.
class CertificateUsers::Vouched final : public http::StreamHandler, private http::ServerStream {
 public:
  Vouched(http::ServerStream& stream, std::shared_ptr<CertificateUsers*> users,
          const std::string& token, const Start& start)
      : stream_(stream), users_(std::move(users)), request_(stream.request()) {
    request_.headers.add("authorization", token);
    request_.headers.add(kIssuedTokenHeader, "true");
    handler_ = start(*this);
  }

  void on_body(std::string_view bytes) override { handler_->on_body(bytes); }
  void on_end(const http::Headers& trailers) override { handler_->on_end(trailers); }
  void on_writable() override { handler_->on_writable(); }
  bool waits_for_others() const override { return handler_->waits_for_others(); }
  void on_abort(const http::Abort& abort) override { handler_->on_abort(abort); }

 private:
  const http::RequestHead& request() const override { return request_; }
  const env::PeerInfo& peer() const override { return stream_.peer(); }
  int http_major() const override { return stream_.http_major(); }
  bool upgradable() const override { return stream_.upgradable(); }
  void send_head(int status, const http::Headers& headers) override {
    look_at(headers.get("grpc-message").value_or(""));
    stream_.send_head(status, headers);
  }
  void send_body(std::string_view bytes) override {
    look_at(bytes);
    stream_.send_body(bytes);
  }
  void send_end(const http::Headers& trailers) override {
    look_at(trailers.get("grpc-message").value_or(""));
    stream_.send_end(trailers);
  }
  size_t unsent() const override { return stream_.unsent(); }
  void consumed(size_t bytes) override { stream_.consumed(bytes); }
  void abort(http::ErrorCode code) override { stream_.abort(code); }

  void look_at(std::string_view text) const {
    if (!text.empty() && *users_ != nullptr) (*users_)->look_at(text);
  }

  http::ServerStream& stream_;
  const std::shared_ptr<CertificateUsers*> users_;
  http::RequestHead request_;
  std::unique_ptr<http::StreamHandler> handler_;
};

CertificateUsers::CertificateUsers(env::Executor& executor, Voucher& voucher,
                                   rpc::CallTarget& members, log::Logger logger, bool polls)
    : voucher_(voucher),
      revision_(executor, voucher, members, std::move(logger), polls),
      self_(std::make_shared<CertificateUsers*>(this)) {}

CertificateUsers::~CertificateUsers() { *self_ = nullptr; }

std::unique_ptr<http::StreamHandler> CertificateUsers::start(http::ServerStream& stream,
                                                             const Start& start) {
  const etcd::Credentials caller = etcd::credentials_of(stream);
  if (caller.kind != etcd::Credentials::Kind::kCertificate || caller.value.empty()) {
    return start(stream);
  }
  const std::string token = voucher_.token_for(std::string(caller.value));
  if (token.empty()) return start(stream);
  return std::make_unique<Vouched>(stream, self_, token, start);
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
