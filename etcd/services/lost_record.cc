#include "etcd/services/lost_record.h"

namespace gatehouse::etcd {

etcdserverpb::TxnRequest replace_lost_record(const ServiceKeys& keys,
                                             const mvccpb::KeyValue& stored, const HostRecord& host,
                                             int64_t lease) {
  etcdserverpb::TxnRequest txn;
  const auto require_revision = [&](const std::string& key, int64_t revision) {
    etcdserverpb::Compare* const compare = txn.add_compare();
    compare->set_target(etcdserverpb::Compare::MOD);
    compare->set_key(key);
    compare->set_mod_revision(revision);
  };
  const std::string id = host_id_of(stored.key());
  require_revision(keys.alive() + id, 0);
  require_revision(stored.key(), stored.mod_revision());
  const std::string key = (lease != 0 ? keys.lost() : keys.known()) + id;
  if (host.instances.empty() || key != stored.key()) {
    txn.add_success()->mutable_request_delete_range()->set_key(stored.key());
  }
  if (!host.instances.empty()) {
    etcdserverpb::PutRequest* const put = txn.add_success()->mutable_request_put();
    put->set_key(key);
    put->set_value(host_record_value(host));
    put->set_lease(lease);
  }
  return txn;
}

}  // namespace gatehouse::etcd
