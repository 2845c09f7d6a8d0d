// What a user may ask of keys, where a request has more than one range to it: the keys it writes,
// those it gives back, those that its lease is on already.
//
// Questions go to the stores as they are: by the apply thread, whose answers are the same on every
// member, and by the others for what does not go through the log.
#pragma once

#include "common/base/status.h"
#include "member/apply/kv_request.h"
#include "member/auth/store.h"
#include "member/lease/lessor.h"
#include "proto/rpc.pb.h"

namespace gatehouse::apply {

class Permissions {
 public:
  // The stores outlive it, and so does the caller's name.
  Permissions(const auth::Store& users, const lease::Lessor& leases, auth::Caller caller)
      : users_(users), leases_(leases), caller_(caller) {}

  Status check_put(const PutView& put) const;
  Status check_delete(const DeleteView& del) const;
  // Compares and both branches, whichever is taken, nested transactions included.
  Status check_txn(const etcdserverpb::TxnRequest& txn) const;
  // Whoever ends a lease deletes its keys, and whoever puts a key under it lets others do so: it
  // takes the right to write each of them. None for a lease without keys, or that is not there.
  // Takes one lookup per permitted range that has keys of the lease, however many those are.
  Status check_lease(int64_t lease, auth::Store::Use use = auth::Store::Use::kWrite) const;

 private:
  const auth::Store& users_;
  const lease::Lessor& leases_;
  const auth::Caller caller_;
};

}  // namespace gatehouse::apply
