// Verifier: the verdict on one certificate chain. The engine validates the path to a trust anchor
// and reports its findings here. This class adds the rules that both engines share: names,
// extended key usage, revocation and allow lists. Private to common/tls.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/status.h"
#include "common/tls/context_impl.h"
#include "common/tls/revocations.h"
#include "common/tls/seen_certificates.h"

namespace gatehouse::tls {

// When several apply, the last in this order is reported.
enum class Refusal : uint8_t {
  kNone,
  kInvalid,
  kWeak,
  kUsage,
  kName,
  kUnknownAuthority,
  kRevoked,
  kNotYetValid,
  kExpired,
};

class Verifier {
 public:
  // `host` is what a server's certificate must be valid for. Both arguments must outlive this.
  Verifier(const Context::Impl& context, std::string_view host) : context_(&context), host_(host) {}

  // Must be called for every certificate of the path, including the trust anchor.
  void check(const CertificateInfo& certificate, bool leaf);
  // Records a finding of the engine. `detail` is the message for kInvalid, kName and kRevoked.
  void refuse(Refusal why, const CertificateInfo& certificate, const std::string& detail = {});

  // The leaf has been checked and nothing was refused.
  bool accepts() const { return checked_leaf_ && refusal_ == Refusal::kNone; }
  Refusal refusal() const { return refusal_; }
  // The kUnauthenticated error for a chain that is not accepted.
  Status error() const;
  // The certificates that were checked, if a reloaded CA file or CRL can revoke them.
  const std::vector<CertificateId>& chain() const { return chain_; }
  // Named by its subject and, for a server, by the host. Requires accepts().
  const SeenCertificates::Certificate& leaf() const { return leaf_; }

 private:
  void check_names(const CertificateInfo& leaf);

  const Context::Impl* context_;
  std::string_view host_;
  bool checked_leaf_ = false;
  Refusal refusal_ = Refusal::kNone;
  std::string message_;
  std::vector<CertificateId> chain_;
  SeenCertificates::Certificate leaf_;
};

}  // namespace gatehouse::tls
