// Mirror: a copy of a key range, and what is known about it (condition.h). A Feed fills it from one
// loop, and the services of every loop read it.
//
// Mirrors: the current set. The configuration names some, and automatic ones come and go with their
// use (keeper.h). One that has left the set serves nobody, and belongs to the loops that know it.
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
#include "etcd/response_header.h"
#include "etcd/watch_progress.h"
#include "proxy/mirror/caller.h"
#include "proxy/mirror/condition.h"
#include "proxy/mirror/demand.h"
#include "proxy/mirror/extent.h"
#include "proxy/mirror/high_water.h"
#include "proxy/mirror/store.h"
#include "proxy/mirror/wake.h"

namespace gatehouse::mirror {

// Why there is a mirror: the configuration names it, or the range was read or watched much.
// See Mirrors::resumes() for the two kinds of watchers.
enum class Origin : uint8_t { kConfigured, kReads, kWatchers, kResumingWatchers };
std::string_view origin_name(Origin origin);  // "configured", "reads", "watchers"
// Whether clients' credentials may feed a mirror for this purpose.
constexpr bool may_borrow(Origin purpose) { return purpose != Origin::kWatchers; }

// Why an automatic mirror has to make way for a new one.
enum class Retired : uint8_t { kNo, kCredentials, kHistory };

class Mirror {
 public:
  // How long the members may take to deliver an event, and a sign of a quorum counts.
  static constexpr uint64_t kDeliveryMs = 3000;
  static constexpr uint64_t kProofGraceMs = 45'000;
  // The old values that an automatic mirror keeps beyond those that its watchers still need.
  static constexpr size_t kAutomaticWindowBytes = size_t{1} << 20;

  // A KeyRange that owns its keys.
  struct Range {
    Range() = default;
    explicit Range(const KeyRange& range) : key(range.key), end(range.end) {}
    KeyRange view() const { return {key, end}; }

    std::string key;
    std::string end;
  };

  explicit Mirror(Extent extent, Origin origin = Origin::kConfigured);

  const Extent& extent() const { return extent_; }
  const std::string& prefix() const { return extent_.prefix; }
  // The prefix, unless clients have chosen it: not every reader of the log may see their keys.
  std::string_view log_name() const {
    return automatic() ? "(automatic)" : std::string_view(prefix());
  }
  KeyRange range() const { return {key_, end_}; }
  bool whole() const { return extent_.prefix.empty(); }
  Origin origin() const { return origin_; }
  bool automatic() const { return origin_ != Origin::kConfigured; }
  bool made_for_watchers() const { return automatic() && origin_ != Origin::kReads; }

  // An automatic mirror that the members have denied to the proxy itself. From then on it is fed
  // with clients' credentials (loans.h), and never serves an anonymous client.
  bool borrowed() const { return own_refused_ && own_refused_->load(); }
  Caller own_caller() const { return {.own = true, .key = key_, .refused = own_refused_}; }
  // Asks the keeper to drop it.
  void retire(Retired why) { retired_.store(why); }
  Retired retired() const { return retired_.load(); }

  Store store;
  HighWater rest_floor;  // the revision of the last event for any REST client

  Condition condition() const;
  State state() const { return condition().state(); }
  bool serving(bool authenticated = false) const { return condition().serves(authenticated); }
  // Watchers outlive their tokens, and then cannot return to a member unnoticed. So with
  // authentication, an automatic mirror stays for them.
  bool binds_watchers() const { return automatic() && state() == State::kGuarded; }
  // It is not expected to serve again, so its keys may get another mirror.
  bool unusable() const;

  // Any loop can raise two objections, which change the condition until the feed has answered them.
  //
  // Authentication may be on. Audience::kAnyone becomes kDenied, until a member has answered an
  // anonymous request that was sent after this.
  void suspect();
  uint64_t suspicions() const { return suspicions_.load(); }
  bool suspected() const { return cleared_suspicions_.load() != suspicions(); }
  // A new connection may lead to another history, as after a restore. Contents::kProven becomes
  // kUnproven, and the cluster's revisions must not be compared with the store's.
  void doubt();
  uint64_t doubts() const { return doubts_.load(); }
  bool verified() const { return verified_doubts_.load() == doubts(); }

