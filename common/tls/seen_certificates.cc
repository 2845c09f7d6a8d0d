#include "common/tls/seen_certificates.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "common/tls/context_impl.h"
#include "common/tls/reloading_context.h"

namespace gatehouse::tls {

SeenCertificates& SeenCertificates::of(const ReloadingContext& context) {
  return *context.current()->impl().credentials.seen;
}

void SeenCertificates::on_expiring(OnExpiring report) {
  const MutexLock lock(mutex_);
  report_ = std::move(report);
}

void SeenCertificates::note(const Certificate& certificate, int64_t now_s) {
  const MutexLock lock(mutex_);
  if (certificate.not_after_s - certificate.not_before_s <= kWarningS) {
    by_name_.erase(certificate.name);
    return;
  }
  Entry& entry = by_name_[certificate.name];
  entry.not_after_s = certificate.not_after_s;
  entry.forget_s = now_s + kMemoryS;
  if (entry.not_after_s < now_s + kWarningS && now_s >= entry.report_from_s) {
    entry.report_from_s = now_s + kMemoryS;
    if (report_) report_(certificate);
  }
  if (by_name_.size() <= kMaxNames) return;
  by_name_.erase(std::ranges::max_element(by_name_, {}, [now_s](const auto& each) {
    return std::pair(each.second.forget_s <= now_s, each.second.not_after_s);
  }));
}

double SeenCertificates::earliest_expiry_s(int64_t now_s) const {
  const MutexLock lock(mutex_);
  double earliest = std::numeric_limits<double>::infinity();
  for (const auto& [name, entry] : by_name_) {
    if (now_s < entry.forget_s)
      earliest = std::min(earliest, static_cast<double>(entry.not_after_s));
  }
  return earliest;
}

}  // namespace gatehouse::tls
