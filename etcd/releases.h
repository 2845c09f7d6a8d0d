// Which releases of etcd withstand the calls that our programs make for themselves. The calls are
// listed in docs/design/rules.md. A version is a result of version_number(), so 0 is unknown.
// Gatehouse members report 3.7.
#pragma once

#include <cstdint>

#include "etcd/watch_progress.h"

namespace gatehouse::etcd {

// A server that wants credentials for Maintenance.Status is at least as recent as this, or its
// contemporary in another series.
inline constexpr int64_t kFirstToGuardStatus = 3'005'028;

// Before 3.5.7, a member panics if a read-only Txn is canceled while it loads a pair
// (etcd-io/etcd#14110 and #14891). 3.4.23 has the second fix as well. Only the member that receives
// the call is at risk. A Txn that could write, or that only compares or counts, is harmless.
constexpr bool withstands_txn_reads(int64_t version) {
  return version >= 3'005'007 || (version >= 3'004'023 && version < 3'005'000);
}

// Every member applies AuthStatus from the log, and 3.4 panics at it. A member of 3.5 may have such
// a peer.
constexpr bool withstands_auth_status(int64_t version) { return version >= 3'006'000; }

// Early releases of 3.5 may not restart after a power cut if their last log entry did not touch the
// database, as that of an alarm list or of AuthStatus (etcd-io/etcd#14429).
constexpr bool mishandles_read_only_entries(int64_t version) {
  return version >= 3'005'000 && version < 3'005'005;
}

}  // namespace gatehouse::etcd
