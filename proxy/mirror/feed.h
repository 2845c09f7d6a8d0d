// Feed: keeps one mirror current. It lists the range, page by page at one revision, and then watches
// it from there. The mirror's Supply (condition.h) says where it stands:
//
//   kList ── listed ──> kInterrupted ── watch created ──> kWatch <──> kBacklog
//     ^                   │      ^                          │
//     │                   │      └────── stream ends ───────┤
//     └───────────────────┴── compacted, or another history ┘
//
// A configured mirror's watch only uses connections that are known to lead to its history, and
// waits for a comparison (verifier.h). That of an automatic mirror resumes at once, like a client's
// own, unless the member reports another history or resumes_unproven() forbids it. A mirror that
// turns out to be wrong stops serving, and its watchers are canceled with the new list. The same
// follows if a proof (prover.h) shows that the watch has lost an event.
//
// While it lists anew or pauses the mirror keeps what it had, and serves it. What a proxy before
// this one has left on disk is served, too, as long as there is no whole list and no member
// answers. The internal mirror keeps that copy until the list is complete.
//
// Once a second, one anonymous request for all feeds reads the cluster's revision (feed_check.cc).
// The response shows how fresh the mirror is and whether the cluster was compacted, and a refusal
// shows that authentication is on. The mirror then serves only authorized clients, and the request
// is sent with credentials: for each configured mirror, and for all automatic ones together. A
// public mirror that no client uses needs none of this promptly, and asks every kRestingCheckMs.
//
// An automatic mirror that the proxy may not read borrows a client's credentials (loans.h). If it
// needs a new list or watch while there is no loan, the feed stops for good (kRefused). So it does
// if it has watchers then: a member has to authorize each of them again, as it would without it.
//
// Thread: the upstream's loop. Destroy before the upstream.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/env/executor.h"
#include "common/rpc/client.h"
#include "proxy/mirror/copy_file.h"
#include "proxy/mirror/feed_context.h"
#include "proxy/mirror/feed_events.h"
#include "proxy/mirror/listing.h"
#include "proxy/mirror/metrics.h"
#include "proxy/mirror/mirror.h"
#include "proxy/mirror/progress_clock.h"
#include "proxy/mirror/revision_check.h"
#include "proxy/mirror/verifier.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

