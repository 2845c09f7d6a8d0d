#include "common/tls/session.h"

#include <ctime>
#include <utility>

#include "common/base/check.h"
#include "common/tls/session_impl.h"

namespace gatehouse::tls {

Session::Session(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Session::~Session() = default;

Result<std::unique_ptr<Session>> Session::create(std::shared_ptr<const Context> context,
                                                 std::string_view server_name) {
  CHECK(context != nullptr);
  Result<std::string> host = host_of_session(context->impl(), server_name);
  if (!host.ok()) return host.status();
  Result<std::unique_ptr<Impl>> impl = Impl::create(std::move(context), *std::move(host));
  if (!impl.ok()) return impl.status();
  return std::unique_ptr<Session>(new Session(*std::move(impl)));
}

Status Session::feed(std::string_view ciphertext) {
  Impl& self = *impl_;
  if (self.state == Impl::State::kFailed) return self.failure;
  if (ciphertext.empty() || self.peer_closed) return Status();
  if (!std::exchange(self.seen_input, true)) {
    // The libraries would wait for a whole record of whatever length the next bytes happen to
    // spell.
    const auto type = static_cast<uint8_t>(ciphertext[0]);
    if (type != kHandshakeRecord && type != kAlertRecord) {
      return self.refuse(closed("first record does not look like a TLS handshake"));
    }
  }
  self.input = ciphertext;
  Status status;
  if (self.state == Impl::State::kHandshake) {
    status = self.handshake();
    const std::shared_ptr<SeenCertificates>& seen = self.context->impl().credentials.seen;
    if (seen != nullptr && self.state == Impl::State::kOpen && self.verifier.accepts()) {
      seen->note(self.verifier.leaf(), std::time(nullptr));
    }
  }
  if (status.ok() && self.state == Impl::State::kOpen) status = self.read_records();
  self.input = {};
  return status;
}

Status Session::end_of_input() {
  Impl& self = *impl_;
  if (self.state == Impl::State::kFailed) return self.failure;
  if (self.peer_closed) return Status();
  self.failure =
      closed(self.state == Impl::State::kHandshake
                 ? "connection closed by the peer during the handshake"
                 : "connection closed by the peer without close_notify: data may be truncated");
  self.state = Impl::State::kFailed;
  return self.failure;
}

Status Session::write(std::string_view plaintext) {
  Impl& self = *impl_;
  if (self.state == Impl::State::kFailed) return self.failure;
  if (self.state == Impl::State::kHandshake) {
    return Status(StatusCode::kFailedPrecondition, "tls: write before the handshake is done");
  }
  if (self.close_sent) {
    return Status(StatusCode::kFailedPrecondition, "tls: write after close_notify");
  }
  return plaintext.empty() ? Status() : self.write_records(plaintext);
}

void Session::close_notify() {
  Impl& self = *impl_;
  if (self.state == Impl::State::kFailed || std::exchange(self.close_sent, true)) return;
  self.write_close_notify();
}

void Session::take_plaintext(std::string& to) { take(impl_->plaintext, to); }
void Session::take_output(std::string& to) { take(impl_->output, to); }
size_t Session::plaintext_size() const { return impl_->plaintext.size(); }
size_t Session::output_size() const { return impl_->output.size(); }
bool Session::handshake_done() const { return !impl_->version.empty(); }
bool Session::rest_is_light() const { return impl_->rest_is_light(); }
bool Session::peer_closed() const { return impl_->peer_closed; }
std::string_view Session::alpn() const { return impl_->alpn; }

const PeerCertificate* Session::peer_certificate() const {
  return handshake_done() && impl_->peer ? &*impl_->peer : nullptr;
}

void Session::on_revocation(std::function<void(Status)>&& revoked) {
  const std::vector<CertificateId>& chain = impl_->verifier.chain();
  if (chain.empty()) return;
  impl_->revocation = std::make_unique<Revocations::Subscription>(
      *impl_->context->impl().credentials.latest_revoked, chain, std::move(revoked));
}

std::string_view Session::version() const { return impl_->version; }
std::string_view Session::cipher_suite() const { return impl_->cipher_suite; }
std::string_view Session::server_name() const { return impl_->server_name; }

}  // namespace gatehouse::tls
