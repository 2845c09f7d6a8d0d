// WriteAdmission: refuses a new write if the backlog ahead of it could not be replicated within its
// deadline.
//
// Members carry out every write in the log, even if its client has given up. Once the backlog is
// longer than the clients' deadline, all work is wasted, and retries keep it that way. Refusing the
// excess lets the rest succeed.
//
// A follower cannot see the leader's backlog, so each member judges only its own proposals. It
// follows them to two points:
//
//   proposed --(follower)--> leader --> back in this member's log --> committed --> applied
//   '------------- forwarded() ---------------------------------'
//   '------------- unapplied() -----------------------------------------------------------'
//
// The second covers every bottleneck. The first reveals a congested link much sooner, because a
// follower's acknowledgments wait behind its proposals, and commits then arrive late and in lumps.
//
// Pure: time comes in with each call. One thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "member/replica/write_backlog.h"

namespace gatehouse::replica {

class WriteAdmission {
 public:
  explicit WriteAdmission(size_t lanes) : forwarded_(lanes), unapplied_(lanes) {}

  // True if the write may be proposed. `members` is the size of the cluster.
  bool admit(const WriteBacklog::Write& write, bool is_leader, size_t members, uint64_t now_us) {
    if (unapplied_.refuses(write, members, now_us) || forwarded_.refuses(write, members, now_us)) {
      return false;
    }
    unapplied_.add(write, now_us);
    // A new leader needs one more write to learn that those it had forwarded are lost.
    if (!is_leader || !forwarded_.empty()) forwarded_.add(write, now_us);
    return true;
  }

  // To be told of the entries that reach this member's log, and of those that it applies.
  WriteBacklog& forwarded() { return forwarded_; }
  WriteBacklog& unapplied() { return unapplied_; }

 private:
  WriteBacklog forwarded_;
  WriteBacklog unapplied_;
};

}  // namespace gatehouse::replica
