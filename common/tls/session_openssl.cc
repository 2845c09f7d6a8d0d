// Sessions by OpenSSL 3, for builds with GATEHOUSE_TLS=openssl. Options, files and certificates are
// read and judged by the code of all builds, so what is refused, and in which words, is the same.
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <map>
#include <optional>
#include <utility>

#include "common/base/check.h"
#include "common/tls/cipher_suites.h"
#include "common/tls/error_text.h"
#include "common/tls/files.h"
#include "common/tls/names.h"
#include "common/tls/openssl.h"
#include "common/tls/session_impl.h"

namespace gatehouse::tls {
namespace {

using openssl::OwnedKey;
using openssl::OwnedSsl;
using openssl::OwnedX509;

constexpr size_t kMaxRecordBytes = 16384;
// A fatal "unexpected message", for who did not begin with TLS.
constexpr std::string_view kUnexpectedMessage("\x15\x03\x03\x00\x02\x02\x0a", 7);
// Of a private key in DER: RSA with 16384 bits.
constexpr size_t kMaxKeyBytes = size_t{16} * 1024;

std::string library_error() {
  const char* text = ERR_reason_error_string(ERR_peek_error());
  return text == nullptr ? "protocol error" : text;
}

Status cannot(const char* what) {
  return internal_error("tls: OpenSSL cannot " + std::string(what) + ": " + library_error());
}

OwnedX509 converted(const mbedtls_x509_crt& certificate) {
  const unsigned char* der = certificate.raw.p;
  return OwnedX509(d2i_X509(nullptr, &der, static_cast<long>(certificate.raw.len)));
}

Status use_identity(Context::Impl& from, SSL_CTX* to) {
  if (from.chain->raw.p == nullptr) return Status();
  for (const mbedtls_x509_crt* each = from.chain.get(); each != nullptr; each = each->next) {
    const OwnedX509 certificate = converted(*each);
    const bool leaf = each == from.chain.get();
    if (!certificate || (leaf ? SSL_CTX_use_certificate(to, certificate.get())
                              : SSL_CTX_add1_chain_cert(to, certificate.get())) != 1) {
      return cannot("use the certificate");
    }
  }
  std::string bytes(kMaxKeyBytes, '\0');
  auto* const begin = reinterpret_cast<unsigned char*>(bytes.data());
  const int size = mbedtls_pk_write_key_der(from.key.get(), begin, bytes.size());  // at the end
  OwnedKey key;
  if (size > 0) {
    const unsigned char* der = begin + bytes.size() - static_cast<size_t>(size);
    key.reset(d2i_AutoPrivateKey(nullptr, &der, size));
  }
  wipe(bytes);
  return key && SSL_CTX_use_PrivateKey(to, key.get()) == 1 ? Status() : cannot("use the key");
}

// In OpenSSL's names. Those of TLS 1.3 are always there.
Status use_cipher_suites(const Context::Impl& from, SSL_CTX* to) {
  std::string names;
  for (const int id : from.cipher_suites) {
    const char* suite = id == 0 ? nullptr : mbedtls_ssl_get_ciphersuite_name(id);
    if (suite == nullptr) continue;
    const std::string name = OPENSSL_cipher_name(iana_name(suite).c_str());
    if (name != "(NONE)" && !name.starts_with("TLS_")) names += (names.empty() ? "" : ":") + name;
  }
  if (names.empty()) {
    SSL_CTX_set_min_proto_version(to, TLS1_3_VERSION);
  } else if (SSL_CTX_set_cipher_list(to, names.c_str()) != 1) {
    return cannot("use any of the cipher suites");
  }
  SSL_CTX_set_ciphersuites(
      to, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256");
  return Status();
}

// A server's choice among what the client offers, each with a byte of length before it.
int on_alpn(SSL* /*ssl*/, const unsigned char** chosen, unsigned char* size,
            const unsigned char* offered, unsigned offered_size, void* context) {
  for (const std::string& own : static_cast<const Context::Impl*>(context)->alpn) {
    for (unsigned at = 0; at < offered_size; at += 1U + offered[at]) {
      if (own.size() != offered[at] || std::memcmp(own.data(), offered + at + 1, own.size()) != 0) {
        continue;
      }
      *chosen = offered + at + 1;
      *size = offered[at];
      return SSL_TLSEXT_ERR_OK;
    }
  }
  return SSL_TLSEXT_ERR_ALERT_FATAL;
}

void use_protocols(Context::Impl& from, SSL_CTX* to) {
  if (from.alpn.empty()) return;
  if (from.server) return SSL_CTX_set_alpn_select_cb(to, on_alpn, &from);
  std::string offer;
  for (const std::string& protocol : from.alpn) {
    offer += static_cast<char>(protocol.size());
    offer += protocol;
  }
  SSL_CTX_set_alpn_protos(to, reinterpret_cast<const unsigned char*>(offer.data()),
                          static_cast<unsigned>(offer.size()));
}

int verify_mode(const Context::Impl& context) {
  if (!context.server) return context.verifies ? SSL_VERIFY_PEER : SSL_VERIFY_NONE;
  if (context.client_auth == ClientAuth::kNone) return SSL_VERIFY_NONE;
  const bool required = context.client_auth == ClientAuth::kRequire;
  return required ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT : SSL_VERIFY_PEER;
}

// What makes OpenSSL send this alert.
int error_of(uint8_t alert) {
  switch (alert) {
    case SSL_AD_CERTIFICATE_EXPIRED:
      return X509_V_ERR_CERT_HAS_EXPIRED;
    case SSL_AD_CERTIFICATE_REVOKED:
      return X509_V_ERR_CERT_REVOKED;
    case SSL_AD_UNKNOWN_CA:
      return X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY;
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
      return X509_V_ERR_INVALID_PURPOSE;
    default:
      return X509_V_ERR_CERT_REJECTED;  // bad certificate
  }
}

// In the terms of mbed TLS, which the Verifier knows.
uint32_t flag_of(int error) {
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return MBEDTLS_X509_BADCERT_EXPIRED;
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return MBEDTLS_X509_BADCERT_FUTURE;
    case X509_V_ERR_INVALID_PURPOSE:
      return MBEDTLS_X509_BADCERT_EXT_KEY_USAGE;
    case X509_V_ERR_EE_KEY_TOO_SMALL:
    case X509_V_ERR_CA_KEY_TOO_SMALL:
      return MBEDTLS_X509_BADCERT_BAD_KEY;
    case X509_V_ERR_CA_MD_TOO_WEAK:
      return MBEDTLS_X509_BADCERT_BAD_MD;
    default:  // no way to a root, or a signature that is wrong
      return MBEDTLS_X509_BADCERT_NOT_TRUSTED;
  }
}

bool parse(const X509* certificate, Certificates& to) {
  unsigned char* der = nullptr;
  const int size = i2d_X509(certificate, &der);
  const bool parsed =
      size > 0 && mbedtls_x509_crt_parse_der(to.get(), der, static_cast<size_t>(size)) == 0;
  OPENSSL_free(der);
  return parsed;
}

// Flags of a peer's certificate that is not for what the peer does.
uint32_t misuse(const mbedtls_x509_crt& leaf, bool peer_is_client) {
  uint32_t flags = 0;
  if (mbedtls_x509_crt_check_key_usage(&leaf, MBEDTLS_X509_KU_DIGITAL_SIGNATURE) != 0) {
    flags |= MBEDTLS_X509_BADCERT_KEY_USAGE;
  }
  const std::string_view usage =
      peer_is_client
          ? std::string_view(MBEDTLS_OID_CLIENT_AUTH, MBEDTLS_OID_SIZE(MBEDTLS_OID_CLIENT_AUTH))
          : std::string_view(MBEDTLS_OID_SERVER_AUTH, MBEDTLS_OID_SIZE(MBEDTLS_OID_SERVER_AUTH));
  if (mbedtls_x509_crt_check_extended_key_usage(&leaf, usage.data(), usage.size()) != 0) {
    flags |= MBEDTLS_X509_BADCERT_EXT_KEY_USAGE;
  }
  return flags;
}

// Whom the context trusts. Any certificate of the file is one to trust, an intermediate too.
void use_roots(const Context::Impl& from, SSL_CTX* to) {
  X509_STORE* const store = SSL_CTX_get_cert_store(to);
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  const bool none = from.roots->raw.p == nullptr;
  for (const mbedtls_x509_crt* root = none ? nullptr : from.roots.get(); root != nullptr;
       root = root->next) {
    const OwnedX509 authority = converted(*root);
    if (!authority) continue;  // mbed TLS has taken it, and OpenSSL reads more than that
    X509_STORE_add_cert(store, authority.get());
    if (from.names_roots) SSL_CTX_add_client_CA(to, authority.get());
  }
}

struct OpenSslSession final : Session::Impl {
  using Impl::Impl;

