// CorruptionCheck: do all members have the same state? --corrupt-check-time, and the gates
// InitialCorruptCheck and CompactHashCheck.
//
// A checksum covers what a state holds up to a revision (schema/format.md), so members at different
// points can be compared, as long as they are compacted alike. A member that differs gets the alarm
// CORRUPT, which stops all reads and writes of keys. Three occasions:
// before this member serves; at an interval, the leader against everybody; and, cheaper, for the
// checksums that compactions leave behind. Beside others a member is compared with itself: a state
// that reads in two ways is corrupt, too.
//
// A mismatch raises no alarm at first. The members involved verify their checksums, which takes a
// damaged one out of service, and the comparison is repeated among the rest.
//
// Thread: that of its executor.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/env/background_pool.h"
#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "common/log/log.h"
#include "member/mvcc/store.h"
#include "member/peers/hashes.h"

namespace gatehouse::member {

// Somebody's state is not what it should be.
struct Mismatch {
  uint64_t member = 0;  // 0: among several nobody knows who is right
  std::string why;
};

struct OwnHash {
  mvcc::HashResult hash;
  uint64_t index = 0;  // a member that has applied it has reached the hash's revisions
  bool stable = true;  // hash_is_stable()
};

// What the leader makes of the others' answers for its revision. `newest` and `compacted` are of
// the leader's store, read linearizably after they came: nobody can be ahead of that.
std::vector<Mismatch> compare_states(const OwnHash& leader, int64_t newest, int64_t compacted,
                                     const std::vector<PeerHash>& peers);

// The same for the checksum of one compaction, by majority. Nothing while not all others have one
// that is comparable: they may be late.
std::optional<std::vector<Mismatch>> compare_compactions(uint64_t self, const mvcc::HashResult& own,
                                                         const std::vector<PeerHash>& peers);

class CorruptionCheck {
 public:
  using Hash = std::function<Result<mvcc::HashResult>(int64_t revision)>;

  struct Options {
    uint64_t self = 0;
    uint64_t interval_ms = 0;          // 0: off
    uint64_t compact_interval_ms = 0;  // 0: off
  };
  // On the executor's thread, but for hash_at().
  class Host {
   public:
    // The checksum at a revision (0: the present one); on a background thread.
    virtual Result<mvcc::HashResult> hash_at(int64_t revision) = 0;
    virtual bool hash_is_stable(int64_t revision) = 0;
    virtual uint64_t commit_index() = 0;
    // Those of the last compactions, newest first.
    virtual std::vector<mvcc::HashResult> compactions() = 0;
    // Newest and compacted revision of the store, once it has all that is committed.
    using Read = std::function<void(Status, int64_t newest, int64_t compacted)>;
    virtual void read_revisions(Read then) = 0;
    virtual void ask_peers(int64_t revision, PeerHashes::Done done) = 0;
    virtual bool is_leader() = 0;  // only a leader checks
    virtual void raise_corrupt(uint64_t member) = 0;
    // This member and `peers` verify their checksums. `then` receives this member's result.
    virtual void verify(const std::set<uint64_t>& peers,
                        std::function<void(const Status&)> then) = 0;
    // These peers have this member's hash, and none differs.
    virtual void on_agreement(const std::set<uint64_t>& peers) = 0;

   protected:
    ~Host() = default;
  };

  // All outlive it, and what it has under way in the background.
  CorruptionCheck(env::Executor& executor, env::BackgroundPool& background, const Options& options,
                  Host& host, log::Logger logger);

  // Before the member serves, on the caller's thread: DataLoss when the state does not read as
  // itself, or as that of others at the same revision. Others that do not answer, or are at other
  // revisions, say nothing. If fewer than `outvoted_by` peers agree on another hash, the fault may
  // be theirs, and the error is FailedPrecondition.
  static Status at_start(uint64_t self, const Hash& hash,
                         const std::function<std::vector<PeerHash>(int64_t revision)>& peers,
                         const log::Logger& logger, size_t outvoted_by = 1);

 private:
  // Whether the members have just verified themselves because of a mismatch.
  enum class Round : uint8_t { kFirst, kVerified };

  void begin();
  void check_states(Round round);
  void judge(Round round, const OwnHash& own, std::vector<PeerHash> peers);
  void conclude_states(Round round, const std::vector<Mismatch>& found);
  void begin_compactions();
  // The newest that all have counts; older ones are asked for while that is not known.
  void check_compactions(Round round, uint64_t index, std::vector<mvcc::HashResult> own,
                         size_t next);
  void tell(const std::vector<Mismatch>& mismatches);

  env::Executor& executor_;
  env::BackgroundPool& background_;
  const Options options_;
  Host& host_;
  const log::Logger logger_;
  bool under_way_ = false;
  bool compactions_under_way_ = false;
  int64_t checked_compaction_ = 0;  // the newest that was the same everywhere, or told of
  env::Lifetime lifetime_;
  env::Timer timer_;
  env::Timer compact_timer_;
};

}  // namespace gatehouse::member
