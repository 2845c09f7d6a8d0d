// Endpoint: one loop's connection to one row of the EndpointList, and the calls on it. What it
// learns about the server goes into the list, and it takes the member's health from there.
//
// An address may lead to another server at any time. A new connection therefore carries only probes
// until its server has identified itself and the HistoryChoice accepts it. A connection to a
// foreign server is replaced once per probe interval. One that contradicts the open connections to
// its address is refused like a failed attempt (endpoint_identity.cc).
//
// A connection that breaks is noticed at once. A member that is connected but does not serve is
// found by the probe, Maintenance.Status (endpoint_probes.cc). One loop sends it for all. Only a
// connection with streams or slow calls is also probed itself, because nothing else would show that
// it alone has died. If nothing at all arrives after a probe, the connection is suspended, another
// is dialed, and reads and streams move. Writes stay, because they may still arrive. Until it is
// closed, the suspended connection also keeps the address from changing to another cluster.
//
// One client's transfers would delay the others' calls on a shared connection. While the connection
// is crowded, small calls, renewals and probes use a second one, the bypass.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/debug/part.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "common/rpc/client.h"
#include "common/rpc/subchannel.h"
#include "proxy/upstream/abandoned_writes.h"
#include "proxy/upstream/answer_time.h"
#include "proxy/upstream/endpoint_dialer.h"
#include "proxy/upstream/endpoint_list.h"
#include "proxy/upstream/health.h"
#include "proxy/upstream/load.h"
#include "proxy/upstream/metrics.h"
#include "proxy/upstream/outlier.h"
#include "proxy/upstream/read_probe.h"
#include "proxy/upstream/space_probe.h"
#include "proxy/upstream/status_probe.h"
#include "proxy/upstream/token_refresher.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::upstream {

class Call;

class Endpoint final : private rpc::Subchannel::Listener {
 public:
  // A dead stream looks like a quiet one, so its connection is probed at least this often. With the
  // probe's timeout, a mirror moves within the six seconds for which deployments wait after a drain.
  static constexpr uint64_t kStreamProbeMs = 3000;
  // Even an idle connection is probed once in this many intervals, so that firewalls keep it.
  static constexpr uint64_t kMaxSharedIntervals = 30;
  // A suspended connection is reset after this silence, unless its host acknowledges it.
  static constexpr uint64_t kMaxSilenceMs = 15'000;
  // The connection is crowded when a call has to wait for its turn, or when a call or probe is this
  // late during a transfer. The bypass closes after so long without either, and without a download.
  static constexpr uint64_t kBypassAfterMs = 250;
  static constexpr uint64_t kBypassIdleMs = 2000;

  // `id` is in the upstream's copy of the list.
  Endpoint(Upstream& upstream, EndpointId id);

  const EndpointId& id() const { return id_; }
  const std::string& address() const { return id_.name; }
  rpc::Subchannel& connection() { return connection_; }
  const rpc::Subchannel& connection() const { return connection_; }
  TokenRefresher& tokens() { return tokens_; }
  SpaceProbe& space_probe() { return space_probe_; }

  // --- The list.
  // Takes over what the upstream's copy says. It neither moves calls nor changes the connection.
  void read_list();
  // Does the rest: admits or refuses calls, and asks for a report that the list lacks.
  void follow_list();
  // Returns true once after the server has turned out to be corrupt or foreign.
  bool take_wrong_data() { return std::exchange(found_wrong_data_, false); }
  // It gets no more calls and no longer reports to the list. Its calls continue.
  void leave();
  bool leaving() const { return leaving_; }
  bool spare() const { return spare_; }

  // --- The connection.
  // It has a connection that is open to calls.
  bool connected() const { return admitted_ && connection_.state() == rpc::ChannelState::kReady; }
  // The same, but already false while the calls of a lost connection are being ended.
  bool reachable() const { return admitted_ && connection_.accepts_calls(); }
  // See Upstream::last_connection(). kAnyConnection while there is no working connection.
  uint64_t connection_number() const { return connected() ? number_ : kAnyConnection; }
  void renumber();
  // The member behind the connection may have changed. Its next response gives it a new number.
  void drop_number() { number_ = kAnyConnection; }
  void on_response() {
    if (number_ == kAnyConnection) renumber();
  }
  // If it is broken, but has answered another loop since it failed, this skips the backoff and lets
  // calls wait for the new connection.
  void redial_if_reachable();
  // While attempts to connect fail, this adds the flag to check to an error about them.
  std::string with_advice(std::string error) const;
  std::string connection_error() const { return with_advice(connection_.last_error().message()); }
  const ReportedHistory& history() const { return identity_.history; }

