// Retention: decides which objects of a backup may be deleted. It only reads the target.
//
// - It considers one generation and the earlier ones of the same history that it superseded.
// - A snapshot is kept for at least the retention that its manifest records. A copy of the cluster,
//   which has the same identity, therefore cannot shorten it.
// - Time is measured by Ages, not by the wall clock.
// - An object is given up only after the one that replaces it has been read back.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "member/backup/reader/catalog.h"
#include "member/backup/writer/ages.h"

namespace gatehouse::backup {

// A generation that is in use is updated more often than this.
inline constexpr uint64_t kInactiveMs = 60'000;

class Retention {
 public:
  struct Rules {
    Policy minimum;
    // An operator's values, which replace the recorded ones.
    std::optional<uint64_t> retention_ms, daily, weekly;
    // The sources of a merged segment stay, for restores in progress, until this many follow it.
    size_t merge_grace = 0;
  };
  using Paths = std::vector<std::string>;

  // The references outlive it.
  Retention(Target& target, const std::vector<Generation>& catalog, Ages& ages, const Rules& rules)
      : target_(target), catalog_(catalog), ages_(ages), rules_(rules) {}

  // Brings the ages up to date with the catalog.
  Status update_ages();
  // In an order in which deleting can be interrupted. `own` is an element of the catalog.
  Result<Paths> expired(const Generation& own);
  static Paths all_objects(const Generation& generation);
  // The damage because of which expired() kept older objects.
  const std::set<std::string>& damage() const { return damage_; }
  // The generations whose latest manifest update_ages() found unreadable. They are kept whole.
  const std::map<std::string, Status>& unreadable() const { return unreadable_; }

 private:
  Result<Policy> policy_of(const Generation& generation, const SnapshotName& snapshot);
  Result<bool> is_intact(const Generation& generation, const SnapshotName& snapshot);
  Result<uint64_t> find_base(const Generation& generation);
  Status expire_merged(const Generation& generation, uint64_t base, Paths& paths);
  void expire_abandoned_parts(const Generation& generation, Paths& paths);
  // Returns how many remain. `ended_ms` is the time since the generation was superseded.
  Result<size_t> expire_archive(const Generation& generation, uint64_t ended_ms, Paths& paths);
  bool is_superseded(const Generation& generation, const Generation& own) const;
  Status expire_superseded(const Generation& generation, const Generation& own, Paths& paths);

  Target& target_;
  const std::vector<Generation>& catalog_;
  Ages& ages_;
  const Rules rules_;
  std::set<std::string> damage_;
  std::map<std::string, Status> unreadable_;
  Policy current_;  // of the latest snapshot, so that a longer retention applies to earlier ones
};

}  // namespace gatehouse::backup
