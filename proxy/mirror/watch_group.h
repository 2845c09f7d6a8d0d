// WatchGroup: the watchers of one loop on one mirror, and what brings them their events: the steps
// in the store's window.
//
// The group knows a revision L: all steps up to L are delivered. A watcher is
//   synced   in the index: it had all up to L. So is one that begins in the future.
//   behind   it has a place of its own below L, and is given a bounded part of the window each turn
//   parked   behind, and its client takes nothing now: it holds its place and no event
// So nobody waits for a slow client, and what is queued for one is its send window and one pass.
// Whose place the window has left is given back to its owner, and so are all when the mirror goes
// (WatchOwner::on_left): a member still has what it has not had.
//
// A watcher is also parked while it is not admitted: someone has lost access since a member
// permitted it, and its owner has to ask again.
//
// An event is encoded once for all watchers of a range that want it in the same shape; a response
// is a few bytes in front of such events. Watchers of a large revision fall behind instead, and
// each is sent the revision at its client's pace (large_response.h).
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/executor.h"
#include "etcd/watch_frames.h"
#include "etcd/watch_index.h"
#include "proxy/mirror/large_response.h"
#include "proxy/mirror/metrics.h"
#include "proxy/mirror/mirror.h"

namespace gatehouse::mirror {

class WatchGroup;
struct Watcher;

// The client's stream.
class WatchOwner {
 public:
  // False: events are kept back until WatchGroup::on_can_send().
  virtual bool can_send() const = 0;
  // Later events are kept back too. After raising it, the owner unparks its watchers.
  virtual int64_t ceiling() const { return INT64_MAX; }
  // Events up to this revision are about to be sent.
  virtual void on_events(int64_t /*revision*/) {}
  // One encoded etcdserverpb.WatchResponse. Must not call back into a group.
  virtual void send(std::string_view response) = 0;
  // The same for a large one. can_send() is false until all of it has been sent.
  virtual void send_large(std::unique_ptr<LargeResponse> response) = 0;
  // A watcher that was behind has a new position. Must not call back into a group.
  virtual void on_advanced() {}
  // A periodic progress notification is due for a synced watcher.
  virtual void on_idle(Watcher& /*watcher*/) {}
  // The group tells it no more, and `next` is the least revision that it has not had; 0: the
  // history that it had events of was replaced, as by a restore. The watcher is in no group any
  // more; it is the owner's to destroy.
  virtual void on_left(Watcher& watcher) = 0;

 protected:
  virtual ~WatchOwner() = default;
};

struct Watcher : etcd::IndexedWatcher {
  WatchOwner* owner = nullptr;
  int64_t id = 0;
  int64_t start = 0;  // 0: from now on
  bool fragment = false;
  bool progress_notify = false;
  bool got_events = false;  // since the last tick
  uint64_t access_version = 0;  // at which it was last permitted; see etcd/access_grant.h

  // Of the group.
  WatchGroup* group = nullptr;
  int64_t next = 0;  // the least revision that it has not had; of a synced one L + 1, if higher
  int64_t sent = 0;  // the header revision of its last events
  bool parked = false;
  std::list<Watcher*>::iterator place;  // among those behind, or parked
};

class WatchGroup {
 public:
  static constexpr size_t kPassBytes = 256 * 1024;  // of events, in one response
  static constexpr size_t kPassSteps = 1000;
  static constexpr size_t kBehindPerTurn = 256;  // watchers that are given a part
  static constexpr size_t kFragmentBytes = 2 * 1024 * 1024;
  static constexpr size_t kMaxBuiltBytes = kFragmentBytes;  // of one revision's events

  // All outlive it.
  WatchGroup(env::Executor& executor, Mirror& mirror, const Metrics& metrics);
  ~WatchGroup();  // no watcher is left
  WatchGroup(const WatchGroup&) = delete;
  WatchGroup& operator=(const WatchGroup&) = delete;

  Mirror& mirror() { return mirror_; }
  // L. While there is no watcher, the store's revision.
  int64_t known() const { return watchers_ == 0 ? mirror_.store.revision() : known_; }
  bool synced(const Watcher& watcher) const { return watcher.interest != nullptr; }
  // The watcher has been sent all events up to this revision.
  int64_t position(const Watcher& watcher) const;

  // Whether a watcher may begin at this revision; 0: at the next. Not where the cluster was
  // compacted: releases differ in which deletions of that very revision they still tell.
  bool reaches(int64_t start) const;
  // Whether a watcher that was permitted at this access version may get events.
  bool admits(uint64_t access_version) const;
  // reaches() holds of its start. Returns the revision for its created frame; sends nothing.
  int64_t add(Watcher& watcher);
  void remove(Watcher& watcher);
  // Its client takes events again.
  void unpark(Watcher& watcher);

  // After a change of the mirror: delivers what is new.
  void on_changed();
  // Calls on_idle() for watchers with progress_notify that have had no event since the last call.
  void tick();
  // Gives all watchers back.
  void dismiss();

 private:
  // If the store has another history by now, voids the position of every watcher and returns true.
  bool follow_history();
  bool can_send(const Watcher& watcher) const;
  void deliver_live();
  // All synced watchers get a place of their own: `next`, or where they begin if that is later.
  void all_fall_behind(int64_t next);
  void flush();
  void fall_behind(Watcher& watcher, int64_t next);
  void want_step();
  void release_pass();
  void move_cursor();
  void step_behind();
  // Whether it got to the end of what there is.
  bool catch_up(Watcher& watcher);
  bool read_for(const Watcher& watcher);
  // Null unless the watcher's events of this step exceed kMaxBuiltBytes.
  std::unique_ptr<LargeResponse> large_response(const Watcher& watcher,
                                                const std::shared_ptr<const Step>& step) const;
  // See Mirror::partial_watchers().
  bool is_partial(const Watcher& watcher) const;
  void set_header(int64_t revision);
  void begin_events(Watcher& watcher, int64_t revision);
  void deliver(Watcher& watcher);

  Mirror& mirror_;
  const Metrics& metrics_;
  size_t watchers_ = 0;
  int64_t known_ = 0;
  uint64_t history_ = 0;  // the store's, to which known_ belongs
  etcd::WatchIndex index_;
  std::list<Watcher*> behind_;
  std::list<Watcher*> parked_;
  Store::Cursor cursor_{0};  // registered while there are watchers
  int64_t lowest_next_ = 0;  // of those behind or parked within the window; 0: to be computed
  env::Timer step_timer_;

  // A pass.
  void append_event(const Change& change, int64_t revision, bool with_previous);
  struct Pending {
    const Change* change;
    int64_t revision;
  };
  std::vector<std::shared_ptr<const Step>> steps_;
  std::vector<Pending> pending_;
  std::vector<etcd::Interest*> touched_;
  std::vector<Watcher*> stalled_;
  size_t sent_bytes_ = 0;
  etcd::EventFrames frames_;
  int64_t header_revision_ = 0;  // of the frames
  int64_t compacted_ = 0;  // the store's, as the pass began
  // What the frames are of, while those behind have their turn.
  struct Read {
    std::string key;
    std::string end;
    etcd::WatchShape shape;
    int64_t from = 0;  // 0: nothing
    int64_t done = 0;
  };
  Read read_;
  std::unique_ptr<LargeResponse> large_;  // read for one watcher, in place of frames
};

}  // namespace gatehouse::mirror
