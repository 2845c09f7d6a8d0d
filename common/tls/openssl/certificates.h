// Certificates and keys in the representation of OpenSSL.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/tls/certificate.h"
#include "common/tls/openssl/objects.h"

namespace gatehouse::tls {

struct OpenSslCertificates final : CertificateSet {
  Status add(std::string_view der) override;
  Status set_key(const std::string& text) override;

  std::vector<OwnedX509> chain;
  OwnedKey key;
};

PeerCertificate read_names(const X509* certificate);
CertificateInfo describe(X509* certificate);

}  // namespace gatehouse::tls