  // --- The member.
  Rank rank() const {
    return rank_of({connection_.state(), admitted_, probed_, foreign_, ejected_}, health_,
                   executor_.now_ms());
  }
  // As far as is known. This says nothing about the connection.
  bool healthy() const;
  // For reports: why it is not connected to a healthy member; empty if it is.
  std::string problem() const;
  // It is connected and healthy, and no learner.
  bool usable() const { return rank() <= Rank::kRecovering; }
  // The response to the last probe; null if that has failed or was refused.
  const MemberStatus* status() const {
    return probed_ && health_.status ? &*health_.status : nullptr;
  }
  // Whether there is a numbered connection, and the release behind each one satisfies `holds`.
  static bool all_releases(const Upstream& upstream, bool (*holds)(int64_t version));
  bool leads() const { return status() != nullptr && status()->leads(); }
  uint64_t term() const { return status() != nullptr ? status()->term : 0; }
  void eject(const Status& why);
  void tell(debug::Part& part) const;

  // --- For the LagMonitor.
  bool lagging() const { return health_.lagging; }
  bool stalled() const { return health_.stalled; }
  bool impaired() const { return health_.impaired(); }
  // How long the last answered probe took.
  uint64_t status_took_ms() const { return health_.took_us / 1000; }
  void set_lagging(bool lagging);
  ReadProbe& read_probe() { return read_probe_; }
  void send_read_probe();
  // Asks for Status in the next turn, unless that call is in flight.
  void probe_soon();

  // --- The calls (endpoint_calls.cc).
  uint32_t priority() const { return place_.priority; }
  size_t calls() const { return calls_; }
  size_t streams() const { return streams_; }
  Load load(size_t index) const;
  bool busy() const { return calls_ + streams_ > 0; }
  // It has as many calls as it may on all loops. Loops that look at the same moment may exceed the
  // limit by one call each.
  bool full() const {
    return all_calls_ && all_calls_->load(std::memory_order_relaxed) >= options_.max_calls;
  }
  // Of the calls that another member could have served.
  struct Backlog {
    bool movable = false;  // some still can be
    bool waiting = false;  // some wait for a response
    uint64_t longest_wait_ms = 0;
  };
  Backlog backlog() const;
  // Moves the movable calls to other members, or ends them with Unavailable. If the member has the wrong
  // data, that includes writes.
  void evacuate();
  // The same for lease calls that this member has forwarded to a leader that was then replaced.
  void end_orphaned_calls();
  // The same for the streams that a server has answered, after the choice of history has changed.
  // They may be on an earlier connection than the one that history() describes.
  void end_established_streams();

  // A write must not overtake one that its client has given up on. After one on the first
  // connection it does not use the bypass. After one on the bypass, it can use the first connection
  // only once a probe has been answered.
  bool may_bypass(const Call& call) const;
  bool must_await_probe(const Call& call) const;

  // Opens the bypass or keeps it open, unless the connection is idle.
  void on_crowded();
  void on_call_started(Call& call);
  // `result` is null if the client has canceled the call. Returns true if so many calls have failed
  // that the endpoint should be ejected.
  bool on_call_ended(Call& call, const rpc::CallResult* result);

 private:
  void on_subchannel_state(rpc::Subchannel& connection, rpc::ChannelState state,
                           const Status& why) override;
  // Changes the health in the list, or only the endpoint's copy if the list does not have it.
  // With `report`, the list gets the server's identity in the same step.
  void change_health(const std::function<void(Health&)>& edit, bool report = false);
  void set_health(const Health& health);
  bool has_wrong_data() const { return health_.corrupt || foreign_; }
  // Why an impaired, corrupt or foreign member is avoided.
  std::string fault() const;
  Status not_answered(std::string_view why) const;
  void log_fault() const;
  void log_connection_failure();
  void set_lacks_api(bool lacks_api);
  bool logs() const { return options_.first_loop && !leaving_ && !spare_; }

