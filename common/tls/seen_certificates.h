// SeenCertificates: the certificates that the other side has presented in the last day's handshakes.
//
// The latest certificate of a name replaces the earlier one, so a renewal takes effect at the next
// handshake.
//
// Thread: any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "common/base/mutex.h"

namespace gatehouse::tls {

class ReloadingContext;

class SeenCertificates {
 public:
  static constexpr int64_t kMemoryS = int64_t{24} * 3600;
  // The alerts begin 14 days before the expiry, and may rest on a handshake of the day before.
  static constexpr int64_t kWarningS = 15 * kMemoryS;
  // Beyond this number, those that expire last are forgotten.
  static constexpr size_t kMaxNames = 256;

  struct Certificate {
    std::string name;
    int64_t not_before_s = 0;  // Unix time
    int64_t not_after_s = 0;
  };
  using OnExpiring = std::function<void(const Certificate&)>;

  // Those of the context's verified sessions. They outlive reloads. Requires a loaded context.
  static SeenCertificates& of(const ReloadingContext& context);

  // Called once a day for each certificate that is seen within kWarningS of its expiry. It must not
  // use this object.
  void on_expiring(OnExpiring report);

  // Ignores a certificate whose whole lifetime is within kWarningS. It is renewed automatically,
  // and would keep the alerts firing.
  void note(const Certificate& certificate, int64_t now_s);
  // Unix time; infinite if there is none.
  double earliest_expiry_s(int64_t now_s) const;

 private:
  struct Entry {
    int64_t not_after_s = 0;
    int64_t forget_s = 0;
    int64_t report_from_s = 0;
  };

  mutable Mutex mutex_;
  std::map<std::string, Entry> by_name_ GUARDED_BY(mutex_);
  OnExpiring report_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::tls
