#include "common/tls/context.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/tls/backend.h"
#include "common/tls/cipher_suites.h"
#include "common/tls/context_impl.h"
#include "common/tls/credentials.h"
#include "common/tls/library.h"

namespace gatehouse::tls {
namespace {

// RFC 1035 section 2.3.4.
constexpr size_t kMaxServerNameBytes = 253;

struct Versions {
  bool min_tls13 = false;
  bool max_tls13 = has_tls13();
};

Result<bool> is_tls13_name(std::string_view option, const std::string& version) {
  if (version == "TLS1.2") return false;
  if (version == "TLS1.3") return true;
  return invalid_argument("tls: " + std::string(option) + ": \"" + version +
                          "\" is not one of TLS1.2, TLS1.3");
}

Result<Versions> parse_versions(const std::string& min_version, const std::string& max_version) {
  Versions versions;
  if (!min_version.empty()) {
    Result<bool> tls13 = is_tls13_name("min_version", min_version);
    if (!tls13.ok()) return tls13.status();
    if (*tls13 && !has_tls13()) {
      return invalid_argument("tls: min_version: TLS1.3 is not supported by " + library_name() +
                              kUseOpenSsl);
    }
    versions.min_tls13 = *tls13;
  }
  if (!max_version.empty()) {
    Result<bool> tls13 = is_tls13_name("max_version", max_version);
    if (!tls13.ok()) return tls13.status();
    versions.max_tls13 = *tls13 && has_tls13();
  }
  if (versions.min_tls13 && !versions.max_tls13) {
    return invalid_argument("tls: min_version TLS1.3 is higher than max_version TLS1.2");
  }
  return versions;
}

// What server and client have in common.
template <typename Options>
Status configure(const Options& options, const Credentials& credentials, Context::Impl& impl) {
  impl.credentials = credentials;
  impl.cert_file = options.cert_file;
  for (const CertificateSet* set : {credentials.identity.get(), credentials.trusted.get()}) {
    if (set == nullptr) continue;
    impl.warnings.insert(impl.warnings.end(), set->warnings.begin(), set->warnings.end());
  }

  Result<Versions> versions = parse_versions(options.min_version, options.max_version);
  if (!versions.ok()) return versions.status();
  if (versions->min_tls13 && !options.cipher_suites.empty()) {
    return invalid_argument("tls: cipher_suites cannot be chosen with min_version TLS1.3");
  }
  impl.min_tls13 = versions->min_tls13;
  impl.max_tls13 = versions->max_tls13;
  Result<std::vector<std::string>> suites = cipher_suite_list(options.cipher_suites);
  if (!suites.ok()) return suites.status();
  impl.cipher_suites = *std::move(suites);

  impl.alpn = options.alpn;
  for (const std::string& protocol : impl.alpn) {
    if (protocol.empty() || protocol.size() > 255 || protocol.find('\0') != std::string::npos) {
      return invalid_argument("tls: alpn: a protocol name has 1 to 255 bytes and no zero");
    }
  }
  return Status();
}

template <typename Options>
Result<std::shared_ptr<const Context>> load_context(const Options& options) {
  Credentials credentials;
  for (const CredentialSource& source : sources_of(options)) {
    GATEHOUSE_RETURN_IF_ERROR(load(source, credentials));
  }
  return Context::create(options, credentials);
}

Status check_server_options(const ServerOptions& options) {
  if (options.cert_file.empty()) return invalid_argument("tls: cert_file is required");
  if (options.key_file.empty()) return invalid_argument("tls: key_file is required");
  if (!options.allowed_cn.empty() && !options.allowed_hostname.empty()) {
    return invalid_argument("tls: allowed_cn and allowed_hostname are mutually exclusive");
  }
  const bool restricts =
      !options.allowed_cn.empty() || !options.allowed_hostname.empty() || !options.crl_file.empty();
  if (restricts && options.client_auth == ClientAuth::kNone) {
    return invalid_argument(
        "tls: allowed_cn, allowed_hostname and crl_file have no effect unless client certificates "
        "are asked for");
  }
  return Status();
}

Result<std::string> checked_host(std::string_view name) {
  if (name.ends_with('.')) name.remove_suffix(1);
  const bool printable =
      std::all_of(name.begin(), name.end(), [](char c) { return c > ' ' && c < 0x7f; });
  if (name.empty() || name.size() > kMaxServerNameBytes || !printable) {
    return invalid_argument("tls: server_name \"" + std::string(name) +
                            "\" is neither a DNS name nor an IP address");
  }
  return std::string(name);
}

}  // namespace

Context::Context(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Context::~Context() = default;

Result<std::string> host_of_session(const Context::Impl& context, std::string_view server_name) {
  if (context.server) return std::string();
  if (server_name.empty()) server_name = context.server_name;
  if (!server_name.empty()) return checked_host(server_name);
  if (!context.verifies) return std::string();
  return invalid_argument(
      "tls: server_name is required to verify the server's certificate (or insecure_skip_verify)");
}

Result<std::shared_ptr<const Context>> Context::server(const ServerOptions& options) {
  return load_context(options);
}

Result<std::shared_ptr<const Context>> Context::client(const ClientOptions& options) {
  return load_context(options);
}

Result<std::shared_ptr<const Context>> Context::create(const ServerOptions& options,
                                                       const Credentials& credentials) {
  auto impl = std::make_unique<Impl>();
  impl->server = true;
  GATEHOUSE_RETURN_IF_ERROR(check_server_options(options));
  GATEHOUSE_RETURN_IF_ERROR(configure(options, credentials, *impl));
  CHECK(credentials.identity != nullptr);
  // Every client would refuse it, and mbed TLS would report that no cipher suite is in common.
  if (!credentials.identity->certificates.front().for_servers) {
    return invalid_argument("tls: cert_file " + options.cert_file +
                            ": the certificate is not for use by servers (extended key usage)");
  }
  impl->client_auth = options.client_auth;
  impl->verifies = options.client_auth != ClientAuth::kNone;
  CHECK(!impl->verifies || credentials.trusted != nullptr);
  impl->allowed_cn = options.allowed_cn;
  impl->allowed_hostname = options.allowed_hostname;
  // The names of the system's roots would not fit in the message.
  impl->names_roots = !options.trusted_ca_file.empty();
  GATEHOUSE_RETURN_IF_ERROR(prepare_sessions(*impl));
  return std::shared_ptr<const Context>(new Context(std::move(impl)));
}

Result<std::shared_ptr<const Context>> Context::create(const ClientOptions& options,
                                                       const Credentials& credentials) {
  auto impl = std::make_unique<Impl>();
  if (options.cert_file.empty() != options.key_file.empty()) {
    return invalid_argument("tls: cert_file and key_file must be set together");
  }
  GATEHOUSE_RETURN_IF_ERROR(configure(options, credentials, *impl));
  if (credentials.identity != nullptr) {
    const std::string& name = credentials.identity->certificates.front().names.common_name;
    if (options.refuse_common_name && !name.empty()) {
      return invalid_argument("tls: cert_file " + options.cert_file +
                              ": cert has non empty Common Name (" + name +
                              "), which members would take as the user of anonymous clients");
    }
  }
  impl->server_name = options.server_name;
  impl->verifies = !options.insecure_skip_verify;
  GATEHOUSE_RETURN_IF_ERROR(prepare_sessions(*impl));
  return std::shared_ptr<const Context>(new Context(std::move(impl)));
}

}  // namespace gatehouse::tls
