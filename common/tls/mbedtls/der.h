// Reads the parts of certificates and CRLs that mbed TLS does not expose, with its ASN.1 functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/tls/mbedtls_compat.h"

namespace gatehouse::tls {

// A cursor over DER values. Unexpected input sets `malformed`, which nested cursors share; from
// then on every cursor is done and yields empty values. The bytes and the flag must outlive it.
class DerReader {
 public:
  static constexpr int kSequence = MBEDTLS_ASN1_CONSTRUCTED | MBEDTLS_ASN1_SEQUENCE;
  static constexpr int kExplicit = MBEDTLS_ASN1_CONSTRUCTED | MBEDTLS_ASN1_CONTEXT_SPECIFIC;

  DerReader(std::string_view bytes, bool& malformed) : rest_(bytes), malformed_(&malformed) {}

  bool done() const { return rest_.empty() || *malformed_; }
  bool next_is(int tag) const { return !done() && static_cast<uint8_t>(rest_[0]) == tag; }
  std::string_view bytes() const { return rest_; }

  // Each consumes the next value and returns its content.
  DerReader take(int tag);
  DerReader take_optional(int tag) { return next_is(tag) ? take(tag) : DerReader({}, *malformed_); }
  DerReader take_any() { return take(done() ? 0 : static_cast<uint8_t>(rest_[0])); }
  DerReader sequence() { return take(kSequence); }

  struct Extension {
    std::string_view oid;
    bool critical = false;
  };
  // Consumes the last value as Extensions (RFC 5280 section 4.1), if there is one.
  std::vector<Extension> extensions();

  struct Name {
    std::string id;  // see CertificateInfo::issuer_id
    std::string common_name;
  };
  Name name();

  // Consumes a UTCTime or GeneralizedTime and returns Unix time.
  int64_t time();

 private:
  std::string_view rest_;
  bool* malformed_;
};

// "nameConstraints", or the dotted OID of an extension that has no name here.
std::string extension_name(std::string_view oid);

}  // namespace gatehouse::tls