  // endpoint_identity.cc
  Result<std::string> on_dial();
  void on_unverified_connection() override;
  void on_suspension_ended() override;
  // Records which server has answered a probe. Returns false if the answer must be ignored.
  bool identify(const StatusProbe::Answer& answer);
  bool is_trusted(const Identity& found);
  std::string why_refused(const Identity& found, EndpointList::Trust trust) const;
  void report_lost();
  void admit();
  // Closes the connections and opens a new one.
  void redial();

  // endpoint_probes.cc
  void on_probe_timer();
  uint64_t probe_due_ms() const;
  uint64_t probe_slack_ms() const;
  void arm_probe_timer();
  void send_probe(uint64_t waited_ms);
  void on_probe_answer(const StatusProbe::Answer& answer);
  std::optional<ProbeResult> result_of(const StatusProbe::Answer& answer);
  void leave_if_silent();
  void watch_for_crowding() {
    if (!crowding_timer_.armed()) crowding_timer_.arm(kBypassAfterMs);
  }
  void open_bypass_if_crowded();
  void close_idle_bypass();

  // endpoint_calls.cc
  void move_calls(const Status& why, const std::function<bool(const Call&)>& selected);
  // Makes the keep-alive streams start again, on the connection that is now the right one.
  void move_keep_alives();
  // Moving a read that has no attempt left would only fail it.
  bool is_last_resort_of(const Call& call) const;

  Upstream& upstream_;
  env::Executor& executor_;
  const EndpointId id_;
  const Options& options_;
  const Place place_;
  const log::Logger logger_;
  EndpointMetrics metrics_;
  bool leaving_ = false;

  // Copied from the list.
  Health health_;
  bool spare_ = false;
  bool ejected_ = false;
  bool foreign_ = false;
  bool found_wrong_data_ = false;
  const std::shared_ptr<std::atomic<uint32_t>> all_calls_;  // null: no limit

  // The connection.
  enum class Step : uint8_t {
    kUnidentified,
    kRedialing,       // the endpoint has closed the connection, whose report still counts
    kAwaitingLookup,  // see EndpointList::trust()
    kIdentified,      // identity_ describes the server of the newest connection
  };
  Step step_ = Step::kUnidentified;
  Identity identity_{.reporter = this};
  bool was_ready_ = false;
  bool admitted_ = false;  // calls have been allowed since the subchannel became ready
  bool probed_ = false;    // a probe has been answered since then
  int64_t release_ = 0;    // according to the last such probe; see etcd/releases.h
  bool failure_logged_ = false;
  // The server speaks HTTP/2, but does not know Maintenance.Status. This is only reported.
  bool lacks_api_ = false;
  std::optional<uint64_t> dialed_ms_;
  uint64_t failed_ms_ = 0;  // when the connection last became broken
  uint64_t since_ms_ = 0;   // when it was connected, or began to serve again
  uint64_t number_ = kAnyConnection;
  EndpointDialer dialer_;
  rpc::Subchannel connection_;
  TokenRefresher tokens_{executor_, connection_};

  // This loop's probes.
  ReadProbe read_probe_;
  StatusProbe status_probe_;
  SpaceProbe space_probe_{executor_, options_, id_.name, connection_.target({.urgent = true})};
  env::Timer probe_timer_{executor_, [this] { on_probe_timer(); }};  // unarmed during a probe
  env::Timer silence_timer_{executor_, [this] { leave_if_silent(); }};
  env::Timer crowding_timer_{executor_, [this] { open_bypass_if_crowded(); }};
  bool must_probe_ = true;  // another loop's result will not do
  uint64_t probed_us_ = 0;
  uint64_t probed_ms_ = 0;
  uint64_t probe_ended_ms_ = 0;
  uint64_t unanswered_ms_ = 0;  // when the last probe without an answer was sent

  // The calls.
  std::vector<Call*> in_flight_;
  size_t calls_ = 0;
  size_t streams_ = 0;
  Outlier outlier_;
  env::Timer ejection_timer_;
  AnswerTime answer_time_;
  uint64_t crowded_ms_ = 0;               // when the connection was last found crowded
  std::optional<uint64_t> abandoned_ms_;  // when a write ended that may still be in the socket
  AbandonedWrites abandoned_on_first_;
  AbandonedWrites abandoned_on_bypass_;
};

}  // namespace gatehouse::upstream
