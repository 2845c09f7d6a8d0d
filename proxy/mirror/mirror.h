// Mirror: a key range of the cluster kept here: the store, and what is known about how true it is.
// Mirrors: all of them, which come and go: some are named by the configuration, others made of what
// is read often (keeper.h).
//
// A Feed fills a mirror from one loop; services of every loop read it.
//
//   state      what a service does with a read of the range
//   kLoading   hands it on to a member: nothing here yet, or no whole list any more
//   kFromDisk  answers it if it is serializable: no member does, and this is what a proxy before
//              this one has left (disk_copy.h). Else hands it on
//   kDnsOnly   hands it on: like kFromDisk, but the cluster has authentication (--dns-public)
//   kServing   answers it; also while the members are away, as long as max_stale lets it
//   kGuarded   the cluster has authentication: answers those with a token once a member has said
//              that they may read (services/authorizer.h), hands on all others
//   kDenied    hands it on: the cluster has authentication, and the proxy itself may not read
//   kTooLarge  hands it on: more than it may have of --mirror-max-bytes
//
// One that has left the list is kLoading for good. It belongs to the loops that still know it.
//
// Thread: any, unless a comment says otherwise.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "common/base/mutex.h"
#include "common/base/raise.h"
#include "common/metrics/metrics.h"
#include "etcd/response_header.h"
#include "proxy/mirror/caller.h"
#include "proxy/mirror/demand.h"
#include "proxy/mirror/extent.h"
#include "proxy/mirror/high_water.h"
#include "proxy/mirror/store.h"
#include "proxy/mirror/wake.h"

namespace gatehouse::mirror {

enum class State : uint8_t {
  kLoading,
  kFromDisk,
  kDnsOnly,
  kServing,
  kGuarded,
  kDenied,
  kTooLarge
};
// "loading", "from disk", "DNS only", "serving", "guarded", "denied", "too large"
std::string_view state_name(State state);

// 3'004'023 for "3.4.23"; 0 for what is no version.
int64_t version_number(std::string_view version);

// Why there is a mirror: the configuration names it, or the range was read or watched much.
enum class Origin : uint8_t { kConfigured, kReads, kWatchers };
std::string_view origin_name(Origin origin);  // "configured", "reads", "watchers"

class Mirror {
 public:
  static constexpr uint64_t kTellMs = 3000;

  explicit Mirror(Extent extent, Origin origin = Origin::kConfigured);

  const Extent& extent() const { return extent_; }
  const std::string& prefix() const { return extent_.prefix; }
  KeyRange range() const { return {key_, end_}; }
  bool whole() const { return extent_.prefix.empty(); }
  Origin origin() const { return origin_; }
  bool by_use() const { return origin_ != Origin::kConfigured; }

  // An automatic mirror that the members have denied to the proxy itself. From then on it is fed
  // with clients' credentials (loans.h), and never serves an anonymous client.
  bool borrowed() const { return own_refused_ && own_refused_->load(); }
  Caller own_caller() const { return {.own = true, .key = key_, .refused = own_refused_}; }
  // Asks the keeper to drop an automatic mirror, so that a new one can be made.
  void retire() { retired_.store(true); }
  bool retired() const { return retired_.load(); }

  Store store;

  State state() const { return state_.load(std::memory_order_acquire); }
  bool from_disk() const { return state() == State::kFromDisk || state() == State::kDnsOnly; }
  // Whether reads may be answered from here: those of clients who say who they are, and are
  // authorised, or of all.
  bool serving(bool named = false) const {
    const State now = state();
    return now == State::kServing || (named && now == State::kGuarded);
  }

  // From now on reads without a name go to the members, until one of them has answered a question
  // without one that was asked after this: authentication may be on.
  void suspect();
  uint64_t suspicions() const { return suspicions_.load(std::memory_order_acquire); }

