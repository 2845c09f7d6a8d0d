#include "proxy/host/registration/lost_hosts.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/trim.h"
#include "common/base/utf8.h"
#include "etcd/client/requests.h"
#include "etcd/services/lost_record.h"
#include "proxy/host/declarations/record.h"
#include "proxy/host/registration/plan.h"
#include "proxy/host/sources/series.h"

namespace gatehouse::agent {
namespace {

using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

constexpr uint64_t kLostHostsTimeoutMs = 5000;
constexpr uint64_t kLongestPollInTtls = 4;

// The ranges of a poll.
enum PollRange { kAliveRange, kKnownRange, kLostRange };

const etcdserverpb::RangeResponse& range_at(const TxnResponse& txn, int index) {
  return index < txn.responses_size() ? txn.responses(index).response_range()
                                      : etcdserverpb::RangeResponse::default_instance();
}

}  // namespace

LostHosts::LostHosts(env::Executor& executor, rpc::CallTarget& members, Options options,
                     const Metrics& metrics, log::Logger logger, std::function<void()> on_readable)
    : executor_(executor),
      caller_(executor, members, kLostHostsTimeoutMs),
      options_(std::move(options)),
      metrics_(metrics),
      logger_(std::move(logger)),
      on_readable_(std::move(on_readable)),
      interval_ms_(options_.ttl_ms / 3),
      timer_(executor, [this] { poll(/*list=*/false); }) {
  timer_.arm(interval_ms_);
}

LostHosts::~LostHosts() {
  hosts_.clear();
  export_metrics();
  sources::replace_series(metrics_.cluster_instances, remaining_, {});
}

void LostHosts::poll(bool list) {
  const etcd::ServiceKeys& keys = options_.keys;
  TxnRequest request;
  for (const std::string& prefix : {keys.alive(), keys.known(), keys.lost()}) {
    etcdserverpb::RangeRequest* const range = request.add_success()->mutable_request_range();
    *range = client::prefix_request(prefix);
    range->set_serializable(!list);
    range->set_keys_only(true);
    range->set_count_only(!list && prefix != keys.lost());
  }
  caller_.call(client::kTxn, request, [this, list](const Status& status, const TxnResponse& txn) {
    const uint64_t longest_ms = kLongestPollInTtls * options_.ttl_ms;
    if (!status.ok()) {
      sources::replace_series(metrics_.cluster_instances, remaining_, {});
      const bool outage = status.code() == StatusCode::kUnavailable ||
                          status.code() == StatusCode::kDeadlineExceeded;
      return timer_.arm(outage ? interval_ms_ : longest_ms);
    }
    const int64_t alive = range_at(txn, kAliveRange).count();
    interval_ms_ = std::clamp(static_cast<uint64_t>(alive) * options_.ttl_ms / 9,
                              options_.ttl_ms / 3, longest_ms);
    if (!list && alive != range_at(txn, kKnownRange).count()) return poll(/*list=*/true);
    on_readable_();
    on_keys(txn);
  });
}

void LostHosts::on_keys(const TxnResponse& keys) {
  std::set<std::string> alive;
  for (const auto& pair : range_at(keys, kAliveRange).kvs()) alive.insert(pair.key());
  std::map<std::string, Host> previous = std::exchange(hosts_, {});
  std::vector<std::string> unchanged;
  for (const PollRange range : {kKnownRange, kLostRange}) {
    for (const mvccpb::KeyValue& pair : range_at(keys, range).kvs()) {
      const std::string id = etcd::host_id_of(pair.key());
      if (alive.erase(options_.keys.alive() + id) > 0) continue;
      hosts_.insert(previous.extract(id));
      const bool same = hosts_[id].stored.mod_revision() == pair.mod_revision();
      (same && range == kLostRange && !expired(hosts_[id]) ? unchanged : due_)
          .push_back(pair.key());
    }
  }
  // Its instances may have been registered elsewhere since. One per round bounds the load.
  if (!unchanged.empty()) due_.push_back(unchanged[rounds_++ % unchanged.size()]);
  may_write_ = true;
  std::erase_if(alive, [&](const std::string& key) {
    return !key.starts_with(options_.keys.alive() + options_.id_prefix);
  });
  if (alive.empty()) return read_next();
  // Somebody has deleted a host's record. Without this key too, that host's audit writes both
  // again.
  TxnRequest request;
  client::if_modified_at(request, options_.keys.known() + etcd::host_id_of(*alive.begin()), 0);
  client::then_delete(request, *alive.begin());
  caller_.call(client::kTxn, request, [this](const Status&, const auto&) { read_next(); });
}

void LostHosts::read_next() {
  if (due_.empty()) return finish_round();
  TxnRequest request;
  client::then_get(request, due_.back());
  due_.pop_back();
  caller_.call(client::kTxn, request, [this](const Status& status, const TxnResponse& txn) {
    if (!status.ok()) return finish_round();
    const auto& pairs = range_at(txn, 0).kvs();
    const auto record =
        pairs.empty() ? std::nullopt : etcd::parse_host_record(pairs[0].key(), pairs[0].value());
    if (!record) return read_next();
    current_ = {pairs[0], *record};
    current_.stored.clear_value();
    current_.record.drop_drained();
    pruned_ =
        current_.record.empty() || current_.record.instances.size() != record->instances.size();
    check_instances("");
  });
}

// The reads are linearizable: a member that lags might still have the lost host's own records.
void LostHosts::check_instances(const std::string& after) {
  const auto& instances = current_.record.instances;
  TxnRequest request;
  std::vector<std::string> paths;
  for (auto next = instances.upper_bound(after);
       next != instances.end() && paths.size() < kMaxOperations; ++next) {
    paths.push_back(next->first);
    client::then_get(request, options_.keys.record_key(next->first));
  }
  if (paths.empty()) return grant_and_write();
  caller_.call(client::kTxn, request, [this, paths](const Status& status, const TxnResponse& txn) {
    // A role that is confined to its own services can still record the loss.
    if (!status.ok() && status.code() != StatusCode::kPermissionDenied) return finish_round();
    for (size_t i = 0; i < paths.size(); ++i) {
      for (const mvccpb::KeyValue& pair : range_at(txn, static_cast<int>(i)).kvs()) {
        const auto live = etcd::parse_live_record(pair.value());
        if (!live || live->owner != etcd::InstanceId::of_path(paths[i]).owner) continue;
        // In a group, a surviving clone can take the name without replacing the lost host.
        const bool elsewhere = live->address != current_.record.instances.at(paths[i]).address;
        if (elsewhere && !current_.record.group.empty()) continue;
        current_.record.remove_instances([&](const auto& each) { return each.first == paths[i]; });
        pruned_ = true;
      }
    }
    check_instances(paths.back());
  });
}

// Every election restarts the lease of the retention, so that alone may never end.
bool LostHosts::expired(const Host& host) const {
  return host.noticed_ms != 0 && executor_.now_ms() - host.noticed_ms >=
                                     static_cast<uint64_t>(host.record.retention_s) * 1000;
}

void LostHosts::grant_and_write() {
  const std::string id = etcd::host_id_of(current_.stored.key());
  Host& host = hosts_[id];
  if (current_.record.lost_at.empty()) {
    // The first sighting counts, even if the members refused the write then.
    const bool seen = host.stored.mod_revision() == current_.stored.mod_revision();
    current_.record.lost_at = seen ? host.record.lost_at : etcd::utc_now();
  }
  const bool same_loss = host.noticed_ms != 0 && host.record.lost_at == current_.record.lost_at;
  current_.noticed_ms = same_loss ? host.noticed_ms : executor_.now_ms();
  if (expired(current_)) {
    current_.record.instances.clear();
    current_.record.group.clear();
    pruned_ = true;
  }
  host = current_;
  if (!id.starts_with(options_.id_prefix)) return read_next();
  const int64_t lease = current_.stored.lease();
  if (!may_write_ || (lease != 0 && !pruned_)) return read_next();
  if (lease != 0 || current_.record.empty()) return write(lease);
  caller_.call(client::kLeaseGrant, client::grant_request(current_.record.retention_s),
               [this](const Status& status, const auto& granted) {
                 may_write_ = status.ok();
                 may_write_ ? write(granted.id()) : read_next();
               });
}

void LostHosts::write(int64_t lease) {
  const TxnRequest request =
      etcd::replace_lost_record(options_.keys, current_.stored, current_.record, lease);
  caller_.call(client::kTxn, request, [this, lease](const Status& status, const TxnResponse& txn) {
    const bool granted = lease != current_.stored.lease();
    const bool written = status.ok() && txn.succeeded();
    may_write_ = written;
    if (written && granted) {
      LOG_WARN(logger_, "a host has stopped renewing its services, which are now listed as lost",
               {"host", current_.record.host_name},
               {"instances", current_.record.instances.size()});
    }
    const bool refused =
        !written && (status.ok() || status.code() == StatusCode::kPermissionDenied);
    if (lease != 0 && (granted ? refused : written && current_.record.empty())) {
      return release(lease);
    }
    read_next();
  });
}

// A transaction that reports a failure may have succeeded at an earlier attempt, so ask first.
void LostHosts::release(int64_t lease) {
  caller_.call(client::kLeaseTimeToLive, client::lease_keys_request(lease),
               [this, lease](const Status& status, const auto& attached) {
                 if (!status.ok() || !attached.keys().empty()) return read_next();
                 caller_.call(client::kLeaseRevoke, client::revoke_request(lease),
                              [this](const Status&, const auto&) { read_next(); });
               });
}

void LostHosts::finish_round() {
  due_.clear();
  export_metrics();
  std::set<std::string> services = options_.failing_services();
  for (const auto& [service, count] : by_service_) services.insert(service);
  count_instances(std::move(services), {});
}

void LostHosts::count_instances(std::set<std::string> services, Counts counts) {
  TxnRequest request;
  std::vector<std::string> names;
  const std::string records = options_.keys.records();
  while (!services.empty() && names.size() < kMaxOperations) {
    names.push_back(services.extract(services.begin()).value());
    etcdserverpb::RangeRequest& range = *request.add_success()->mutable_request_range();
    range = client::prefix_request(
        service_key(records.substr(0, records.size() - 1), options_.domain, names.back()));
    range.set_serializable(true);
    range.set_keys_only(true);
  }
  if (names.empty()) {
    sources::replace_series(metrics_.cluster_instances, remaining_, std::move(counts));
    return timer_.arm(interval_ms_);
  }
  caller_.call(client::kTxn, request, [=, this](const Status&, const TxnResponse& txn) {
    Counts all = counts;
    for (int i = 0; i < std::min(txn.responses_size(), request.success_size()); ++i) {
      const size_t prefix_bytes = request.success(i).request_range().key().size();
      // An instance of admin.web is none of web.
      all[names[i]] =
          static_cast<double>(std::ranges::count_if(range_at(txn, i).kvs(), [&](const auto& pair) {
            return pair.key().find('/', prefix_bytes) == std::string::npos;
          }));
    }
    count_instances(services, std::move(all));
  });
}

void LostHosts::export_metrics() {
  const std::string suffix = '.' + std::string(trim(options_.domain, "."));
  Counts by_host;
  Counts by_service;
  for (const auto& [id, host] : hosts_) {
    const std::string& name = host.record.host_name;
    if (!host.record.empty() && is_utf8(name)) by_host.try_emplace(name, 0);
    for (const auto& [path, instance] : host.record.instances) {
      std::string service = etcd::InstanceId::of_path(path).service;
      if (service.ends_with(suffix)) service.resize(service.size() - suffix.size());
      // Prometheus rejects the whole page for one label that is not UTF-8.
      if (!is_utf8(service) || !is_utf8(host.record.host_name)) continue;
      ++by_service[service];
      ++by_host[host.record.host_name];
    }
  }
  sources::replace_series(metrics_.lost_by_host, by_host_, std::move(by_host));
  sources::replace_series(metrics_.lost_by_service, by_service_, std::move(by_service));
}

}  // namespace gatehouse::agent
