// mbedtls_x509_crl_parse rejects every critical extension, including the issuingDistributionPoint
// that many CAs emit. Only the issuer, nextUpdate and serial numbers are needed, so they are read
// here (RFC 5280 section 5.1).
#include "common/tls/backend.h"
#include "common/tls/mbedtls/certificates.h"
#include "common/tls/mbedtls/der.h"
#include "common/tls/names.h"

namespace gatehouse::tls {
namespace {

constexpr std::string_view kIssuingDistributionPoint = MBEDTLS_OID_ID_CE "\x1c";
constexpr std::string_view kCertificateIssuer = MBEDTLS_OID_ID_CE "\x1d";

void read_entry(DerReader entry, RevocationList& list) {
  list.serials.push_back(serial_text(entry.take(MBEDTLS_ASN1_INTEGER).bytes()));
  entry.take_any();  // revocationDate
  for (const DerReader::Extension& extension : entry.extensions()) {
    if (extension.oid == kCertificateIssuer) list.indirect = true;
  }
}

}  // namespace

Result<RevocationList> parse_revocation_list(std::string_view der) {
  bool malformed = false;
  DerReader input(der, malformed);
  DerReader signed_list = input.sequence();
  DerReader body = signed_list.sequence();
  signed_list.sequence();                     // signatureAlgorithm
  signed_list.take(MBEDTLS_ASN1_BIT_STRING);  // signatureValue

  RevocationList list;
  body.take_optional(MBEDTLS_ASN1_INTEGER);  // version
  body.sequence();                           // signature
  list.issuer_id = body.name().id;
  body.time();  // thisUpdate
  if (body.next_is(MBEDTLS_ASN1_UTC_TIME) || body.next_is(MBEDTLS_ASN1_GENERALIZED_TIME)) {
    list.next_update_s = body.time();
  }
  for (DerReader entries = body.take_optional(DerReader::kSequence); !entries.done();) {
    read_entry(entries.sequence(), list);
  }
  for (const auto& extension : body.take_optional(DerReader::kExplicit).extensions()) {
    if (!extension.critical || extension.oid == kIssuingDistributionPoint) continue;
    list.unsupported =
        cannot_check("the CRL has the critical extension " + extension_name(extension.oid));
  }
  if (malformed || !body.done() || !input.done()) return invalid_argument("malformed DER");
  return list;
}

}  // namespace gatehouse::tls