class Feed final : private rpc::ClientHandler,
                   private Listing::Owner,
                   private RevisionCheck::Listener,
                   private Verifier::Owner {
 public:
  static constexpr uint64_t kFirstPauseMs = 50;
  static constexpr uint64_t kLongestPauseMs = 2000;
  static constexpr uint64_t kWatchersPauseMs = 100;  // of an automatic mirror with watchers
  static constexpr uint64_t kCheckMs = 1000;
  static constexpr uint64_t kRestingCheckMs = 10'000;
  static constexpr uint32_t kAnonymousEvery = 10;  // checks, whether authentication is off again
  // As long as readers wait a progress request goes out at once, the next when the one before was
  // answered with news, or this long after it.
  static constexpr uint64_t kProgressMs = 20;
  // Until a server has answered one, the pause between requests doubles up to this. An automatic
  // mirror waits for that answer while the pause is shorter than kCheckMs.
  static constexpr uint64_t kLongestProgressPauseMs = 300'000;
  // Without any answer for so long, what is from disk is served.
  static constexpr uint64_t kSilenceMs = 1000;

  // Both outlive it. The mirror is too large if its first list exceeds `max_list_bytes`.
  Feed(Mirror& mirror, FeedContext& context, size_t max_list_bytes = SIZE_MAX);
  ~Feed();

  // What was there `age_ms` ago. Not taken where there is a whole list already.
  void restore(Copy copy, uint64_t age_ms);
  // Drops the mirror, and returns true, if the others have left it too little room.
  bool drop_if_too_large() { return too_large(mirror_.store.bytes()); }
  // How often the mirror was found to be wrong; so is any copy that was made before.
  uint64_t histories_lost() const { return histories_lost_; }
  // A later attempt has to allow more than this for its first list.
  size_t max_list_bytes() const { return max_list_bytes_; }

 private:
  struct Part {
    std::string bytes;
    size_t remaining;
  };

  void set(Condition next) { mirror_.set_condition(next, executor_.now_ms()); }
  void set(Contents contents);
  void set(Audience audience);
  void set(Supply supply);
  bool listed() const { return mirror_.condition().listed(); }

  void list();
  // Listing::Owner
  bool on_page(std::string_view header, size_t bytes, size_t to_come) override;
  void on_listed(Tree keys, int64_t revision, uint64_t asked_ms) override;
  void on_list_failed(const Status& why) override;

  // Verifier::Owner
  void on_unproven() override;
  void on_verified() override;
  uint64_t proven_history() const override { return proven_history_; }
  void on_unverifiable(bool replaced, uint64_t delay_ms) override;
  void on_lost_event() override;
  void discard_contents();
  bool signed_in() const;
  bool resumes_unproven() const;
  void reload(bool replaced);
  void cancel_unverified_watchers();

  void on_wake();
  void watch();
  void watch_as(const Caller& caller);
  void on_canceled(const std::string& reason);
  bool must_stop() const;
  void stop();
  void end_watch();
  void end_check();
  void pause(std::string_view why);
  void go_on();

  // rpc::ClientHandler, of the watch
  void on_message(std::string_view response) override { on_part(response, 0); }
  void on_part(std::string_view bytes, size_t remaining) override;
  void on_finish(const rpc::CallResult& result) override;
  bool must_hold(std::string_view response) const;
  void release_held();
  void count_received(size_t bytes);
  void take_response(const FeedResponse& response);
  void publish(const FeedResponse& response);

  void learn(const etcd::ResponseHeader& header);
  void ask_version();
  void on_status(std::string_view response);
  void check();
  bool needs_anonymous_access();
  bool can_skip_check();
  void check_without_credentials();
  // The one that this feed takes part in; null if it asks alone.
  RevisionCheck* shared_check() const;
  void ask_revision(bool authenticated);  // for this range alone
  // RevisionCheck::Listener
  void on_asking(const RevisionCheck& check) override;
  void on_answer(const RevisionCheck& check, const rpc::CallResult& result,
                 std::string_view response) override;
  int64_t oldest_shown() const override;
  void on_compacted(int64_t revision) override { mirror_.store.compact(revision); }
  void note_question();
  void on_checked(bool authenticated, const rpc::CallResult& result, std::string_view response);
  void on_check_failed(bool authenticated, const Status& why);
  // Whether the member that feeds the watch reports progress reliably. Updates the version.
  bool judge_progress();
  void ask_progress();
  void on_progress_answered();
  // `bytes` is what there is, or is to be.
  bool too_large(size_t bytes);
  void on_silence();
  void stop_serving_from_disk();
  void answer_from_disk();
  void drop_copy_unless_of(uint64_t cluster_id);
  void drop_copy(std::string_view why);
  // Serving, guarded or denied, as the last answers say.
  void open_or_deny();
  // An automatic mirror opens only once it is known which reads it can serve.
  bool is_ready_to_open() const;
  void open_if_checked();
  void log_denial(const Status& why);

  Mirror& mirror_;
  FeedContext& context_;
  Mirrors& mirrors_;
  upstream::Upstream& upstream_;
  env::Executor& executor_;
  const Metrics& metrics_;
  const std::shared_ptr<Wake> wake_;

  bool ended_leaderless_ = false;  // the last watch that a member had accepted
  uint64_t pause_ms_ = 0;
  env::Timer pause_timer_;

  size_t max_list_bytes_;
  std::optional<Listing> listing_;           // in progress
  uint64_t listed_ms_ = 0;
  uint64_t relist_pause_ms_ = 0;  // the last one of a configured mirror that was too large
  Sources listed_sources_;
  uint64_t listing_doubts_ = 0;         // Mirror::doubts() when the listing began
  std::unique_ptr<Verifier> verifier_;  // from a list until the next one is due
  uint64_t proven_history_ = 0;  // the ID that a member reported while the mirror was verified
  uint64_t histories_lost_ = 0;

  // From disk, until there is a whole list.
  std::optional<Copy> copy_;
  int64_t copy_fresh_ms_ = 0;
  env::Timer silence_timer_;

  // The watch.
  std::unique_ptr<FeedWatch> watch_call_;
  Caller watch_caller_;
  uint64_t watch_connection_ = 0;        // its max_connection
  uint64_t watch_member_ = 0;            // who has created it
  std::optional<EventApplier> applier_;  // of an incomplete response
  std::optional<Part> held_;             // the start of a response that waits for the next check
  env::Timer progress_timer_;
  bool progress_wanted_ = false;  // a reader was waiting for the last request
  uint64_t progress_pause_ms_ = kProgressMs;  // while no request has been answered
  ProgressClock clock_{mirror_, context_.streams};

  // The check.
  std::unique_ptr<rpc::ClientCall> version_call_;
  std::unique_ptr<RevisionQuestion> question_;
  env::Timer check_timer_;
  const RevisionCheck* awaited_check_ = nullptr;
  uint64_t asked_ms_ = 0;
  Position asked_position_;
  uint64_t asked_suspicions_ = 0;
  // When the last anonymous check that succeeded was sent.
  uint64_t cleared_ms_ = 0;
  int64_t cleared_revision_ = 0;  // in its answer
  bool guarded_ = false;          // the checks need credentials
  uint32_t authenticated_checks_ = 0;
  bool denial_logged_ = false;
  // Told by the last check; fresh once the mirror has got there.
  int64_t confirmed_revision_ = 0;
  uint64_t confirmed_ms_ = 0;
  // Whether clients use the mirror, as of the last check.
  uint64_t seen_reads_ = 0;
  uint64_t in_use_until_ms_ = 0;
};

}  // namespace gatehouse::mirror
