// Sessions by mbed TLS.

#include <algorithm>
#include <charconv>
#include <cstring>
#include <mutex>
#include <optional>
#include <utility>

#include "common/tls/backend.h"
#include "common/tls/error_text.h"
#include "common/tls/library.h"
#include "common/tls/mbedtls/certificates.h"
#include "common/tls/mbedtls/config.h"
#include "common/tls/names.h"
#include "common/tls/session_impl.h"

namespace gatehouse::tls {
namespace {

// Type, version, length, level, description: an alert that is not encrypted.
constexpr size_t kClearAlertBytes = 7;

// A read goes here first, so that small records cost no growth of the plaintext string before their
// size is known.
constexpr size_t kFirstPieceBytes = 512;

// Callbacks of a configuration are not told which session they are for. They leave their findings
// here, and the session collects them as soon as the library returns.
thread_local std::string requested_name;
thread_local std::optional<uint8_t> received_alert;

int on_server_name(void* /*unused*/, mbedtls_ssl_context* /*ssl*/, const unsigned char* name,
                   size_t size) {
  requested_name = view_of(name, size);
  return 0;
}

// The error log is the only public interface that has the number of a peer's alert. It is used for
// nothing but the error message.
void on_log(void* /*unused*/, int /*level*/, const char* /*file*/, int /*line*/, const char* text) {
  constexpr std::string_view kPrefix = "is a fatal alert message (msg ";
  const std::string_view line = text;
  const size_t at = line.find(kPrefix);
  uint8_t alert = 0;
  if (at != std::string_view::npos &&
      std::from_chars(text + at + kPrefix.size(), text + line.size(), alert).ec == std::errc()) {
    received_alert = alert;
  }
}

// Which verification flags mean a refusal, and the alert that the library sends for them.
struct RefusalCode {
  Refusal refusal;
  uint32_t flags;
  uint8_t alert;
};
constexpr RefusalCode kRefusalCodes[] = {
    {Refusal::kExpired, MBEDTLS_X509_BADCERT_EXPIRED, MBEDTLS_SSL_ALERT_MSG_CERT_EXPIRED},
    {Refusal::kNotYetValid, MBEDTLS_X509_BADCERT_FUTURE, MBEDTLS_SSL_ALERT_MSG_CERT_EXPIRED},
    {Refusal::kRevoked, MBEDTLS_X509_BADCERT_REVOKED, MBEDTLS_SSL_ALERT_MSG_CERT_REVOKED},
    {Refusal::kUnknownAuthority, MBEDTLS_X509_BADCERT_NOT_TRUSTED,
     MBEDTLS_SSL_ALERT_MSG_UNKNOWN_CA},
    {Refusal::kUsage, MBEDTLS_X509_BADCERT_EXT_KEY_USAGE, MBEDTLS_SSL_ALERT_MSG_UNSUPPORTED_CERT},
    {Refusal::kWeak,
     MBEDTLS_X509_BADCERT_BAD_MD | MBEDTLS_X509_BADCERT_BAD_PK | MBEDTLS_X509_BADCERT_BAD_KEY,
     MBEDTLS_SSL_ALERT_MSG_UNSUPPORTED_CERT},
};

RefusalCode code_of(Refusal refusal) {
  for (const RefusalCode& code : kRefusalCodes) {
    if (code.refusal == refusal) return code;
  }
  // The only flag for which the library sends "bad certificate".
  return {refusal, MBEDTLS_X509_BADCERT_CN_MISMATCH, MBEDTLS_SSL_ALERT_MSG_BAD_CERT};
}

// What the peer's certificate has, if that is why the library failed to parse it; otherwise null.
const char* unsupported_feature(int error) {
  if (is_unknown_algorithm(error)) return "a key or signature other than RSA or ECDSA";
  if (error == MBEDTLS_ERR_X509_FEATURE_UNAVAILABLE) return "critical certificatePolicies";
  if (error == MBEDTLS_ERR_X509_INVALID_EXTENSIONS + MBEDTLS_ERR_ASN1_UNEXPECTED_TAG) {
    return "a critical extension such as nameConstraints or policyConstraints";
  }
  return nullptr;
}

std::string iana_name(std::string name) {
  std::replace(name.begin(), name.end(), '-', '_');
  return name.starts_with("TLS1_3_") ? "TLS_" + name.substr(7) : name;
}

struct MbedTlsSession final : Session::Impl {
  using Impl::Impl;

