// Endpoint: one member as seen from one loop: its connection, whether it answers, how busy it is.
//
// Health comes from answers. A connection that breaks is known at once. A member that is connected
// and does not answer (stopped, cut off, without a leader) is found by calls that end without an
// answer, and by the probe: Maintenance.Status every probe interval. Only a probe that is answered
// brings it back. When nothing at all comes from it after a probe, its connections are ended: calls
// and streams under way there hear of it as of a member that has died. One that answers its probes
// and fails its calls is ejected for a while. One that answers but has fallen behind the others is
// found by the LagMonitor.
//
// If all members are silent, the network may only be interrupted. Calls that cannot be repeated
// then stay on the old connection, as a direct client's would, while a new one is dialed.
//
// On a slow link, one client's downloads would delay the others' renewals and writes by seconds.
// While they delay the probe, those calls and the probes use a connection of their own.
//
// An address may lead to another server at any time. A new connection therefore carries only probes
// until its server has identified itself and the HistoryChoice accepts it. A connection to a
// foreign server is replaced once per probe interval, which resolves the name again
// (endpoint_identity.cc).
//
// While all is well, the loops share one routine probe (shared_probes.h). A connection with streams
// or slow calls is still probed itself: nothing else would show that it alone has died.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/debug/part.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "common/rpc/client.h"
#include "common/rpc/subchannel.h"
#include "proxy/upstream/address_survey.h"
#include "proxy/upstream/answer_time.h"
#include "proxy/upstream/call_limits.h"
#include "proxy/upstream/endpoint_dialer.h"
#include "proxy/upstream/history_choice.h"
#include "proxy/upstream/load.h"
#include "proxy/upstream/metrics.h"
#include "proxy/upstream/outlier.h"
#include "proxy/upstream/read_probe.h"
#include "proxy/upstream/shared_probes.h"
#include "proxy/upstream/status_probe.h"
#include "proxy/upstream/token_refresher.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::upstream {

class Call;

class Endpoint final : private rpc::Subchannel::Listener {
 public:
  // A slow disk catches up between writes. Its member is avoided for this long after it did.
  static constexpr uint64_t kRecoveryMs = 5000;
  // Even an idle connection is probed once in this many intervals, so that firewalls keep it.
  static constexpr uint64_t kMaxSharedIntervals = 30;
  // The bypass opens when a probe is this late, and closes when downloads have paused for so long.
  static constexpr uint64_t kBypassAfterMs = 250;
  static constexpr uint64_t kBypassIdleMs = 2000;

  Endpoint(Upstream& upstream, std::string address);

  // It is no member any more and gets no calls; those under way go on.
  void leave();

  const std::string& address() const { return address_; }
  rpc::Subchannel& connection() { return connection_; }
  TokenRefresher& tokens() { return tokens_; }
  EndpointMetrics& metrics() { return metrics_; }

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

  // Lower is better; calls go to the best there is. kUnknown: connected, and not yet asked whether
  // it serves. A learner refuses nearly everything, so it comes after members that cannot be
  // reached: it is called only when it is all there is. A corrupt member is not even a last resort,
  // unless all are corrupt. A foreign one has another history than the chosen one, and is never
  // used.
  enum class Rank : uint8_t {
    kServing,
    kUnknown,
    kRecovering,
    kEjected,
    kImpaired,
    kSilent,
    kConnecting,
    kBroken,
    kLearner,
    kCorrupt,
    kForeign,
  };
  Rank rank() const;
  // If it is broken, but has answered another loop since it failed, this skips the backoff and lets
  // calls wait for the new connection.
  void redial_if_reachable();
  // It said so, at most a probe interval ago.
  bool leads() const { return status_ && status_->leads(); }
  uint64_t term() const { return status_ ? status_->term : 0; }
  // The response to the last probe; empty if it failed or was refused.
  const std::optional<MemberStatus>& status() const { return status_; }
  const ReportedHistory& history() const { return history_; }
  // Appends its votes in the HistoryChoice: history(), and those of an AddressSurvey.
  void add_reports(std::vector<ReportedHistory>& reports) const;
  // It has neither answered nor failed yet.
  bool awaits_first_probe() const { return awaits_first_probe_; }
  // Admits or refuses calls as the HistoryChoice says. Returns true if it has become foreign.
  bool apply_choice();

  // --- For the LagMonitor.
  bool lagging() const { return lagging_; }
  bool impaired() const { return lagging_ || stalled_; }
  // Its applied index or revision has grown within LagMonitor::kLagMs, or may have: the Status
  // that would tell is still to come, and the member has not fallen silent.
  bool making_progress() const;
  // How long the last answered probe took.
  uint64_t status_took_ms() const { return status_took_us_ / 1000; }
  void set_lagging(bool lagging) { set_impairment(lagging, stalled_); }
  ReadProbe& read_probe() { return read_probe_; }
  void send_read_probe();
  // Asks for Status in the next turn, unless that call is in flight.
  void probe_soon();
  // Of the calls that another member could serve.
  struct Backlog {
    bool movable = false;  // there are some
    bool waiting = false;  // some wait for a response
    uint64_t longest_wait_ms = 0;
  };
  Backlog backlog() const;
  // Moves those calls to other members, or ends them with Unavailable. Writes, Lock and Campaign
  // cannot be repeated, so they stay while the member is making progress, unless it has the wrong
  // data.
  void evacuate();
  // The same for calls that this member has forwarded to a leader that was then replaced. etcd
  // neither repeats nor fails those until its own timeout of 7 s.
  void end_orphaned_calls();

  void tell(debug::Part& part) const;

