// Upstream: the members of a cluster as one target for calls. It keeps a connection to each endpoint
// of the route's EndpointTable, spreads calls over the healthy ones, and repeats a call where that
// is safe.
//
// Thread: there is one Upstream for each loop, used on that loop only. They share the table.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/debug/part.h"
#include "common/env/entropy.h"
#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "common/log/log.h"
#include "common/net/dialer.h"
#include "common/rpc/client.h"
#include "common/rpc/subchannel.h"
#include "proxy/upstream/call_queue.h"
#include "proxy/upstream/endpoint_table.h"
#include "proxy/upstream/hand_backs.h"
#include "proxy/upstream/lag_monitor.h"
#include "proxy/upstream/load.h"
#include "proxy/upstream/member_status.h"
#include "proxy/upstream/metrics.h"
#include "proxy/upstream/name_lookups.h"
#include "proxy/upstream/outage.h"
#include "proxy/upstream/picker.h"
#include "proxy/upstream/preference.h"
#include "proxy/upstream/retry_budget.h"
#include "proxy/upstream/slow_start.h"

namespace gatehouse::identity {
class Voucher;
}  // namespace gatehouse::identity

namespace gatehouse::quota {
class SharedBrake;
}  // namespace gatehouse::quota

namespace gatehouse::upstream {

class Account;
class Call;
class Endpoint;
class SignIn;
struct Signer;

// Whether a call may be sent to a second member when it is not known if the first one executed it.
// A call that surely did not start anywhere is always repeatable.
enum class Repeat : uint8_t {
  kNever,          // it may change something
  kUntilAnswered,  // it changes nothing; repeatable as long as the client has seen nothing of it
};

inline constexpr uint64_t kAnyConnection = UINT64_MAX;

struct CallKind {
  // Lives long: balanced by the number of streams, not timed, not limited.
  bool stream = false;
  Repeat repeat = Repeat::kNever;
  bool own = false;  // of the proxy itself, not of a client: goes with its account, if it has one
  // Use only connections up to this number (Upstream::last_connection()). The call fails with
  // Unavailable if none of them is left.
  uint64_t max_connection = kAnyConnection;
  bool part_of_lock = false;  // it stays with its member, like a forwarded Lock call
  bool unlimited = false;     // Options::max_calls does not apply; Call decides this
};

struct Options {
  std::vector<std::string> endpoints;  // as net::Address parses them; at least one
  Places places;                       // of the endpoints, and of members found later
  Balancer balancer = Balancer::kLeastRequest;
  uint64_t slow_start_ms = 0;         // 0: off
  uint32_t max_calls = 0;  // unary calls in flight per endpoint, on all loops; 0: any number
  uint64_t probe_interval_ms = 2000;
  uint64_t probe_timeout_ms = 2000;  // for a member that has been answering promptly
  uint64_t outage_wait_ms = 15'000;  // see outage.h; 0: off. The proxy sets it from --outage-wait
  size_t namespace_bytes = 0;        // with which the keys of all clients begin
  // Whether that address speaks TLS is part of it.
  std::function<rpc::SubchannelOptions(const std::string& address)> connection_for;
  NameLookups::DialerFor name_dialer_for = [](const std::string&) { return nullptr; };
  Account* account = nullptr;  // outlives the upstream; null: own calls go without a name
  identity::Voucher* voucher = nullptr;  // outlives the upstream; null: no certificate users
  EndpointTable* table = nullptr;        // outlives the upstream; null: it has a table of its own
  quota::SharedBrake* brake = nullptr;   // outlives the upstream; null: no write is refused
  // For HTTP/1.1. Required with a brake.
  std::function<net::Dialer&(const std::string& address)> http_dialer_for;
  // This loop resolves the names, reports the members' health and polls the voucher's auth revision.
  bool first_loop = true;
  // Signs in before any call needs the account, so that a wrong password is reported.
  bool verifies_account = false;

  uint64_t longest_probe_ms() const { return std::max(probe_interval_ms, probe_timeout_ms); }
};

class Upstream final : private env::TurnEndHook {
 public:
  // More attempts than this for one call do not help the call and hurt the members.
  static constexpr size_t kMaxAttempts = 3;

  // Calls that the leader may have under way beyond what another member has before calls for it go
  // over that one: decoding requests is most of what a busy member does, and others can do it.
  static constexpr size_t kLeaderHandicap = 16;

  // Members in a pause between attempts are tried out of turn at most this often.
  static constexpr uint64_t kReconnectEveryMs = 100;

  // A dialer that speaks TLS or clear text, as the address and the flags say.
  using DialerFor = std::function<net::Dialer&(const std::string& address)>;

