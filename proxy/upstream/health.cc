#include "proxy/upstream/health.h"

namespace gatehouse::upstream {

void Health::on_probe(const ProbeResult& result, uint64_t now_ms) {
  if (result.sent_ms < sent_ms) return;
  status = result.status;
  trouble = result.trouble;
  if (!result.took_us) {
    unanswered_ms = now_ms;
    return;
  }
  prober = result.prober;
  sent_ms = result.sent_ms;
  answered_ms = now_ms;
  took_us = *result.took_us;
  if (status) {
    learner = status->learner;
    corrupt = status->corrupt;
  }
  // After a reconnection it is probably another process, which has yet to be judged.
  set_impairment(lagging && !result.reconnected, status && status->disk_stalled, now_ms);
}

void Health::set_impairment(bool is_lagging, bool is_stalled, uint64_t now_ms) {
  const bool was_impaired = impaired();
  lagging = is_lagging;
  stalled = is_stalled;
  if (was_impaired && !impaired()) recovered_ms = now_ms + kRecoveryMs;
}

}  // namespace gatehouse::upstream
