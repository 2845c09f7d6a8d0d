// What a proof (etcd/range_proof.h) shows about a mirror's keys.
//
// A proof returns the pairs that have changed since a revision up to which the store is known to be
// *complete*: it has every older pair that still exists. The store and those pairs together therefore
// include all of the cluster's. If their number is the cluster's too, they are exactly the same. None of
// this depends on the watch, which may have omitted any event.
//
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "etcd/range_proof.h"
#include "proxy/keys/tree.h"

namespace gatehouse::keys {

struct Finding {
  // Within the range, the cluster's pairs at the proof's revision. Nothing if the store has yet to
  // learn which key was deleted, or a value that the proof did not ask for.
  std::optional<Tree> keys;
  // The store is complete for the range up to here.
  int64_t complete_to = 0;
  // The store was wrong at its own revision, so its watch has lost an event.
  bool contradicted = false;
};

// `keys` is the store's tree at `revision`. It is no older than the one that `query.since` was known
// for, and no newer than the cluster at `proven_revision`.
Finding judge(const Tree& keys, int64_t revision, const etcd::ProofQuery& query,
              const etcd::Proof& proof, int64_t proven_revision);

// A whole mirror is checked in parts, so that no call keeps a member busy. Returns the end of the first
// part of `range`, which is the range's own end if that part is the last.
std::string part_end(const Tree& keys, const KeyRange& range);

// Up to which revision a store is complete: as a whole, and for some recently proven ranges.
class Completeness {
 public:
  static constexpr size_t kMaxRanges = 32;
  static constexpr size_t kMaxRangeBytes = 1024;

  struct Mark {
    int64_t revision = 0;
    uint64_t put_bytes = 0;  // see View
  };

  Completeness() = default;
  explicit Completeness(Mark listed) : whole_(listed) {}

  Mark of(const KeyRange& range) const;
  void raise(Mark mark);
  void raise(const KeyRange& range, Mark mark);

 private:
  struct Part {
    std::string key;
    std::string end;
    Mark mark;

    KeyRange range() const { return {key, end}; }
  };

  Mark whole_;
  std::vector<Part> parts_;
};

}  // namespace gatehouse::keys
