#include "proxy/upstream/endpoint.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "proxy/upstream/connection_advice.h"

namespace gatehouse::upstream {
namespace {

constexpr char kLacksApi[] =
    "the server does not have etcd's API (check that --endpoints has the client port)";

rpc::SubchannelOptions with_verification(rpc::SubchannelOptions options) {
  options.verify_connections = true;
  return options;
}

}  // namespace

Endpoint::Endpoint(Upstream& upstream, EndpointId id)
    : upstream_(upstream),
      executor_(upstream.executor()),
      id_(std::move(id)),
      options_(upstream.options()),
      place_(options_.places.of(id_.name)),
      logger_(upstream.logger()),
      metrics_(upstream.metrics_, id_.name),
      all_calls_(options_.max_calls != 0 ? upstream.list_.find(id_)->calls : nullptr),
      dialer_(upstream.dialer_for_(id_.name), options_.name_dialer_for(id_.name),
              [this] { return on_dial(); }),
      connection_(executor_, dialer_, upstream.entropy(), id_.name,
                  with_verification(options_.connection_for(id_.name)), this),
      read_probe_(executor_, connection_.target({.urgent = true}), options_.account),
      ejection_timer_(executor_, [this] {
        upstream_.change_list([this](EndpointList& list) { list.set_ejected(id_, false); });
      }) {
  read_list();
  connection_.connect_now();
  probe_timer_.arm(0);
}

void Endpoint::read_list() {
  const EndpointList& list = upstream_.list_;
  const EndpointList::Row* const row = list.find(id_);
  // Without a current report, an endpoint does not become foreign.
  const bool foreign = (history().current() || foreign_) && list.choice().excludes(history());
  if (std::exchange(foreign_, foreign) != foreign) {
    found_wrong_data_ = found_wrong_data_ || foreign;
    if (!foreign) probe_soon();  // its last probe had no token
    log_fault();
  }
  if (row == nullptr) return;
  spare_ = row->spare;
  if (const Health* const health = row->health_of(identity_)) set_health(*health);
  if (std::exchange(ejected_, row->ejected) && !ejected_) {
    since_ms_ = executor_.now_ms();
    if (logs()) {
      LOG_INFO_LIMITED(logger_, "routing requests to the member again", {"endpoint", address()},
                       {"ip", id_.ip});
    }
  }
}

void Endpoint::set_health(const Health& health) {
  const Health before = std::exchange(health_, health);
  const bool serves = health.trouble.empty();
  if (serves && !before.trouble.empty()) {
    since_ms_ = executor_.now_ms();
    answer_time_ = AnswerTime();  // the answers before a silence say nothing
    if (logs()) LOG_INFO(logger_, "member answers again", {"endpoint", address()}, {"ip", id_.ip});
  } else if (!serves && before.trouble.empty() && logs()) {
    LOG_WARN(logger_, "member does not serve, calls go to others", {"endpoint", address()},
             {"ip", id_.ip}, {"error", health.trouble});
  }
  // Members that get few calls are timed by their probes.
  if (health.answered_ms != before.answered_ms) {
    answer_time_.on_answer(health.took_us, executor_.now_us());
  }
  found_wrong_data_ = found_wrong_data_ || (health.corrupt && !before.corrupt);
  if (health.corrupt != before.corrupt || health.lagging != before.lagging ||
      health.stalled != before.stalled) {
    log_fault();
  }
}

void Endpoint::change_health(const std::function<void(Health&)>& edit, bool report) {
  bool shared = false;
  upstream_.change_list([&](EndpointList& list) {
    if (report && !leaving_) list.on_report(id_, identity_, executor_.now_ms());
    Health* const health = list.health_of(id_, identity_, executor_.now_ms());
    shared = health != nullptr;
    if (shared) edit(*health);
  });
  if (shared) return;
  Health own = health_;
  edit(own);
  set_health(own);
}

void Endpoint::set_lagging(bool lagging) {
  if (lagging == health_.lagging) return;
  change_health(
      [&](Health& health) { health.set_impairment(lagging, health.stalled, executor_.now_ms()); });
}

void Endpoint::eject(const Status& why) {
  upstream_.change_list([this](EndpointList& list) { list.set_ejected(id_, true); });
  const uint64_t for_ms = outlier_.eject(executor_.now_ms());
  ejection_timer_.arm(for_ms);
  metrics_.on_ejected();
  LOG_WARN_LIMITED(logger_, "member fails its calls, the next go to others",
                   {"endpoint", address()}, {"ip", id_.ip},
                   {"for", std::chrono::milliseconds(for_ms)}, {"error", why.message()});
}

void Endpoint::leave() {
  leaving_ = true;
  upstream_.change_list([this](EndpointList& list) {
    if (ejection_timer_.armed()) list.set_ejected(id_, false);
    list.on_lost(id_, identity_, executor_.now_ms());
  });
  ejection_timer_.cancel();
}

void Endpoint::on_subchannel_state(rpc::Subchannel&, rpc::ChannelState state, const Status&) {
  const bool ready = state == rpc::ChannelState::kReady;
  const bool was_ready = std::exchange(was_ready_, ready);
  const bool redialing = step_ == Step::kRedialing;
  if (state == rpc::ChannelState::kTransientFailure) {
    failed_ms_ = executor_.now_ms();
    if (redialing) step_ = Step::kUnidentified;
    report_lost();
  } else if (logs() && was_ready && !redialing && state == rpc::ChannelState::kConnecting) {
    LOG_WARN_LIMITED(logger_, "lost the connection to a member", {"endpoint", address()},
                     {"ip", id_.ip}, {"last_error", connection_.last_error().message()});
  }
  upstream_.follow_list_soon();
  if (ready == was_ready) return;
  if (ready) {
    since_ms_ = executor_.now_ms();
    return;
  }
  admitted_ = false;
  probed_ = false;
  number_ = kAnyConnection;
  read_probe_.reset();
  if (redialing) return;
  step_ = Step::kUnidentified;
  report_lost();
  upstream_.on_member_lost();
}

void Endpoint::renumber() {
  if (connected()) number_ = upstream_.next_connection();
}

bool Endpoint::healthy() const {
  return health_.trouble.empty() && !ejected_ && !impaired() && !has_wrong_data();
}

std::string Endpoint::with_advice(std::string error) const {
  if (connection_.state() != rpc::ChannelState::kTransientFailure) return error;
  return with_connection_advice(std::move(error), options_.connection_for(id_.name).tls);
}

std::string Endpoint::problem() const {
  if (has_wrong_data()) return fault();
  if (connection_.state() != rpc::ChannelState::kReady) {
    return connection_.last_error().ok() ? "it has not accepted a connection yet"
                                         : connection_error();
  }
  if (!health_.trouble.empty()) return "its health check fails: " + health_.trouble;
  if (!admitted_) return "it has accepted a connection, but has not answered a health check yet";
  if (lacks_api_) return kLacksApi;
  if (impaired()) return fault();
  return ejected_ ? "too many of its calls have failed" : "";
}

std::string Endpoint::fault() const {
  if (foreign_) {
    const HistoryChoice& choice = upstream_.list_.choice();
    return "its data is from another history: it has " + history().describe() +
           ", and this proxy uses " + (choice.undecided() ? "none for now" : choice.describe()) +
           "; check where the address leads, and run gatehousectl doctor on all endpoints";
  }
  if (health_.corrupt) return "a CORRUPT alarm names it";
  return health_.stalled ? "its disk is stalled or its database is damaged"
                         : "it lags behind the other members";
}

Status Endpoint::not_answered(std::string_view why) const {
  return unavailable("gatehouse-proxy: member " + address() +
                     " has not answered: " + std::string(why));
}

void Endpoint::log_fault() const {
  if (!logs()) return;
  if (impaired() || has_wrong_data()) {
    LOG_WARN_LIMITED(logger_, "avoiding an impaired member", {"endpoint", address()},
                     {"ip", id_.ip}, {"reason", fault()});
  } else {
    LOG_INFO_LIMITED(logger_, "member is no longer impaired", {"endpoint", address()},
                     {"ip", id_.ip});
  }
}

void Endpoint::log_connection_failure() {
  if (connection_.state() != rpc::ChannelState::kTransientFailure) {
    failure_logged_ = false;
    return;
  }
  // Until the name's other addresses have been tried, this one may turn out to be a spare.
  const EndpointList::Name* const name = upstream_.list_.find(id_.name);
  if (!logs() || name == nullptr || std::ranges::any_of(name->rows, &EndpointList::Row::pending) ||
      std::exchange(failure_logged_, true)) {
    return;
  }
  LOG_WARN_LIMITED(logger_, "cannot connect to a member", {"endpoint", address()}, {"ip", id_.ip},
                   {"error", connection_error()});
}

void Endpoint::set_lacks_api(bool lacks_api) {
  if (std::exchange(lacks_api_, lacks_api) || !lacks_api || !logs()) return;
  LOG_WARN_LIMITED(logger_, "cannot connect to a member", {"endpoint", address()}, {"ip", id_.ip},
                   {"error", kLacksApi});
}

void Endpoint::tell(debug::Part& part) const {
  if (!part.item()) return;
  part.add("endpoint", address());
  if (!id_.ip.empty()) part.add("ip", id_.ip);
  part.add("connection", rpc::channel_state_name(connection_.state()))
      .add("healthy", problem().empty())
      .add("ejected", ejected_)
      .add("leads", leads())
      .add("learner", health_.learner)
      .add("priority", place_.priority)
      .add("calls", calls_)
      .add("streams", streams_)
      .add("waiting", connection_.calls_waiting())
      .add("connections", connection_.connections())
      .add("answers_in_us", static_cast<uint64_t>(answer_time_.mean_us()))
      .add("failures_in_a_row", outlier_.failures_in_a_row());
  if (impaired() || has_wrong_data()) part.add("fault", fault());
  if (!connection_.last_error().ok()) part.add("last_error", connection_error());
  if (const std::string why = problem(); !why.empty()) part.add("problem", why);
}

}  // namespace gatehouse::upstream
