// ChangeIndex: the listed changes by key, without their values. It works out the rollback that
// undoes a selection of them, and what else that rollback does. Pure.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/transfer/bursts.h"

namespace gatehouse::ctl {

// Selected changes, and the rollback of `target` from `base` to the revision before them. The views
// live as long as the index.
struct Undo {
  Burst selected;
  uint64_t changes = 0;
  std::string target;
  bool is_prefix = false;
  int64_t base = 0;
  std::string_view first_key;  // of the earliest change
  uint64_t restores = 0;       // keys that the rollback writes
  uint64_t deletes = 0;
  std::vector<std::string_view> others;   // keys that lose a change which is not selected
  std::vector<std::string_view> skipped;  // keys that were written after `base`
};

class ChangeIndex {
 public:
  void add(const KeyChange& change);
  // False once the changes have exceeded its memory. It then has no totals, and of a burst's undo,
  // it knows only the command.
  bool complete() const { return bytes_ <= kMaxBytes; }

  // All changes of each operation and, if there are several operations, all changes together.
  std::vector<Undo> totals() const;
  // The largest parts of one operation's total, by the path segment in which its keys differ.
  std::vector<Undo> directories(const Undo& total) const;
  Undo undo_of(const Burst& burst) const;

 private:
  static constexpr size_t kMaxBytes = size_t{256} << 20;

  // A state is a hash of the value and the lease, or 0 if the key is absent.
  struct Step {
    int64_t revision;
    uint64_t time_ms;
    uint64_t before;
    uint64_t after;
    size_t operation;
  };
  using Steps = std::vector<Step>;
  using Selector = std::function<bool(const Step&)>;

  Undo select(size_t kind, const std::string& prefix, const Selector& selects) const;
  static void add_effect(const std::string& key, const Steps& steps, const Selector& selects,
                         Undo& undo);

  std::map<std::string, Steps> keys_;
  std::vector<int64_t> mixed_revisions_;  // ascending; those with several operations
  Step previous_{};
  size_t bytes_ = 0;
};

}  // namespace gatehouse::ctl
