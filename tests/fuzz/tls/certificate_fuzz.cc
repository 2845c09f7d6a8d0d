// Arbitrary bytes as a PEM file, a CRL and a certificate, whose names are printed and compared.
#include <cstddef>
#include <cstdint>
#include <string>

#include "common/base/check.h"
#include "common/tls/backend.h"
#include "common/tls/credentials.h"
#include "common/tls/names.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace gatehouse::tls;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  for (const std::string& block : der_blocks(input, "X509 CRL")) {
    static_cast<void>(parse_revocation_list(block));
  }
  const auto set = readable_certificates(input, CertificateSet::Role::kIdentity);
  if (set->certificates.empty()) return 0;
  const PeerCertificate& names = set->certificates.front().names;
  for (const std::string& name : names.dns_names) {
    // An empty name is no name; any other covers itself unless it is a pattern, an address or ends
    // in a dot.
    const bool plain = !name.empty() && !name.starts_with("*.") && !name.ends_with('.') &&
                       canonical_ip(name).empty();
    CHECK(!plain || is_valid_for(names, name));
  }
  for (const std::string& address : names.ip_addresses) CHECK(is_valid_for(names, address));
  CHECK(!is_valid_for(names, ""));
  const bool has_names = !names.dns_names.empty() || !names.ip_addresses.empty();
  CHECK(mismatch_text(names, "host").ends_with(", not host") == has_names);
  return 0;
}