  uint32_t priority() const { return place_.priority; }
  size_t calls() const { return calls_; }
  size_t streams() const { return streams_; }
  Load load(size_t index) const {
    return {.index = index,
            .calls = calls_,
            .streams = streams_,
            .speed = answer_time_.speed(),
            .weight = place_.weight,
            .priority = place_.priority,
            .since_ms = since_ms_};
  }
  bool busy() const { return calls_ + streams_ > 0; }
  // It has as many calls as it may, those of other loops counted.
  bool full() const { return call_limit_ != nullptr && call_limit_->full(); }

  void on_call_started(Call& call);
  // `result` is null when the client gave the call up. True:
  // it fails its calls, which its upstream may want to eject it for.
  bool on_call_ended(Call& call, const rpc::CallResult* result);
  // It has answered a write at this revision.
  void on_written(int64_t revision) { note_progress(revision_, static_cast<uint64_t>(revision)); }
  // It has answered a call that needs a log entry, whether or not the revision has grown.
  void on_applied();
  // A response, or a part of one, has arrived.
  void on_received() { received_ms_ = executor_.now_ms(); }
  void eject(const Status& why);

 private:
  void on_subchannel_state(rpc::Subchannel& connection, rpc::ChannelState state,
                           const Status& why) override;
  void on_unverified_connection() override;
  // Records which server has answered a probe. Returns false if the answer must be ignored.
  bool identify(const StatusProbe::Answer& answer);
  bool is_same_server(const ReportedHistory& report, uint64_t member_id) const;
  // Returns false if other addresses of the name must be asked before this report counts.
  bool survey_addresses(const ReportedHistory& report);
  void admit();
  // Closes the connections and opens a new one.
  void redial();
  void on_connection_failed(const Status& why);
  void probe();
  SharedProbes::Key probe_key() const { return {address_, status_ ? status_->id : 0}; }
  bool can_share_probes() const;
  void publish_probe();
  // Returns false if this loop has to probe by itself.
  bool adopt_probe();
  void on_probe_answer(const rpc::CallResult& result, std::string_view response);
  // A probe had no answer.
  void leave_if_silent();
  bool another_answers() const;
  void on_probe_late();
  void close_idle_bypass();
  // Makes the keep-alive streams start again, on the connection that is now the right one.
  void move_keep_alives();
  // What a probe has found.
  void set_answering(bool answering, std::string_view why);

  // Whether it gets calls while it is connected.
  enum class Health : uint8_t {
    kGood,  // until something says otherwise
    kEjected,
    kSilent,
  };
  void install(Health health);
  void set_impairment(bool lagging, bool stalled);
  void set_corrupt(bool corrupt);
  bool has_wrong_data() const { return corrupt_ || foreign_; }
  bool healthy() const { return health_ == Health::kGood && !impaired() && !has_wrong_data(); }
  // Why an impaired, corrupt or foreign member is avoided.
  std::string fault() const;
  void report_fault();
  void note_progress(uint64_t& highest, uint64_t seen);
  // It is known that no election has taken place since the call started.
  bool in_same_term(const Call& call) const;
  bool should_stay(const Call& call) const;

  Upstream& upstream_;
  env::Executor& executor_;
  const std::string address_;
  const Options& options_;
  const Place place_;
  CallLimits::Count* const call_limit_;  // null: any number
  const log::Logger logger_;
  EndpointMetrics metrics_;
  bool tells_health_;
  bool was_ready_ = false;
  uint64_t failed_ms_ = 0;  // when the connection last became broken
  bool awaits_first_probe_ = true;
  bool identified_ = false;  // history_ describes the server of the newest connection
  bool admitted_ = false;    // calls have been allowed since the subchannel became ready
  bool redialing_ = false;   // the connection was closed by redial()
  uint64_t connected_ms_ = 0;
  uint64_t member_id_ = 0;    // as last reported; 0: unknown
  std::string wrong_server_;  // found at the remembered address, and not logged yet
  EndpointDialer dialer_;
  rpc::Subchannel connection_;
  TokenRefresher tokens_{executor_, connection_};
  uint64_t number_ = kAnyConnection;
  ReadProbe read_probe_;
  env::Timer probe_timer_;
  StatusProbe status_probe_;
  uint64_t probed_us_ = 0;
  uint64_t probed_ms_ = 0;
  uint64_t probe_ended_ms_ = 0;
  uint64_t received_ms_ = 0;
  // This loop's last result. Empty if that probe failed, or if the next one must not be skipped.
  std::optional<SharedProbes::Probe> own_probe_;
  uint64_t unanswered_ms_ = 0;  // when the last probe without an answer was sent
  env::Timer silence_timer_;
  env::Timer late_timer_{executor_, [this] { on_probe_late(); }};
  env::Timer ejection_timer_;
  env::Timer recovery_timer_;  // armed while it is recovering
  Health health_ = Health::kGood;
  Outlier outlier_;
  AnswerTime answer_time_;
  uint64_t since_ms_ = 0;  // when it was connected, or its health became good again
  bool known_ = false;     // a probe was answered
  bool learner_ = false;
  bool lagging_ = false;
  bool stalled_ = false;
  bool corrupt_ = false;
  bool foreign_ = false;
  ReportedHistory history_;
  std::optional<AddressSurvey> survey_;  // while a sole endpoint leads to another cluster
  std::optional<MemberStatus> status_;
  uint64_t status_took_us_ = 0;
  // The highest seen on this connection. The revision is visible even if Status is refused.
  uint64_t applied_index_ = 0;
  uint64_t revision_ = 0;
  uint64_t progress_expires_ms_ = 0;
  std::vector<Call*> in_flight_;
  size_t calls_ = 0;
  size_t streams_ = 0;
};

}  // namespace gatehouse::upstream
