#include "member/transport/prober.h"

#include <cstdlib>

#include "common/base/hex.h"
#include "common/codec/rfc3339.h"
#include "member/transport/shared.h"

namespace gatehouse::transport {
namespace {

using std::chrono::nanoseconds;
using std::chrono::system_clock;

constexpr size_t kMaxProbeAnswerBytes = 1024;
// Reuses a connection from probe to probe, where the peer keeps it for its 5 s.
constexpr uint64_t kIdleBeyondIntervalMs = 500;
constexpr std::string_view kBeforeTime = R"({"OK":true,"Now":")";

}  // namespace

std::string probe_answer(system_clock::time_point now) {
  return std::string(kBeforeTime) + codec::format_rfc3339(nanoseconds(now.time_since_epoch())) +
         "\"}\n";
}

std::optional<system_clock::time_point> time_in_probe_answer(std::string_view answer) {
  if (!answer.starts_with(kBeforeTime)) return std::nullopt;
  answer.remove_prefix(kBeforeTime.size());
  const std::optional<nanoseconds> time = codec::parse_rfc3339(answer.substr(0, answer.find('"')));
  if (!time) return std::nullopt;
  return system_clock::time_point(*time);
}

Prober::Prober(Link& link)
    : link_(link),
      exchange_(link.shared().executor, link.shared().dialer,
                {.dial_ms = link.shared().options.dial_timeout_ms,
                 .quiet_ms = link.shared().options.io_timeout_ms,
                 .idle_ms = link.shared().options.probe_interval_ms + kIdleBeyondIntervalMs},
                *this),
      timer_(link.shared().executor, [this] { probe(); }) {}

void Prober::start() { timer_.arm(link_.shared().options.probe_interval_ms); }

void Prober::stop() {
  stopped_ = true;
  timer_.cancel();
  exchange_.stop();
}

void Prober::probe() {
  timer_.arm(link_.shared().options.probe_interval_ms);
  if (exchange_.busy()) return;  // the one before still waits
  // etcd and release 0.3.0 answer a probe that is meant for another member. A connection is
  // therefore trusted only while the peer stays active, which takes requests that they do check.
  if (active_since_ != link_.active_since()) exchange_.stop();
  active_since_ = link_.active_since();
  url_ = link_.url();
  status_ = 0;
  answer_.clear();
  asked_us_ = link_.shared().executor.now_us();
  http::RequestHead head;
  head.method = "GET";
  head.path = "/raft/probing";
  head.headers.add("x-etcd-cluster-id", to_hex(link_.shared().self().cluster_id));
  head.headers.add("x-raft-to", link_.name());
  exchange_.start(url_, std::move(head));
}

void Prober::on_head(int status, const http::Headers&) { status_ = status; }

void Prober::on_body(std::string_view bytes) {
  if (answer_.size() < kMaxProbeAnswerBytes) answer_.append(bytes.substr(0, kMaxProbeAnswerBytes));
}

void Prober::on_done() {
  const Shared& shared = link_.shared();
  const auto there = time_in_probe_answer(answer_);
  if (status_ != 200 || !there) {
    exchange_.stop();
    on_failed(unavailable("answered " + std::to_string(status_)));
    return;
  }
  if (!active_since_) return exchange_.stop();
  const std::chrono::microseconds round_trip(shared.executor.now_us() - asked_us_);
  link_.metrics().round_trip.observe(nanoseconds(round_trip));
  const nanoseconds drift = shared.wall_now() - *there - round_trip / 2;
  if (drift > kMaxClockDrift || drift < -kMaxClockDrift) {
    LOG_WARN_LIMITED(shared.logger, "prober found high clock drift", {"peer-id", link_.name()},
                     {"clock-drift", drift}, {"rtt", round_trip});
  }
}

void Prober::on_failed(const Status& why) {
  if (stopped_) return;
  LOG_WARN_LIMITED(link_.shared().logger, "prober detected unhealthy status",
                   {"peer-id", link_.name()}, {"error", why});
}

}  // namespace gatehouse::transport
