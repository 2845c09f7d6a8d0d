#include "etcd/services/lost_record.h"

#include "etcd/client/requests.h"

namespace gatehouse::etcd {

etcdserverpb::TxnRequest replace_lost_record(const ServiceKeys& keys,
                                             const mvccpb::KeyValue& stored, const HostRecord& host,
                                             int64_t lease) {
  etcdserverpb::TxnRequest txn;
  const std::string id = host_id_of(stored.key());
  client::if_modified_at(txn, keys.alive() + id, 0);
  client::if_modified_at(txn, stored.key(), stored.mod_revision());
  const std::string key = (lease != 0 ? keys.lost() : keys.known()) + id;
  if (host.empty() || key != stored.key()) client::then_delete(txn, stored.key());
  if (!host.empty()) client::then_put(txn, key, host_record_value(host), lease);
  return txn;
}

}  // namespace gatehouse::etcd
