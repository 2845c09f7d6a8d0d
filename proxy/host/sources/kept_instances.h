// KeptInstances: the instances that one reader, DNS or a group of templates, still uses although
// their records have expired. A service asks for that with keep-if-lost.
//
// Beside each such record, its host holds a *marker* on a longer lease (etcd/services/records.h).
// The host deletes the marker together with the record, so a marker without a record proves that
// the record has expired, however late a reader looks.
//
//   record is deleted ──> held, up to kMaxHoldMs ── no marker ──────────────────> dropped
//                              │                                                    ^
//   first use of a name ──> marker found ──> served while its process responds ─────┘
//                                            (marker gone, three failed probes, or time is up)
//
// A held instance is served until its marker has been read and its port probed. While the marker
// is unread it may have been drained, so it is hidden once reads have failed for its own DNS TTL.
// A slow read is awaited for longer: leases expire in great numbers when members are overloaded.
//
// Thread: the executor's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/debug/part.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "common/metrics/metrics.h"
#include "etcd/client/call.h"
#include "etcd/services/records.h"
#include "proxy/host/sources/port_probes.h"

namespace gatehouse::sources {

class KeptInstances;

// What the readers of one proxy share. It outlives them, and its references outlive it.
class KeptContext {
 public:
  // `members` takes the proxy's own calls. `prefix` is that of the DNS records.
  KeptContext(env::Executor& executor, rpc::CallTarget& members, net::Dialer& dialer,
              std::string prefix, metrics::Registry& registry, log::Logger logger);

  // An item for each kept instance.
  void describe(debug::Part& part) const;

 private:
  friend class KeptInstances;

  // The addresses, by key.
  std::map<std::string_view, std::string_view> kept() const;
  void update_metrics();

  env::Executor& executor_;
  rpc::CallTarget& members_;
  const etcd::ServiceKeys keys_;
  const log::Logger logger_;
  const metrics::Gauge count_;
  const metrics::Family<metrics::Gauge> by_service_;
  std::map<std::string, double> exported_;  // in by_service_
  PortProbes probes_;
  std::vector<const KeptInstances*> readers_;
};

class KeptInstances {
 public:
  static constexpr uint64_t kReadMs = 1000;   // the shortest pause between reads of the markers
  static constexpr uint64_t kProbeMs = 5000;  // between probes of a port
  static constexpr int kMaxFailures = 3;      // the first one already hides the instance
  static constexpr size_t kMaxInstances = 2000;
  static constexpr uint32_t kMaxFailedReads = 5;  // of a held instance's marker
  static constexpr uint64_t kMaxHoldMs = 30'000;
  // A name that nobody has used for this long is forgotten.
  static constexpr uint64_t kUsedMs = 3'600'000;
  static constexpr size_t kMaxNames = 10'000;

  // Whether the reader has a live record at this key.
  using IsLive = std::function<bool(const std::string& key)>;

  // `on_change` is called from a later turn when visit() or settled() may have changed.
  KeptInstances(KeptContext& host, IsLive is_live, std::function<void()> on_change);
  ~KeptInstances();

  enum class Use : uint8_t {
    kOnce,
    kAwaited,  // a query is waiting for pending() to end
    kLasting,  // until the reader is destroyed
  };
  // The reader serves the record at `path`, a key without a trailing slash, and those below it.
  void use(std::string_view path, Use how);
  // The reader's records have changed. visit() shows the result at once.
  void on_deleted(std::string_view key, std::string_view value);
  void on_put(std::string_view key);

  // The records to serve in addition to the live ones.
  void visit(
      const std::function<void(const std::string& key, const std::string& value)>& visitor) const;
  // False until the markers of the used names have been looked for, and their ports probed.
  bool settled() const;
  // The opposite, for one used path.
  bool pending(const std::string& path) const;

 private:
  friend class KeptContext;

  struct Suspect {
    bool served() const { return failures == 0 && (held() || kept()); }
    bool held() const { return reads_left != 0; }
    bool kept() const { return confirmed && responded && failures == 0; }
    bool undecided() const { return !served() && failures == 0; }

    std::string value;
    std::string address;
    uint64_t since_ms = 0;
    uint64_t keep_ms = 0;
    uint32_t ttl_s = 0;
    uint32_t reads_left = 0;  // that may fail before it is no longer held
    bool confirmed = false;   // its marker has been read
    bool responded = false;   // it has passed a probe
    int failures = 0;         // of consecutive probes
    uint64_t probe_at_ms = 0;
    std::shared_ptr<PortProbes::Probe> probe;
  };
  using Suspects = std::map<std::string, Suspect, std::less<>>;

  void forget_names();
  bool is_used(std::string_view key) const;
  // Returns the record's DNS TTL, or 0 if it cannot be kept.
  static uint32_t set_record(Suspect& suspect, std::string_view value);
  Suspect* add(std::string_view key);
  void drop(const std::string& key, std::string_view why);
  void schedule_search();
  void search();
  void on_found(const etcdserverpb::TxnResponse& markers);
  void read_markers(const std::string& after, bool one_is_missing = false);
  uint64_t pause_ms() const;
  void on_read_failed(const Status& why);
  void end_hold(const std::string& key, Suspect& suspect, std::string_view why);
  void on_marker(const std::string& key, const etcdserverpb::RangeResponse& marker);
  void tick();
  void probe(const std::string& key, Suspect& suspect);

  KeptContext& host_;
  env::Executor& executor_;
  const IsLive is_live_;
  const std::function<void()> on_change_;
  std::map<std::string, uint64_t, std::less<>> used_;  // until when, by path
  std::set<std::string, std::less<>> unsearched_;
  Suspects suspects_;
  uint64_t searched_ms_ = 0;
  bool awaited_ = false;     // a query is waiting for the next search
  bool read_again_ = false;  // a suspect was added during the current round of reads
  bool failing_ = false;     // the last call has failed
  client::SerialCaller searcher_;
  client::SerialCaller reader_;
  env::Timer search_timer_{executor_, [this] { search(); }};
  env::Timer read_timer_{executor_, [this] { read_markers(""); }};
  env::Timer tick_timer_{executor_, [this] { tick(); }};
  env::Timer report_timer_;
};

}  // namespace gatehouse::sources
