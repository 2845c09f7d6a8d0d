// The part of Endpoint that checks which server a connection has reached, and admits calls.
#include <algorithm>
#include <string>
#include <utility>

#include "etcd/history.h"
#include "proxy/upstream/endpoint.h"

namespace gatehouse::upstream {

using Lookup = EndpointList::Lookup;

Result<std::string> Endpoint::on_dial() {
  const bool again = std::exchange(dialed_ms_, executor_.now_ms()).has_value();
  if (again && dialer_.has_host_name()) {
    const bool failing = connection_.state() == rpc::ChannelState::kTransientFailure;
    upstream_.request_lookup(id_.name, failing ? Lookup::kSoon : Lookup::kNow);
  }
  const EndpointList::Name* const name = upstream_.list_.find(id_.name);
  if (id_.ip.empty() && name != nullptr && !name->lookup_error.ok()) return name->lookup_error;
  return id_.ip;
}

void Endpoint::on_unverified_connection() {
  step_ = Step::kUnidentified;
  status_probe_.cancel();  // its answer would be about another connection
  must_probe_ = true;
  probe_timer_.arm(0);
}

void Endpoint::on_suspension_ended() {
  if (step_ != Step::kIdentified) report_lost();
}

bool Endpoint::identify(const StatusProbe::Answer& answer) {
  if (connection_.state() != rpc::ChannelState::kReady) return true;
  if (!answer.conclusive) {
    if (admitted_) return true;
    step_ = Step::kUnidentified;
    report_lost();
    connection_.fail_waiting(not_answered(answer.result.status.message()));
    return true;
  }

  // On the same connection, an answer that omits something leaves the earlier report in place.
  const bool first = step_ != Step::kIdentified;
  Identity found = identity_;
  if (first || answer.metadata) {
    found.history.update(answer.metadata.value_or(rpc::Metadata()), executor_.now_ms());
  }
  if (first || answer.header.cluster_id != 0) {
    found.history.set_cluster_id(answer.header.cluster_id);
    found.member_id = answer.header.member_id;
  }
  if (first) {
    found.dialed_ms = dialed_ms_.value_or(0);
    found.certified = dialer_.certified();
    if (connection_.has_unverified() && !is_trusted(found)) return false;
  }
  // An HTTP/2 load balancer has changed its backend. The former one must not count as connected.
  if (!first && found.contradicts(identity_)) report_lost();
  if (!found.has_cluster_of(identity_)) {
    // A server that refuses Status would never clear what its predecessor has reported.
    health_.learner = false;
    health_.corrupt = false;
    if (!first) found.dialed_ms = std::max(executor_.now_ms(), found.dialed_ms + 1);
  }
  identity_ = std::move(found);
  step_ = Step::kIdentified;
  return true;
}

bool Endpoint::is_trusted(const Identity& found) {
  upstream_.refresh_list();
  const EndpointList::Trust trust = upstream_.list_.trust(id_, found);
  if (trust == EndpointList::Trust::kAccept) return true;
  if (trust == EndpointList::Trust::kAwaitLookup) {
    step_ = Step::kAwaitingLookup;
    upstream_.request_lookup(id_.name, Lookup::kNow);
    return false;
  }
  const Status why = unavailable("dial " + address() + ": " + why_refused(found, trust));
  if (trust == EndpointList::Trust::kContradicted) {
    LOG_WARN_LIMITED(logger_, "refusing a connection to another cluster", {"endpoint", address()},
                     {"ip", id_.ip}, {"error", why.message()});
  }
  // Earlier connections continue, and identity_ still describes them.
  step_ = admitted_ ? Step::kIdentified : Step::kRedialing;
  connection_.refuse_unverified(why);
  return false;
}

std::string Endpoint::why_refused(const Identity& found, EndpointList::Trust trust) const {
  const EndpointList::Row* const row = upstream_.list_.find(id_);
  if (trust == EndpointList::Trust::kContradicted) {
    return "the address leads to several clusters: this proxy is connected to " +
           row->reported.history.describe() + ", but has now reached " + found.history.describe() +
           "; remove the wrong backend from the load balancer, or, to change clusters, restart "
           "the proxy";
  }
  const EndpointList::Name* const name = upstream_.list_.find(id_.name);
  if (name == nullptr || name->lookup_error.ok()) return "its address has changed";
  std::string why = name->lookup_error.message();
  if (row != nullptr && !row->has_cluster_of(found)) {
    why += "; the name's last address now leads to another server (member " +
           etcd::history_id_text(found.member_id) + " of " + found.history.describe() +
           "), which gets no requests; start the member or repair DNS";
  }
  return why;
}

void Endpoint::follow_list() {
  log_connection_failure();
  if (foreign_) connection_.fail_waiting(not_answered(fault()));
  const EndpointList& list = upstream_.list_;
  const EndpointList::Row* const row = leaving_ ? nullptr : list.find(id_);
  if (row == nullptr) return connection_.fail_waiting(not_answered("it is no longer an endpoint"));
  const EndpointList::Name& name = *list.find(id_.name);
  switch (step_) {
    case Step::kUnidentified:
      // The first attempt waits for the first lookup, and has to learn that it has failed.
      if (id_.ip.empty() && !name.lookup_error.ok() && connection_.last_error().ok() &&
          connection_.state() == rpc::ChannelState::kConnecting) {
        redial();
      }
      break;
    case Step::kRedialing:
      break;
    case Step::kAwaitingLookup:
      if (name.wanted == Lookup::kNone) probe_soon();
      break;
    case Step::kIdentified:
      // Perhaps only another loop's connection has failed, and not the member.
      if ((!row->reported.history.current() && probe_ended_ms_ < row->lost_ms) ||
          (!health_.trouble.empty() && probe_ended_ms_ < health_.unanswered_ms)) {
        probe_soon();
      }
      if (foreign_ || list.first_choice_ms() != 0) break;
      if (connection_.has_unverified() || (!admitted_ && connection_.accepts_calls())) admit();
      break;
  }
  redial_if_reachable();
}

void Endpoint::admit() {
  if (!std::exchange(admitted_, true)) renumber();
  connection_.admit();
}

void Endpoint::report_lost() {
  upstream_.change_list([this](EndpointList& list) {
    if (!leaving_) list.on_lost(id_, identity_, executor_.now_ms(), connection_.has_suspended());
  });
  identity_.history.on_disconnected();
}

void Endpoint::redial() {
  step_ = Step::kRedialing;
  connection_.drain();
  connection_.connect_now();
}

void Endpoint::redial_if_reachable() {
  if (rank() != Rank::kBroken) return;
  const EndpointList::Row* const row = upstream_.list_.find(id_);
  if (row == nullptr || !row->reported.history.current() || row->reported_ms <= failed_ms_ ||
      upstream_.list_.choice().excludes(row->reported.history)) {
    return;
  }
  failed_ms_ = executor_.now_ms();
  connection_.drain();  // clears the failure, because of which calls would not wait
  connection_.connect_now();
}

}  // namespace gatehouse::upstream