  // A loop has a new connection to a member, which may have another history than the mirror, as
  // after a restore. Until the feed has verified the mirror (verifier.h), the cluster's revisions
  // must not be compared with the store's.
  void doubt();
  uint64_t doubts() const { return doubts_.load(); }
  bool verified() const { return verified_doubts_.load() == doubts(); }
  // Whether it holds everything up to this revision of the cluster.
  bool has(int64_t revision) const { return verified() && store.revision() >= revision; }
  // The same for its watchers. Without a loan, a borrowed mirror stays unverified, but its watch is
  // still as good as a client's own.
  bool has_events_up_to(int64_t revision) const {
    return (verified() || (borrowed() && !reloading())) && store.revision() >= revision;
  }
  // The range is about to be listed again, which takes too long for a read to wait.
  bool reloading() const { return reloading_.load(); }
  // It has no watch, and the members deny it a new one: its watchers have to go to a member.
  bool locked_out() const { return locked_out_.load(); }
  // For an automatic mirror that is final. It then serves only while no member answers.
  bool stopped() const { return by_use() && locked_out(); }
  // An automatic mirror that has lost its watch and may have another history than the members. If
  // one of them can authorize a read, it should answer it too.
  bool detached() const {
    return stopped() || (by_use() && !verified() && cut_off_since_ms() != 0);
  }
  // Watchers outlive their tokens, and then cannot return to a member unnoticed. So with
  // authentication, an automatic mirror takes only watchers of its whole range, and stays for them.
  bool binds_watchers() const { return by_use() && state() == State::kGuarded; }
  // It is not expected to serve again, so its keys may get another mirror.
  bool unusable() const {
    return state() == State::kTooLarge || (by_use() ? stopped() : state() == State::kDenied);
  }
  // A write or a linearizable read has succeeded.
  void note_quorum(uint64_t now_ms);
  // It is unverified although the cluster serves, so clients may have seen another history, and
  // serializable reads need the proof too. During an outage they do not.
  bool disputed(uint64_t now_ms) const { return !verified() && now_ms < disputed_until_ms_.load(); }

  // For responses, as of the member that was heard last.
  etcd::ResponseHeader header(int64_t revision = 0) const;
  uint64_t cluster_id() const { return cluster_id_.load(std::memory_order_relaxed); }
  uint64_t member_id() const { return member_id_.load(std::memory_order_relaxed); }
  uint64_t raft_term() const { return raft_term_.load(std::memory_order_relaxed); }
  // Of its contents; 0: unknown, as with etcd.
  uint64_t history_id() const { return history_id_.load(); }

  // Executor::now_ms() of the last moment at which the mirror surely had all that was committed;
  // below 0 where that was before the clock began.
  int64_t fresh_ms() const { return fresh_ms_.load(std::memory_order_acquire); }
  // Executor::now_ms() when the feed last omitted a check because no client uses the mirror; 0 if
  // it never has. Until then, its age was no sign of trouble.
  uint64_t rested_ms() const { return rested_ms_.load(std::memory_order_relaxed); }
  // All was committed up to `revision` when a member was asked at asked_ms.
  void confirm(int64_t revision, uint64_t asked_ms);

  // The version_number() of the member that feeds it, or else of the one that was asked last.
  int64_t version() const { return version_.load(std::memory_order_relaxed); }
  // Members before 3.7 answer keys_only with leases.
  bool keys_only_with_lease() const { return version() != 0 && version() < 3'007'000; }
  // Members before 3.7 have no RangeStream.
  bool members_stream() const { return !keys_only_with_lease(); }
  // Members before 3.4.31 and 3.5.13 answer a progress request before the events that it covers.
  bool progress_trusted() const {
    return version() >= 3'005'013 || (version() >= 3'004'031 && version() < 3'005'000);
  }
  // The range has a way to get to a revision that has no event in it.
  bool can_reach() const { return whole() || progress_trusted(); }
  // Periodic progress that the members have told: watchers who want it are told then, too.
  uint64_t ticks() const { return ticks_.load(std::memory_order_relaxed); }
  // Executor::now_ms() since which there is no watch; 0: there is one.
  uint64_t cut_off_since_ms() const { return cut_off_since_ms_.load(); }

  // A write that may have changed the range was answered through this proxy, at Executor::now_ms().
  void note_write(int64_t revision, uint64_t now_ms) {
    note_quorum(now_ms);
    written_.note(revision);
    raise(written_ms_, now_ms);
  }
  // The revision that a read must have to see all such writes. 0: any, once the members have had
  // kTellMs to tell of the last one and cannot: none answers, or none tells of a revision without
  // an event in the range.
  int64_t written(uint64_t now_ms) const;

