// Sessions by OpenSSL 3.

#include <algorithm>
#include <array>
#include <cstring>
#include <optional>
#include <utility>

#include "common/base/check.h"
#include "common/tls/error_text.h"
#include "common/tls/names.h"
#include "common/tls/openssl/certificates.h"
#include "common/tls/openssl/config.h"
#include "common/tls/openssl/path.h"
#include "common/tls/session_impl.h"

namespace gatehouse::tls {
namespace {

constexpr size_t kMaxRecordBytes = 16384;
// A fatal "unexpected message", for who did not begin with TLS.
constexpr std::string_view kUnexpectedMessage("\x15\x03\x03\x00\x02\x02\x0a", 7);

// The verification error for which OpenSSL sends the matching alert.
int error_of(Refusal refusal) {
  switch (refusal) {
    case Refusal::kExpired:
    case Refusal::kNotYetValid:
      return X509_V_ERR_CERT_HAS_EXPIRED;
    case Refusal::kRevoked:
      return X509_V_ERR_CERT_REVOKED;
    case Refusal::kUnknownAuthority:
      return X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY;
    case Refusal::kUsage:
      return X509_V_ERR_INVALID_PURPOSE;
    default:
      return X509_V_ERR_CERT_REJECTED;  // bad certificate
  }
}

struct OpenSslSession final : Session::Impl {
  using Impl::Impl;

  static int on_receive(BIO* bio, char* to, int size);
  static int on_send(BIO* bio, const char* bytes, int size);
  static long on_control(BIO* bio, int command, long number, void* pointer);
  static const BIO_METHOD* transport();
  static int on_chain(X509_STORE_CTX* chain, void* unused);
  static void on_event(const SSL* ssl, int where, int value);

  Status start();
  Status handshake() override;
  void finish_handshake();
  Status read_records() override;
  Status write_records(std::string_view bytes) override;
  void write_close_notify() override;
  Status refuse(Status why) override;
  bool rest_is_light() const override;
  Status fail_by_library();

  std::optional<uint8_t> sent_alert;
  std::optional<uint8_t> received_alert;
  std::optional<Status> refusal;  // of the peer's certificate

  OwnedSsl ssl;
};

int OpenSslSession::on_receive(BIO* bio, char* to, int size) {
  auto& session = *static_cast<OpenSslSession*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  if (session.input.empty()) {
    BIO_set_retry_read(bio);
    return -1;
  }
  const size_t taken = std::min(static_cast<size_t>(size), session.input.size());
  std::memcpy(to, session.input.data(), taken);
  session.input.remove_prefix(taken);
  return static_cast<int>(taken);
}

int OpenSslSession::on_send(BIO* bio, const char* bytes, int size) {
  static_cast<OpenSslSession*>(BIO_get_data(bio))->output.append(bytes, static_cast<size_t>(size));
  return size;
}

long OpenSslSession::on_control(BIO* /*bio*/, int command, long /*number*/, void* /*pointer*/) {
  return command == BIO_CTRL_FLUSH ? 1 : 0;
}

const BIO_METHOD* OpenSslSession::transport() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "session");
    CHECK(made != nullptr);
    BIO_meth_set_read(made, on_receive);
    BIO_meth_set_write(made, on_send);
    BIO_meth_set_ctrl(made, on_control);
    return made;
  }();
  return method;
}

// Before the message that ends a handshake, or that tells the peer why not.
int OpenSslSession::on_chain(X509_STORE_CTX* chain, void* /*unused*/) {
  const auto* ssl =
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto& session = *static_cast<OpenSslSession*>(SSL_get_app_data(ssl));
  session.peer = read_names(X509_STORE_CTX_get0_cert(chain));
  if (!session.context->impl().verifies) return 1;
  const Verifier verdict = verify_chain(chain, session.verifier);
  if (verdict.accepts()) {
    session.verifier = verdict;
    session.peer->verified = true;
    X509_STORE_CTX_set_error(chain, X509_V_OK);
    return 1;
  }
  session.refusal = verdict.error();
  X509_STORE_CTX_set_error(chain, error_of(verdict.refusal()));
  return 0;
}

void OpenSslSession::on_event(const SSL* ssl, int where, int value) {
  auto& session = *static_cast<OpenSslSession*>(SSL_get_app_data(ssl));
  const auto alert = static_cast<uint8_t>(value & 0xff);
  if (where == SSL_CB_WRITE_ALERT) session.sent_alert = alert;
  if (where == SSL_CB_READ_ALERT && alert != SSL_AD_CLOSE_NOTIFY) session.received_alert = alert;
}

