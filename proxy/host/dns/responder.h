// Responder: turns the bytes of a query into those of its answer, which is SERVFAIL while the
// records are not available.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <map>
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
#include "proxy/host/sources/record_source.h"

namespace gatehouse::dns {

enum class Transport : uint8_t { kUdp, kLoopbackUdp, kTcp };

class Responder {
 public:
  // All references outlive it.
  Responder(env::Executor& executor, Zones zones, sources::RecordSource& records,
            rpc::CallTarget& members, metrics::Registry& registry, log::Logger logger);
  ~Responder();

  // From now on, a CNAME that leaves the zones is followed for queries that ask for recursion.
  void resolve_external_hosts(ExternalHosts::Resolve resolve) {
    external_.emplace(executor_, std::move(resolve), logger_);
  }

  // From now on, expired instances are kept if their service asks for it.
  void keep_instances(sources::KeptContext& host);
  // Why queries get SERVFAIL, if they do.
  Status readiness() {
    update_index();
    return records_.availability();
  }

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
  void update_index(bool kept_changed = false);
  void count(const Query& query, Rcode rcode);

  env::Executor& executor_;
  const Zones zones_;
  sources::RecordSource& records_;
  const Metrics metrics_;
  const log::Logger logger_;
  LeaseTimes leases_;
  std::optional<ExternalHosts> external_;
  std::optional<KeptRecords> kept_;
  Index index_{zones_, logger_};
  AnswerCache cache_;  // for the current index
  Answer failure_;
  std::minstd_rand random_;
  uint64_t vicinity_until_ms_ = 0;
  std::map<std::pair<std::string_view, Rcode>, metrics::Counter> counters_;  // those used so far
};

}  // namespace gatehouse::dns
