// Ledger: every change that the cluster has committed, copied from the members' stores. Answers of
// proxies are checked against it. A restore starts a new epoch, whose history is that of the
// previous one up to the revision of the backup.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "member/mvcc/store.h"

namespace gatehouse::system_sim {

struct Change {
  int64_t revision;
  std::string key;
  std::string record;  // an encoded mvccpb.KeyValue; empty for a deletion
  uint64_t seen_ms;    // shortly after the first member applied it
};

struct Epoch {
  std::vector<Change> changes;
  int64_t first_revision = 1;  // higher after --bump-revision

  int64_t revision() const {
    return std::max(first_revision, changes.empty() ? 1 : changes.back().revision);
  }
  // The position of the first change after `revision`.
  size_t position_after(int64_t revision) const;
  // The position of the first change below `prefix` at or after `from`, or changes.size().
  size_t find(std::string_view prefix, size_t from) const;
  // The first change below `prefix` after `revision`, or null.
  const Change* next(std::string_view prefix, int64_t revision) const;
  // The last change of the key, or null.
  const Change* last(std::string_view key) const;
  // The concatenated records that a Range of the prefix returns at `revision`.
  std::string range(std::string_view prefix, int64_t revision) const;
  // Whether the store has this state at its compacted revision, and these changes up to its own.
  bool matches(const mvcc::View& view) const;
};

class Ledger {
 public:
  // Appends the changes of this member that are not known yet.
  void extend(const mvcc::View& view, uint64_t now_ms);
  void restore(int64_t revision, int64_t bump = 0);

  size_t epoch() const { return epochs_.size() - 1; }
  const Epoch& at(size_t epoch) const { return epochs_[epoch]; }
  const Epoch& current() const { return epochs_.back(); }

 private:
  std::vector<Epoch> epochs_{1};
};

}  // namespace gatehouse::system_sim