Status OpenSslSession::start() {
  const Context::Impl& shared = context->impl();
  ssl.reset(SSL_new(static_cast<SSL_CTX*>(shared.sessions.get())));
  BIO* const bio = ssl ? BIO_new(transport()) : nullptr;
  if (bio == nullptr) return resource_exhausted("tls: new session: " + library_error());
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl.get(), bio, bio);
  SSL_set_app_data(ssl.get(), this);
  SSL_set_info_callback(ssl.get(), on_event);
  if (shared.server) {
    SSL_set_accept_state(ssl.get());
    return Status();
  }
  SSL_set_connect_state(ssl.get());
  // An address is not sent as SNI (RFC 6066 section 3).
  if (canonical_ip(host).empty()) server_name = host;
  if (!server_name.empty()) SSL_set_tlsext_host_name(ssl.get(), server_name.c_str());
  return handshake();
}

Status OpenSslSession::handshake() {
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl.get());
  if (result == 1) {
    finish_handshake();
    return Status();
  }
  return SSL_get_error(ssl.get(), result) == SSL_ERROR_WANT_READ ? Status() : fail_by_library();
}

// A server that has sent its Finished, as in TLS 1.3, and waits for no certificate.
bool OpenSslSession::rest_is_light() const {
  const Context::Impl& shared = context->impl();
  char first = 0;
  return shared.server && shared.client_auth == ClientAuth::kNone &&
         SSL_get_finished(ssl.get(), &first, 1) > 0;
}

void OpenSslSession::finish_handshake() {
  const char* suite = SSL_CIPHER_standard_name(SSL_get_current_cipher(ssl.get()));
  if (suite != nullptr) cipher_suite = suite;
  version = SSL_version(ssl.get()) == TLS1_3_VERSION ? "TLS1.3" : "TLS1.2";
  const unsigned char* protocol = nullptr;
  unsigned size = 0;
  SSL_get0_alpn_selected(ssl.get(), &protocol, &size);
  alpn.assign(reinterpret_cast<const char*>(protocol), size);
  const char* asked = SSL_get_servername(ssl.get(), TLSEXT_NAMETYPE_host_name);
  if (context->impl().server && asked != nullptr) server_name = asked;
  state = State::kOpen;
}

Status OpenSslSession::read_records() {
  // On the stack, a hardened build would clear it for every call.
  thread_local std::array<char, kMaxRecordBytes> record;
  plaintext.reserve(plaintext.size() + input.size());
  for (;;) {
    size_t size = 0;
    ERR_clear_error();
    if (SSL_read_ex(ssl.get(), record.data(), record.size(), &size) == 1) {
      plaintext.append(record.data(), size);
      continue;
    }
    switch (SSL_get_error(ssl.get(), 0)) {
      case SSL_ERROR_WANT_READ:
        return Status();
      case SSL_ERROR_ZERO_RETURN:
        peer_closed = true;
        return Status();
      default:
        return fail_by_library();
    }
  }
}

Status OpenSslSession::fail_by_library() {
  const int reason = ERR_GET_REASON(ERR_peek_error());
  const bool handshaking = state == State::kHandshake;
  state = State::kFailed;
  if (refusal) {
    failure = *refusal;
  } else if (received_alert && reason >= SSL_AD_REASON_OFFSET) {
    failure = unavailable("remote error: tls: " + alert_name(*received_alert));
  } else if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
    failure = Status(StatusCode::kUnauthenticated, "tls: client did not present a certificate");
  } else if (reason == SSL_R_UNSAFE_LEGACY_RENEGOTIATION_DISABLED) {
    failure = closed("the peer does not support secure renegotiation (RFC 5746)");
  } else if (handshaking && (SSL_get_shutdown(ssl.get()) & SSL_RECEIVED_SHUTDOWN) != 0) {
    failure = closed("connection closed by the peer during the handshake");
  } else {
    const std::string_view known = sent_alert ? reason_for_sent_alert(*sent_alert) : "";
    failure = closed(known.empty() ? library_error() : std::string(known));
  }
  return failure;
}

Status OpenSslSession::write_records(std::string_view bytes) {
  constexpr size_t kRecordOverheadBytes = 32;
  output.reserve(output.size() + bytes.size() +
                 (bytes.size() / kMaxRecordBytes + 1) * kRecordOverheadBytes);
  ERR_clear_error();
  size_t written = 0;  // all of it: on_send takes what comes
  const bool sent = SSL_write_ex(ssl.get(), bytes.data(), bytes.size(), &written) == 1;
  return sent ? Status() : fail_by_library();
}

void OpenSslSession::write_close_notify() {
  ERR_clear_error();
  SSL_shutdown(ssl.get());
}

Status OpenSslSession::refuse(Status why) {
  state = State::kFailed;
  output += kUnexpectedMessage;
  failure = std::move(why);
  return failure;
}

}  // namespace

void set_session_callbacks(SSL_CTX* config) {
  SSL_CTX_set_cert_verify_callback(config, OpenSslSession::on_chain, nullptr);
}

Result<std::unique_ptr<Session::Impl>> Session::Impl::create(std::shared_ptr<const Context> context,
                                                             std::string host) {
  auto session = std::make_unique<OpenSslSession>(std::move(context), std::move(host));
  GATEHOUSE_RETURN_IF_ERROR(session->start());
  return std::unique_ptr<Impl>(std::move(session));
}

}  // namespace gatehouse::tls
