#include "member/peers/fork_guard.h"

#include <algorithm>
#include <utility>

namespace gatehouse::member {
namespace {

constexpr uint64_t kMinForkQuestionMs = 1'000;
// In election timeouts: how long a running member waits for an election or a peer's verdict.
constexpr uint64_t kForkPatience = 5;

// The ID with which `theirs` left the history `own`, or 0 if it is no fork. A leftover flag forces
// again at each start, which does not change this ID.
uint64_t fork_id(const etcd::History& theirs, uint64_t own) {
  if (theirs.origin != etcd::History::Origin::kForced) return 0;
  uint64_t child = theirs.id;
  for (const etcd::History::Ancestor& ancestor : theirs.ancestors) {
    if (ancestor.id == own) return child;
    if (ancestor.id != 0) child = ancestor.id;
  }
  return 0;
}

}  // namespace

ForkGuard::ForkGuard(env::Executor& executor, const Deps& deps, log::Logger logger)
    : executor_(executor),
      deps_(deps),
      logger_(std::move(logger)),
      interval_ms_(static_cast<uint64_t>(deps.options.election_timeout.count())) {
  tick();
  // The autopilot's first election waits for the peers' answers in any case.
  if (deps_.options.autopilot && !timer_.armed()) deps_.replica.pump().abstain(true);
}

void ForkGuard::tick() {
  const replica::Progress& progress = deps_.replica.progress();
  if (progress.published) {
    if (progress.leader != 0 || progress.applied != applied_) led_unix_ms_ = deps_.host.unix_ms();
    applied_ = progress.applied;
  }
  if (!records_) {
    const uint64_t history_id = deps_.cluster.history().id;
    if (history_id == 0) return timer_.arm(interval_ms_);
    records_.emplace(deps_.files, deps_.options.data_dir, history_id, logger_);
    enforce();
  }
  auto targets = transport::other_members(deps_.cluster);
  if (!deps_.peers.forks().obstacle.empty()) {
    records_->reload();
  } else if (progress.published && verdict_ms_.empty()) {
    // A peer that has forced a new cluster appears to be down.
    std::erase_if(targets, [this](const transport::FanOut::Target& target) {
      return deps_.peers.active_since(target.addressee.member_id).has_value();
    });
  }
  if (targets.empty()) return on_answers({});
  ask_histories(fan_out_, std::move(targets), std::max(kMinForkQuestionMs, interval_ms_),
                [this](const std::vector<PeerHistory>& answers) { on_answers(answers); });
}

void ForkGuard::on_answers(const std::vector<PeerHistory>& answers) {
  CHECK(records_.has_value());
  const uint64_t own = deps_.cluster.history().id;
  for (const PeerHistory& peer : answers) {
    if (!peer.report || peer.report->record.history.id != own) continue;
    for (const uint64_t fork : peer.report->continued_beside) {
      records_->record(fork, ForkRecords::Verdict::kContinued);
    }
  }
  urls_.clear();
  for (const PeerHistory& peer : answers) {
    if (!peer.report) continue;
    if (const uint64_t fork = fork_id(peer.report->record.history, own)) {
      urls_[fork] = peer.url;
      judge(fork, peer.report->record.history);
    }
  }
  std::erase_if(verdict_ms_, [this](const auto& each) { return !urls_.contains(each.first); });
  enforce();
  timer_.arm(interval_ms_);
}

void ForkGuard::judge(uint64_t fork, const etcd::History& theirs) {
  CHECK(records_.has_value());
  if (records_->verdicts().contains(fork)) return;
  // Only the time of the latest force is known.
  const bool outlived = fork == theirs.id && started_unix_ms_ < theirs.start_unix_ms &&
                        theirs.start_unix_ms <= led_unix_ms_;
  if (outlived || deps_.replica.pump().core().is_sole_voter()) {
    return records_->record(fork, ForkRecords::Verdict::kContinued);
  }
  const uint64_t now_ms = executor_.now_ms();
  const uint64_t patience_ms =
      deps_.replica.progress().published ? kForkPatience * interval_ms_ : 0;
  if (now_ms >= verdict_ms_.try_emplace(fork, now_ms + patience_ms).first->second) {
    records_->record(fork, ForkRecords::Verdict::kAbandoned);
  }
}

void ForkGuard::enforce() {
  CHECK(records_.has_value());
  Peers::Forks& forks = deps_.peers.forks();
  const bool was_abandoned = !std::exchange(forks, {}).obstacle.empty();
  for (const auto& [fork, verdict] : records_->verdicts()) {
    if (verdict == ForkRecords::Verdict::kContinued) {
      forks.continued_beside.push_back(fork);
    } else {
      forks.obstacle = explain(fork);
    }
  }
  const bool abandoned = !forks.obstacle.empty();
  deps_.replica.pump().abstain(abandoned);
  if (abandoned && executor_.now_ms() >= next_log_ms_) {
    next_log_ms_ = executor_.now_ms() + kConflictReportMs;
    LOG_ERROR(logger_, "this member's data is from another history than a forced peer's; waiting",
              {"reason", forks.obstacle}, {"local", describe_report(deps_.peers.history_report())});
  } else if (was_abandoned && !abandoned) {
    LOG_WARN(logger_, "this member votes again; move the data of the forced member aside");
  }
}

std::string ForkGuard::explain(uint64_t fork) const {
  CHECK(records_.has_value());
  return "this member does not vote, because " +
         (urls_.contains(fork) ? urls_.at(fork) : "another member") +
         " has continued without it after --force-new-cluster. To join that cluster, save a "
         "snapshot of this member, then restart it with an empty data directory and --join. To "
         "keep this data instead, stop that member and move its data aside, then delete " +
         records_->abandoned_path(fork);
}

}  // namespace gatehouse::member
