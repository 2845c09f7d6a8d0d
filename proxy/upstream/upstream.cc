#include "proxy/upstream/upstream.h"

#include <algorithm>
#include <string_view>
#include <tuple>
#include <utility>

#include "common/base/check.h"
#include "proxy/quota/shared_brake.h"
#include "proxy/upstream/call.h"
#include "proxy/upstream/endpoint.h"
#include "proxy/upstream/outlier.h"
#include "proxy/upstream/own_call.h"
#include "proxy/upstream/sign_in.h"
#include "proxy/upstream/signed_call.h"

namespace gatehouse::upstream {

Upstream::Upstream(env::Executor& executor, env::Entropy& entropy, DialerFor dialer_for,
                   Options options, log::Logger logger, const Metrics& metrics)
    : executor_(executor),
      entropy_(entropy),
      dialer_for_(std::move(dialer_for)),
      options_(std::move(options)),
      logger_(std::move(logger)),
      metrics_(metrics),
      table_(options_.table != nullptr ? *options_.table : own_table_),
      picker_(options_.balancer, entropy.next()),
      slow_start_(options_.slow_start_ms, entropy.next()) {
  if (options_.account != nullptr) sign_in_ = std::make_unique<SignIn>(*this, *options_.account);
  if (options_.voucher != nullptr) {
    signer_ = std::make_unique<Signer>(*this, *options_.voucher, /*polls=*/options_.first_loop);
  }
  if (options_.first_loop) {
    lookups_.emplace(executor_, list_, options_.name_dialer_for,
                     [this](const std::string& name, Result<std::vector<std::string>> ips) {
                       change_list([&](EndpointList& list) {
                         list.on_lookup(name, std::move(ips), executor_.now_ms());
                       });
                     });
  }
  table_.subscribe(this, lifetime_.guard_on(executor_, [this] { follow_list(); }));
  change_list([this](EndpointList& list) {
    if (list.names().empty()) list.set_names(options_.endpoints, executor_.now_ms());
  });
  follow_list();
}

Upstream::~Upstream() {
  table_.unsubscribe(this);
  sign_in_.reset();
  signer_.reset();
  CHECK_MSG(held_.empty(), "calls outlive their upstream");
  for (const Endpoint* endpoint : all_)
    CHECK_MSG(!endpoint->busy(), "calls outlive their upstream");
}

std::unique_ptr<rpc::ClientCall> Upstream::start(std::string_view path, CallKind kind,
                                                 rpc::CallOptions options,
                                                 rpc::ClientHandler& handler) {
  if (kind.own && sign_in_) {
    if (!kind.stream) {
      return std::make_unique<OwnCall>(*this, *sign_in_, path, kind, std::move(options), handler);
    }
    options_.account->sign(options);
  }
  if (signer_) {
    std::optional<std::string> user = signer_->voucher.caller_of(options.metadata);
    if (user) {
      return std::make_unique<SignedCall>(*this, *signer_, *std::move(user), path, kind,
                                          std::move(options), handler);
    }
  }
  return std::make_unique<Call>(*this, path, kind, std::move(options), handler);
}

bool Upstream::signs(const rpc::Metadata& metadata) const {
  return signer_ && signer_->voucher.caller_of(metadata).has_value();
}

void Upstream::update_outage() {
  // A learner or a corrupt member is of no use while a better one may return.
  bool awaited = false;
  for (const auto& endpoint : endpoints_) {
    if (endpoint->rank() > Rank::kBroken) continue;
    awaited = !endpoint->reachable();
    if (!awaited) break;
  }
  outage_.set_reachable(!awaited, executor_.now_ms());
}

bool Upstream::is_connecting() const {
  return awaits_first_choice() || std::ranges::any_of(endpoints_, [](const auto& endpoint) {
           return endpoint->rank() == Rank::kConnecting;
         });
}

void Upstream::end_outage_wait() {
  outage_.end_wait();
  for (Call* call : held_) call->wake();
}

Status Upstream::why_unreachable() const {
  const Endpoint& first = **std::ranges::min_element(endpoints_, {}, &Endpoint::spare);
  const std::string error = first.connection_error();
  return unavailable("gatehouse-proxy: no member is reachable" +
                     (error.empty() ? "" : ": " + error));
}

bool Upstream::keeps_streams() {
  update_outage();
  return outage_.keeps_streams(executor_.now_ms());
}

bool Upstream::awaits_election() {
  update_outage();
  return outage_.awaits_election(executor_.now_ms());
}

uint64_t Upstream::hold_ms(bool wait_for_ready) {
  refresh_list();
  if (awaits_first_choice()) return EndpointList::kFirstReportsMs;
  if (!wait_for_ready) return 0;
  update_outage();
  const uint64_t wait_ms = outage_.call_wait_ms(executor_.now_ms());
  if (wait_ms == 0 || !history_conflict().ok()) return 0;
  for (const auto& endpoint : endpoints_) endpoint->redial_if_reachable();
  return wait_ms;
}

Result<Endpoint*> Upstream::pick_first(CallKind kind, bool for_leader) {
  Endpoint* first = pick(kind, for_leader, {});
  if (first != nullptr && first->rank() == Rank::kBroken) {
    // Another loop may already have reported that the proxy is ready again.
    for (const auto& endpoint : endpoints_) endpoint->redial_if_reachable();
    first = pick(kind, for_leader, {});
  }
  // "connection refused" would hide that a member is running, and why it is not used.
  if (first == nullptr || first->rank() == Rank::kBroken) {
    GATEHOUSE_RETURN_IF_ERROR(history_conflict());
  }
  if (first != nullptr) return first;
  const bool any_full = std::ranges::any_of(endpoints_, [](const auto& e) { return e->full(); });
  if (kind.max_connection != kAnyConnection || options_.max_calls == 0 || kind.unlimited ||
      (!any_full && all_have_wrong_data())) {
    return unavailable("gatehouse-proxy: no verified connection to a member is available");
  }
  return resource_exhausted("gatehouse-proxy: too many requests: every member has the " +
                            std::to_string(options_.max_calls) +
                            " under way that --max-requests-per-member allows");
}

bool Upstream::offer_to_brake(const queue::Stored& write, std::string_view client,
                              const rpc::Metadata& metadata) {
  const quota::Brake::Decision decision = options_.brake->offer(write, client, executor_.now_ms());
  if (decision.refused) metrics_.writes_refused.add();
  if (!decision.ask) return !decision.refused;
  bool needs_commit = decision.refused;
  for (const auto& endpoint : endpoints_) {
    if (!endpoint->connected() || endpoint->rank() >= Rank::kCorrupt) continue;
    endpoint->space_probe().send(metadata);
    if (endpoint->usable() && std::exchange(needs_commit, false)) {
      endpoint->space_probe().cause_commit(metadata);
    }
  }
  return !decision.refused;
}

Status Upstream::history_conflict() const {
  std::string foreign;
  for (const auto& endpoint : endpoints_) {
    if (endpoint->rank() < Rank::kBroken) return Status();
    if (endpoint->rank() != Rank::kForeign || !endpoint->history().current()) continue;
    foreign += (foreign.empty() ? "" : ", ") + endpoint->address() + " has " +
               endpoint->history().describe();
  }
  const auto is_foreign = [](const auto& e) { return e->rank() == Rank::kForeign; };
  if (foreign.empty() && !std::ranges::all_of(endpoints_, is_foreign)) return Status();
  const HistoryChoice& choice = list_.choice();
  const std::string own = choice.undecided() ? "it is not clear yet which one will remain"
                                             : "no member of " + choice.describe() +
                                                   ", which this proxy uses, can be reached";
  return unavailable("gatehouse-proxy: the members have different histories: " + own +
                     (foreign.empty() ? "" : "; " + foreign) +
                     ". Run gatehousectl doctor on all endpoints. To use the other history, "
                     "restart the proxy");
}

void Upstream::refresh_token(const rpc::Metadata& metadata, const Endpoint& used) {
  const std::string_view token = TokenRefresher::simple_token(metadata);
  if (token.empty()) return;
  // The probes already show the proxy's own token to every member.
  if (options_.account != nullptr && options_.account->has_token(token)) return;
  for (const auto& endpoint : endpoints_) {
    if (endpoint->rank() == Rank::kForeign) continue;
    if (endpoint->connected() && endpoint.get() != &used) endpoint->tokens().refresh(token);
  }
}

void Upstream::on_attempt_ended() {
  if (!leaving_.empty()) executor_.at_turn_end(*this);
}

void Upstream::on_outlier(Endpoint& endpoint, const Status& why) {
  size_t in = 0;
  size_t out = 0;
  for (const auto& each : endpoints_) {
    in += each->rank() <= Rank::kUnknown ? 1 : 0;
    out += each->rank() == Rank::kEjected ? 1 : 0;
  }
  if (Outlier::may_eject(in, out)) endpoint.eject(why);
}

void Upstream::on_probed(Endpoint& endpoint, const Status& status) {
  follow_list();
  if (endpoint.rank() != Rank::kForeign) {
    // Without a token, Status hides alarms, stalls and the leader.
    if (sign_in_ && Account::is_about_token(status.message())) sign_in_->refresh();
    // Older etcd releases ask for no token here, so a wrong --user would go unnoticed.
    if (sign_in_ && status.ok() && options_.verifies_account && !options_.account->verified()) {
      check_account();
    }
    lag_monitor_.on_status(endpoint);
    if (options_.brake != nullptr && status.ok() && endpoint.status() != nullptr) {
      options_.brake->on_report(endpoint.status()->database, executor_.now_ms());
    }
  }
  // The name may have gained the address of a better member.
  if (endpoint.connected() && !endpoint.usable() && !endpoint.id().ip.empty()) {
    request_lookup(endpoint.address(), EndpointList::Lookup::kSoon);
  }
}

std::optional<MemberStatus> Upstream::status_of(uint64_t member_id) const {
  for (const auto& endpoint : endpoints_) {
    if (endpoint->rank() == Rank::kForeign) continue;
    const MemberStatus* const status = endpoint->status();
    if (status != nullptr && status->id == member_id) return *status;
  }
  return std::nullopt;
}

std::vector<std::string> Upstream::problems() const {
  std::vector<std::string> found;
  for (const EndpointList::Name& name : list_.names()) {
    // As in the metrics, a name is healthy if any of its addresses is.
    std::string problem;
    for (const auto& endpoint : endpoints_) {
      if (endpoint->address() != name.text) continue;
      problem = endpoint->problem();
      if (problem.empty()) break;
    }
    if (!problem.empty()) found.push_back("member " + name.text + ": " + problem);
  }
  const std::string refusal = options_.account != nullptr ? options_.account->refusal() : "";
  if (!refusal.empty()) found.push_back("the members refuse the proxy's --user: " + refusal);
  return found;
}

Alarms Upstream::alarms() const {
  Alarms active;
  for (const auto& endpoint : endpoints_) {
    const MemberStatus* const status = endpoint->status();
    if (status == nullptr || endpoint->lagging() || endpoint->rank() == Rank::kForeign) continue;
    active.no_space = active.no_space || status->alarms.no_space;
    active.corrupt = active.corrupt || status->alarms.corrupt;
  }
  return active;
}

bool Upstream::all_have_wrong_data() const {
  return std::all_of(endpoints_.begin(), endpoints_.end(),
                     [](const auto& e) { return e->rank() >= Rank::kCorrupt || e->spare(); });
}

uint64_t Upstream::next_connection() {
  ++last_connection_;
  if (connection_listener_) connection_listener_();
  return last_connection_;
}

void Upstream::on_member_lost() {
  // A simple token ends in a log index, and etcd holds a call until it has applied that index.
  // A restored cluster may never get there.
  const bool all_lost = std::none_of(endpoints_.begin(), endpoints_.end(),
                                     [](const auto& e) { return e->connected(); });
  if (all_lost && options_.account != nullptr) options_.account->set_token("");

  const uint64_t now = executor_.now_ms();
  if (now < reconnect_from_ms_) return;
  reconnect_from_ms_ = now + kReconnectEveryMs;
  for (const auto& endpoint : endpoints_) {
    if (endpoint->connection().state() == rpc::ChannelState::kTransientFailure) {
      endpoint->connection().connect_now();
    }
  }
}

void Upstream::on_turn_end() {
  std::erase_if(all_, [](const Endpoint* each) { return each->leaving() && !each->busy(); });
  std::erase_if(leaving_, [](const auto& endpoint) { return !endpoint->busy(); });
}

bool Upstream::usable() const {
  return std::any_of(endpoints_.begin(), endpoints_.end(),
                     [](const auto& e) { return e->usable(); });
}

uint64_t Upstream::round_trip_ms() const {
  uint64_t least = UINT64_MAX;
  for (const auto& endpoint : endpoints_) {
    if (endpoint->usable()) least = std::min(least, endpoint->connection().round_trip_ms());
  }
  return least;
}

bool Upstream::has_leader() const {
  return std::ranges::any_of(endpoints_, [](const auto& e) {
    return e->usable() && e->status() != nullptr && e->status()->leader != 0;
  });
}

bool Upstream::check_account() {
  if (!sign_in_ || sign_in_->accepted()) return true;
  if (usable()) sign_in_->refresh();
  return false;
}

const std::string& Upstream::preferred_address() const {
  const auto order = [](const std::unique_ptr<Endpoint>& endpoint) {
    return std::tuple(endpoint->rank(), endpoint->priority(),
                      std::string_view(endpoint->address()));
  };
  return (*std::ranges::min_element(endpoints_, {}, order))->address();
}

std::string Upstream::preferred_ip(const std::string& name) const {
  const Endpoint* best = nullptr;
  for (const auto& endpoint : endpoints_) {
    if (endpoint->address() != name || !endpoint->connected()) continue;
    if (best == nullptr || endpoint->rank() < best->rank()) best = endpoint.get();
  }
  return best != nullptr ? best->id().ip : "";
}

Endpoint* Upstream::pick(CallKind kind, bool for_leader,
                         const std::vector<const Endpoint*>& tried) {
  refresh_list();
  const bool stream = kind.stream;
  candidates_.clear();
  Endpoint* leader = nullptr;
  // A spare leads to a member that has another endpoint, so it is used only if it is better.
  std::pair best(Rank::kCorrupt, true);
  for (size_t i = 0; i < endpoints_.size(); ++i) {
    Endpoint& endpoint = *endpoints_[i];
    if (std::find(tried.begin(), tried.end(), &endpoint) != tried.end()) continue;
    if (endpoint.connection_number() > kind.max_connection) continue;
    const Rank rank = endpoint.rank();
    if (endpoint.spare() && rank == Rank::kBroken) continue;
    const std::pair order(rank, endpoint.spare());
    if (order > best || (rank == Rank::kCorrupt && !all_have_wrong_data())) continue;
    if (order < best) {
      best = order;
      candidates_.clear();
    }
    // Worse ones do not get what it has no room for: they would fail it.
    if (!stream && !kind.unlimited && endpoint.full()) continue;
    candidates_.push_back(endpoint.load(i));
    if (!for_leader || rank != Rank::kServing || !endpoint.leads()) continue;
    // A deposed leader may not know yet.
    if (leader == nullptr || endpoint.term() >= leader->term()) leader = &endpoint;
  }
  if (candidates_.empty()) return nullptr;
  preference_.keep_preferred(candidates_);
  slow_start_.thin_out(candidates_, executor_.now_ms());
  Endpoint& picked = *endpoints_[picker_.pick(candidates_, stream)];
  const bool to_leader =
      leader != nullptr && leader->calls() <= picked.calls() + kLeaderHandicap;
  return to_leader ? leader : &picked;
}

void Upstream::tell(debug::Part& part) const {
  for (const Endpoint* endpoint : all_) endpoint->tell(part);
}

}  // namespace gatehouse::upstream
