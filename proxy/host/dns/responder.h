// Responder: the bytes of a query in, those of the answer out. SERVFAIL while the mirror cannot be
// read: before it has all keys, when the members have been away for longer than --max-stale, and
// where the cluster has authentication, since a query has no credentials, unless the zones are
// public.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <utility>

#include "common/env/executor.h"
#include "common/log/log.h"
#include "common/rpc/client.h"
#include "proxy/host/dns/answer_cache.h"
#include "proxy/host/dns/external_hosts.h"
#include "proxy/host/dns/kept_records.h"
#include "proxy/host/dns/lease_times.h"
#include "proxy/host/dns/look_up.h"
#include "proxy/host/dns/metrics.h"
#include "proxy/mirror/mirror.h"

namespace gatehouse::dns {

enum class Transport : uint8_t { kUdp, kLoopbackUdp, kTcp };

class Responder {
 public:
  // `mirrors` has one with all keys of the zones. All that is referred to outlives it.
  Responder(env::Executor& executor, Zones zones, const mirror::Mirrors& mirrors,
            rpc::CallTarget& members, metrics::Registry& registry, log::Logger logger);
  ~Responder();

  // From now on, a CNAME that leaves the zones is followed for queries that ask for recursion.
  void resolve_external_hosts(ExternalHosts::Resolve resolve) {
    external_.emplace(executor_, std::move(resolve), logger_);
  }

  // From now on, expired instances are kept if their service asks for it.
  void keep_instances(kept::Host& host);
  // Whether queries get answers other than SERVFAIL.
  bool ready() { return is_readable(update_index()); }

  // "": there is nothing to answer. A caller that can wait passes `awaited`. If that is set, there
  // is no response yet: call wait(), then respond() again without `awaited`.
  std::string respond(std::string_view message, Transport transport,
                      std::string* awaited = nullptr);
  void wait(const std::string& awaited, UniqueFunction<void()> ready);
  // Ends the waits for kept instances now.
  void hurry() {
    if (kept_) kept_->wake();
  }
  // The number of queries in wait().
  size_t pending() const {
    return (external_ ? external_->waiters() : 0) + (kept_ ? kept_->waiters() : 0);
  }

  const Metrics& metrics() const { return metrics_; }
  const LeaseTimes& leases() const { return leases_; }

 private:
  // Valid until the next call.
  const Answer& answer(const Query& query);
  const Answer& failure(Rcode rcode);
  // The target of a CNAME that leaves the zones, if the response should have its addresses.
  std::optional<Name> external_alias(const Query& query, const Response& response) const;
  // False if the response has to wait.
  bool add_external_addresses(const Name& target, Type type, Response& response,
                              std::string* awaited);
  bool is_readable(const mirror::Mirror& mirror) const;
  // Brings the index up to date, and returns the mirror that it follows.
  const mirror::Mirror& update_index();
  void count(const Query& query, Rcode rcode);

  env::Executor& executor_;
  const Zones zones_;
  const uint64_t max_stale_ms_;  // 0: however old
  const mirror::MirrorList::Items mirrors_;  // those that have the keys, the smallest first
  const Metrics metrics_;
  const log::Logger logger_;
  LeaseTimes leases_;
  std::optional<ExternalHosts> external_;
  std::optional<KeptRecords> kept_;
  Index index_{zones_, logger_};
  std::shared_ptr<const mirror::View> indexed_;
  AnswerCache cache_;  // for indexed_
  Answer failure_;
  const std::shared_ptr<mirror::Wake> wake_;
  std::minstd_rand random_;
  uint64_t vicinity_until_ms_ = 0;
  std::map<std::pair<std::string_view, Rcode>, metrics::Counter> counters_;  // those used so far
};

}  // namespace gatehouse::dns
