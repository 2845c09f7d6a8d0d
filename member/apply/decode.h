// Decodes the body of a log entry as etcd does (etcd/canonical/stored.h). A member that skipped an
// entry which etcd's members apply would diverge from them.
//
// Pure; any thread.
#pragma once

#include <google/protobuf/arena.h>

#include "member/apply/request.h"
#include "proto/rpc.pb.h"

namespace gatehouse::apply {

// For new entries at this cluster version, such as "3.6.0".
Dialect dialect_of_cluster(std::string_view version);

// False if the entry is to be rejected. Use DecodedTxn for a transaction.
bool decode(const Request& request, google::protobuf::Message& message);

// A transaction of any depth. Code that reads it must not recurse.
class DecodedTxn {
 public:
  explicit DecodedTxn(const Request& request);

  bool ok() const { return ok_; }
  const etcdserverpb::TxnRequest& operator*() const { return *txn_; }

 private:
  google::protobuf::Arena arena_;
  etcdserverpb::TxnRequest* const txn_;
  const bool ok_;
};

// Whether the stricter decoders of releases up to 5d0c108 accept the request. Those releases
// skipped all other entries, which a replay of their backups has to repeat.
// Requires a known kind.
bool decodes_strictly(const Request& request);

}  // namespace gatehouse::apply
