#include "common/tls/mbedtls/der.h"

#include <array>
#include <ctime>
#include <utility>

#include "common/tls/names.h"
#include "common/tls/octets.h"

namespace gatehouse::tls {

DerReader DerReader::take(int tag) {
  auto* at = const_cast<unsigned char*>(octets(rest_));  // the library only reads
  size_t size = 0;
  if (done() || mbedtls_asn1_get_tag(&at, at + rest_.size(), &size, tag) != 0) {
    *malformed_ = true;
    return {{}, *malformed_};
  }
  rest_.remove_prefix(static_cast<size_t>(at - octets(rest_)) + size);
  return {view_of(at, size), *malformed_};
}

std::vector<DerReader::Extension> DerReader::extensions() {
  std::vector<Extension> all;
  for (DerReader list = take_optional(kSequence); !list.done();) {
    DerReader extension = list.sequence();
    const std::string_view oid = extension.take(MBEDTLS_ASN1_OID).bytes();
    const std::string_view critical = extension.take_optional(MBEDTLS_ASN1_BOOLEAN).bytes();
    extension.take(MBEDTLS_ASN1_OCTET_STRING);
    all.push_back({oid, !critical.empty() && critical[0] != 0});
  }
  if (!done()) *malformed_ = true;
  return all;
}

DerReader::Name DerReader::name() {
  Name name;
  for (DerReader parts = sequence(); !parts.done();) {
    for (DerReader part = parts.take(MBEDTLS_ASN1_CONSTRUCTED | MBEDTLS_ASN1_SET); !part.done();) {
      DerReader attribute = part.sequence();
      const std::string_view oid = attribute.take(MBEDTLS_ASN1_OID).bytes();
      const std::string_view value = attribute.take_any().bytes();
      if (oid == MBEDTLS_OID_AT_CN) name.common_name = value;
      name.id.append(oid).append("=").append(folded_name(value)).append(",");
    }
  }
  return name;
}

int64_t DerReader::time() {
  const bool short_year = next_is(MBEDTLS_ASN1_UTC_TIME);
  std::string text(
      take(short_year ? MBEDTLS_ASN1_UTC_TIME : MBEDTLS_ASN1_GENERALIZED_TIME).bytes());
  if (short_year) text = (text < "50" ? "20" : "19") + text;  // RFC 5280 section 4.1.2.5.1
  std::tm parts{};
  if (strptime(text.c_str(), "%Y%m%d%H%M%S", &parts) == nullptr) *malformed_ = true;
  return timegm(&parts);
}

std::string extension_name(std::string_view oid) {
  static constexpr std::pair<std::string_view, const char*> kNames[] = {
      {MBEDTLS_OID_NAME_CONSTRAINTS, "nameConstraints"},
      {MBEDTLS_OID_CERTIFICATE_POLICIES, "certificatePolicies"},
      {MBEDTLS_OID_POLICY_CONSTRAINTS, "policyConstraints"},
      {MBEDTLS_OID_POLICY_MAPPINGS, "policyMappings"},
      {MBEDTLS_OID_ID_CE "\x36", "inhibitAnyPolicy"},
      {MBEDTLS_OID_ID_CE "\x1b", "deltaCRLIndicator"},
  };
  for (const auto& [known, name] : kNames) {
    if (known == oid) return name;
  }
  const mbedtls_asn1_buf buffer = {MBEDTLS_ASN1_OID, oid.size(),
                                   const_cast<unsigned char*>(octets(oid))};
  std::array<char, 128> text{};
  return mbedtls_oid_get_numeric_string(text.data(), text.size(), &buffer) > 0 ? text.data() : "?";
}

}  // namespace gatehouse::tls
