#include "member/backup/reader/selection.h"

#include <algorithm>

#include "member/backup/clock.h"

namespace gatehouse::backup {
namespace {

bool descends(const Generation& child, const Generation& parent) {
  return child.label.history.find_ancestor(parent.label.history.id) != nullptr;
}

bool is_more_recent(const Generation& a, const Generation& b) {
  if (descends(a, b) || descends(b, a)) return descends(a, b);
  if (a.same_history(b) && a.end().index != b.end().index) return a.end().index > b.end().index;
  return a.updated_ms() >= b.updated_ms();
}

// A cluster that was founded empty cannot continue data whose history is unknown.
bool are_unrelated(const Generation& a, const Generation& b) {
  const etcd::History& first = a.label.history;
  const etcd::History& second = b.label.history;
  if (first.known() && second.known()) return first.id != second.id && !descends(a, b);
  return first.known() && first.origin == etcd::History::Origin::kFounded;
}

bool share_ancestor(const Generation& a, const Generation& b) {
  return std::ranges::any_of(a.label.history.ancestors, [&](const auto& each) {
    return b.label.history.find_ancestor(each.id) != nullptr;
  });
}

bool are_different_clusters(const Generation& a, const Generation& b) {
  return a.head.cluster_id != b.head.cluster_id ||
         etcd::histories_differ(a.label.history.id, b.label.history.id);
}

uint64_t started_ms(const Generation& generation) {
  if (generation.label.start_ms > 0 || generation.snapshots.empty())
    return generation.label.start_ms;
  return generation.snapshots.front().point.time_ms;
}

// Whether `earlier` was still written after `later` had started.
bool outlasts_start(const Generation& earlier, const Generation& later) {
  const uint64_t skew_ms = earlier.head.writer == later.head.writer ? 0 : kClockSkewMs;
  return earlier.head.written_ms > started_ms(later) + skew_ms;
}

// For generations of one history, of which `chosen` reaches at least as far.
bool are_branches(const Generation& chosen, const Generation& other) {
  if (chosen.label.forked || other.label.forked) return true;
  if (chosen.head_status.ok() && chosen.head.last.index == other.head.last.index)
    return chosen.head.last.fingerprint != other.head.last.fingerprint;
  if (chosen.name > other.name && outlasts_start(other, chosen)) return true;
  // Members that start at the same moment also write two generations, but soon leave the later one.
  constexpr uint64_t kBriefMs = 60'000;
  return std::min(other.updated_ms(), chosen.updated_ms()) >
         std::max(started_ms(chosen), started_ms(other)) + kBriefMs;
}

// Why `other`, which cannot restore the goal, shows that `chosen` ends too early, or "".
std::string find_later_writes(const Generation& chosen, const Generation& other, const Goal& goal) {
  if (goal.revision != INT64_MAX || goal.time_ms <= chosen.covered_ms()) return "";
  const int64_t last = chosen.end().revision;
  const std::string name = "generation " + other.name;
  if (other.snapshots.empty()) {
    const bool later =
        chosen.same_history(other) && !other.label.forked
            ? other.end().revision > last
            : (is_more_recent(other, chosen) || other.updated_ms() > chosen.updated_ms()) &&
                  other.end().revision != last && started_ms(other) <= goal.time_ms;
    return later ? name + " is more recent, but has no complete snapshot" : "";
  }
  // Ancestors outlive the retention, and their last state must not stand in for a later one.
  if ((descends(other, chosen) || chosen.precedes(other)) && started_ms(other) <= goal.time_ms)
    return name + " was in use at that time, but does not reach back to it";
  return "";
}

// Why the goal may refer to the cluster of `other`, which cannot restore it, or "".
std::string find_rival(const Generation& chosen, const Generation& other, const Goal& goal) {
  const bool different = are_different_clusters(chosen, other);
  if (other.snapshots.empty() || !(different || chosen.label.forked || other.label.forked))
    return "";
  const std::string name = "generation " + other.name + " of another cluster";
  const etcd::History& history = other.label.history;
  if (goal.revision == INT64_MAX) {
    // The first generations of its history may have expired.
    const bool existed =
        started_ms(other) <= goal.time_ms ||
        (different && history.start_unix_ms > 0 && history.start_unix_ms <= goal.time_ms);
    if (existed) return name + " does not reach back to that time, at which its cluster existed";
    if (goal.time_ms <= chosen.covered_ms() || !are_unrelated(other, chosen)) return "";
    return "generation " + chosen.name + " ends before that time, and " + name + " begins after it";
  }
  if (chosen.updated_ms() > started_ms(other) && other.updated_ms() > started_ms(chosen) &&
      other.updated_ms() + kLongestSilenceMs > chosen.updated_ms())
    return name + " was written at the same time as the one that has this revision";
  // A restore normally skips the later revisions of its ancestor, whereas a force reuses them.
  const etcd::History::Ancestor* fork = history.find_ancestor(chosen.label.history.id);
  const bool own_revision = fork == nullptr ? are_unrelated(other, chosen)
                                            : history.origin == etcd::History::Origin::kForced &&
                                                  goal.revision > fork->revision;
  if (own_revision && is_more_recent(other, chosen) && goal.revision <= other.end().revision)
    return name + " is more recent, but does not reach back to this revision";
  return "";
}

// The cluster may have been written to between two generations.
Status check_gap(const std::vector<Generation>& catalog, const Generation& chosen,
                 const Goal& goal) {
  if (goal.time_ms == UINT64_MAX || goal.time_ms <= chosen.covered_ms()) return {};
  int64_t resumed = INT64_MAX;
  for (const Generation& other : catalog) {
    if (other.snapshots.empty() || other.head.cluster_id != chosen.head.cluster_id ||
        etcd::histories_differ(other.label.history.id, chosen.label.history.id))
      continue;
    const Point& first = other.snapshots.front().point;
    if (first.index > chosen.end().index) resumed = std::min(resumed, first.revision);
  }
  if (resumed == INT64_MAX || resumed <= chosen.end().revision) return {};
  return not_found(
      "the backup does not cover --to-time, which is between two generations; choose a point with "
      "--to-revision:" +
      describe_windows(catalog));
}

// Why `other` may be the one that is meant, or "".
std::string find_doubt(const Generation& chosen, const Generation& other, const Goal& goal) {
  if (goal.revision == INT64_MAX && chosen.end().revision == 1 && other.end().revision > 1) {
    return "the latest generation is an empty cluster";
  }
  if (are_different_clusters(chosen, other) && other.updated_ms() > started_ms(chosen))
    return "different clusters wrote generations at the same time";
  if (are_unrelated(chosen, other)) {
    return share_ancestor(chosen, other)
               ? "the backup contains several histories that branch from one ancestor"
               : "the backup contains unrelated histories";
  }
  if (chosen.same_history(other) && are_branches(chosen, other)) {
    return "copies of one cluster wrote different generations";
  }
  return "";
}

Status check_time(const Generation& generation, const Goal& goal) {
  if (goal.time_ms == UINT64_MAX) return {};
  const std::vector<Point> points = generation.points_at(goal.time_ms);
  if (points.size() <= 1) return {};
  std::string text =
      "the writer's clock was set back, so the time is ambiguous; use --to-revision. It is at or "
      "shortly after:";
  for (const Point& point : points) text += "\n  " + describe(point);
  return invalid_argument(text);
}

}  // namespace

bool succeeds(const Generation& later, const Generation& earlier) {
  return earlier.precedes(later) && !outlasts_start(earlier, later);
}

bool log_contains(const Generation& generation, const Goal& goal) {
  const auto included = [&](const SnapshotName& each) { return goal.includes(each.point); };
  return std::ranges::any_of(generation.snapshots, included) &&
         (goal.revision == INT64_MAX || goal.revision <= generation.end().revision);
}

const SnapshotName* find_archived(const Generation& generation, const Goal& goal) {
  const SnapshotName* found = nullptr;
  for (const SnapshotName& each : generation.archive) {
    if (each.point.revision == goal.revision || each.point.time_ms == goal.time_ms) found = &each;
  }
  return found;
}

std::string describe_windows(const std::vector<Generation>& catalog) {
  std::string text;
  for (const Generation& generation : catalog) {
    const std::string start = "\n  " + generation.name;
    if (generation.snapshots.empty() && generation.archive.empty()) {
      text += start + "/snapshots: the first snapshot is missing or unfinished";
    }
    for (const SnapshotName& each : generation.archive)
      text += start + ": exactly " + describe(each.point);
    for (const Window& window : generation.windows()) {
      text += start + ": " + describe(window.first) + " to " + describe(window.last);
    }
    text += "\n    history " + etcd::describe_history(generation.label.history, wall_clock_ms());
    if (!generation.writer.empty()) text += "\n    last written by " + generation.writer;
  }
  return text;
}

Result<const Generation*> select_generation(const std::vector<Generation>& catalog,
                                            const Goal& goal,
                                            const std::function<void(const std::string&)>& warn) {
  const auto contains = [&](const Generation& each) {
    return log_contains(each, goal) || find_archived(each, goal) != nullptr;
  };
  const Generation* chosen = nullptr;
  for (const Generation& each : catalog) {
    if (contains(each) && (chosen == nullptr || is_more_recent(each, *chosen))) chosen = &each;
  }
  if (chosen == nullptr) {
    return not_found("the backup does not contain the requested point; it has:" +
                     describe_windows(catalog));
  }
  for (const Generation& other : catalog) {
    if (&other == chosen) continue;
    std::string doubt = contains(other) ? find_doubt(*chosen, other, goal)
                                        : find_later_writes(*chosen, other, goal);
    if (doubt.empty() && !contains(other)) doubt = find_rival(*chosen, other, goal);
    if (!doubt.empty())
      return invalid_argument(doubt +
                              "; choose one with --generation:" + describe_windows(catalog));
  }
  for (const Generation& other : catalog) {
    if (&other == chosen) continue;
    if (other.snapshots.empty() && other.updated_ms() > chosen->updated_ms()) {
      warn("generation " + other.name + " is more recent, but has no complete snapshot");
    }
    if (!contains(other)) {
      if (are_different_clusters(*chosen, other) && is_more_recent(other, *chosen)) {
        warn("using generation " + chosen->name + " of an earlier cluster, because " + other.name +
             " does not have this point");
      }
      continue;
    }
    if (other.updated_ms() > started_ms(*chosen)) {
      warn("generation " + other.name + " was written at the same time as " + chosen->name);
    } else if (are_different_clusters(*chosen, other) &&
               other.updated_ms() + kLongestSilenceMs > started_ms(*chosen)) {
      // A prompt restore after a crash leaves the same objects, so this cannot be an error.
      warn("the cluster of generation " + other.name + " may still have been running when " +
           chosen->name + " began; if the latter is a restore drill, use --generation " +
           other.name + ". After a real recovery, ignore this warning");
    }
    if (goal.revision != INT64_MAX) {
      warn("the earlier generation " + other.name + " also has this revision; see --generation");
    } else if (other.end().revision > chosen->end().revision) {
      warn("the earlier generation " + other.name + " ends at the higher " + describe(other.end()) +
           "; see --generation");
    }
  }
  GATEHOUSE_RETURN_IF_ERROR(check_gap(catalog, *chosen, goal));
  GATEHOUSE_RETURN_IF_ERROR(check_time(*chosen, goal));
  return chosen;
}

}  // namespace gatehouse::backup
