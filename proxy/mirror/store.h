// Store: one mirror's copy of a key range: the tree at its revision, and a window of the steps that
// led there. One thread feeds it, all loops read it.
//
//   feed's loop                                    any loop
//   -----------                                    --------
//   store.reset(tree, revision)                    store.view()->tree     a whole tree, immutable
//   store.apply(step of one revision) ...          store.at(revision)     an older one, in the
//   window store.publish()    <- readers see it           store.steps(from, ...) what watchers are
//   told
//
// Why so, and no lock for a reader's whole read: a reader that lists a thousand keys must not hold
// up the feed, and loops that read should share nothing they write. A view is taken once a turn of
// a loop (ViewCache) for a mutex and one reference; reading it costs neither.
//
// The window is bounded by kMaxSteps and kMaxWindowBytes, and by `spare_bytes` unless a cursor needs
// more; the oldest step goes first. Entries that readers keep beyond it count as client memory. A
// revision that exceeds kMaxWindowBytes by itself stays only while a cursor needs it, and counts as
// client memory too. If it would fill more than half of that account, it is applied without
// recording its changes, and the window begins after it.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/client_memory.h"
#include "common/base/mutex.h"
#include "common/base/raise.h"
#include "proxy/keys/proof.h"
#include "proxy/mirror/keys.h"

namespace gatehouse::mirror {

// One change of a revision, as watchers are told it.
struct Change {
  bool deleted = false;
  EntryRef entry;     // of a deletion: key and mod_revision
  // The pair as it was at the revision before, whatever else the revision does to the key. Null for
  // a creation, and where there was none.
  EntryRef previous;
};

// All changes of one revision, and the tree with them.
struct Step {
  int64_t revision = 0;
  std::vector<Change> changes;
  Tree tree;
  size_t kept_bytes = sizeof(Step);  // what it keeps alive that the newest tree does not
  size_t record_bytes = 0;           // of the entries in `changes`
  bool complete = true;              // false: `changes` was too large to keep
};

struct View {
  int64_t revision = 0;  // 0: never filled
  Tree tree;
  uint64_t load = 0;       // counts the calls of Store::reset()
  uint64_t put_bytes = 0;  // of all pairs that events have brought so far
};

class Store {
 public:
  static constexpr size_t kMaxSteps = 8192;
  static constexpr size_t kMaxWindowBytes = 64 * 1024 * 1024;

  explicit Store(size_t spare_bytes = kMaxWindowBytes)
      : spare_bytes_(spare_bytes), view_(std::make_shared<const View>()) {}
  ~Store();
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  // --- The feed's thread.

  // Shortens the window whenever bytes() would exceed this.
  void set_max_bytes(size_t bytes) { max_bytes_ = bytes; }
  // All anew: a list at one revision. The window begins there. `new_history`: it may not continue
  // what the store held, as after a restore.
  void reset(Tree tree, int64_t revision, bool new_history = false);
  // An event of a revision above revision(); those of one revision come one after the other. A
  // deletion of what is not there changes nothing.
  void put(int64_t revision, EntryRef entry);
  void erase(int64_t revision, EntryRef tombstone);
  // Readers see what was applied, which is all up to `revision`.
  void publish(int64_t revision);
  // Takes back what was applied since the last publish().
  void discard();
  // Earlier revisions are no longer read. Watchers that are behind still get their steps.
  void forget_before(int64_t revision);
  // bytes() without the window.
  size_t tree_bytes() const { return record_bytes_ + Tree::node_bytes(tree_.size()); }

  // --- Any thread.

  std::shared_ptr<const View> view() const;
  // Of view(), without taking it.
  int64_t revision() const { return revision_.load(std::memory_order_acquire); }
  // The same, but an emptied store reports the revision that it had before.
  int64_t last_revision() const {
    const int64_t current = revision();
    return current != 0 ? current : replaced_revision_.load();
  }
  // Changes with each new history, before anything of that history can be read.
  uint64_t history() const { return history_.load(); }

  // The window begins behind this revision: watchers may begin at the one after it.
  int64_t oldest() const;
  // The least revision that can be read, which a compaction may have raised above oldest().
  int64_t horizon() const;
  // The tree at an older revision; nothing where the window does not reach, or what was compacted.
  std::optional<Tree> at(int64_t revision) const;
  // Appends the steps of revisions >= from, at most `limit`, in order. False when some may be
  // missing: `from` is not above oldest(), or the store is not filled.
  bool steps(int64_t from, size_t limit, std::vector<std::shared_ptr<const Step>>& out) const;
  // The cluster was compacted: what is older is not told here either.
  void compact(int64_t revision);
  // The last of these since reset(). What was before an event is not told where that is older.
  int64_t compacted() const;

  // --- For proofs (proof.h). Any thread.

  struct Basis {
    std::shared_ptr<const View> view;
    int64_t complete_to = 0;   // for the range
    uint64_t later_bytes = 0;  // about how much the store has been sent since, for any key
  };
  Basis basis(const KeyRange& range) const;
  // A proof has found `view` complete for a range, or without one for all keys.
  void note_complete(const View& view, const std::optional<KeyRange>& range, int64_t revision);
  // The newest view that is not beyond this revision; null if the window has left it.
  std::shared_ptr<const View> view_up_to(int64_t revision) const;
  // Of view(), without taking it.
  uint64_t load() const { return load_.load(); }
  size_t keys() const { return published_keys_.load(std::memory_order_relaxed); }
  size_t view_bytes() const { return published_tree_bytes_.load(std::memory_order_relaxed); }

