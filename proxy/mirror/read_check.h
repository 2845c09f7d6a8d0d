// choose_check(): how a mirror's answer to a linearizable read is confirmed, if that is worth doing.
//
// A *proof* (proof.h) takes one round trip and does not depend on the watch, but a member has to look
// at every key of its range. A *probe* (reader.h) costs the same for any range. It only fetches the
// revision, and relies on the watch to get there.
//
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>

#include "etcd/range_query.h"
#include "proxy/mirror/keys.h"

namespace gatehouse::mirror {

// A proof of so many keys and bytes costs a member about as much as a probe.
inline constexpr size_t kCheapProofKeys = 100;
inline constexpr size_t kCheapProofBytes = size_t{256} << 10;
// Beyond this, a probe is used if the watch can be trusted.
inline constexpr size_t kMaxProofKeys = 1000;
// A smaller response saves too little to make up for the mirror's watch.
inline constexpr size_t kWorthwhileBytes = size_t{4} << 10;

struct ReadFacts {
  // The mirror.
  bool automatic = false;
  bool trusted = false;      // its watch reports progress, and is not known to lose events
  bool wants_proof = false;  // see Mirror::wants_proof()
  size_t mirror_keys = 0;
  size_t mirror_bytes = 0;

  bool near = false;   // a second round trip would hardly be noticed
  bool crowd = false;  // several reads can share one question

  // The read.
  bool point = false;  // a proof of one key is never inconclusive
  size_t range_keys = 1;
  bool heavy = false;       // its range has more than kCheapProofBytes
  bool partial = false;     // a member would read only a small part of that range
  bool worthwhile = false;  // its response has more than kWorthwhileBytes
  bool past = false;        // it names a revision
};

// Sets the facts that depend on the keys in the read's range.
void measure_read(const Tree& tree, const etcd::RangeQuery& query, ReadFacts& facts);

enum class Check : uint8_t {
  kNone,  // the read is forwarded
  kProbe,
  kProveMirror,  // one proof for all reads of the mirror
  kProveRange,   // in one call with other cheap proofs
  kProveAlone,   // in a call that waits in the queue, as the read would
};

Check choose_check(const ReadFacts& facts);

}  // namespace gatehouse::mirror
