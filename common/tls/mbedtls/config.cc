#include "common/tls/mbedtls/config.h"

#include <algorithm>
#include <array>

#include "common/tls/backend.h"
#include "common/tls/context_impl.h"
#include "common/tls/error_text.h"
#include "common/tls/library.h"
#include "common/tls/mbedtls/certificates.h"

// Several threads use one Context, including its private key and ticket keys.
#ifndef MBEDTLS_THREADING_C
#error "The mbed TLS engine needs MBEDTLS_THREADING_C"
#endif

namespace gatehouse::tls {
namespace {

// How long a client may resume a session. Ticket keys are rotated at the same interval.
constexpr uint32_t kTicketLifetimeS = 3600;

// The library writes dashes, and TLS1-3- for the suites of TLS 1.3. 0: unknown.
int suite_id(std::string name) {
  std::replace(name.begin(), name.end(), '_', '-');
  if (name.find("-WITH-") == std::string::npos) name.replace(0, 4, "TLS1-3-");
  return mbedtls_ssl_get_ciphersuite_id(name.c_str());
}

Status setup_status(int error) {
  return error == 0 ? Status() : internal_error("tls: " + error_text(error));
}

int auth_mode(const Context::Impl& context) {
  if (context.server && !context.verifies) return MBEDTLS_SSL_VERIFY_NONE;
  // With kRequest the session refuses a bad certificate itself. A client that skips verification
  // cannot use NONE: TLS 1.3 has no such mode, and peer_certificate() needs the certificate.
  const bool optional = !context.verifies || context.client_auth == ClientAuth::kRequest;
  return optional ? MBEDTLS_SSL_VERIFY_OPTIONAL : MBEDTLS_SSL_VERIFY_REQUIRED;
}

Status use_protocols(const Context::Impl& context, MbedTlsConfig& config) {
  set_curves(config.ssl.get());
  set_versions(config.ssl.get(), context.min_tls13, context.max_tls13);
  for (const std::string& name : context.cipher_suites) {
    config.cipher_suites.push_back(suite_id(name));
  }
  config.cipher_suites.push_back(0);
  mbedtls_ssl_conf_ciphersuites(config.ssl.get(), config.cipher_suites.data());
  if (context.alpn.empty()) return Status();
  for (const std::string& protocol : context.alpn) config.alpn.push_back(protocol.c_str());
  config.alpn.push_back(nullptr);
  return setup_status(mbedtls_ssl_conf_alpn_protocols(config.ssl.get(), config.alpn.data()));
}

Status use_credentials(const Context::Impl& context, mbedtls_ssl_config* ssl) {
  mbedtls_ssl_conf_authmode(ssl, auth_mode(context));
  if (const CertificateSet* roots = context.credentials.trusted.get()) {
    mbedtls_ssl_conf_ca_chain(ssl, static_cast<const MbedTlsCertificates*>(roots)->chain.get(),
                              nullptr);
  }
  if (!context.names_roots) {
    mbedtls_ssl_conf_cert_req_ca_list(ssl, MBEDTLS_SSL_CERT_REQ_CA_LIST_DISABLED);
  }
  const auto* own = static_cast<const MbedTlsCertificates*>(context.credentials.identity.get());
  if (own == nullptr) return Status();
  return setup_status(mbedtls_ssl_conf_own_cert(ssl, own->chain.get(), own->key.get()));
}

Status use_tickets(const Context::Impl& context, MbedTlsConfig& config) {
  if (!context.server) {
    mbedtls_ssl_conf_session_tickets(config.ssl.get(), MBEDTLS_SSL_SESSION_TICKETS_DISABLED);
  }
  // A resumed session would restore the client's certificate without verifying it again.
  if (!context.server || context.verifies) return Status();
  mbedtls_ssl_conf_session_tickets_cb(config.ssl.get(), mbedtls_ssl_ticket_write,
                                      mbedtls_ssl_ticket_parse, config.tickets.get());
  return setup_status(mbedtls_ssl_ticket_setup(config.tickets.get(), system_random, nullptr,
                                               MBEDTLS_CIPHER_AES_256_GCM, kTicketLifetimeS));
}

}  // namespace

std::string library_name() {
  std::array<char, 32> version{};
  mbedtls_version_get_string(version.data());
  return std::string("mbed TLS ") + version.data();
}

bool has_tls13() { return kMbedTlsHasTls13; }

bool has_cipher_suite(const std::string& iana_name) { return suite_id(iana_name) != 0; }

Status prepare_sessions(Context::Impl& context) {
  if (start_library() != 0) return internal_error("tls: " + library_name() + " does not start");
  const auto config = std::make_shared<MbedTlsConfig>();
  mbedtls_ssl_config* const ssl = config->ssl.get();
  GATEHOUSE_RETURN_IF_ERROR(setup_status(mbedtls_ssl_config_defaults(
      ssl, context.server ? MBEDTLS_SSL_IS_SERVER : MBEDTLS_SSL_IS_CLIENT,
      MBEDTLS_SSL_TRANSPORT_STREAM, MBEDTLS_SSL_PRESET_DEFAULT)));
  mbedtls_ssl_conf_rng(ssl, system_random, nullptr);
#if defined(MBEDTLS_SSL_RENEGOTIATION)
  mbedtls_ssl_conf_renegotiation(ssl, MBEDTLS_SSL_RENEGOTIATION_DISABLED);
#endif
  GATEHOUSE_RETURN_IF_ERROR(use_protocols(context, *config));
  GATEHOUSE_RETURN_IF_ERROR(use_credentials(context, ssl));
  GATEHOUSE_RETURN_IF_ERROR(use_tickets(context, *config));
  set_session_callbacks(ssl);
  context.sessions = config;
  return Status();
}

}  // namespace gatehouse::tls
