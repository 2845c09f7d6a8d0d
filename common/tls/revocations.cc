#include "common/tls/revocations.h"

#include <algorithm>
#include <utility>

namespace gatehouse::tls {
namespace {

bool has_trust_anchor(const std::vector<CertificateId>& chain, const CertificateSet& trusted) {
  return std::ranges::any_of(chain, [&](const CertificateId& link) {
    return std::ranges::any_of(trusted.certificates, [&](const CertificateInfo& anchor) {
      return anchor.public_key == link.public_key && anchor.subject == link.subject;
    });
  });
}

}  // namespace

Status check_revocation(const CertificateId& certificate, const RevocationLists& lists) {
  const bool revoked = std::ranges::any_of(lists, [&](const auto& list) {
    return (list->indirect || list->issuer_id == certificate.issuer_id) &&
           std::ranges::binary_search(list->serials, certificate.serial_hex);
  });
  if (!revoked) return Status();
  return Status(StatusCode::kUnauthenticated,
                "tls: certificate is revoked: serial number " + certificate.serial_hex);
}

Revocations::Subscription::Subscription(Revocations& revocations, std::vector<CertificateId> chain,
                                        std::function<void(Status)> on_revoked)
    : revocations_(revocations) {
  const MutexLock lock(revocations_.mutex_);
  place_ = revocations_.subscribers_.insert(revocations_.subscribers_.end(),
                                            {std::move(chain), std::move(on_revoked)});
  // The handshake has used the CAs and lists of the time when the connection was accepted.
  revocations_.check(*place_);
}

Revocations::Subscription::~Subscription() {
  const MutexLock lock(revocations_.mutex_);
  revocations_.subscribers_.erase(place_);
}

void Revocations::replace(const std::shared_ptr<const CertificateSet>& trusted,
                          const RevocationLists& lists) {
  const MutexLock lock(mutex_);
  if (trusted == trusted_ && lists == lists_) return;
  trusted_ = trusted;
  lists_ = lists;
  for (Subscriber& subscriber : subscribers_) check(subscriber);
}

void Revocations::check(Subscriber& subscriber) {
  if (!subscriber.on_revoked) return;
  for (const CertificateId& certificate : subscriber.chain) {
    Status status = check_revocation(certificate, lists_);
    if (!status.ok()) return std::exchange(subscriber.on_revoked, nullptr)(std::move(status));
  }
  if (trusted_ == nullptr || has_trust_anchor(subscriber.chain, *trusted_)) return;
  std::exchange(subscriber.on_revoked, nullptr)(
      Status(StatusCode::kUnauthenticated, "tls: the certificate's CA is no longer trusted"));
}

}  // namespace gatehouse::tls