  static int on_send(void* self, const unsigned char* bytes, size_t size);
  static int on_receive(void* self, unsigned char* to, size_t size);
  static int on_certificate(void* self, mbedtls_x509_crt* certificate, int depth, uint32_t* flags);

  Status start();
  Status handshake() override;
  Status check_verdict();
  Status finish_handshake();
  Status read_records() override;
  Status write_records(std::string_view bytes) override;
  void write_close_notify() override;
  Status refuse(Status why) override;
  Status fail(Status status, uint8_t alert);
  Status fail_with(int error);
  bool makes_progress();
  bool has_sent_alert() const;

  std::optional<uint8_t> sent_alert;  // the last one sent in clear
  uint8_t last_sent_type = 0;
  size_t sent_records = 0;  // in all
  size_t sent_before = 0;   // when the present call of mbed TLS began

  size_t idle_input = 0;  // input.size() when it last asked for more
  bool idle = false;

  bool saw_chain = false;
  SslContext ssl;
};

int MbedTlsSession::on_send(void* self, const unsigned char* bytes, size_t size) {
  auto& session = *static_cast<MbedTlsSession*>(self);
  session.output.append(reinterpret_cast<const char*>(bytes), size);
  session.sent_records++;
  session.last_sent_type = bytes[0];
  if (size == kClearAlertBytes && bytes[0] == kAlertRecord) session.sent_alert = bytes[6];
  return static_cast<int>(size);
}

int MbedTlsSession::on_receive(void* self, unsigned char* to, size_t size) {
  auto& session = *static_cast<MbedTlsSession*>(self);
  if (session.input.empty()) return MBEDTLS_ERR_SSL_WANT_READ;
  const size_t taken = std::min(size, session.input.size());
  std::memcpy(to, session.input.data(), taken);
  session.input.remove_prefix(taken);
  return static_cast<int>(taken);
}

// Called for each certificate of the path, from the trust anchor down to the leaf at depth 0.
int MbedTlsSession::on_certificate(void* self, mbedtls_x509_crt* certificate, int depth,
                                   uint32_t* flags) {
  auto& session = *static_cast<MbedTlsSession*>(self);
  session.saw_chain = true;
  Verifier& verifier = session.verifier;
  const CertificateInfo info = describe(*certificate);
  // Verifier checks the names: 2.28 knows no IP addresses, and both versions accept a common name.
  *flags &= ~static_cast<uint32_t>(MBEDTLS_X509_BADCERT_CN_MISMATCH);
  for (const RefusalCode& code : kRefusalCodes) {
    if ((*flags & code.flags) != 0) verifier.refuse(code.refusal, info);
  }
  verifier.check(info, depth == 0);
  if (depth == 0 && !verifier.accepts()) *flags |= code_of(verifier.refusal()).flags;
  return 0;  // anything else would hide the reason: the library then sets all flags
}

Status MbedTlsSession::start() {
  const Context::Impl& shared = context->impl();
  const auto& config = *static_cast<const MbedTlsConfig*>(shared.sessions.get());
  int error = mbedtls_ssl_setup(ssl.get(), config.ssl.get());
  if (error != 0) return resource_exhausted("tls: new session: " + error_text(error));
  mbedtls_ssl_set_bio(ssl.get(), this, on_send, on_receive, nullptr);
  if (shared.verifies) mbedtls_ssl_set_verify(ssl.get(), on_certificate, this);
  if (shared.server) return Status();
  // An address is not sent as SNI (RFC 6066 section 3); a null name tells mbed TLS that we verify
  // it ourselves.
  if (canonical_ip(host).empty()) server_name = host;
  error = mbedtls_ssl_set_hostname(ssl.get(), server_name.empty() ? nullptr : server_name.c_str());
  if (error != 0) return invalid_argument("tls: server_name: " + error_text(error));
  return handshake();
}

// mbed TLS may ask for more although there is more, after a message it skips. True: call it again.
// Asking twice without having taken a byte would be a loop that no input ends.
bool MbedTlsSession::makes_progress() {
  if (input.empty()) return false;
  const bool stuck = idle && idle_input == input.size();
  idle = true;
  idle_input = input.size();
  return !stuck;
}

Status MbedTlsSession::handshake() {
  idle = false;
  while (!handshake_over(ssl.get())) {
    sent_before = sent_records;
    const int error = mbedtls_ssl_handshake_step(ssl.get());
    if (!requested_name.empty()) server_name = std::exchange(requested_name, {});
    if (saw_chain) GATEHOUSE_RETURN_IF_ERROR(check_verdict());
    if (error == MBEDTLS_ERR_SSL_WANT_READ) {
      if (makes_progress()) continue;
      if (input.empty()) return Status();
      return fail_with(MBEDTLS_ERR_SSL_INTERNAL_ERROR);
    }
    if (error != 0) return fail_with(error);
  }
  return finish_handshake();
}

// Both the library and Verifier must accept the peer's chain.
Status MbedTlsSession::check_verdict() {
  const uint32_t flags = mbedtls_ssl_get_verify_result(ssl.get());
  if (flags == 0 && verifier.accepts()) return Status();
  if (flags == MBEDTLS_X509_BADCERT_KEY_USAGE) {
    verifier.refuse(Refusal::kInvalid, {},
                    "tls: the certificate's keyUsage lacks digitalSignature, which " +
                        library_name() + " requires" + kUseOpenSsl);
  }
  return fail(verifier.error(), code_of(verifier.refusal()).alert);
}

Status MbedTlsSession::finish_handshake() {
  const Context::Impl& shared = context->impl();
  const mbedtls_x509_crt* const certificate = mbedtls_ssl_get_peer_cert(ssl.get());
  const bool anonymous = certificate == nullptr && shared.client_auth == ClientAuth::kRequest;
  if (shared.verifies && !anonymous) GATEHOUSE_RETURN_IF_ERROR(check_verdict());
  if (certificate != nullptr) {
    peer = describe(*certificate).names;
    peer->verified = verifier.accepts();
  }
  const char* suite = mbedtls_ssl_get_ciphersuite(ssl.get());
  if (suite != nullptr) cipher_suite = iana_name(suite);
  version = is_tls13(ssl.get()) ? "TLS1.3" : "TLS1.2";
  const char* protocol = mbedtls_ssl_get_alpn_protocol(ssl.get());
  if (protocol != nullptr) alpn = protocol;
  state = State::kOpen;
  return Status();
}

Status MbedTlsSession::read_records() {
  idle = false;
  for (;;) {
    unsigned char first[kFirstPieceBytes];
    sent_before = sent_records;
    const int got = mbedtls_ssl_read(ssl.get(), first, sizeof(first));
    if (got > 0) {
      plaintext.append(reinterpret_cast<const char*>(first), static_cast<size_t>(got));
      idle = false;
      const size_t rest = mbedtls_ssl_get_bytes_avail(ssl.get());
      if (rest == 0) continue;
      const size_t size = plaintext.size();
      plaintext.resize(size + rest);
      const int more = mbedtls_ssl_read(
          ssl.get(), reinterpret_cast<unsigned char*>(plaintext.data()) + size, rest);
      plaintext.resize(size + static_cast<size_t>(std::max(more, 0)));
      if (more < 0) return fail_with(more);
      continue;
    }
    if (got == MBEDTLS_ERR_SSL_PEER_CLOSE_NOTIFY) {
      peer_closed = true;
      return Status();
    }
    if (got == MBEDTLS_ERR_SSL_WANT_READ || got == 0 || is_new_session_ticket(got)) {
      if (makes_progress()) continue;
      if (input.empty()) return Status();
      return fail_with(MBEDTLS_ERR_SSL_INTERNAL_ERROR);
    }
    return fail_with(got);
  }
}

// Ends the session. The alert is sent unless the call that failed has sent one.
Status MbedTlsSession::fail(Status status, uint8_t alert) {
  state = State::kFailed;
  failure = std::move(status);
  if (!has_sent_alert()) {
    static_cast<void>(
        mbedtls_ssl_send_alert_message(ssl.get(), MBEDTLS_SSL_ALERT_LEVEL_FATAL, alert));
  }
  return failure;
}

Status MbedTlsSession::fail_with(int error) {
  if (error == MBEDTLS_ERR_SSL_FATAL_ALERT_MESSAGE) {
    state = State::kFailed;  // and no alert: the peer has left
    const std::optional<uint8_t> alert = std::exchange(received_alert, std::nullopt);
    failure = unavailable("remote error: tls: " + (alert ? alert_name(*alert) : "fatal alert"));
    return failure;
  }
  if (error == MBEDTLS_ERR_SSL_PEER_CLOSE_NOTIFY) {
    state = State::kFailed;
    failure = closed("connection closed by the peer during the handshake");
    return failure;
  }
  if (error == MBEDTLS_ERR_SSL_NO_CLIENT_CERTIFICATE) {
    return fail(Status(StatusCode::kUnauthenticated, "tls: client did not present a certificate"),
                MBEDTLS_SSL_ALERT_MSG_BAD_CERT);
  }
  if (const char* feature = unsupported_feature(error)) {
    return fail(Status(StatusCode::kUnauthenticated,
                       cannot_check(std::string("tls: a certificate of the peer has ") + feature)),
                MBEDTLS_SSL_ALERT_MSG_BAD_CERT);
  }
  // 2.28 cannot reassemble a handshake message; 3.6 can, up to the size of its input buffer.
  if ((error == MBEDTLS_ERR_SSL_FEATURE_UNAVAILABLE || error == MBEDTLS_ERR_SSL_BAD_INPUT_DATA) &&
      state == State::kHandshake) {
    return fail(closed("the handshake needs a feature that " + library_name() +
                       " lacks, such as certificate chains over 16 KiB" + kUseOpenSsl),
                MBEDTLS_SSL_ALERT_MSG_HANDSHAKE_FAILURE);
  }
  std::string_view reason;
  if (has_sent_alert() && sent_alert.has_value()) reason = reason_for_sent_alert(*sent_alert);
  return fail(closed(reason.empty() ? error_text(error) : std::string(reason)),
              state == State::kHandshake ? MBEDTLS_SSL_ALERT_MSG_HANDSHAKE_FAILURE
                                         : MBEDTLS_SSL_ALERT_MSG_UNEXPECTED_MESSAGE);
}

// TLS 1.3 hides the type of what it encrypts, but a call that fails sends nothing else.
bool MbedTlsSession::has_sent_alert() const {
  return sent_records != sent_before && (last_sent_type == kAlertRecord || is_tls13(ssl.get()));
}

Status MbedTlsSession::write_records(std::string_view bytes) {
  sent_before = sent_records;
  while (!bytes.empty()) {
    // One record a call; on_send always takes all, so there is no "want write".
    const int written = mbedtls_ssl_write(
        ssl.get(), reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
    if (written <= 0) return fail_with(written);
    bytes.remove_prefix(static_cast<size_t>(written));
  }
  return Status();
}

void MbedTlsSession::write_close_notify() {
  // It can only fail for want of memory or sequence numbers, and then the peer sees a truncated
  // stream, as it should.
  static_cast<void>(mbedtls_ssl_close_notify(ssl.get()));
}

Status MbedTlsSession::refuse(Status why) {
  sent_before = sent_records;
  return fail(std::move(why), MBEDTLS_SSL_ALERT_MSG_UNEXPECTED_MESSAGE);
}

}  // namespace

void set_session_callbacks(mbedtls_ssl_config* config) {
  mbedtls_ssl_conf_sni(config, on_server_name, nullptr);
  mbedtls_ssl_conf_dbg(config, on_log, nullptr);
#if defined(MBEDTLS_DEBUG_C)
  static std::once_flag once;
  std::call_once(once, [] { mbedtls_debug_set_threshold(1); });  // errors only
#endif
}

Result<std::unique_ptr<Session::Impl>> Session::Impl::create(std::shared_ptr<const Context> context,
                                                             std::string host) {
  auto session = std::make_unique<MbedTlsSession>(std::move(context), std::move(host));
  GATEHOUSE_RETURN_IF_ERROR(session->start());
  return std::unique_ptr<Impl>(std::move(session));
}

}  // namespace gatehouse::tls
