#include "proxy/agent/registration/keep_markers.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "etcd/client/requests.h"
#include "etcd/errors.h"
#include "etcd/services/live_record.h"

namespace gatehouse::agent {
namespace {

bool is_directory(const std::string& key) { return key.ends_with('/'); }

}  // namespace

KeepMarkers::KeepMarkers(env::Executor& executor, rpc::CallTarget& members,
                         const etcd::ServiceKeys& keys, int64_t ttl_s, log::Logger logger,
                         OnRead on_read)
    : executor_(executor),
      members_(members),
      keys_(keys),
      ttl_s_(ttl_s),
      logger_(std::move(logger)),
      on_read_(std::move(on_read)) {}

LeasedRecords& KeepMarkers::lease_for(uint32_t keep_s) {
  // Frequent renewals keep what is left of the lease close to its TTL.
  const LeasedRecords::Options options{
      .ttl_s = keep_s + ttl_s_, .linger_s = 0, .optional = true, .renewals_per_ttl = 10};
  return leases_.try_emplace(keep_s, executor_, members_, options, metrics::Gauge(), logger_)
      .first->second;
}

void KeepMarkers::set(const std::string& key, const std::string& value, uint32_t keep_s) {
  for (auto& [seconds, lease] : leases_) {
    if (seconds != keep_s) lease.erase(keys_.marker_key(key));
  }
  if (keep_s != 0) lease_for(keep_s).set(keys_.marker_key(key), value);
}

void KeepMarkers::erase_inherited(const std::string& key, const std::string& value) {
  etcd::LiveRecord record;
  if (!etcd::read_live_record(value, record).ok() || record.keep_s == 0) return;
  lease_for(record.keep_s).erase_inherited(keys_.marker_key(key), value);
}

void KeepMarkers::read(const std::string& key, std::string origin) {
  unread_[key].insert(std::move(origin));
  if (!caller_.busy() && !timer_.armed()) timer_.arm(0);
}

void KeepMarkers::stop_reading() {
  caller_.cancel();
  timer_.cancel();
  unread_.clear();
}

void KeepMarkers::read_next() {
  etcdserverpb::TxnRequest request;
  std::vector<std::string> asked;
  for (auto next = unread_.begin(); next != unread_.end() && std::ssize(asked) < batch_; ++next) {
    const std::string& key = asked.emplace_back(next->first);
    if (is_directory(key)) {
      *request.add_success()->mutable_request_range() =
          client::prefix_request(keys_.status_of(key));
    } else {
      client::then_get(request, key.starts_with(keys_.hosts()) ? key : keys_.marker_key(key));
    }
  }
  if (asked.empty()) return;
  caller_.call(client::kTxn, request, [this, asked](const Status& status, const auto& markers) {
    const bool denied =
        status.code() == StatusCode::kPermissionDenied || etcd::errors::kUserEmpty.matches(status);
    // A role may cover only some services, which matters only if one of them has a marker.
    const bool keeps = !leases_.empty() || std::ranges::any_of(asked, is_directory);
    const bool split =
        asked.size() > 1 && (etcd::errors::kTooManyOps.matches(status) || (denied && keeps));
    if (split) batch_ = static_cast<int>(asked.size() / 2);
    timer_.arm(status.ok() || denied || split ? 0 : LeasedRecords::kRetryMs);
    if (split || (!status.ok() && !denied)) return;
    for (int i = 0; i < std::ssize(asked); ++i) {
      on_answer(asked[i], i < markers.responses_size() ? markers.responses(i).response_range()
                                                       : etcdserverpb::RangeResponse());
    }
  });
}

void KeepMarkers::on_answer(const std::string& key, const etcdserverpb::RangeResponse& found) {
  const std::set<std::string> origins = std::move(unread_.extract(key).mapped());
  if (!is_directory(key)) {
    for (const std::string& origin : origins) {
      on_read_(key, origin, found.kvs().empty() ? "" : found.kvs(0).value());
    }
    return;
  }
  for (const mvccpb::KeyValue& marker : found.kvs()) {
    const std::string record = keys_.record_of_marker(marker.key());
    // Deeper keys belong to other services.
    if (record.empty() || record.find('/', key.size()) != std::string::npos) continue;
    const auto instance = etcd::parse_live_record(marker.value());
    if (instance && origins.contains(instance->address))
      on_read_(record, instance->address, marker.value());
  }
}

bool KeepMarkers::clearing() const {
  return std::ranges::any_of(unread_, [](const auto& each) { return is_directory(each.first); }) ||
         std::ranges::any_of(leases_, [](const auto& each) { return each.second.has_inherited(); });
}

bool KeepMarkers::written(const std::string& key) const {
  return std::ranges::any_of(
      leases_, [&](const auto& each) { return each.second.written(keys_.marker_key(key)); });
}

std::string KeepMarkers::problem(const std::string& key) const {
  std::string text;
  for (const auto& [seconds, lease] : leases_) text += lease.problem(keys_.marker_key(key));
  return text;
}

}  // namespace gatehouse::agent
