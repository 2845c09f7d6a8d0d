// Builders of common requests. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "etcd/key_range.h"
#include "proto/rpc.pb.h"

namespace gatehouse::client {

etcdserverpb::RangeRequest prefix_request(const std::string& prefix);

etcdserverpb::LeaseGrantRequest grant_request(int64_t ttl_s);
etcdserverpb::LeaseKeepAliveRequest keep_alive_request(int64_t lease);
etcdserverpb::LeaseRevokeRequest revoke_request(int64_t lease);
etcdserverpb::LeaseTimeToLiveRequest lease_keys_request(int64_t lease);

// Conditions of a transaction. A missing key has revision 0 and lease 0, and no value.
void if_modified_at(etcdserverpb::TxnRequest& txn, const std::string& key, int64_t revision);
void if_on_lease(etcdserverpb::TxnRequest& txn, const std::string& key, int64_t lease);
void if_has_value(etcdserverpb::TxnRequest& txn, const std::string& key, const std::string& value);

// Operations that run if the conditions hold.
void then_get(etcdserverpb::TxnRequest& txn, const std::string& key);
etcdserverpb::PutRequest& then_put(etcdserverpb::TxnRequest& txn, const std::string& key,
                                   const std::string& value, int64_t lease);
etcdserverpb::DeleteRangeRequest& then_delete(etcdserverpb::TxnRequest& txn,
                                              const std::string& key);

struct WatchOptions {
  int64_t start_revision = 0;
  bool prev_kv = false;
  bool progress_notify = false;
  int64_t watch_id = 0;
  bool no_events = false;  // filters both puts and deletions
};
// An encoded WatchRequest that creates a watch. It never asks for fragments: etcd takes time
// quadratic in the number of events to cut one.
std::string encode_watch(const etcd::KeyRange& range, const WatchOptions& options = {});

}  // namespace gatehouse::client