  static int on_receive(BIO* bio, char* to, int size);
  static int on_send(BIO* bio, const char* bytes, int size);
  static long on_control(BIO* bio, int command, long number, void* pointer);
  static const BIO_METHOD* transport();
  static int on_chain(X509_STORE_CTX* chain, void* unused);
  static int on_fault(int sound, X509_STORE_CTX* chain);
  static void on_event(const SSL* ssl, int where, int value);

  Status start();
  Status handshake() override;
  void finish_handshake();
  Status read_records() override;
  Status write_records(std::string_view bytes) override;
  void write_close_notify() override;
  Status refuse(Status why) override;
  bool rest_is_light() const override;
  uint32_t judge(X509_STORE_CTX* chain);
  Status fail_by_library();

  std::optional<uint8_t> sent_alert;
  std::optional<uint8_t> received_alert;
  std::map<int, uint32_t> faults;  // of the peer's chain, by depth, as MBEDTLS_X509_BADCERT_*
  std::optional<Status> refusal;   // of the peer's certificate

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
  const uint32_t result = session.judge(chain);
  if (session.verifier.accepts(result)) {
    X509_STORE_CTX_set_error(chain, X509_V_OK);
    return 1;
  }
  session.refusal = session.verifier.refusal(result);
  X509_STORE_CTX_set_error(chain, error_of(alert_for_verification(result)));
  return 0;
}

void OpenSslSession::on_event(const SSL* ssl, int where, int value) {
  auto& session = *static_cast<OpenSslSession*>(SSL_get_app_data(ssl));
  const auto alert = static_cast<uint8_t>(value & 0xff);
  if (where == SSL_CB_WRITE_ALERT) session.sent_alert = alert;
  if (where == SSL_CB_READ_ALERT && alert != SSL_AD_CLOSE_NOTIFY) session.received_alert = alert;
}

int OpenSslSession::on_fault(int sound, X509_STORE_CTX* chain) {
  if (sound == 0) {
    const auto* ssl =
        static_cast<SSL*>(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
    auto& faults = static_cast<OpenSslSession*>(SSL_get_app_data(ssl))->faults;
    faults[X509_STORE_CTX_get_error_depth(chain)] |= flag_of(X509_STORE_CTX_get_error(chain));
  }
  return 1;  // to hear of all
}

// OpenSSL follows the signatures to a root; each certificate is then judged as in a handshake of
// mbed TLS, from the root to the leaf. MBEDTLS_X509_BADCERT_* flags.
uint32_t OpenSslSession::judge(X509_STORE_CTX* chain) {
  const Context::Impl& shared = context->impl();
  faults.clear();
  if (shared.verifies) {
    X509_STORE_CTX_set_verify_cb(chain, on_fault);
    X509_verify_cert(chain);
  }
  const STACK_OF(X509)* const whole = X509_STORE_CTX_get0_chain(chain);
  uint32_t result = 0;
  for (int depth = std::max(sk_X509_num(whole) - 1, 0); depth >= 0; --depth) {
    const X509* certificate =
        depth == 0 ? X509_STORE_CTX_get0_cert(chain) : sk_X509_value(whole, depth);
    const auto fault = faults.find(depth);
    uint32_t flags = fault == faults.end() ? 0 : fault->second;
    if (depth > 0 && flags == 0 && !shared.revoked) continue;  // nothing to say of it
    Certificates parsed;
    if (!parse(certificate, parsed)) {
      result |= MBEDTLS_X509_BADCERT_BAD_PK;
      continue;
    }
    if (depth == 0) {
      peer = read_names(*parsed.get());
      if (!shared.verifies) return 0;
      flags |= misuse(*parsed.get(), shared.server);
    }
    Verifier::on_certificate(&verifier, parsed.get(), depth, &flags);
    result |= flags;
  }
  if (peer) peer->verified = result == 0;
  return result;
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
  std::array<char, kMaxRecordBytes> record;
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
  } else if (handshaking && (SSL_get_shutdown(ssl.get()) & SSL_RECEIVED_SHUTDOWN) != 0) {
    failure = closed("connection closed by the peer during the handshake");
  } else {
    const std::string_view known = sent_alert ? reason_for_sent_alert(*sent_alert) : "";
    failure = closed(known.empty() ? library_error() : std::string(known));
  }
  return failure;
}

Status OpenSslSession::write_records(std::string_view bytes) {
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

Status prepare_sessions(Context::Impl& context) {
  const std::shared_ptr<SSL_CTX> made(
      SSL_CTX_new(context.server ? TLS_server_method() : TLS_client_method()), SSL_CTX_free);
  SSL_CTX* const to = made.get();
  if (to == nullptr) return cannot("start");
  SSL_CTX_set_options(to, SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE);
  SSL_CTX_set_mode(to, SSL_MODE_RELEASE_BUFFERS);  // 34 KiB that an idle connection does not need
  // The chain is that of the file. Otherwise every handshake builds and verifies one from the
  // roots.
  SSL_CTX_set_mode(to, SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_min_proto_version(to, context.min_tls13 ? TLS1_3_VERSION : TLS1_2_VERSION);
  SSL_CTX_set_max_proto_version(to, context.max_tls13 ? TLS1_3_VERSION : TLS1_2_VERSION);
  SSL_CTX_set1_groups_list(to, "X25519:P-256:P-384:P-521");
  GATEHOUSE_RETURN_IF_ERROR(use_cipher_suites(context, to));
  GATEHOUSE_RETURN_IF_ERROR(use_identity(context, to));
  use_protocols(context, to);

  SSL_CTX_set_verify(to, verify_mode(context), nullptr);
  SSL_CTX_set_cert_verify_callback(to, OpenSslSession::on_chain, nullptr);
  use_roots(context, to);
  // A resumed session would bring the client's certificate back without judging it again.
  if (!context.server || context.client_auth != ClientAuth::kNone) {
    SSL_CTX_set_options(to, SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(to, 0);
  } else {
    SSL_CTX_set_num_tickets(to, 1);  // the second is for browsers, which connect twice at once
  }
  SSL_CTX_set_session_cache_mode(to, SSL_SESS_CACHE_OFF);
  context.sessions = made;
  return Status();
}

Result<std::unique_ptr<Session::Impl>> Session::Impl::create(std::shared_ptr<const Context> context,
                                                             std::string host) {
  auto session = std::make_unique<OpenSslSession>(std::move(context), std::move(host));
  GATEHOUSE_RETURN_IF_ERROR(session->start());
  return std::unique_ptr<Impl>(std::move(session));
}

}  // namespace gatehouse::tls
