// BurstFinder: groups changes into the actions that probably caused them, such as one range
// deletion or a script's loop, and keeps the largest. Pure; memory does not grow with the changes.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "ctl/transfer/key_change.h"

namespace gatehouse::ctl {

struct Burst {
  static constexpr size_t kMixed = 3;

  size_t kind = kMixed;  // a KeyChange::Operation, or kMixed
  uint64_t keys = 0;
  std::string prefix;  // common to all keys
  RevisionSpan revisions = {};
  uint64_t first_ms = 0;
  uint64_t last_ms = 0;
  int64_t replaced_revision = 0;  // of the latest value that it replaced
  uint64_t altered_keys = 0;      // without rewrites
  // The most bytes of `prefix` that a change of another kind shares, within the burst's revisions
  // and since its start. -1: there is no such change.
  int64_t shared_within = -1;
  int64_t shared_since = -1;

  // Whether other changes to `prefix` lie between those of the burst.
  bool includes_others() const { return shared_within >= std::ssize(prefix); }
};

class BurstFinder {
 public:
  void add(const KeyChange& change);
  // The largest bursts of each kind, by altered keys, oldest first. Of equally large ones, the
  // latest are kept.
  std::vector<Burst> finish();

 private:
  void end_revision();
  void end_burst(size_t kind);

  Burst revision_;
  std::array<int64_t, Burst::kMixed + 1> shared_{};  // by revision_ with the prefixes of open_
  // By kind, so that unrelated updates do not split a series of deletions.
  std::array<Burst, Burst::kMixed + 1> open_;
  std::array<uint64_t, Burst::kMixed + 1> latest_keys_{};  // in the last revision of open_
  std::array<std::vector<Burst>, Burst::kMixed + 1> largest_;
};

}  // namespace gatehouse::ctl
