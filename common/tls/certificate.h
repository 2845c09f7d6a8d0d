// Parsed certificates and revocation lists, independent of the engine that parsed them.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/status.h"
#include "common/tls/engine.h"

namespace gatehouse::tls {

inline constexpr int64_t kNeverExpires = std::numeric_limits<int64_t>::max();

struct CertificateInfo {
  PeerCertificate names;
  std::string subject;  // for messages: "CN=x, O=y"
  std::string issuer;
  std::string issuer_id;     // equal for names that differ only in case or ASN.1 string type
  std::string public_key;    // in an encoding that the engine chooses
  int64_t not_before_s = 0;  // Unix time
  int64_t not_after_s = 0;
  bool for_servers = false;  // by extended key usage; both are true without that extension
  bool for_clients = false;
  // Describes a constraint that the engine cannot enforce. Chains through such a certificate are
  // refused.
  std::string unsupported;
};

// The certificates of one file in the engine's representation. Thread-safe once it is const.
class CertificateSet {
 public:
  enum class Role : uint8_t { kIdentity, kTrustAnchors };

  // Defined by the engine.
  static std::unique_ptr<CertificateSet> create(Role role);
  virtual ~CertificateSet() = default;

  // Appends one certificate. kUnimplemented: it needs a feature that the engine lacks, and the
  // message names both. kInvalidArgument: it is malformed.
  virtual Status add(std::string_view der) = 0;
  // Sets the private key (PEM or DER) of the first certificate, which must exist.
  // kFailedPrecondition: it belongs to another certificate. kInvalidArgument: it is unusable.
  virtual Status set_key(const std::string& text) = 0;

  std::vector<CertificateInfo> certificates;
  std::vector<std::string> warnings;  // for the log
};

// A CRL is used as a deny list that the operator vouches for. As in etcd, its signature and dates
// are not verified, and extensions that narrow its scope never exempt a listed certificate.
struct RevocationList {
  std::string issuer_id;
  // Some entries name another issuer (RFC 5280 section 5.3.3). The serial numbers then apply to
  // certificates of every issuer.
  bool indirect = false;
  std::vector<std::string> serials;  // sorted; in the form of serial_text()
  int64_t next_update_s = kNeverExpires;
  std::string unsupported;  // describes a critical extension that the engine does not know
};

}  // namespace gatehouse::tls
