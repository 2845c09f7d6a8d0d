#include "common/tls/credentials.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "common/codec/base64.h"
#include "common/tls/backend.h"
#include "common/tls/files.h"

namespace gatehouse::tls {
namespace {

using SourceKind = CredentialSource::Kind;
using Role = CertificateSet::Role;

// Debian, Red Hat, SUSE, Alpine.
constexpr const char* kSystemBundles[] = {
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
};

std::string place(std::string_view option, const std::string& path) {
  return "tls: " + std::string(option) + " " + path + ": ";
}

// A malformed certificate fails the file. An unsupported trust anchor is skipped with a warning,
// provided that another one remains.
Result<std::unique_ptr<CertificateSet>> load_certificates(const CredentialSource& source,
                                                          Role role) {
  Result<std::string> text = read_file(source.option, source.file);
  if (!text.ok()) return text.status();
  const std::vector<std::string> blocks = der_blocks(*text, "CERTIFICATE");
  wipe(*text);  // the file may also hold the key
  const std::string where = place(source.option, source.file);
  std::unique_ptr<CertificateSet> set = CertificateSet::create(role);
  std::vector<std::string> unsupported;
  std::vector<std::string> malformed;
  for (const std::string& block : blocks) {
    const Status added = set->add(block);
    if (added.ok()) continue;
    (added.code() == StatusCode::kUnimplemented ? unsupported : malformed)
        .push_back(added.message());
  }
  if (malformed.size() == blocks.size()) {
    return invalid_argument(where + "not a certificate: " +
                            (blocks.empty() ? "no CERTIFICATE block" : malformed.front()));
  }
  if (!malformed.empty()) {
    return invalid_argument(where + std::to_string(malformed.size()) +
                            " of its certificates cannot be parsed");
  }
  if (!unsupported.empty() && (role == Role::kIdentity || set->certificates.empty())) {
    return invalid_argument(where + unsupported.front());
  }
  for (const CertificateInfo& certificate : set->certificates) {
    if (!certificate.unsupported.empty()) unsupported.push_back(certificate.unsupported);
  }
  const std::string prefix = role == Role::kIdentity ? where : where + "not trusted: ";
  for (const std::string& why : unsupported) set->warnings.push_back(prefix + why);
  return set;
}

Status load_identity(const CredentialSource& source, Credentials& credentials) {
  Result<std::unique_ptr<CertificateSet>> chain = load_certificates(source, Role::kIdentity);
  if (!chain.ok()) return chain.status();
  Result<std::string> key = read_file("key_file", source.key_file);
  if (!key.ok()) return key.status();
  const Status status = (*chain)->set_key(*key);
  wipe(*key);
  if (!status.ok()) {
    return invalid_argument(place("key_file", source.key_file) +
                            (status.code() == StatusCode::kFailedPrecondition
                                 ? "does not match the certificate of cert_file " + source.file
                                 : status.message()));
  }
  credentials.identity = *std::move(chain);
  return Status();
}

Result<std::unique_ptr<CertificateSet>> load_system_roots(const std::string& option) {
  std::vector<std::string> places(std::begin(kSystemBundles), std::end(kSystemBundles));
  if (const char* chosen = std::getenv("SSL_CERT_FILE"); chosen != nullptr && *chosen != '\0') {
    places = {chosen};
  }
  for (const std::string& path : places) {
    const Result<std::string> text = read_file("SSL_CERT_FILE", path);
    if (!text.ok()) continue;
    std::unique_ptr<CertificateSet> roots = readable_certificates(*text, Role::kTrustAnchors);
    if (!roots->certificates.empty()) return roots;
  }
  return invalid_argument(
      "tls: " + option +
      " is not given and the system's root certificates are not readable: " + places.front());
}

Status load_trusted(const CredentialSource& source, Credentials& credentials) {
  Result<std::unique_ptr<CertificateSet>> roots =
      source.file.empty() ? load_system_roots(source.option)
                          : load_certificates(source, Role::kTrustAnchors);
  if (!roots.ok()) return roots.status();
  credentials.trusted = *std::move(roots);
  return Status();
}

Status load_revoked(const CredentialSource& source, Credentials& credentials) {
  const Result<std::string> text = read_file(source.option, source.file);
  if (!text.ok()) return text.status();
  const std::string where = place(source.option, source.file);
  const std::string malformed = where + "not a certificate revocation list: ";
  std::vector<std::shared_ptr<const RevocationList>> lists;
  Status result;
  for (const std::string& block : der_blocks(*text, "X509 CRL")) {
    Result<RevocationList> list = parse_revocation_list(block);
    if (!list.ok()) return invalid_argument(malformed + list.status().message());
    if (!list->unsupported.empty()) {
      result = Status(StatusCode::kUnimplemented, where + list->unsupported);
    }
    std::sort(list->serials.begin(), list->serials.end());
    lists.push_back(std::make_shared<const RevocationList>(*std::move(list)));
  }
  if (lists.empty()) return invalid_argument(malformed + "no X509 CRL block");
  if (!result.ok()) {
    // The file cannot replace the last good one, but whatever it lists must not get in. Keeping
    // only the latest such file bounds the memory.
    for (auto& list : lists) {
      auto marked = std::make_shared<RevocationList>(*list);
      marked->unsupported = result.message();
      list = std::move(marked);
    }
    for (const auto& previous : credentials.revoked) {
      if (previous->unsupported.empty()) lists.push_back(previous);
    }
  }
  credentials.revoked = std::move(lists);
  return result;
}

}  // namespace

std::vector<CredentialSource> sources_of(const ServerOptions& options) {
  std::vector<CredentialSource> sources;
  if (!options.cert_file.empty() && !options.key_file.empty()) {
    sources.push_back({SourceKind::kIdentity, "cert_file", options.cert_file, options.key_file});
  }
  if (options.client_auth == ClientAuth::kNone) return sources;
  sources.push_back({SourceKind::kTrusted, "trusted_ca_file", options.trusted_ca_file});
  if (!options.crl_file.empty()) {
    sources.push_back({SourceKind::kRevoked, "crl_file", options.crl_file});
  }
  return sources;
}

std::vector<CredentialSource> sources_of(const ClientOptions& options) {
  std::vector<CredentialSource> sources;
  if (!options.cert_file.empty() && !options.key_file.empty()) {
    sources.push_back({SourceKind::kIdentity, "cert_file", options.cert_file, options.key_file});
  }
  if (!options.insecure_skip_verify) {
    sources.push_back({SourceKind::kTrusted, "ca_file", options.ca_file});
    if (!options.crl_file.empty()) {
      sources.push_back({SourceKind::kRevoked, "crl_file", options.crl_file});
    }
  }
  return sources;
}

Status load(const CredentialSource& source, Credentials& credentials) {
  if (source.kind == SourceKind::kIdentity) return load_identity(source, credentials);
  if (source.kind == SourceKind::kTrusted) return load_trusted(source, credentials);
  return load_revoked(source, credentials);
}

int64_t expiry_s(SourceKind kind, const Credentials& credentials) {
  int64_t earliest = kNeverExpires;
  if (kind == SourceKind::kRevoked) {
    for (const auto& list : credentials.revoked) earliest = std::min(earliest, list->next_update_s);
    return earliest;
  }
  const auto& set = kind == SourceKind::kIdentity ? credentials.identity : credentials.trusted;
  for (const CertificateInfo& certificate : set->certificates) {
    earliest = std::min(earliest, certificate.not_after_s);
  }
  return earliest;
}

std::vector<std::string> der_blocks(std::string_view text, std::string_view label) {
  if (text.find("-----BEGIN ") == std::string_view::npos) return {std::string(text)};
  const std::string header = "-----BEGIN " + std::string(label) + "-----";
  const std::string footer = "-----END " + std::string(label) + "-----";
  std::vector<std::string> blocks;
  for (size_t at = text.find(header); at != std::string_view::npos; at = text.find(header, at)) {
    const size_t begin = at + header.size();
    at = std::min(text.find('-', begin), text.size());
    std::string base64(text.substr(begin, at - begin));
    std::erase_if(base64, [](char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; });
    Result<std::string> bytes = codec::base64_decode(base64);
    const bool whole = bytes.ok() && text.substr(at).starts_with(footer);
    blocks.push_back(whole ? *std::move(bytes) : std::string());
  }
  return blocks;
}

std::unique_ptr<CertificateSet> readable_certificates(std::string_view text, Role role) {
  std::unique_ptr<CertificateSet> set = CertificateSet::create(role);
  for (const std::string& block : der_blocks(text, "CERTIFICATE")) {
    static_cast<void>(set->add(block));
  }
  return set;
}

}  // namespace gatehouse::tls