  // Asks the feed to get to this revision soon: without events only progress tells.
  void want(int64_t revision);
  int64_t wanted() const { return wanted_.get(); }

  // Rung after each publish, and when the state changes.
  Wakes listeners;

  // How much it is used: range requests that it has answered, and watchers that it feeds now.
  void count_reads(uint64_t more) { reads_.fetch_add(more, std::memory_order_relaxed); }
  uint64_t reads() const { return reads_.load(std::memory_order_relaxed); }
  void count_watchers(int64_t more) { watchers_.fetch_add(more, std::memory_order_relaxed); }
  int64_t watchers() const { return watchers_.load(std::memory_order_relaxed); }
  // Events sent to watchers.
  void count_deliveries(uint64_t more) { deliveries_.fetch_add(more, std::memory_order_relaxed); }
  uint64_t deliveries() const { return deliveries_.load(std::memory_order_relaxed); }

  // --- For the feed and the keeper, on their loop.
  void set_state(State state);
  // After a publish.
  void tell() { listeners.ring(); }
  // All that was committed at this moment is there. Unlike confirm() it may take back what was said.
  void set_fresh(int64_t ms) { fresh_ms_.store(ms, std::memory_order_release); }
  void set_rested(uint64_t ms) { rested_ms_.store(ms, std::memory_order_relaxed); }
  void set_identity(uint64_t cluster_id, uint64_t member_id, uint64_t raft_term);
  void set_history_id(uint64_t id) { history_id_.store(id); }
  void set_version(int64_t version) { version_.store(version, std::memory_order_relaxed); }
  void tick() { ticks_.fetch_add(1, std::memory_order_relaxed); }
  void set_cut_off(uint64_t since_ms) { cut_off_since_ms_.store(since_ms); }
  void set_feed(std::shared_ptr<Wake> feed);  // null: it goes
  // The proof began when doubts() had this value.
  void set_verified(uint64_t doubts);
  void set_reloading();
  void set_locked_out(bool locked_out) {
    if (locked_out_.exchange(locked_out) != locked_out) tell();
  }
  // Around a linearizable read: forgets written and wanted revisions of a lost history.
  void mark_revisions();
  void settle_revisions(int64_t cluster_revision);
  void count_changes(uint64_t more) { changes_ += more; }
  uint64_t changes() const { return changes_; }  // events and lists since it was made

 private:
  void wake_feed();

  const Extent extent_;
  const Origin origin_;
  const std::string key_;
  const std::string end_;
  const std::shared_ptr<std::atomic<bool>> own_refused_;  // null unless by_use()

  std::atomic<State> state_{State::kLoading};
  std::atomic<uint64_t> suspicions_{0};
  std::atomic<uint64_t> cluster_id_{0};
  std::atomic<uint64_t> member_id_{0};
  std::atomic<uint64_t> raft_term_{0};
  std::atomic<int64_t> fresh_ms_{0};
  std::atomic<uint64_t> rested_ms_{0};
  std::atomic<int64_t> version_{0};
  std::atomic<uint64_t> ticks_{0};
  std::atomic<uint64_t> cut_off_since_ms_{0};
  std::atomic<uint64_t> doubts_{0};
  std::atomic<uint64_t> verified_doubts_{0};
  std::atomic<uint64_t> disputed_until_ms_{0};
  std::atomic<bool> reloading_{false};
  std::atomic<bool> locked_out_{false};
  std::atomic<bool> retired_{false};
  std::atomic<uint64_t> history_id_{0};
  HighWater wanted_;
  HighWater written_;
  std::atomic<uint64_t> written_ms_{0};

  // Written by all loops, so not beside what they read for each request.
  alignas(64) std::atomic<uint64_t> reads_{0};
  std::atomic<int64_t> watchers_{0};
  std::atomic<uint64_t> deliveries_{0};
  uint64_t changes_ = 0;