  // All that is referred to, and the dialers, must outlive it.
  Upstream(env::Executor& executor, env::Entropy& entropy, DialerFor dialer_for, Options options,
           log::Logger logger, const Metrics& metrics);
  ~Upstream();  // no call may be under way; not within a callback of one

  // As rpc::CallTarget, with what is known about the method. `path` must outlive the call. A heavy
  // client's call ends with ResourceExhausted when all members have as many calls as they may. With
  // CallOptions::wait_for_ready, it waits during an outage.
  std::unique_ptr<rpc::ClientCall> start(std::string_view path, CallKind kind,
                                         rpc::CallOptions options, rpc::ClientHandler& handler);

  // Whether this is the metadata of a certificate user, for whom start() signs a current token.
  bool signs(const rpc::Metadata& metadata) const;

  // Applies to all loops. Endpoints that stay keep their connections, and the others finish their
  // calls first.
  void set_endpoints(const std::vector<std::string>& addresses);
  // Only for endpoints that an operator has changed; see EndpointList::choose_again(). Applies to
  // all loops.
  void choose_again();
  // As configured, so a name appears once.
  std::vector<std::string> endpoints() const;

  // Some member is connected and answers.
  bool usable() const;
  // To the nearest such member; UINT64_MAX if there is none.
  uint64_t round_trip_ms() const;
  // Such a member has reported a leader. False if the members refuse their status.
  bool has_leader() const;
  // The members report a history, so they are Gatehouse's.
  bool has_history() const { return list_.choice().id() != 0; }
  // Whether a call with wait_for_ready would be held now.
  bool holds_calls() { return hold_ms(/*wait_for_ready=*/true) != 0; }
  // For a shutdown: the calls that an outage holds fail, so that their clients can go elsewhere.
  void end_outage_wait();
  // See Outage.
  bool keeps_streams();
  bool awaits_election();
  size_t calls_held() const { return held_.size(); }
  const CallQueue& queue() const { return queue_; }

  // Whether the members have accepted the proxy's account, or it needs none. If not, starts to
  // sign in.
  bool check_account();

  // One sentence for each endpoint that is not healthy, and one if the account is refused.
  std::vector<std::string> problems() const;
  // As reported by the members that are current.
  Alarms alarms() const;
  // The response to the last probe of this member; empty if there is none.
  std::optional<MemberStatus> status_of(uint64_t member_id) const;

  // Connections are numbered from 1. A new number means that the cluster behind it may have another
  // history than before, as after a restore. A connection that stays open is renumbered when the
  // member behind it may have changed (it may lead through a load balancer), and all are when a
  // member turns out to be corrupt or of another history.
  uint64_t last_connection() const { return last_connection_; }
  // Connections below this number may have carried the data of a corrupt or foreign member.
  uint64_t first_clean_connection() const { return first_clean_connection_; }
  // Called for each new number, before any response arrives on a new connection. It must not start
  // calls. There is one listener; null removes it.
  void set_connection_listener(std::function<void()> listener) {
    connection_listener_ = std::move(listener);
  }
  // The lowest number of a working connection; kAnyConnection if there is none.
  uint64_t oldest_connection() const { return oldest_connection_; }
  // Called when that changes, outside the callbacks of calls. There is one listener; null removes it.
  void set_oldest_connection_listener(std::function<void()> listener) {
    oldest_connection_listener_ = std::move(listener);
  }

  // An item for each member, and for those that leave.
  void tell(debug::Part& part) const;

  // For HTTP requests that accompany the calls (/metrics, /version), for which there is always
  // room: on every loop the same member for as long as it serves. Who compares one page of metrics
  // with the next sees no others in between.
  const std::string& preferred_address() const;
  // The IP address of the best connected endpoint of this name; empty if there is none.
  std::string preferred_ip(const std::string& name) const;

  env::Executor& executor() { return executor_; }
  env::Entropy& entropy() { return entropy_; }
  const log::Logger& logger() const { return logger_; }
  const Options& options() const { return options_; }

 private:
  friend class Call;
  friend class Endpoint;

  // Brings the copy of the list up to date. What follows from a change is done in the next turn.
  void refresh_list() {
    if (table_.version() != list_version_) read_list();
  }
  void read_list();
  template <typename Edit>
  void change_list(Edit edit) {
    table_.change(this, executor_.now_ms(), std::move(edit));
    read_list();
  }
  void request_lookup(const std::string& name, EndpointList::Lookup when);
  // Opens and closes connections, and admits and moves calls. It must not run in a callback of a
  // connection or of a client's call.
  void follow_list();
  void follow_list_soon() { follow_timer_.arm(0); }
  void update_endpoints();
  bool needs_spares(const EndpointList::Name& name) const;
  Endpoint* find_endpoint(const EndpointId& id) const;
  bool awaits_first_choice() const { return list_.first_choice_ms() != 0; }
  // A member may be about to answer: it is being connected to, and that has not failed.
  bool is_connecting() const;
  // Another history has been chosen, and follow_list() has yet to move the streams.
  bool is_changing_history() {
    refresh_list();
    return list_.choice().changes() != followed_changes_;
  }

