// What the probes have found out about a member, and how that ranks an endpoint for calls. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/rpc/subchannel.h"
#include "proxy/upstream/member_status.h"

namespace gatehouse::upstream {

// The outcome of one Maintenance.Status probe.
struct ProbeResult {
  const void* prober = nullptr;  // only compared
  uint64_t sent_ms = 0;
  std::optional<uint64_t> took_us;     // empty if there was no answer
  std::optional<MemberStatus> status;  // empty also if the member has refused to report it
  std::string trouble;                 // why the member does not serve; empty if it does
  bool reconnected = false;            // the first answer since the endpoint was disconnected
};

// All loops see the same value for a member (endpoint_table.h).
struct Health {
  // A slow disk catches up between writes. Its member is avoided for this long after it did.
  static constexpr uint64_t kRecoveryMs = 5000;

  // Ignores a result that a later probe, of any loop, has overtaken.
  void on_probe(const ProbeResult& result, uint64_t now_ms);
  void set_impairment(bool is_lagging, bool is_stalled, uint64_t now_ms);
  bool impaired() const { return lagging || stalled; }

  uint64_t member_id = 0;              // 0: unknown
  std::optional<MemberStatus> status;  // from the last probe
  std::string trouble;
  uint64_t unanswered_ms = 0;  // when a probe last ended without an answer
  // These stay as they are while the member refuses to report its status.
  bool learner = false;
  bool corrupt = false;
  bool lagging = false;  // see lag_monitor.h
  bool stalled = false;
  uint64_t recovered_ms = 0;  // until then, it is recovering from an impairment

  // Of the last probe that was answered.
  const void* prober = nullptr;
  uint64_t sent_ms = 0;
  uint64_t answered_ms = 0;
  uint64_t took_us = 0;
};

// Lower is better, and calls go to the best endpoints there are.
enum class Rank : uint8_t {
  kServing,
  kUnknown,  // connected, but it has not reported whether it serves
  kRecovering,
  kEjected,
  kImpaired,
  kSilent,  // it does not answer, or has no leader
  kConnecting,
  kBroken,
  kLearner,  // refuses nearly everything, so an unreachable member is a better choice
  kCorrupt,  // used only if all endpoints are corrupt
  kForeign,  // has another history than the chosen one, and is never used
};

// What one loop knows about its way to the member.
struct Link {
  rpc::ChannelState state = rpc::ChannelState::kIdle;
  bool admitted = false;  // the server has identified itself, and may get calls
  bool probed = false;    // it has answered a probe on this connection
  bool foreign = false;
  bool ejected = false;  // see outlier.h
};

inline Rank rank_of(const Link& link, const Health& health, uint64_t now_ms) {
  if (link.foreign) return Rank::kForeign;
  if (health.corrupt) return Rank::kCorrupt;
  if (health.learner) return Rank::kLearner;
  if (link.state == rpc::ChannelState::kTransientFailure) return Rank::kBroken;
  // The server may have been restarted with other data, so even a member without a leader is safer.
  if (link.state != rpc::ChannelState::kReady || !link.admitted) return Rank::kConnecting;
  if (!health.trouble.empty()) return Rank::kSilent;
  if (health.impaired()) return Rank::kImpaired;
  if (link.ejected) return Rank::kEjected;
  if (now_ms < health.recovered_ms) return Rank::kRecovering;
  return link.probed ? Rank::kServing : Rank::kUnknown;
}

}  // namespace gatehouse::upstream
