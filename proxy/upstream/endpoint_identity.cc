// The part of Endpoint that checks which server a connection has reached.
#include <string>
#include <utility>

#include "etcd/history.h"
#include "proxy/upstream/endpoint.h"

namespace gatehouse::upstream {

void Endpoint::on_unverified_connection() {
  identified_ = false;
  redialing_ = false;
  connected_ms_ = executor_.now_ms();
  status_probe_.cancel();  // its answer would be about another connection
  own_probe_.reset();
  probe_timer_.arm(0);
}

bool Endpoint::identify(const StatusProbe::Answer& answer) {
  if (connection_.state() != rpc::ChannelState::kReady) return true;
  if (!answer.conclusive) {
    if (admitted_) return true;
    identified_ = false;
    history_.on_disconnected();
    connection_.fail_waiting(unavailable("gatehouse-proxy: member " + address_ +
                                         " has not answered: " + answer.result.status.message()));
    return true;
  }

  // On the same connection, an answer that omits something leaves the earlier report in place.
  const bool has_ids = !identified_ || answer.header.cluster_id != 0;
  ReportedHistory report = history_;
  if (!identified_ || answer.metadata) {
    report.update(answer.metadata.value_or(rpc::Metadata()), executor_.now_ms());
  }
  if (has_ids) report.set_cluster_id(answer.header.cluster_id);

  // Only a current DNS answer can show that the name is meant to lead to another server.
  const bool remembered = !identified_ && dialer_.used_fallback();
  if (remembered && !is_same_server(report, answer.header.member_id)) {
    wrong_server_ =
        "member " + etcd::history_id_text(answer.header.member_id) + " of " + report.describe();
    redial();
    return false;
  }
  if (!identified_ && !survey_addresses(report)) {
    dialer_.rotate();
    connection_.reset_backoff();
    redial();
    return false;
  }

  // A server that refuses Status would never clear what its predecessor has reported.
  if (report.id() != history_.id() || report.cluster_id() != history_.cluster_id()) {
    learner_ = false;
    set_corrupt(false);
  }
  history_ = std::move(report);
  if (has_ids) member_id_ = answer.header.member_id;
  identified_ = true;
  wrong_server_.clear();
  // Cluster and member IDs prove nothing: all servers with the same configuration share them.
  dialer_.allow_fallback(history_.id() != 0);
  return true;
}

bool Endpoint::is_same_server(const ReportedHistory& report, uint64_t member_id) const {
  // A sole endpoint may be a load balancer, or a name for all members.
  const bool any_member = upstream_.endpoints_.size() == 1 || member_id_ == 0;
  return report.id() == history_.id() && (any_member || member_id == member_id_);
}

bool Endpoint::survey_addresses(const ReportedHistory& report) {
  if (upstream_.endpoints_.size() > 1 || !upstream_.history_.excludes(report)) {
    survey_.reset();
    return true;
  }
  if (!survey_) survey_.emplace(history_);
  return survey_->add(dialer_.ip(), dialer_.resolved_ips(), report);
}

void Endpoint::add_reports(std::vector<ReportedHistory>& reports) const {
  reports.push_back(history_);
  if (!survey_ || !history_.current()) return;
  reports.insert(reports.end(), survey_->others().begin(), survey_->others().end());
}

bool Endpoint::apply_choice() {
  // Without a current report, an endpoint does not become foreign.
  const bool foreign = (history_.current() || foreign_) && upstream_.history_.excludes(history_);
  const bool changed = std::exchange(foreign_, foreign) != foreign;
  if (changed) report_fault();
  if (foreign) {
    connection_.fail_waiting(
        unavailable("gatehouse-proxy: member " + address_ + " has not answered: " + fault()));
    return changed;
  }
  if (identified_ && history_.current()) survey_.reset();
  if (identified_ && connection_.has_unverified()) admit();
  if (changed) probe_soon();  // its last probe had no token
  return false;
}

void Endpoint::admit() {
  if (!std::exchange(admitted_, true)) renumber();
  if (tells_health_) metrics_.set_healthy(healthy());
  connection_.admit();
}

void Endpoint::redial() {
  identified_ = false;
  redialing_ = true;
  connection_.drain();
  connection_.connect_now();
  probe_timer_.arm(options_.probe_interval_ms);
}

void Endpoint::on_connection_failed(const Status& why) {
  failed_ms_ = executor_.now_ms();
  if (std::exchange(redialing_, false)) {
    history_.on_disconnected();
    upstream_.history_timer_.arm(0);
  }
  std::string error = why.message();
  if (!wrong_server_.empty()) {
    error += "; the name's last address now leads to another server (" +
             std::exchange(wrong_server_, {}) +
             "), which gets no requests; start the member or repair DNS";
  }
  if (!tells_health_) return;
  LOG_WARN_LIMITED(logger_, "cannot connect to a member", {"endpoint", address_}, {"error", error});
}

}  // namespace gatehouse::upstream
