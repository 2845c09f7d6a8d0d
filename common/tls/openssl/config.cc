#include "common/tls/openssl/config.h"

#include <cstring>

#include "common/tls/backend.h"
#include "common/tls/context_impl.h"
#include "common/tls/library.h"
#include "common/tls/openssl/certificates.h"
#include "common/tls/openssl/path.h"

namespace gatehouse::tls {
namespace {

// The same as etcd: RSA keys of at least 1024 bits, no MD5 or SHA-1 signatures, and certificate
// messages of up to 256 KiB.
constexpr int kSecurityLevel = 1;
constexpr long kMaxChainBytes = 256L * 1024;

Status cannot(const char* what) {
  return internal_error("tls: OpenSSL cannot " + std::string(what) + ": " + library_error());
}

Status use_identity(const Context::Impl& from, SSL_CTX* to) {
  const auto* own = static_cast<const OpenSslCertificates*>(from.credentials.identity.get());
  if (own == nullptr) return Status();
  ERR_clear_error();
  bool usable = SSL_CTX_use_certificate(to, own->chain.front().get()) == 1 &&
                SSL_CTX_use_PrivateKey(to, own->key.get()) == 1;
  for (size_t i = 1; usable && i < own->chain.size(); ++i) {
    usable = SSL_CTX_add1_chain_cert(to, own->chain[i].get()) == 1;
  }
  if (usable) return Status();
  const std::string file = from.cert_file.empty() ? "" : "cert_file " + from.cert_file + ": ";
  return invalid_argument("tls: " + file + "the certificate cannot be used: " + library_error());
}

Status use_roots(const Context::Impl& from, SSL_CTX* to) {
  if (!from.verifies) return Status();
  if (!set_path_rules(SSL_CTX_get0_param(to))) return cannot("set up verification");
  const auto* roots = static_cast<const OpenSslCertificates*>(from.credentials.trusted.get());
  if (roots == nullptr) {
    return SSL_CTX_set_default_verify_paths(to) == 1 ? Status() : cannot("use the system's CAs");
  }
  for (const OwnedX509& root : roots->chain) {
    if (X509_STORE_add_cert(SSL_CTX_get_cert_store(to), root.get()) != 1 ||
        (from.names_roots && SSL_CTX_add_client_CA(to, root.get()) != 1)) {
      return cannot("use a CA certificate");
    }
  }
  return Status();
}

Status use_cipher_suites(const Context::Impl& from, SSL_CTX* to) {
  std::string tls12;
  std::string tls13;
  for (const std::string& suite : from.cipher_suites) {
    std::string& names = suite.find("_WITH_") == std::string::npos ? tls13 : tls12;
    names.append(names.empty() ? "" : ":").append(OPENSSL_cipher_name(suite.c_str()));
  }
  if (tls12.empty()) SSL_CTX_set_min_proto_version(to, TLS1_3_VERSION);
  const bool usable = (tls12.empty() || SSL_CTX_set_cipher_list(to, tls12.c_str()) == 1) &&
                      SSL_CTX_set_ciphersuites(to, tls13.c_str()) == 1;
  return usable ? Status() : cannot("use any of the cipher suites");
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

}  // namespace

std::string library_name() {
  return std::string("OpenSSL ") + OpenSSL_version(OPENSSL_VERSION_STRING);
}

bool has_tls13() { return true; }

bool has_cipher_suite(const std::string& iana_name) {
  // Initialization sorts the table that the lookup reads.
  return OPENSSL_init_ssl(0, nullptr) == 1 &&
         std::string_view(OPENSSL_cipher_name(iana_name.c_str())) != "(NONE)";
}

Status prepare_sessions(Context::Impl& context) {
  ERR_clear_error();
  const std::shared_ptr<SSL_CTX> made(
      SSL_CTX_new(context.server ? TLS_server_method() : TLS_client_method()), SSL_CTX_free);
  SSL_CTX* const to = made.get();
  if (to == nullptr) return cannot("start");
  SSL_CTX_set_options(to, SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE);
  SSL_CTX_set_mode(to, SSL_MODE_RELEASE_BUFFERS);  // 34 KiB that an idle connection does not need
  // The chain is that of the file. Otherwise every handshake builds and verifies one from the
  // roots.
  if (!context.credentials.complete_chain) SSL_CTX_set_mode(to, SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_security_level(to, kSecurityLevel);
  SSL_CTX_set_max_cert_list(to, kMaxChainBytes);
  SSL_CTX_set_min_proto_version(to, context.min_tls13 ? TLS1_3_VERSION : TLS1_2_VERSION);
  SSL_CTX_set_max_proto_version(to, context.max_tls13 ? TLS1_3_VERSION : TLS1_2_VERSION);
  SSL_CTX_set1_groups_list(to, "X25519:P-256:P-384:P-521");
  GATEHOUSE_RETURN_IF_ERROR(use_cipher_suites(context, to));
  GATEHOUSE_RETURN_IF_ERROR(use_identity(context, to));
  use_protocols(context, to);

  SSL_CTX_set_verify(to, verify_mode(context), nullptr);
  set_session_callbacks(to);
  GATEHOUSE_RETURN_IF_ERROR(use_roots(context, to));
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

}  // namespace gatehouse::tls
