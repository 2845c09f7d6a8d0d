// Certificates and keys in the representation of mbed TLS.
#pragma once

#include <string>
#include <string_view>

#include "common/tls/certificate.h"
#include "common/tls/mbedtls_compat.h"

namespace gatehouse::tls {

struct MbedTlsCertificates final : CertificateSet {
  explicit MbedTlsCertificates(Role of) : role(of) {}

  Status add(std::string_view der) override;
  Status set_key(const std::string& text) override;

  const Role role;
  // The library takes non-const pointers, and guards what it changes (RSA blinding values) itself.
  mutable Certificates chain;
  mutable PrivateKey key;
};

CertificateInfo describe(const mbedtls_x509_crt& certificate);

// "<what>, which mbed TLS 2.28.3 cannot check; use the OpenSSL build …".
std::string cannot_check(const std::string& what);

// An error of the library is the sum of a module's code, which this returns, and a low-level code.
inline int high_level_error(int error) { return -(-error & 0x7f80); }

// The error means a key or signature algorithm that the library lacks.
bool is_unknown_algorithm(int error);

}  // namespace gatehouse::tls
