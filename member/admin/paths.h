// The bodies of a member's /metrics, /version and /debug/vars.
#pragma once

#include "common/metrics/metrics.h"
#include "common/web/answer.h"
#include "member/admin/metrics.h"
#include "member/admin/state.h"

namespace gatehouse::admin {

// Prometheus text. Counts the scrape in `own`.
web::Answer metrics_answer(const metrics::Registry& registry, const Metrics& own);
// {"etcdserver":…,"etcdcluster":…,"storage":…}
web::Answer version_answer(const State& state);
// {"cmdline":…,"memstats":…} and what the state adds.
web::Answer debug_variables_answer(const State& state);

}  // namespace gatehouse::admin
