// The part of Upstream that makes this loop follow the route's EndpointTable.
#include <algorithm>
#include <utility>

#include "proxy/upstream/call.h"
#include "proxy/upstream/endpoint.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::upstream {

void Upstream::set_endpoints(const std::vector<std::string>& addresses) {
  change_list([&](EndpointList& list) { list.set_names(addresses, executor_.now_ms()); });
  follow_list();
}

void Upstream::choose_again() {
  change_list([this](EndpointList& list) { list.choose_again(executor_.now_ms()); });
  follow_list();
}

std::vector<std::string> Upstream::endpoints() const {
  std::vector<std::string> addresses;
  addresses.reserve(list_.names().size());
  for (const EndpointList::Name& name : list_.names()) addresses.push_back(name.text);
  return addresses;
}

void Upstream::request_lookup(const std::string& name, EndpointList::Lookup when) {
  refresh_list();
  const EndpointList::Name* const known = list_.find(name);
  if (known == nullptr || known->wanted >= when) return;
  change_list([&](EndpointList& list) { list.request_lookup(name, when); });
}

void Upstream::read_list() {
  const EndpointList before = std::move(list_);
  list_version_ = table_.copy_to(list_);
  if (options_.first_loop) {
    if (list_.choice().changes() != before.choice().changes()) {
      LOG_WARN(logger_,
               "the history of the cluster has changed; unless it was restored, forced or "
               "replaced, check --endpoints and restart the proxy",
               {"former", before.choice().describe()}, {"current", list_.choice().describe()});
    }
    // A series that stayed would report a missing member forever.
    for (const EndpointList::Name& name : before.names()) {
      if (list_.find(name.text) == nullptr) metrics_.healthy.remove({name.text});
    }
  }
  for (Endpoint* endpoint : all_) endpoint->read_list();
  follow_list_soon();
}

void Upstream::follow_list() {
  refresh_list();
  follow_timer_.cancel();
  const uint64_t now = executor_.now_ms();
  if (awaits_first_choice()) first_choice_timer_.arm(std::max(list_.first_choice_ms(), now) - now);
  if (lookups_) lookups_->update();
  update_endpoints();

  const uint64_t changes = list_.choice().changes();
  const bool changed = std::exchange(followed_changes_, changes) != changes;
  for (Endpoint* endpoint : all_) endpoint->follow_list();
  for (Endpoint* endpoint : all_) {
    if (endpoint->take_wrong_data()) on_wrong_data(*endpoint);
    if (changed) endpoint->end_established_streams();
  }

  update_oldest_connection();
  update_outage();
  if (usable()) {
    outage_.on_serving(now);
    hand_backs_.clear();
  }
  if (!held_.empty() && !holds_calls()) {
    for (Call* call : held_) call->wake();
  }
  update_queue();
  lag_monitor_.on_health();
  if (options_.first_loop) export_health();
}

void Upstream::update_oldest_connection() {
  uint64_t oldest = kAnyConnection;
  for (const auto& endpoint : endpoints_) oldest = std::min(oldest, endpoint->connection_number());
  if (std::exchange(oldest_connection_, oldest) != oldest && oldest_connection_listener_) {
    oldest_connection_listener_();
  }
}

void Upstream::update_queue() {
  CallQueue::Members members{.round_trip_ms = round_trip_ms()};
  for (const auto& endpoint : endpoints_) {
    if (!endpoint->usable()) continue;
    members.probe_ms = std::min(members.probe_ms, endpoint->status_took_ms());
    if (endpoint->status() == nullptr) continue;
    members.term = std::max(members.term, endpoint->term());
  }
  queue_.on_members(members);
}

Endpoint* Upstream::find_endpoint(const EndpointId& id) const {
  const auto found = std::ranges::find(endpoints_, id, &Endpoint::id);
  return found != endpoints_.end() ? found->get() : nullptr;
}

bool Upstream::needs_spares(const EndpointList::Name& name) const {
  return std::ranges::any_of(name.rows, [&](const EndpointList::Row& row) {
    const Endpoint* const endpoint = find_endpoint({name.text, row.ip});
    return !row.spare && (endpoint == nullptr || !endpoint->usable());
  });
}

void Upstream::update_endpoints() {
  std::vector<EndpointId> wanted;
  for (const EndpointList::Name& name : list_.names()) {
    const bool with_spares = needs_spares(name);
    for (const EndpointList::Row& row : name.rows) {
      if (with_spares || !row.spare) wanted.push_back({name.text, row.ip});
    }
  }
  std::vector<std::unique_ptr<Endpoint>> before = std::exchange(endpoints_, {});
  std::vector<uint32_t> priorities;
  for (EndpointId& id : wanted) {
    const auto known =
        std::ranges::find_if(before, [&](const auto& each) { return each && each->id() == id; });
    endpoints_.push_back(known != before.end() ? std::move(*known)
                                               : std::make_unique<Endpoint>(*this, std::move(id)));
    if (!endpoints_.back()->spare()) priorities.push_back(endpoints_.back()->priority());
  }
  preference_ = Preference(std::move(priorities));
  const size_t first_new = leaving_.size();
  for (auto& endpoint : before) {
    if (endpoint) leaving_.push_back(std::move(endpoint));
  }
  all_.clear();
  for (const auto* endpoints : {&endpoints_, &leaving_}) {
    for (const auto& endpoint : *endpoints) all_.push_back(endpoint.get());
  }
  for (size_t i = first_new; i < leaving_.size(); ++i) leaving_[i]->leave();
  on_attempt_ended();
}

void Upstream::on_wrong_data(Endpoint& endpoint) {
  const Rank rank = endpoint.rank();
  if (rank < Rank::kCorrupt || (rank == Rank::kCorrupt && all_have_wrong_data())) return;
  // Mirrors may hold what it has sent. This makes them compare their contents with another member.
  first_clean_connection_ = last_connection_ + 1;
  for (const auto& each : endpoints_) each->renumber();
  if (endpoint.connected()) endpoint.evacuate();
  if (rank != Rank::kForeign) return;
  // Fresh reports show whether the chosen history is still running beside the other.
  for (const auto& each : endpoints_) each->probe_soon();
}

void Upstream::export_health() {
  for (const EndpointList::Name& name : list_.names()) {
    const bool healthy = std::ranges::any_of(endpoints_, [&](const auto& endpoint) {
      return endpoint->address() == name.text && endpoint->problem().empty();
    });
    metrics_.healthy.with({name.text}).set(healthy ? 1 : 0);
  }
  const Alarms active = alarms();
  metrics_.alarms.with({"NOSPACE"}).set(active.no_space ? 1 : 0);
  metrics_.alarms.with({"CORRUPT"}).set(active.corrupt ? 1 : 0);
}

}  // namespace gatehouse::upstream
