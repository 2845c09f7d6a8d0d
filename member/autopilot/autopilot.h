// Autopilot: surveys the cluster, asks the policy for the next action, and executes it if this
// member is the coordinator. The next survey begins only when the action has ended.
//
//   poll members and candidates -> confirm the majority -> [compare hashes] -> decide -> execute
//
// Every change is one of etcd's ordinary log entries, so the other members, including the leader,
// may be etcd.
//
// Thread: the replica's. Destroy it before the replica stops.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/env/lifetime.h"
#include "member/autopilot/commands.h"
#include "member/autopilot/disk_guard.h"
#include "member/autopilot/journal.h"
#include "member/autopilot/policy.h"
#include "member/autopilot/poll.h"
#include "member/autopilot/standby.h"
#include "member/history/participant.h"
#include "member/peers/peers.h"
#include "member/replica/replica.h"

namespace gatehouse::autopilot {

class Autopilot {
 public:
  // All references outlive the autopilot and its background work.
  struct Deps {
    const member::Options& options;
    replica::Replica& replica;
    replica::Replica::State state;
    replica::Host& host;  // on_fatal() with kDataLoss makes the member rejoin
    member::Peers& peers;
    history::Participant& participant;
    env::BackgroundPool& background;
    env::BackgroundPool& urgent;  // does not queue behind the work of clients
    Disk disk;
    Journal& journal;
    std::atomic<bool>& disk_low;  // output, for the threads that admit writes
    bool first_start = false;     // the data directory was empty
  };

  Autopilot(env::Executor& executor, Deps deps, log::Logger logger);
  ~Autopilot();

  // Why this member could not be replaced if it left now; or empty.
  std::string rejoin_obstacle() const { return obstacle_to_rejoin(assemble({})); }

  // For the participant.
  history::Survey::Copies copies();
  Commands& commands() { return commands_; }

 private:
  using Done = std::function<void(const Status&)>;
  struct Position {
    uint64_t committed = 0;
    int64_t revision = 0;
    int64_t compacted = 0;
  };

  uint64_t self() const { return deps_.state.cluster.local_id(); }
  Position position() const;
  bool keys_unchanged_since(const Position& then) const;
  void confirm_majority(std::function<void(bool confirmed)> done);

  // Requests of peers.
  void serve(const std::string& body, transport::PeerPortHooks::Reply reply);
  autopilotpb::MemberReport report() const;
  void obey(const autopilotpb::Request& request);
  void defragment();

  // The survey.
  void tick();
  void ask(Poll& poll, std::vector<Poll::Target> targets, Poll::Done done);
  Survey quick_survey();
  bool repair_pending() const;
  void on_survey(const std::vector<Poll::Answer>& answers, bool confirmed);
  ClusterState assemble(const std::vector<Poll::Answer>& answers) const;
  void compare_hashes(const Position& settled);
  void conclude(const Action& action);
  void end_survey(const std::string& waiting);

  // Actions.
  void refuse_writes(bool refuse);
  void execute(const Action& action, Done done);
  void dispatch(const Action& action, Done done);
  void command(uint64_t id, const autopilotpb::Request& request, Done done);
  autopilotpb::Event describe(const Action& action) const;

  env::Executor& executor_;
  const Deps deps_;
  const log::Logger logger_;
  const uint64_t replay_index_;  // its member list is out of date until this is applied
  Poll poll_;
  Poll quick_poll_;
  DiskGuard disk_guard_;
  ControlStore control_;
  Commands commands_;
  Standby standby_;
  history::CopyDetector copies_;

  std::map<std::vector<std::string>, uint64_t> candidates_;  // peer URLs, and when they expire
  ClusterState state_;                                       // of the current survey
  std::optional<Position> previous_;                         // of the last one, if confirmed
  uint64_t surveyed_ms_ = 0;
  uint64_t next_hashing_ms_ = 0;
  uint64_t next_compaction_ms_ = 0;
  std::string waiting_;
  uint64_t waiting_since_ms_ = 0;

  bool raising_ = false;
  bool defragmenting_ = false;
  bool defragment_failed_ = false;
  std::optional<uint64_t> defragmented_ms_;

  env::Lifetime lifetime_;
  env::Timer timer_{executor_, [this] { tick(); }};  // unarmed during a survey
  env::Timer rejoin_timer_;
  std::string rejoin_reason_;
};

}  // namespace gatehouse::autopilot