  // --- What a permission covers. Any thread, but set_access_version() is the feed's.

  // Beyond the window, the store knows only that some key has been deleted, but not which.
  enum class Deletions : uint8_t { kRuledOut, kUnlessUnknown };
  // Whether `range` has the same keys and values in `tree` as it had at `revision`. False if that is
  // not known. `tree` is this store's, of a later revision.
  bool unchanged_since(int64_t revision, const Tree& tree, const KeyRange& range,
                       Deletions deletions) const;
  // The feed's member has announced this oldest valid version (etcd/access_grant.h) for what follows.
  // 0: it announces none, and lets watchers continue whatever happens to their permissions.
  void set_access_version(uint64_t version);
  uint64_t access_version() const { return access_version_.load(); }
  // Whether the announcements show that a permission of this version still held at `revision`,
  // which has been published. An anonymous client has version 0.
  bool permission_holds(uint64_t granted_version, int64_t revision) const;
  // A member has answered an anonymous request at this revision. It was asked at `asked_ms` or later.
  void note_anonymous_access(int64_t revision, uint64_t asked_ms = 0) {
    raise(anonymous_revision_, revision);
    raise(anonymous_ms_, asked_ms);
  }
  int64_t anonymous_revision() const { return anonymous_revision_.load(); }
  // A time at which anonymous_revision() had not been superseded. Read it before the revision.
  uint64_t anonymous_ms() const { return anonymous_ms_.load(); }
  // A client has been answered at this revision, so no later answer may go back before it.
  void note_shown(int64_t revision) { raise(shown_revision_, revision); }
  int64_t shown_revision() const { return shown_revision_.load(); }
  // A watcher continues after this revision, which a member has reported and the store may lack.
  void note_watched_from(int64_t revision) { raise(watched_from_, revision); }
  // The highest of those since reset().
  int64_t watched_from() const { return watched_from_.load(); }

  // A cursor is the lowest revision that a reader still needs. Steps from there on survive a
  // compaction, though not the limits of the window.
  using Cursor = std::atomic<int64_t>;
  void add_cursor(const Cursor& cursor);
  void move_cursor(Cursor& cursor, int64_t revision);
  void remove_cursor(const Cursor& cursor);

  // Of records and nodes of the newest tree and of the window.
  size_t bytes() const { return published_tree_bytes_.load() + window_bytes_.load(); }

 private:
  void install(Tree tree, int64_t revision, bool new_history);
  Step& pending(int64_t revision);
  void record(Step& step, Change change, const EntryRef& replaced);
  // What a change of the pending step that replaces `replaced` tells as the pair before.
  EntryRef before_step(const Step& step, std::string_view key, const EntryRef& replaced) const;
  void trim() REQUIRES(mutex_);
  bool may_exceed_window(size_t bytes) const;
  void drop_expired_steps() REQUIRES(mutex_);
  void drop_oldest_step() REQUIRES(mutex_);

  const size_t spare_bytes_;

  // The feed's.
  Tree tree_;
  size_t record_bytes_ = 0;
  size_t published_record_bytes_ = 0;
  uint64_t put_bytes_ = 0;
  size_t max_bytes_ = SIZE_MAX;
  size_t uncopied_bytes_ = 0;  // of nodes that the last pending step can still copy
  std::vector<std::shared_ptr<Step>> pending_;
  std::deque<EntryRef> unrecorded_;  // replaced by pending steps that exceed the window

  std::atomic<int64_t> revision_{0};
  std::atomic<int64_t> replaced_revision_{0};
  std::atomic<uint64_t> history_{0};
  std::atomic<int64_t> last_deletion_{0};  // no key has been deleted after this revision
  std::atomic<uint64_t> access_version_{0};
  std::atomic<int64_t> announced_after_{0};  // access_version_ applies to later revisions
  std::atomic<int64_t> anonymous_revision_{0};
  std::atomic<uint64_t> anonymous_ms_{0};
  std::atomic<int64_t> shown_revision_{0};
  std::atomic<int64_t> watched_from_{0};
  std::atomic<uint64_t> load_{0};
  std::atomic<size_t> published_keys_{0};
  std::atomic<size_t> published_tree_bytes_{0};
  std::atomic<size_t> window_bytes_{0};   // changes under the mutex
  std::atomic<bool> has_expired_{false};  // some steps may be kept only for a cursor
  mutable Mutex mutex_;
  std::vector<const Cursor*> cursors_ GUARDED_BY(mutex_);
  int64_t expired_ GUARDED_BY(mutex_) = 0;            // steps up to here are kept only for cursors
  client_memory::Hold oversized_ GUARDED_BY(mutex_);  // steps that are not in window_bytes_
  std::shared_ptr<const View> view_ GUARDED_BY(mutex_);
  keys::Completeness complete_ GUARDED_BY(mutex_);
  std::deque<std::shared_ptr<const Step>> steps_ GUARDED_BY(mutex_);
  int64_t oldest_ GUARDED_BY(mutex_) = 0;
  Tree oldest_tree_ GUARDED_BY(mutex_);
  int64_t compacted_ GUARDED_BY(mutex_) =
      0;  // the least that can be read, where that is more than oldest_
};

}  // namespace gatehouse::mirror
