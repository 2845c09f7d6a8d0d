// Reader: one loop's way to read the mirrors: which there are, views for the turn, waiting for a
// mirror to get far enough, and what each client must not read behind.
//
// A mirror that the loop knows of lives until it has told its listener and all who wait for it that
// it has gone.
//
// A new watcher or a progress request first waits for a *probe*, which asks a member for its revision
// (upstream/questions.h). Linearizable reads never wait for a mirror in this way.
//
// Thread: the upstream's loop.
#pragma once

#include <atomic>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "common/base/status.h"
#include "common/env/executor.h"
#include "common/env/paced_work.h"
#include "common/rpc/client.h"
#include "proxy/mirror/metrics.h"
#include "proxy/mirror/mirror.h"
#include "proxy/upstream/questions.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

class Reader final : private env::TurnEndHook {
 public:
  // For a mirror to get to a revision.
  static constexpr uint64_t kPatienceMs = 3000;

  class Waiter : private upstream::Questions::Waiter {
   public:
    // From a later turn, once. OK: the mirror has what was waited for. Otherwise a member is to be
    // asked, and the mirror may be gone after this call. The waiter may be destroyed here, and may
    // wait again. OutOfRange: the mirror cannot catch up now, or see wait_current().
    virtual void on_reached(const Status& status) = 0;
    // It waits for a progress notification. Watchers outlive their tokens, so if there are no
    // credentials for a probe, the revision of any member will do, as it does at that member.
    virtual bool for_progress() const { return false; }
    // If false, it needs only the revision, and a verified mirror that will get there.
    virtual bool needs_contents() const { return true; }
    bool waiting() const { return list_ != nullptr; }
    // What was waited for; the mirror has it if that went well.
    int64_t awaited_revision() const { return revision_; }

   protected:
    ~Waiter() override = default;

   private:
    friend class Reader;

    void on_answered(const upstream::Answer& answer) final { reader_->on_probed(*this, answer); }

    Reader* reader_ = nullptr;
    // Of its probe: whether it had credentials, and where to report that they were refused.
    bool signed_ = false;
    std::shared_ptr<std::atomic<bool>> refused_;
    Mirror* mirror_ = nullptr;
    int64_t revision_ = 0;  // 0: not known before the probe
    int64_t history_ = 0;   // that the members must still show; 0: none
    uint64_t since_ms_ = 0;
    std::list<Waiter*>* list_ = nullptr;
    std::list<Waiter*>::iterator place_;
  };

  // Told on this loop after each change of a mirror or of their list, before anything that waits.
  class Listener {
   public:
    virtual void on_mirrors_changed() = 0;

   protected:
    virtual ~Listener() = default;
  };

  // All outlive it.
  Reader(Mirrors& mirrors, upstream::Upstream& upstream, upstream::Questions& questions,
         const Metrics& metrics);
  ~Reader() override;  // nobody waits

  Mirrors& mirrors() { return mirrors_; }
  env::Executor& executor() { return executor_; }
  const Metrics& metrics() const { return metrics_; }
  env::PacedWork& lists() { return lists_; }  // reads of many keys
  void set_listener(Listener* listener) { listener_ = listener; }

  // The mirrors that this loop knows of. They change between turns only.
  const MirrorList& list() const { return *list_; }
  const std::shared_ptr<const MirrorList>& shared_list() const { return list_; }
  // MirrorList::find()
  Mirror* find(const KeyRange& range) const { return list_->find(range); }

  // To answer a read by: the newest there is. Valid until the end of the turn or the next call for
  // this mirror.
  const View& view(Mirror& mirror);
  void count_read(Mirror& mirror) { ++cached(mirror).reads; }
  // It has served a response of this size.
  void count_saved(Mirror& mirror, size_t bytes);
  bool member_answers() const { return upstream_.usable(); }
  uint64_t round_trip_ms() const { return upstream_.round_trip_ms(); }
  // For how long the mirror may have missed something.
  uint64_t age_ms(const Mirror& mirror) const;

  // Waits until the mirror has all that was committed when this was called. `history`: a revision
  // of the mirror's own; the waiter is told OutOfRange when the members may not show it any more.
  void wait_current(Mirror& mirror, Waiter& waiter, int64_t history = 0);
  // Waits until the mirror has this revision, which exists.
  void wait_for(Mirror& mirror, int64_t revision, Waiter& waiter);
  void cancel(Waiter& waiter);

  // Read your writes: after a client has seen a revision it reads nothing older. A client is its
  // connection, by the address of its peer.
  void raise_floor(const std::string& peer, int64_t revision);
  int64_t floor_of(const std::string& peer) const;
  // A member's event is about to be sent to a client, which must not read that key older.
  void note_event(std::string_view key, int64_t revision);
  // The highest revision that a member has shown to a client of this loop.
  int64_t highest_seen() const { return highest_seen_.get(); }

 private:
  struct Cached {
    Mirror* mirror;
    std::shared_ptr<const View> view;  // null until it is asked for
    uint64_t reads = 0;                // this turn
    uint64_t saved_bytes = 0;
  };

  Cached& cached(Mirror& mirror);
  void on_turn_end() override { forget_views(); }
  void put(Waiter& waiter, std::list<Waiter*>& list);
  static bool has_reached(const Waiter& waiter);
  static bool is_hopeless(const Waiter& waiter);
  std::optional<Caller> prober(const Waiter& waiter) const;
  void probe(Waiter& waiter, bool alone);
  void on_probed(Waiter& waiter, const upstream::Answer& answer);
  void reach(Waiter& waiter);
  void on_changed();
  void follow_list();
  void dismiss_waiters();
  void forget_views();
  void finish(std::list<Waiter*>& waiters, const Status& status);
  void look_at_times();
  void drop_old_floors();
  void settle_floors(int64_t cluster_revision);

  Mirrors& mirrors_;
  upstream::Upstream& upstream_;
  upstream::Questions& questions_;
  env::Executor& executor_;
  const Metrics& metrics_;
  Listener* listener_ = nullptr;
  const std::shared_ptr<Wake> wake_;

  env::PacedWork lists_;

  std::shared_ptr<const MirrorList> list_;
  std::vector<Cached> views_;  // taken in this turn

  std::list<Waiter*> probing_;
  std::list<Waiter*> reaching_;
  std::list<Waiter*> ready_;
  env::Timer patience_;

  std::unordered_map<std::string, int64_t> floors_;
  int64_t common_floor_ = 0;   // of all clients: seen by some before the newest mirror was known
  int64_t highest_floor_ = 0;  // of all these; 0: there is none
  int64_t reached_by_all_ = 0;  // a revision that every mirror has; reset by any change
  HighWater highest_seen_;
  // Upstream::last_connection() as of the last probe that settled the floors. After a newer
  // connection they may be revisions of a lost history, which no mirror would reach.
  uint64_t settled_connection_ = 0;
  // The waiter whose probe will settle them, for which `highest_seen_` has been marked.
  const Waiter* settler_ = nullptr;
  uint64_t settler_connection_ = 0;
};

}  // namespace gatehouse::mirror
