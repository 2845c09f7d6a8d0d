#include <algorithm>
#include <array>
#include <initializer_list>
#include <set>
#include <string_view>

#include "common/base/duration.h"
#include "common/config/config.h"
#include "common/config/values.h"
#include "member/options/translation.h"

namespace gatehouse::member {

namespace {

constexpr uint32_t kDefaultBcryptCost = 10;

// The suites that Go knows, less their common "TLS_". Which of them the TLS library has is for it
// to say when the listeners are made.
constexpr std::array<std::string_view, 25> kCipherSuites = {
    "AES_128_GCM_SHA256",
    "AES_256_GCM_SHA384",
    "CHACHA20_POLY1305_SHA256",
    "ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
    "ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
    "ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
    "ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
    "ECDHE_ECDSA_WITH_RC4_128_SHA",
    "ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
    "ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "ECDHE_RSA_WITH_AES_256_CBC_SHA",
    "ECDHE_RSA_WITH_AES_128_CBC_SHA256",
    "ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    "ECDHE_RSA_WITH_AES_256_GCM_SHA384",
    "ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
    "ECDHE_RSA_WITH_RC4_128_SHA",
    "RSA_WITH_3DES_EDE_CBC_SHA",
    "RSA_WITH_AES_128_CBC_SHA",
    "RSA_WITH_AES_256_CBC_SHA",
    "RSA_WITH_AES_128_CBC_SHA256",
    "RSA_WITH_AES_128_GCM_SHA256",
    "RSA_WITH_AES_256_GCM_SHA384",
    "RSA_WITH_RC4_128_SHA",
};

bool is_cipher_suite(std::string name) {
  if (!name.starts_with("TLS_")) return false;
  name.erase(0, 4);
  // Go had these two without the hash at first, and etcd takes both forms.
  if (name.ends_with("_CHACHA20_POLY1305")) name += "_SHA256";
  return std::find(kCipherSuites.begin(), kCipherSuites.end(), name) != kCipherSuites.end();
}

void check_versions_and_suites(const OptionValues& values, config::Mistakes* mistakes) {
  const std::string& min = values.string("tls-min-version");
  const std::string& max = values.string("tls-max-version");
  bool known = true;
  for (const char* option : {"tls-min-version", "tls-max-version"}) {
    const std::string& version = values.string(option);
    if (version.empty() || version == "TLS1.2" || version == "TLS1.3") continue;
    known = false;
    mistakes->add(option,
                  "unexpected TLS version \"" + version + "\" (must be one of: TLS1.2, TLS1.3)");
  }
  if (known && !max.empty() && min > max) {
    mistakes->add("tls-min-version",
                  "min version (" + min + ") is greater than max version (" + max + ")");
  }
  const std::vector<std::string>& suites = values.list("cipher-suites");
  if (min == "TLS1.3" && !suites.empty()) {
    mistakes->add("cipher-suites",
                  "cipher suites cannot be configured when only TLS1.3 is enabled");
  }
  for (const std::string& suite : suites) {
    if (!is_cipher_suite(suite)) {
      mistakes->add("cipher-suites", "unexpected TLS cipher suite \"" + suite + "\"");
    }
  }
  if (suites.empty() && values.is_set("cipher-suites") && !values.from_file("cipher-suites")) {
    mistakes->add("cipher-suites", "unexpected TLS cipher suite \"\"");
  }
}

// The options of one side, less what their names begin with.
struct Side {
  std::string prefix;       // "" or "peer-"
  const char* crl_file;     // whose names follow another pattern
  const char* client_auth;  //
  const char* own_cert;     // as a client of others
  const char* own_key;      //
};
const Side kClientSide = {"", "client-crl-file", "client-cert-auth", "client-cert-file",
                          "client-key-file"};
const Side kPeerSide = {"peer-", "peer-crl-file", "peer-client-cert-auth", "peer-client-cert-file",
                        "peer-client-key-file"};

// `used`: half a pair of files is an error; where nothing uses them it is not looked at.
Options::Tls translate_side(const OptionValues& values, const Side& side, bool used,
                            config::Mistakes* mistakes) {
  tls::ServerOptions server;
  server.cert_file = values.string(side.prefix + "cert-file");
  server.key_file = values.string(side.prefix + "key-file");
  server.trusted_ca_file = values.string(side.prefix + "trusted-ca-file");
  server.crl_file = values.string(side.crl_file);
  server.cipher_suites = values.list("cipher-suites");
  server.min_version = values.string("tls-min-version");
  server.max_version = values.string("tls-max-version");
  if (!server.trusted_ca_file.empty() || values.boolean(side.client_auth)) {
    server.client_auth = tls::ClientAuth::kRequire;
  }

  Options::Tls tls;
  const bool has_files = !server.cert_file.empty() || !server.key_file.empty();
  tls.auto_tls = values.boolean(side.prefix + "auto-tls") && !has_files;
  tls.client_cert_file = values.string(side.own_cert);
  tls.client_key_file = values.string(side.own_key);
  if (tls.client_cert_file.empty() != tls.client_key_file.empty()) {
    mistakes->add(tls.client_key_file.empty() ? side.own_cert : side.own_key,
                  "--" + std::string(side.own_cert) + " and --" + side.own_key +
                      " must both be present or both absent");
  }
  if (used && has_files && (server.cert_file.empty() || server.key_file.empty())) {
    mistakes->add(side.prefix + (server.key_file.empty() ? "cert-file" : "key-file"),
                  "KeyFile and CertFile must both be present[key: " + server.key_file +
                      ", cert: " + server.cert_file + "]");
  }
  if (has_files || tls.auto_tls) tls.server = std::move(server);
  return tls;
}

// etcd accepts these although it asks for no certificate, and then refuses nobody.
void refuse_unused_restrictions(const OptionValues& values, const Side& side,
                                std::initializer_list<const char*> allowed_names, bool asks,
                                config::Mistakes* mistakes) {
  if (asks) return;
  const auto refuse = [&](const char* option) {
    mistakes->add(option, "--" + std::string(option) + " needs --" + side.prefix +
                              "trusted-ca-file and an https:// URL: without them, nobody is asked "
                              "for a certificate");
  };
  if (!values.string(side.crl_file).empty()) refuse(side.crl_file);
  for (const char* option : allowed_names) {
    if (!values.list(option).empty()) refuse(option);
  }
}

bool asks_for_certificates(const Options::Tls& tls) {
  return tls.server.has_value() && tls.server->client_auth != tls::ClientAuth::kNone;
}

// etcd would trust the system's roots, and so admit whoever has a certificate of a public CA.
void require_trusted_ca(const Options::Tls& tls, const Side& side, config::Mistakes* mistakes) {
  if (!asks_for_certificates(tls) || !tls.server->trusted_ca_file.empty()) return;
  mistakes->add(side.client_auth, "--" + std::string(side.client_auth) + " needs --" + side.prefix +
                                      "trusted-ca-file, which names the CA of your certificates");
}

// Whether some of the URLs are http://, and none has TLS. A Unix socket has its permissions.
bool is_only_clear(const std::vector<Url>& urls) {
  return std::ranges::none_of(urls, &Url::tls) && !std::ranges::all_of(urls, &Url::is_unix);
}

void refuse_without_tls(const std::string& option, const std::string& urls_option,
                        config::Mistakes* mistakes) {
  mistakes->add(option, "--" + option + " needs an https:// URL in --" + urls_option +
                            ": over http://, everyone is served without a certificate; use "
                            "https://, or remove --" +
                            option);
}

const Url* first_with_tls(const std::vector<Url>& urls) {
  const auto found = std::find_if(urls.begin(), urls.end(), [](const Url& u) { return u.tls(); });
  return found == urls.end() ? nullptr : &*found;
}

void translate_tls_of_clients(const OptionValues& values, Options* options,
                              config::Mistakes* mistakes) {
  const Url* secured = nullptr;
  const char* by = nullptr;
  for (const auto& [option, urls] :
       {std::pair("listen-client-urls", &options->listen_client_urls),
        std::pair("listen-client-http-urls", &options->listen_client_http_urls),
        std::pair("listen-metrics-urls", &options->listen_metrics_urls)}) {
    if (secured == nullptr) secured = first_with_tls(*urls), by = option;
  }
  Options::Tls tls = translate_side(values, kClientSide, secured != nullptr, mistakes);
  if (secured != nullptr && !tls.server.has_value()) {
    const std::string missing = "TLS key/cert (--cert-file, --key-file) must be provided for ";
    mistakes->add(by, std::string_view(by) == "listen-metrics-urls"
                          ? "client " + missing + "metrics secure url " + secured->to_string()
                          : missing + "client url " + secured->to_string() + " with HTTPS scheme");
  }
  if (tls.server.has_value()) {
    tls.server->allowed_hostname = values.list("client-cert-allowed-hostname");
  }
  std::vector<Url> client_urls = options->listen_client_urls;
  client_urls.insert(client_urls.end(), options->listen_client_http_urls.begin(),
                     options->listen_client_http_urls.end());
  if (is_only_clear(client_urls)) {
    if (values.boolean("client-cert-auth")) {
      refuse_without_tls("client-cert-auth", "listen-client-urls", mistakes);
    } else if (secured == nullptr && !values.string("trusted-ca-file").empty()) {
      // Otherwise it protects the metrics.
      refuse_without_tls("trusted-ca-file", "listen-client-urls", mistakes);
    }
  }
  for (const Url& url : options->listen_client_urls) {
    if (url.tls()) continue;
    if (tls.server.has_value() && !tls.auto_tls) {
      options->warnings.push_back(
          "scheme is http or unix while key and cert files are present; ignoring key and cert "
          "files for " +
          url.to_string());
    }
    if (values.boolean("client-cert-auth")) {
      options->warnings.push_back(
          "scheme is http or unix while --client-cert-auth is enabled; ignoring client cert auth "
          "for " +
          url.to_string());
    }
  }
  // Without a listener that uses them the files are not even looked at.
  if (secured == nullptr) tls.server.reset();
  refuse_unused_restrictions(values, kClientSide, {"client-cert-allowed-hostname"},
                             asks_for_certificates(tls), mistakes);
  require_trusted_ca(tls, kClientSide, mistakes);
  options->client_tls = std::move(tls);
}

void translate_tls_of_peers(const OptionValues& values, Options* options,
                            config::Mistakes* mistakes) {
  Options::Tls tls = translate_side(values, kPeerSide, true, mistakes);
  const Url* secured = first_with_tls(options->listen_peer_urls);
  if (secured != nullptr && !tls.server.has_value()) {
    mistakes->add("listen-peer-urls", "cannot listen on TLS for " + secured->to_string() +
                                          ": KeyFile and CertFile are not presented");
  }
  tls::ClientOptions& dialing = options->peer_dialing;
  dialing.ca_file = values.string("peer-trusted-ca-file");
  dialing.cipher_suites = values.list("cipher-suites");
  dialing.min_version = values.string("tls-min-version");
  dialing.max_version = values.string("tls-max-version");
  dialing.insecure_skip_verify = tls.auto_tls;  // nobody can vouch for what was made at the start
  if (tls.server.has_value()) {
    dialing.cert_file = tls.server->cert_file;
    dialing.key_file = tls.server->key_file;
    tls.server->allowed_cn = values.list("peer-cert-allowed-cn");
    tls.server->allowed_hostname = values.list("peer-cert-allowed-hostname");
    if (!tls.server->allowed_cn.empty() && !tls.server->allowed_hostname.empty()) {
      mistakes->add(
          "peer-cert-allowed-cn",
          "--peer-cert-allowed-cn and --peer-cert-allowed-hostname are mutually exclusive");
    }
  }
  if (!tls.client_cert_file.empty()) {
    dialing.cert_file = tls.client_cert_file;
    dialing.key_file = tls.client_key_file;
  }
  for (const Url& url : options->listen_peer_urls) {
    if (url.tls() || !tls.server.has_value() || tls.auto_tls) continue;
    options->warnings.push_back(
        "scheme is HTTP while key and cert files are present; ignoring key and cert files for " +
        url.to_string());
  }
  if (values.boolean("peer-client-cert-auth") && is_only_clear(options->listen_peer_urls)) {
    refuse_without_tls("peer-client-cert-auth", "listen-peer-urls", mistakes);
  }
  // The bundle still verifies other members, while a cluster changes to TLS one member at a time.
  if (!tls.server.has_value() && !dialing.ca_file.empty()) {
    options->warnings.emplace_back(
        "peers are not asked for certificates without --peer-cert-file and an https:// peer URL");
  }
  if (secured == nullptr) tls.server.reset();
  refuse_unused_restrictions(values, kPeerSide,
                             {"peer-cert-allowed-cn", "peer-cert-allowed-hostname"},
                             asks_for_certificates(tls), mistakes);
  require_trusted_ca(tls, kPeerSide, mistakes);
  options->peer_tls = std::move(tls);
}

// "simple", "jwt,sign-method=RS256,…" or nothing.
Result<Options::AuthToken> parse_auth_token(const std::string& text,
                                            std::vector<std::string>& warnings) {
  using Kind = Options::AuthToken::Kind;
  const Status bad = invalid_argument("auth: invalid auth options");
  Options::AuthToken token;
  std::vector<std::string> items = config::split_list(text);
  if (items.empty()) {
    token.kind = Kind::kNone;
    return token;
  }
  if (items.front() == "simple") {
    if (items.size() > 1) {
      warnings.emplace_back("--auth-token=simple ignores its options; see --auth-token-ttl");
    }
    return token;
  }
  if (items.front() != "jwt") return bad;
  token.kind = Kind::kJwt;
  items.erase(items.begin());
  std::set<std::string> seen;
  for (const std::string& item : items) {
    const size_t equals = item.find('=');
    if (equals == std::string::npos || item.find('=', equals + 1) != std::string::npos) return bad;
    const std::string name = item.substr(0, equals);
    const std::string value = item.substr(equals + 1);
    if (!seen.insert(name).second) return bad;
    if (name == "sign-method") {
      token.sign_method = value;
    } else if (name == "pub-key") {
      token.public_key_file = value;
    } else if (name == "priv-key") {
      token.private_key_file = value;
    } else if (name == "ttl") {
      if (value.empty()) continue;
      const Result<std::chrono::nanoseconds> ttl = parse_duration(value);
      if (!ttl.ok()) return ttl.status().with_context("--auth-token: ttl");
      if (ttl->count() <= 0) return invalid_argument("--auth-token: ttl must be above zero");
      token.ttl = std::chrono::ceil<std::chrono::milliseconds>(*ttl);
    } else {
      warnings.push_back("unknown option of --auth-token: " + name);
    }
  }
  if (token.sign_method.empty()) return invalid_argument("--auth-token: sign-method is missing");
  return token;
}

}  // namespace

void translate_security(const OptionValues& values, Options* options, config::Mistakes* mistakes) {
  check_versions_and_suites(values, mistakes);
  options->self_signed_cert_validity_years = values.uint32("self-signed-cert-validity");
  translate_tls_of_clients(values, options, mistakes);
  translate_tls_of_peers(values, options, mistakes);
  options->peer_skip_client_san_verification = values.boolean("peer-skip-client-san-verification");
  if (options->self_signed_cert_validity_years == 0) {
    if (!values.from_file("self-signed-cert-validity") &&
        (values.boolean("auto-tls") || values.boolean("peer-auto-tls"))) {
      mistakes->add("self-signed-cert-validity",
                    "selfSignedCertValidity is invalid,it should be greater than 0");
    }
    options->self_signed_cert_validity_years = 1;
  }
  options->client_cert_auth = values.boolean("client-cert-auth");
  options->cors = values.list("cors");
  if (options->cors != std::vector<std::string>{"*"} && !options->cors.empty()) {
    Result<std::vector<Url>> origins = parse_urls(options->cors);
    if (origins.ok()) {
      origins->erase(std::unique(origins->begin(), origins->end()), origins->end());
      options->cors = url_texts(*origins);
    } else {
      mistakes->add("cors", origins.status().with_context("--cors"));
    }
  }
  options->host_whitelist = values.list("host-whitelist");
  Result<Options::AuthToken> token =
      parse_auth_token(values.string("auth-token"), options->warnings);
  if (token.ok()) {
    options->auth_token = *std::move(token);
  } else {
    mistakes->add("auth-token", token.status());
  }
  const uint64_t cost = values.uint64("bcrypt-cost");
  if (cost >= 4 && cost <= 31) {
    options->bcrypt_cost = static_cast<uint32_t>(cost);
  } else {
    options->bcrypt_cost = kDefaultBcryptCost;
    options->warnings.push_back(
        "use default bcrypt cost instead of the invalid given cost: min-cost 4, max-cost 31, "
        "default-cost 10, given-cost " +
        std::to_string(cost));
  }
  constexpr auto kMaxTtl =
      static_cast<uint64_t>(std::chrono::seconds::max().count() / 1'000'000'000);
  const uint64_t ttl = std::min(values.uint64("auth-token-ttl"), kMaxTtl);
  if (ttl != 0) options->auth_token_ttl = std::chrono::seconds(ttl);  // 0: the default, as in etcd
}

}  // namespace gatehouse::member