  Mutex mutex_;
  std::shared_ptr<Wake> feed_ GUARDED_BY(mutex_);
};

// The mirrors that there are at one moment. Immutable.
class MirrorList {
 public:
  using Items = std::vector<std::shared_ptr<Mirror>>;

  explicit MirrorList(Items mirrors = {});

  Items::const_iterator begin() const { return mirrors_.begin(); }
  Items::const_iterator end() const { return mirrors_.end(); }
  size_t size() const { return mirrors_.size(); }
  bool empty() const { return mirrors_.empty(); }
  bool has(const Mirror& mirror) const;

  // Of those that have all of the range the smallest that serves; if none does, one from disk, or
  // else the smallest. Null when none has it.
  Mirror* find(const KeyRange& range) const;

 private:
  Items mirrors_;  // by key; of two with the same one the larger first
  std::vector<size_t> outer_;  // of each the smallest that contains it, as place + 1; 0: none
  std::unordered_set<const Mirror*> addresses_;
};

struct MirrorsOptions {
  std::vector<std::string> prefixes;
  size_t max_bytes = size_t{1} << 30;
  uint64_t max_stale_ms = 0;  // 0: however old
  bool by_use = false;        // others are made of what is read often
  uint64_t idle_ms = 300'000;  // how long such a one is kept when nobody uses it
  // Borrowed mirrors take watchers too. One that has to leave after its token has expired loses its
  // stream, which it would have kept at a member.
  bool borrow_for_watches = false;
  // One of `prefixes`, or "". DNS cannot fall back on members, so other mirrors yield to this one.
  std::string dns_prefix;
  bool dns_public = false;
};

class Mirrors {
 public:
  // Those made by use have this part of max_bytes together, and no more than the others leave.
  static constexpr size_t kPartByUse = 4;

  // With a mirror for each prefix.
  explicit Mirrors(const MirrorsOptions& options);

  const MirrorsOptions& options() const { return options_; }
  // There are some, or there may be.
  bool any() const { return options_.by_use || !options_.prefixes.empty(); }
  // Its mirrors live as long as it does: keep it while using them.
  std::shared_ptr<const MirrorList> list() const;
  // Whether list() would return this one. Takes no lock.
  bool is_current(const MirrorList& list) const { return current_.load() == &list; }
  Wakes listeners;  // rung when there is another list

  Demand demand;
  // A member has accepted a forwarded read or watch. `found` is the mirror of its range, or null.
  void note_forwarded(Demand::Use use, const KeyRange& range, Mirror* found,
                      const rpc::Metadata& metadata, uint64_t now_ms);
  // Whether clients' credentials may feed a mirror for this purpose.
  bool may_borrow(Origin purpose) const {
    return purpose != Origin::kWatchers || options_.borrow_for_watches;
  }
  // Whether a watcher of `watched`, which is within the mirror's range, may join it.
  bool takes_watcher(const Mirror& mirror, const KeyRange& watched) const;
  // Who can list and watch the mirror's range now, and who can at least read some key. There is
  // always one, unless the mirror is borrowed.
  std::optional<Caller> lister(const Mirror& mirror, uint64_t now_ms) const;
  std::optional<Caller> prober(const Mirror& mirror, uint64_t now_ms) const;

  size_t bytes() const;
  bool serves_dns(const Mirror& mirror) const {
    return !mirror.by_use() && !mirror.whole() && mirror.prefix() == options_.dns_prefix;
  }
  // How much this one may have: all that the others of the configuration leave; made by use, all
  // that there is for such. That of DNS may have all of max_bytes.
  size_t room_for(const Mirror& mirror) const;
  void suspect();
  void doubt();
  void compact(int64_t revision);

  // --- For the keeper, on its loop.
  void add(std::shared_ptr<Mirror> mirror);
  void remove(const Mirror& mirror);

 private:
  void publish(MirrorList::Items mirrors);

  const MirrorsOptions options_;
  MirrorList::Items configured_;
  mutable Mutex mutex_;
  std::shared_ptr<const MirrorList> list_ GUARDED_BY(mutex_);
  std::atomic<const MirrorList*> current_{nullptr};
};

}  // namespace gatehouse::mirror