  // Whether it holds everything up to this revision of the cluster.
  bool has(int64_t revision) const { return verified() && store.revision() >= revision; }
  // The same for its watchers, who get the events of a live watch without a proof of the history.
  // That proof may never come: a watch outlives "auth enable", but the verifier is then refused.
  bool has_events_up_to(int64_t revision) const {
    return (verified() || condition().watched()) && store.revision() >= revision;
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
  uint64_t raft_term() const { return static_cast<uint64_t>(raft_term_.get()); }
  // Of its contents; 0: unknown, as with etcd.
  uint64_t history_id() const { return history_id_.load(); }

  // Executor::now_ms() of the last moment at which the mirror surely had all that was committed;
  // below 0 where that was before the clock began.
  int64_t fresh_ms() const { return fresh_ms_.load(std::memory_order_acquire); }
  // Executor::now_ms() when the feed last omitted a check because no client uses the mirror; 0 if
  // it never has. Until then, its age was no sign of trouble.
  uint64_t rested_ms() const { return rested_ms_.load(std::memory_order_relaxed); }
  // Its copy on disk was made while anyone could read it.
  bool saved_without_auth() const { return saved_without_auth_.load(); }
  // All was committed up to `revision` when a member was asked at asked_ms.
  void confirm(int64_t revision, uint64_t asked_ms);

  // The version_number() of the member that feeds it, or else of the one that was asked last.
  int64_t version() const { return version_.load(std::memory_order_relaxed); }
  // Members before 3.7 answer keys_only with leases.
  bool keys_only_with_lease() const { return version() != 0 && version() < 3'007'000; }
  // Members before 3.7 have no RangeStream.
  bool members_stream() const { return !keys_only_with_lease(); }
  // Its watch leads to a proxy, which changes to another member unnoticed, even to one with another
  // history. A proof would not show that.
  bool through_proxy() const { return through_proxy_.load(std::memory_order_relaxed); }
  // That proxy is etcd's, which also ignores progress requests.
  bool relayed() const { return relayed_.load(std::memory_order_relaxed); }
  bool progress_trusted() const { return etcd::has_reliable_progress(version()) && !relayed(); }
  // The watch's server has answered a progress request. Its version may be another server's.
  bool progress_answered() const { return progress_answered_.load(std::memory_order_relaxed); }
  // The range has a way to get to a revision that has no event in it.
  bool can_reach() const { return whole() || (progress_trusted() && progress_answered()); }
  // Its periodic proof (prover.h) is long overdue, for example for lack of credentials.
  bool overdue(uint64_t now_ms) const { return now_ms > proof_due_ms_.load() + kProofGraceMs; }
  // A reader's proof of this range has been inconclusive, as others would be until the prover has
  // compared it. It has no effect while another is wanted.
  void want_proof(const KeyRange& range);
  bool wants_proof() const { return wants_proof_.load(std::memory_order_relaxed); }
  // A reader's proof has shown that this view is wrong.
  void contradict(const View& view);
  bool contradicted() const { return contradicted_load_.load() == store.load(); }
  // Periodic progress that the members have told: watchers who want it are told then, too.
  uint64_t ticks() const { return ticks_.load(std::memory_order_relaxed); }
  // Executor::now_ms() since which there is no watch; 0: there is one.
  uint64_t cut_off_since_ms() const { return cut_off_since_ms_.load(); }
  // How often its watch, which a member had ended with "no leader", was refused for that reason.
  uint64_t leaderless_refusals() const { return leaderless_refusals_.load(); }

  // A client is being told of a revision that may have changed the range, by the response to its
  // write or by an event from another source.
  void note_change(int64_t revision, uint64_t now_ms);
  void note_write(int64_t revision, uint64_t now_ms) {
    note_quorum(now_ms);
    note_change(revision, now_ms);
  }
  // The revision that a read needs to see all such changes. If the members' release reports no
  // progress, this is 0 once the event is overdue.
  int64_t written(uint64_t now_ms) const;
  // Such a change is missing, and its event is not overdue yet.
  bool awaits_change(uint64_t now_ms) const {
    return now_ms < written_ms_.load() + kDeliveryMs && written_.get() > store.revision();
  }

  // Asks the feed to get to this revision soon, which may take a progress request.
  void want(int64_t revision);
  int64_t wanted() const { return wanted_.get(); }
  // A member is being asked for the revision that will be wanted. If it is distant, the feed
  // requests progress meanwhile, so that the two round trips overlap.
  void expect_probe(uint64_t now_ms);
  uint64_t round_trip_ms() const { return round_trip_ms_.load(std::memory_order_relaxed); }
  bool expects_probe(uint64_t now_ms) const { return now_ms < probed_until_ms_.load(); }

  // Rung after each publish, and when the condition changes.
  Wakes listeners;

  // How much it is used: range requests that it has answered, and watchers that it feeds now.
  void count_reads(uint64_t more) { reads_.fetch_add(more, std::memory_order_relaxed); }
  uint64_t reads() const { return reads_.load(std::memory_order_relaxed); }
  // Whether a member has served an anonymous client that it would not, since that was last asked.
  void note_anonymous_client() { anonymous_client_.store(true, std::memory_order_relaxed); }
  bool had_anonymous_client() { return anonymous_client_.exchange(false); }
  void count_watchers(int64_t more) { watchers_.fetch_add(more, std::memory_order_relaxed); }
  int64_t watchers() const { return watchers_.load(std::memory_order_relaxed); }
  // Those of them that want progress notifications, and may be idle while the mirror is not.
  void count_partial_watchers(int64_t more) { partial_watchers_ += more; }
  int64_t partial_watchers() const { return partial_watchers_.load(); }
  // Bytes of responses and events that a member would have had to send.
  void count_saved(uint64_t bytes) { saved_bytes_.fetch_add(bytes, std::memory_order_relaxed); }
  uint64_t saved_bytes() const { return saved_bytes_.load(std::memory_order_relaxed); }
  // Bytes of its events, proofs and comparisons.
  void count_received(uint64_t bytes) {
    received_bytes_.fetch_add(bytes, std::memory_order_relaxed);
  }
  uint64_t received_bytes() const { return received_bytes_.load(std::memory_order_relaxed); }

  // --- For the feed and the keeper, on their loop.
  // Whether listed contents are proven follows from set_verified().
  void set_condition(Condition next, uint64_t now_ms);
  // After a publish.
  void notify() { listeners.ring(); }
  // All that was committed at this moment is there. Unlike confirm() it may take back what was said.
  void set_fresh(int64_t ms) { fresh_ms_.store(ms, std::memory_order_release); }
  void set_saved_without_auth(bool open) { saved_without_auth_.store(open); }
  void set_rested(uint64_t ms) { rested_ms_.store(ms, std::memory_order_relaxed); }
  void set_identity(const etcd::ResponseHeader& header);  // also from other loops
  void set_history_id(uint64_t id) { history_id_.store(id); }
  void set_version(int64_t version) { version_.store(version, std::memory_order_relaxed); }
  void set_progress_answered(bool answered) { progress_answered_.store(answered); }
  void set_through_proxy(bool through) { through_proxy_.store(through); }
  void set_relayed(bool relayed) { relayed_.store(relayed); }
  std::optional<Range> wanted_proof();
  void drop_wanted_proof();
  void set_proof_due(uint64_t ms) { proof_due_ms_.store(ms); }
  void tick() { ticks_.fetch_add(1, std::memory_order_relaxed); }
  void count_leaderless_refusal() { ++leaderless_refusals_; }
  void set_round_trip(uint64_t ms) { round_trip_ms_.store(ms, std::memory_order_relaxed); }
  void set_feed(std::shared_ptr<Wake> feed);  // null: it goes
  // The proof began when doubts() had this value.
  void set_verified(uint64_t doubts);
  // The anonymous request was sent when suspicions() had this value.
  void clear_suspicions(uint64_t suspicions);
  // Around a linearizable read: forgets the revisions and the term of a lost history.
  void mark();
  void settle(const etcd::ResponseHeader& cluster);
  void count_changes(uint64_t more) { changes_ += more; }
  uint64_t changes() const { return changes_; }  // events and lists since it was made

 private:
  void wake_feed();

  const Extent extent_;
  const Origin origin_;
  const std::string key_;
  const std::string end_;
  const std::shared_ptr<std::atomic<bool>> own_refused_;  // null unless automatic()

  std::atomic<Condition> condition_{Condition()};
  std::atomic<uint64_t> suspicions_{1};
  std::atomic<uint64_t> cleared_suspicions_{0};
  std::atomic<uint64_t> cluster_id_{0};
  std::atomic<uint64_t> member_id_{0};
  HighWater raft_term_;
  std::atomic<int64_t> fresh_ms_{0};
  std::atomic<uint64_t> rested_ms_{0};
  std::atomic<bool> saved_without_auth_{false};
  std::atomic<int64_t> version_{0};
  std::atomic<bool> progress_answered_{false};
  std::atomic<bool> through_proxy_{false};
  std::atomic<bool> relayed_{false};
  std::atomic<bool> wants_proof_{false};
  std::atomic<uint64_t> proof_due_ms_{0};
  std::atomic<uint64_t> contradicted_load_{UINT64_MAX};
  std::atomic<uint64_t> ticks_{0};
  std::atomic<uint64_t> cut_off_since_ms_{0};
  std::atomic<uint64_t> leaderless_refusals_{0};
  std::atomic<uint64_t> doubts_{0};
  std::atomic<uint64_t> verified_doubts_{0};
  std::atomic<uint64_t> disputed_until_ms_{0};
  std::atomic<Retired> retired_{Retired::kNo};
  std::atomic<uint64_t> history_id_{0};
  HighWater wanted_;
  HighWater written_;
  std::atomic<uint64_t> written_ms_{0};
  std::atomic<uint64_t> round_trip_ms_{0};  // of the last check
  std::atomic<uint64_t> probed_until_ms_{0};

  // Written by all loops, so not beside what they read for each request.
  alignas(64) std::atomic<uint64_t> reads_{0};
  std::atomic<bool> anonymous_client_{false};
  std::atomic<int64_t> watchers_{0};
  std::atomic<int64_t> partial_watchers_{0};
  std::atomic<uint64_t> saved_bytes_{0};
  std::atomic<uint64_t> received_bytes_{0};
  uint64_t changes_ = 0;

  Mutex mutex_;
  std::shared_ptr<Wake> feed_ GUARDED_BY(mutex_);
  std::optional<Range> wanted_proof_ GUARDED_BY(mutex_);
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
  // Calls Mirror::note_change() on those that have the key, except for the event's `source`. An
  // empty key stands for any.
  void note_event(std::string_view key, int64_t revision, uint64_t now_ms,
                  const Mirror* source = nullptr) const;

 private:
  // The place + 1 of the last mirror that begins at or before the key; 0: none. Those that have the
  // key are among it and its outer ones.
  size_t last_before(std::string_view key) const;

  Items mirrors_;  // by key; of two with the same one the larger first
  std::vector<size_t> outer_;  // of each the smallest that contains it, as place + 1; 0: none
  std::unordered_set<const Mirror*> addresses_;
};

struct MirrorsOptions {
  std::vector<std::string> prefixes;
  size_t max_bytes = size_t{1} << 30;
  uint64_t max_stale_ms = 0;  // 0: however old
  bool automatic = false;     // whether repeated requests create others
  uint64_t idle_ms = 300'000;  // how long such a one is kept when nobody uses it
  bool borrow_for_watches = false;  // all clients resume; see Mirrors::resumes()
  // One of `prefixes`, or "". The proxy reads this *internal* mirror itself, and cannot fall back on
  // the members. So other mirrors yield their room to it, and it keeps old keys while it lists.
  std::string internal_prefix;
  bool internal_is_public = false;  // it is read, and saved, even with authentication
  bool saved = false;  // there is a --mirror-dir
};

class Mirrors {
 public:
  // Automatic mirrors share this fraction of max_bytes, and no more than the others leave.
  static constexpr size_t kAutomaticShare = 4;

