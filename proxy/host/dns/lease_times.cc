#include "proxy/host/dns/lease_times.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/codec/proto_fields.h"
#include "etcd/client/methods.h"
#include "etcd/fields.h"

namespace gatehouse::dns {

uint32_t LeaseTimes::seconds_left(int64_t lease) {
  const uint64_t now = executor_.now_ms();
  const auto found = known_.find(lease);
  const Known known = found == known_.end() ? Known() : found->second;
  if (now >= known.ask_from_ms) ask(lease);
  if (known.ends_ms <= now) return 0;
  return static_cast<uint32_t>(std::min<uint64_t>((known.ends_ms - now) / 1000, INT32_MAX));
}

void LeaseTimes::ask(int64_t lease) {
  if (calls_.size() >= kMaxCalls || calls_.contains(lease)) return;
  if (known_.size() + calls_.size() >= kMaxLeases) make_room();
  std::string request;
  codec::append_int64_field(request, etcd::fields::LeaseTimeToLiveRequest::kID, lease);
  const uint64_t now = executor_.now_ms();
  rpc::CallOptions options;
  options.deadline_ms = now + kCallTimeoutMs;
  calls_[lease] =
      rpc::call_unary(members_, client::kLeaseTimeToLive.path, options, request,
                      [this, lease, now](const rpc::CallResult& result, std::string_view response) {
                        const auto call = calls_.find(lease);
                        executor_.destroy_later(std::move(call->second));
                        calls_.erase(call);
                        if (result.status.ok()) return learn(lease, now, response);
                        known_[lease].ask_from_ms = executor_.now_ms() + kLeastPauseMs;
                      });
}

void LeaseTimes::make_room() {
  const uint64_t now = executor_.now_ms();
  std::erase_if(known_, [now](const auto& entry) { return entry.second.ends_ms <= now; });
  // Frees enough that this scan is rare.
  while (known_.size() > kMaxLeases - kMaxLeases / 8) known_.erase(known_.begin());
}

void LeaseTimes::learn(int64_t lease, uint64_t asked_ms, std::string_view response) {
  int64_t left_s = 0;  // -1: it has ended
  codec::ProtoFields fields(response);
  while (fields.next()) {
    if (fields.number() == etcd::fields::LeaseTimeToLiveResponse::kTTL) left_s = fields.int64();
  }
  const auto left_ms = static_cast<uint64_t>(std::clamp<int64_t>(left_s, 0, INT32_MAX)) * 1000;
  known_[lease] = {asked_ms + left_ms, asked_ms + std::max(left_ms / 2, kLeastPauseMs)};
}

}  // namespace gatehouse::dns
