// What a replica needs of the program it runs in, and reports to it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "common/base/status.h"
#include "member/raft/types.h"

namespace gatehouse::replica {

// On the replica's thread, unless it says otherwise.
class Host {
 public:
  // This member may serve: its name and URLs are known to all.
  virtual void on_ready() = 0;
  // It must end: a disk failed, or (kAborted) it was removed from the cluster. Any thread.
  virtual void on_fatal(const Status& why) = 0;
  // Of all members, "3.7.0"; "" while it is not known: Replica::check_version() is called when it
  // is.
  virtual std::string lowest_version() = 0;
  virtual void on_leases_expired(size_t /*count*/) {}
  // The members, or their URLs, are others now.
  virtual void on_members_changed() {}
  virtual void on_leader_changed() {}
  // Called for every entry in order, when the store's writer sees its effects and no later ones.
  virtual void on_entry_applied(const raft::Entry& /*entry*/) {}
  // A snapshot from the leader is being put in place, or is not any more.
  virtual void on_restoring(bool /*under_way*/) {}
  // Encoded fields to append to the request by which this member publishes itself.
  virtual std::string announcement() { return {}; }
  // Random bits.
  virtual uint64_t entropy() = 0;
  // The wall clock, of which the ids of requests are made.
  virtual uint64_t unix_ms() = 0;

 protected:
  ~Host() = default;
};

}  // namespace gatehouse::replica
