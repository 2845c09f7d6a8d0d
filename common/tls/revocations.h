// Revocations: the current CAs and CRLs of a ReloadingContext, and the established sessions to
// which they apply. A session is revoked if a CRL lists a certificate of its chain, or if none of
// them is trusted any longer. Private to common/tls.
//
// Thread: any.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/base/status.h"
#include "common/tls/certificate.h"

namespace gatehouse::tls {

struct CertificateId {
  // What a CRL identifies a certificate by.
  std::string issuer_id;
  std::string serial_hex;
  // What identifies a CA, also after its certificate has been renewed.
  std::string subject;
  std::string public_key;
};

using RevocationLists = std::vector<std::shared_ptr<const RevocationList>>;

// kUnauthenticated if one of the lists has the certificate.
Status check_revocation(const CertificateId& certificate, const RevocationLists& lists);

class Revocations {
  struct Subscriber {
    std::vector<CertificateId> chain;
    std::function<void(Status)> on_revoked;  // null once it has been called
  };

 public:
  // Calls `on_revoked` once if the session with this chain is revoked, now or before the
  // subscription is destroyed. It runs under a lock, on any thread. `revocations` outlives this.
  class Subscription {
   public:
    Subscription(Revocations& revocations, std::vector<CertificateId> chain,
                 std::function<void(Status)> on_revoked);
    ~Subscription();
    Subscription(const Subscription&) = delete;
    Subscription& operator=(const Subscription&) = delete;

   private:
    Revocations& revocations_;
    std::list<Subscriber>::iterator place_;
  };

  // `trusted` is null for the engine's default, which never changes.
  void replace(const std::shared_ptr<const CertificateSet>& trusted, const RevocationLists& lists);

 private:
  void check(Subscriber& subscriber) REQUIRES(mutex_);

  Mutex mutex_;
  std::shared_ptr<const CertificateSet> trusted_ GUARDED_BY(mutex_);
  RevocationLists lists_ GUARDED_BY(mutex_);
  std::list<Subscriber> subscribers_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::tls
