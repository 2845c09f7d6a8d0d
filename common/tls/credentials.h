// Loads certificates, keys and revocation lists. Files are PEM or DER; errors name the option and
// the file.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/tls/certificate.h"
#include "common/tls/options.h"
#include "common/tls/seen_certificates.h"

namespace gatehouse::tls {

class Revocations;

// Each part is immutable and is replaced independently of the others.
struct Credentials {
  std::shared_ptr<const CertificateSet> identity;  // null: a client without a certificate
  // Null: the engine's default. That is the system store for OpenSSL, and nothing for mbed TLS.
  std::shared_ptr<const CertificateSet> trusted;
  std::vector<std::shared_ptr<const RevocationList>> revoked;
  // Follows `trusted` and `revoked` through later reloads. Null if neither can be reloaded.
  std::shared_ptr<Revocations> latest_revoked;
  std::shared_ptr<SeenCertificates> seen;  // by the sessions of a ReloadingContext; otherwise null
  // Also send those trusted certificates that continue the identity's chain. OpenSSL only.
  bool complete_chain = false;
};

// Where one part of the credentials comes from.
struct CredentialSource {
  enum class Kind : uint8_t { kIdentity, kTrusted, kRevoked };

  Kind kind;
  std::string option;    // "cert_file", "trusted_ca_file", …
  std::string file;      // empty for the system's roots
  std::string key_file;  // kIdentity only
};

// Only the sources that the options make use of.
std::vector<CredentialSource> sources_of(const ServerOptions& options);
std::vector<CredentialSource> sources_of(const ClientOptions& options);

// Replaces one part of `credentials`. An error leaves them unchanged, except kUnimplemented for a
// CRL with an unsupported extension: its entries are then added to the previous ones.
Status load(const CredentialSource& source, Credentials& credentials);

// The earliest notAfter or nextUpdate of a loaded part, in Unix time, or kNeverExpires.
int64_t expiry_s(CredentialSource::Kind kind, const Credentials& credentials);

// The content of each PEM block with this label, or the input itself if it is not PEM. A damaged
// block yields an empty string, which no parser accepts.
std::vector<std::string> der_blocks(std::string_view text, std::string_view label);

// Every certificate of the text that the engine can parse; there may be none.
std::unique_ptr<CertificateSet> readable_certificates(std::string_view text,
                                                      CertificateSet::Role role);

}  // namespace gatehouse::tls
