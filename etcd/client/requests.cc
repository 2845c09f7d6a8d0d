#include "etcd/client/requests.h"

#include "common/base/prefix.h"

namespace gatehouse::client {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::TxnRequest;

template <typename Request>
Request about_lease(int64_t lease) {
  Request request;
  request.set_id(lease);
  return request;
}

Compare& add_equality(TxnRequest& txn, const std::string& key, Compare::CompareTarget target) {
  Compare& compare = *txn.add_compare();
  compare.set_key(key);
  compare.set_target(target);
  return compare;
}

}  // namespace

etcdserverpb::RangeRequest prefix_request(const std::string& prefix) {
  etcdserverpb::RangeRequest request;
  request.set_key(prefix);
  request.set_range_end(prefix_end(prefix));
  return request;
}

etcdserverpb::LeaseGrantRequest grant_request(int64_t ttl_s) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(ttl_s);
  return request;
}

etcdserverpb::LeaseKeepAliveRequest keep_alive_request(int64_t lease) {
  return about_lease<etcdserverpb::LeaseKeepAliveRequest>(lease);
}

etcdserverpb::LeaseRevokeRequest revoke_request(int64_t lease) {
  return about_lease<etcdserverpb::LeaseRevokeRequest>(lease);
}

etcdserverpb::LeaseTimeToLiveRequest lease_keys_request(int64_t lease) {
  auto request = about_lease<etcdserverpb::LeaseTimeToLiveRequest>(lease);
  request.set_keys(true);
  return request;
}

void if_modified_at(TxnRequest& txn, const std::string& key, int64_t revision) {
  add_equality(txn, key, Compare::MOD).set_mod_revision(revision);
}

void if_on_lease(TxnRequest& txn, const std::string& key, int64_t lease) {
  add_equality(txn, key, Compare::LEASE).set_lease(lease);
}

void if_has_value(TxnRequest& txn, const std::string& key, const std::string& value) {
  add_equality(txn, key, Compare::VALUE).set_value(value);
}

void then_get(TxnRequest& txn, const std::string& key) {
  txn.add_success()->mutable_request_range()->set_key(key);
}

etcdserverpb::PutRequest& then_put(TxnRequest& txn, const std::string& key,
                                   const std::string& value, int64_t lease) {
  etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(key);
  put.set_value(value);
  put.set_lease(lease);
  return put;
}

etcdserverpb::DeleteRangeRequest& then_delete(TxnRequest& txn, const std::string& key) {
  etcdserverpb::DeleteRangeRequest& range = *txn.add_success()->mutable_request_delete_range();
  range.set_key(key);
  return range;
}

std::string encode_watch(const etcd::KeyRange& range, const WatchOptions& options) {
  etcdserverpb::WatchRequest request;
  etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(std::string(range.key));
  create.set_range_end(std::string(range.end));
  create.set_start_revision(options.start_revision);
  create.set_prev_kv(options.prev_kv);
  create.set_progress_notify(options.progress_notify);
  create.set_watch_id(options.watch_id);
  if (options.no_events) {
    create.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
    create.add_filters(etcdserverpb::WatchCreateRequest::NODELETE);
  }
  return request.SerializeAsString();
}

}  // namespace gatehouse::client