  // How long a call that no member has received should be held now; 0: not at all.
  uint64_t hold_ms(bool wait_for_ready);
  void update_outage();
  void update_queue();
  void update_oldest_connection();
  // Returns false if the brake refuses a client's write. Otherwise the brake must learn when it ends.
  bool offer_to_brake(const queue::Stored& write, std::string_view client,
                      const rpc::Metadata& metadata);
  Status why_unreachable() const;
  // The endpoint for a call's first attempt, or the reason to refuse the call.
  Result<Endpoint*> pick_first(CallKind kind, bool for_leader);

  // Drops the leavers whose last call has ended: at the end of a turn, when none of their callbacks
  // is running.
  void on_turn_end() override;
  void on_attempt_ended();
  // Keeps the token of a call that `used` has accepted alive at the other members.
  void refresh_token(const rpc::Metadata& metadata, const Endpoint& used);
  // It has failed too many calls in a row; the last one with `why`.
  void on_outlier(Endpoint& endpoint, const Status& why);
  // A member was lost. Those that were lost before it may be back although their pauses between
  // attempts are not over: while members are restarted one after the other, they mostly are.
  void on_member_lost();
  // A Status probe has ended with `status`.
  void on_probed(Endpoint& endpoint, const Status& status);
  void export_health();
  // An error if only members of other histories can be reached.
  Status history_conflict() const;
  void on_wrong_data(Endpoint& endpoint);
  bool all_have_wrong_data() const;
  uint64_t next_connection();

  // The best endpoint that is not among `tried`; null when all are, or have no room for a call.
  //
  // For a call that the leader carries out it is the leader, unless that is so much busier that the
  // way over another member is the shorter one. The leader wins over a preferred member, too: what
  // it carries out goes to where it is in any case, and over a member near by it goes there a hop
  // later.
  Endpoint* pick(CallKind kind, bool for_leader, const std::vector<const Endpoint*>& tried);

  env::Executor& executor_;
  env::Entropy& entropy_;
  const DialerFor dialer_for_;
  const Options options_;
  const log::Logger logger_;
  const Metrics& metrics_;
  EndpointTable own_table_;
  EndpointTable& table_;
  EndpointList list_;  // a copy of the table's
  uint64_t list_version_ = 0;
  uint64_t followed_changes_ = 0;       // of the choice
  std::optional<NameLookups> lookups_;  // on the first loop
  std::unique_ptr<SignIn> sign_in_;  // where there is an account
  std::unique_ptr<Signer> signer_;   // where there is a voucher
  Picker picker_;
  SlowStart slow_start_;
  Preference preference_;
  RetryBudget retry_budget_;
  std::vector<std::unique_ptr<Endpoint>> endpoints_;
  // They get no new calls, but still have some.
  std::vector<std::unique_ptr<Endpoint>> leaving_;
  std::vector<Endpoint*> all_;    // of both lists
  std::vector<Load> candidates_;  // scratch of pick
  uint64_t reconnect_from_ms_ = 0;
  uint64_t last_connection_ = 0;
  uint64_t first_clean_connection_ = 0;
  Outage outage_{options_.outage_wait_ms};
  std::list<Call*> held_;
  HandBacks hand_backs_;
  CallQueue queue_{executor_, logger_, metrics_};
  env::Timer follow_timer_{executor_, [this] { follow_list(); }};
  env::Timer first_choice_timer_{executor_, [this] { change_list([](EndpointList&) {}); }};
  std::function<void()> connection_listener_;
  uint64_t oldest_connection_ = kAnyConnection;
  std::function<void()> oldest_connection_listener_;
  LagMonitor lag_monitor_{executor_, all_};
  env::Lifetime lifetime_;
};

// An Upstream as a target of one kind of call, for rpc::call_unary.
class Target final : public rpc::CallTarget {
 public:
  Target(Upstream& upstream, CallKind kind) : upstream_(upstream), kind_(kind) {}

  std::unique_ptr<rpc::ClientCall> start(std::string_view path, const rpc::CallOptions& options,
                                         rpc::ClientHandler& handler) override {
    return upstream_.start(path, kind_, options, handler);
  }

 private:
  Upstream& upstream_;
  const CallKind kind_;
};

}  // namespace gatehouse::upstream
