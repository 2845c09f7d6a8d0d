// PeerHashes: what the other members' states hash to at a revision, asked at their peer URLs
// (/members/hashkv, member/transport/format.md).
//
// Thread: that of its executor.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/env/executor.h"
#include "etcd/transcode/transcoder.h"
#include "member/membership/cluster.h"
#include "member/mvcc/store.h"
#include "member/options/options.h"
#include "member/peers/statuses.h"
#include "member/transport/fan_out.h"

namespace gatehouse::tls {
class ReloadingContext;
}

namespace gatehouse::member {

struct PeerHash {
  uint64_t member = 0;
  // kOutOfRange: the revision is compacted there, or still to come; else why there is no answer.
  Status status;
  mvcc::HashResult hash;
  int64_t newest = 0;  // the revision of its store when it answered
  uint64_t applied = 0;  // an index that it had applied before it was asked; 0: unknown
};

// False if intact members can have different hashes at the revision (0: the current one). When no
// key is alive, etcd's hash includes the rows that a compaction has yet to remove.
bool hash_is_stable(const mvcc::View& view, int64_t revision);

// What a member answers with 200, as Go writes a HashKVResponse; `asked` where it does not say
// which revision the hash is of (before 3.6).
Result<PeerHash> parse_hash_answer(const transcode::Transcoder& transcoder, std::string_view json,
                                   int64_t asked);

class PeerHashes {
 public:
  // All outlive it. Destroying it cancels the callbacks.
  PeerHashes(env::Executor& executor, transport::ConnectionPool& pool,
             membership::Cluster& cluster);

  // Of all other members, in the order of their ids; `done` from a later turn.
  using Done = std::function<void(std::vector<PeerHash>)>;
  void ask(int64_t revision, Done done);

  // Makes these members verify their checksums. One that finds damage gives no more hashes.
  void verify(const std::set<uint64_t>& members, std::function<void()> done);
  // Informs these members that all voters have their hash.
  void confirm(const std::set<uint64_t>& members);

 private:
  void ask_hashes(int64_t revision, std::map<uint64_t, uint64_t> applied, Done done);
  void post(std::string_view path, const std::set<uint64_t>& members, std::function<void()> done);

  membership::Cluster& cluster_;
  const transcode::Transcoder transcoder_;
  transport::FanOut fan_out_;
  PeerStatuses statuses_;
};

// The same before there is a loop: blocks until all have answered or had their time. `dialing` is
// null where none can speak TLS.
std::vector<PeerHash> ask_peer_hashes(const Options& options, const tls::ReloadingContext* dialing,
                                      membership::Cluster& cluster, int64_t revision);

}  // namespace gatehouse::member
