// ChainChecker: checks that the latest snapshot of a generation and the log after it can be read.
//
// Every check confirms that the objects are listed with unchanged sizes, and reads those that it
// has not read yet. It verifies checksums and fingerprints, but replays nothing. One thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "member/backup/reader/catalog.h"

namespace gatehouse::backup {

// The result of a check. Members share it through the generation's `check` object.
struct Verdict {
  enum class State : uint8_t { kUnknown, kPassed, kDamaged };

  State state = State::kUnknown;
  Point passed;                 // the last point that can be restored; zero if none is known
  uint64_t snapshot_index = 0;  // where the chain starts
  uint64_t time_ms = 0;

  // The whole object.
  std::string encode(const Floors& floors) const;
  static Verdict decode(const Header& header);
  friend bool operator==(const Verdict&, const Verdict&) = default;
};

class ChainChecker {
 public:
  explicit ChainChecker(Target& target) : target_(target) {}

  // Every call is for the same generation, which has a snapshot. If is_damage() holds for the
  // error, passed() is the last point before the damage.
  Status check(const Generation& generation);
  const Point& passed() const { return passed_; }
  // Makes the next check read everything again.
  void reset();

 private:
  Status check_snapshot(const Generation& generation);
  Status check_log(const Generation& generation);

  Target& target_;
  SnapshotName snapshot_;
  using Sizes = std::map<std::string, uint64_t>;  // by path
  Sizes parts_;
  Sizes segments_;
  Point start_;
  Point passed_;
};

}  // namespace gatehouse::backup
