#include "proxy/host/registration/host_presence.h"

#include <algorithm>

#include "common/codec/crc32c.h"
#include "etcd/client/requests.h"
#include "etcd/services/lost_record.h"

namespace gatehouse::agent {

std::string HostPresence::set(etcd::HostRecord host) {
  record_ = etcd::host_record_value(host);
  if (record_.size() > kMaxDetailedBytes) {
    for (auto& [path, instance] : host.instances)
      instance = {.address = instance.address, .state = instance.state};
    record_ = etcd::host_record_value(host);
  }
  return std::to_string(codec::crc32c(record_));
}

void HostPresence::add_write(etcdserverpb::TxnRequest& txn, const std::string& alive_key,
                             int64_t lease) const {
  const std::string id = etcd::host_id_of(alive_key);
  client::then_put(txn, keys_.known() + id, record_, lease);
  client::then_delete(txn, keys_.lost() + id).set_prev_kv(true);
}

void HostPresence::add_delete(etcdserverpb::TxnRequest& txn, const std::string& alive_key) const {
  client::then_delete(txn, keys_.known() + etcd::host_id_of(alive_key));
}

void HostPresence::on_written() {
  refusals_ = 0;
  problem_.clear();
}

void HostPresence::suspend(const Status& why, uint64_t now_ms) {
  constexpr int kMaxDoublings = 6;
  suspended_ = true;
  retry_at_ms_ = now_ms + (retry_ms_ << std::min(refusals_++, kMaxDoublings));
  std::string problem = "cannot write below " + keys_.hosts() + ": " + why.message();
  if (why.code() == StatusCode::kPermissionDenied) {
    problem += "; grant the proxy's --user read and write permission on that prefix";
  }
  if (std::exchange(problem_, problem) == problem) return;
  LOG_WARN(logger_, "if this host fails, its services may not be listed as lost",
           {"error", problem_});
}

}  // namespace gatehouse::agent
