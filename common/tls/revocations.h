// Revocations: the current CRLs of a ReloadingContext, and the established sessions to which they
// apply. Private to common/tls.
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

// What a CRL identifies a certificate by.
struct CertificateId {
  std::string issuer_id;
  std::string serial_hex;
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
  // Calls `on_revoked` once if a certificate of the chain is revoked, now or before the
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

  void replace(const RevocationLists& lists);

 private:
  void check(Subscriber& subscriber) REQUIRES(mutex_);

  Mutex mutex_;
  RevocationLists lists_ GUARDED_BY(mutex_);
  std::list<Subscriber> subscribers_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::tls
