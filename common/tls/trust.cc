#include "common/tls/trust.h"

#include <set>
#include <string>

#include "common/codec/crc32c.h"
#include "common/tls/context_impl.h"

namespace gatehouse::tls {

TrustSummary summarize_authorities(const Context& context) {
  const auto& trusted = context.impl().credentials.trusted;
  if (trusted == nullptr) return {};
  std::set<std::string> distinct;
  for (const CertificateInfo& each : trusted->certificates) {
    distinct.insert(each.names.common_name + ' ' + each.names.serial_hex + ' ' +
                    std::to_string(each.not_after_s));
  }
  TrustSummary summary{.entries = distinct.size()};
  for (const std::string& each : distinct) summary.checksum += codec::crc32c(each);
  return summary;
}

TrustSummary summarize_revocations(const Context& context) {
  TrustSummary summary;
  for (const auto& list : context.impl().credentials.revoked) {
    summary.entries += list->serials.size();
    for (const std::string& serial : list->serials) summary.checksum += codec::crc32c(serial);
  }
  return summary;
}

}  // namespace gatehouse::tls
