#include "ctl/client/tls.h"

#include <openssl/x509.h>
#include <unistd.h>

#include <cstdlib>
#include <utility>

#include "common/net/address.h"
#include "common/tls/credentials.h"
#include "common/tls/session.h"
#include "ctl/client/openssl.h"

namespace gatehouse::ctl {
namespace {

// Wider than the servers' default: the tool has no flag to match a member's --cipher-suites.
std::vector<std::string> offered_cipher_suites() {
  std::vector<std::string> suites = {"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
                                     "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"};
  for (const std::string exchange : {"TLS_ECDHE_ECDSA", "TLS_ECDHE_RSA", "TLS_RSA"}) {
    for (const char* cipher :
         {"128_GCM_SHA256", "256_GCM_SHA384", "128_CBC_SHA256", "128_CBC_SHA", "256_CBC_SHA"}) {
      suites.push_back(exchange + "_WITH_AES_" + cipher);
    }
  }
  // Go servers choose AES-GCM only if the client's first suite shows that it prefers it.
  std::swap(suites[0], suites[2]);
  return suites;
}

// The name that the server's certificate must be valid for. A Unix socket that is named
// "host:port" stands for that host, and any other for localhost.
std::string verified_host(std::string_view endpoint) {
  Result<net::Address> address = net::parse_address(endpoint);
  if (address.ok() && address->kind == net::Address::Kind::kUnix) {
    address = net::parse_address(address->path.substr(address->path.rfind('/') + 1));
  }
  return address.ok() && !address->host.empty() ? address->host : "localhost";
}

// OpenSSL looks for CAs where the distribution that built it keeps them. A statically linked tool
// may be running on another one.
bool openssl_finds_system_roots() {
  return std::getenv("SSL_CERT_DIR") != nullptr || ::access(X509_get_default_cert_dir(), F_OK) == 0;
}

}  // namespace

Result<std::shared_ptr<const tls::Context>> make_tls_context(const Credentials& credentials,
                                                             const std::string& protocol) {
  openssl::start();
  tls::Credentials loaded;
  if (credentials.own != nullptr) loaded.identity = credentials.own->identity;
  if (credentials.verify && !credentials.ca.empty()) {
    loaded.trusted =
        tls::readable_certificates(credentials.ca, tls::CertificateSet::Role::kTrustAnchors);
    if (loaded.trusted->certificates.empty()) {
      return invalid_argument("tls: failed to find any PEM data in the CA file");
    }
    // The intermediates of --cert may be kept in --cacert.
    for (const tls::CertificateInfo& authority : loaded.trusted->certificates) {
      if (authority.subject != authority.issuer) loaded.complete_chain = true;
    }
  } else if (credentials.verify && !openssl_finds_system_roots()) {
    GATEHOUSE_RETURN_IF_ERROR(
        tls::load({tls::CredentialSource::Kind::kTrusted, "--cacert"}, loaded));
  }
  const tls::ClientOptions options = {.insecure_skip_verify = !credentials.verify,
                                      .cipher_suites = offered_cipher_suites(),
                                      .alpn = {protocol}};
  return tls::Context::create(options, loaded);
}

Result<std::unique_ptr<tls::Engine>> start_tls(std::shared_ptr<const tls::Context> context,
                                               const Credentials& credentials,
                                               std::string_view endpoint) {
  Result<std::unique_ptr<tls::Session>> session = tls::Session::create(
      std::move(context),
      credentials.server_name.empty() ? verified_host(endpoint) : credentials.server_name);
  if (!session.ok()) return session.status();
  return std::unique_ptr<tls::Engine>(*std::move(session));
}

std::string explain_tls_error(std::string error, const Credentials& credentials) {
  if (credentials.own == nullptr && error.find("remote error: tls: ") != std::string::npos) {
    return error + " (no --cert was given)";
  }
  return error;
}

bool takes_tls(std::string_view endpoint, const Credentials& tls) {
  if (endpoint.starts_with("https://") || endpoint.starts_with("unixs:")) return true;
  return tls.use && !endpoint.starts_with("http://");
}

}  // namespace gatehouse::ctl
