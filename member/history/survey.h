// Survey: gathers the facts of decision.h from the log, the marker files and the peers. It asks
// three questions, each with at most one round in flight, so that a silent peer delays only that
// one:
//
//   members  for their histories, while one of them is missing or there is no leader
//   callers  for their histories, while this member is the only voter
//   voters   for the ends of their logs; with --autopilot, until this member has caught up
//
// Thread: the replica's.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "member/history/copy_detector.h"
#include "member/history/decision.h"
#include "member/history/fork_records.h"
#include "member/history/reports.h"
#include "member/history/vote_policy.h"
#include "member/peers/peers.h"

namespace gatehouse::history {

// What the facts rest on, for explanations.
struct Evidence {
  std::optional<PeerHistory> conflict;  // a peer of another history; a forced one if there is one
  std::optional<Fork> fork;             // of that peer
  std::string abandoned_path;
  std::string caller_url;
  uint64_t caller_index = 0;  // that it has applied; 0 if it does not answer
  bool proven_copy = false;
  std::string awaited_voters;
};

class Survey {
 public:
  // All outlive it.
  struct Deps {
    const member::Options& options;
    const membership::Cluster& cluster;
    replica::Replica& replica;
    member::Peers& peers;
    env::FileSystem& files;
  };
  // What --autopilot adds.
  struct Copies {
    CopyDetector& detector;
    std::function<void(std::function<void(const autopilot::ClusterState&)>)> ask_voters;
    bool may_be_reverted = false;  // this is no first start, and no force
  };

  // `on_change` runs whenever the facts may have changed, but not inside the constructor.
  Survey(env::Executor& executor, const Deps& deps, std::optional<Copies> copies,
         std::function<void()> on_change, log::Logger logger);
  ~Survey() { deps_.peers.on_caller(nullptr); }

  // Looks again in the next turn.
  void wake() { timer_.arm(0); }
  Facts facts() const;
  const Evidence& evidence() const { return evidence_; }

 private:
  const replica::Progress& progress() const { return deps_.replica.progress(); }
  const raft::Core& core() const { return deps_.replica.pump().core(); }
  void tick();
  void ask(std::vector<transport::FanOut::Target> targets, uint64_t& next_ms, uint64_t pause_ms,
           std::function<void(const std::vector<PeerHistory>&)> on_answers);

  void note_leader();
  uint64_t led_since_term() const;
  void ask_members();
  void on_members(const std::vector<PeerHistory>& answers);
  void judge_forks(const std::vector<PeerHistory>& answers);
  void load_verdicts();

  void ask_callers();
  void on_rivals(const std::vector<PeerHistory>& answers);
  void on_caller(const transport::Caller& caller, const PeerHistory& answer);
  bool is_alone() const;
  bool has_known(uint64_t id) const;
  membership::Landmarks own_landmarks() const;

  void ask_voters();
  void on_voters(autopilot::ClusterState state);
  bool awaits_answer(const autopilot::MemberState& peer);

  env::Executor& executor_;
  const Deps deps_;
  const std::optional<Copies> copies_;
  const std::function<void()> on_change_;
  const log::Logger logger_;
  const uint64_t election_ms_ = static_cast<uint64_t>(deps_.options.election_timeout.count());
  Facts facts_;
  Evidence evidence_;
  // When each question may be asked next; UINT64_MAX while it is in flight.
  uint64_t members_due_ms_ = 0;
  uint64_t callers_due_ms_ = 0;
  uint64_t voters_due_ms_ = 0;

  uint64_t led_ms_ = 0;                       // when it last had a leader
  uint64_t peers_led_since_term_ = 0;         // see membership::HistoryReport::led_since_term
  std::optional<ForkRecords> records_;        // once the history is known
  std::map<uint64_t, uint64_t> patience_ms_;  // by fork: when the wait for evidence ends

  const uint64_t last_index_at_start_ = core().log().last_index();
  uint64_t listen_until_ms_ = 0;
  bool watches_callers_ = false;
  std::set<uint64_t> descendants_;  // callers whose logs continue from this run
  std::set<uint64_t> unanswered_;   // callers that did not answer the last question

  // Set if the history was unknown at the start: the last committed entry.
  std::optional<raft::LogPosition> unproven_commit_;
  bool copy_accepted_ = false;
  uint64_t give_up_ms_ = UINT64_MAX;
  std::map<uint64_t, uint64_t> answer_due_ms_;  // by voter; 0 once it has answered

  transport::FanOut fan_out_{executor_, deps_.peers.pool()};
  env::Timer timer_{executor_, [this] { tick(); }};
};

}  // namespace gatehouse::history
