// Whether a command may read many keys with one Txn. An interrupted command cancels its calls, which
// some releases of etcd do not survive.
#pragma once

#include "ctl/client/rpc.h"
#include "etcd/errors.h"
#include "etcd/releases.h"

namespace gatehouse::ctl {

// Asks one member for its release. False if that remains unknown.
inline bool withstands_txn_reads(Client& client) {
  etcdserverpb::StatusResponse response;
  const Status status = client.call(rpc::kStatus, etcdserverpb::StatusRequest(), &response);
  const bool guarded =
      etcd::errors::kPermissionDenied.matches(status) || etcd::errors::kUserEmpty.matches(status);
  return etcd::withstands_txn_reads(guarded ? etcd::kFirstToGuardStatus
                                            : etcd::version_number(response.version()));
}

}  // namespace gatehouse::ctl