  // With a mirror for each prefix.
  explicit Mirrors(const MirrorsOptions& options);

  const MirrorsOptions& options() const { return options_; }
  // There are some, or there may be.
  bool any() const { return options_.automatic || !options_.prefixes.empty(); }
  // Its mirrors live as long as it does: keep it while using them.
  std::shared_ptr<const MirrorList> list() const;
  // Whether list() would return this one. Takes no lock.
  bool is_current(const MirrorList& list) const { return current_.load() == &list; }
  Wakes listeners;  // rung when there is another list

  Demand demand;
  // A member has accepted a forwarded read or watch, and sent `bytes` for it. `found` is the mirror
  // of its range, or null.
  void note_forwarded(Demand::Use use, const KeyRange& range, size_t bytes, Mirror* found,
                      const rpc::Metadata& metadata, uint64_t now_ms);
  // Whether this client logs in again and resumes its watches. Only those may join a borrowed
  // mirror: a watcher that has to leave after its token has expired loses its stream.
  bool resumes(const rpc::Metadata& metadata) const;
  // Whether a watcher of `watched`, which is within the mirror's range, may join it. An automatic
  // mirror takes only those that want all its events, so that none waits for those of its siblings.
  bool takes_watcher(const Mirror& mirror, const KeyRange& watched, bool filtered,
                     bool resumes) const;
  // Who can list and watch the mirror's range now, and who can at least read some key. There is
  // always one, unless the mirror is borrowed.
  std::optional<Caller> lister(const Mirror& mirror, uint64_t now_ms) const;
  std::optional<Caller> prober(const Mirror& mirror, uint64_t now_ms) const;
  // The lister, or else a reader of some of the keys, who may be allowed all of them.
  std::optional<Caller> likely_lister(const Mirror& mirror, uint64_t now_ms) const;

  size_t bytes() const;
  bool is_internal(const Mirror& mirror) const {
    return !mirror.automatic() && !mirror.whole() && mirror.prefix() == options_.internal_prefix;
  }
  // The bytes that the other configured mirrors leave, which all automatic ones have to share. The
  // internal mirror may have all of max_bytes.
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
