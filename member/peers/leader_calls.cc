#include "member/peers/leader_calls.h"

#include <algorithm>
#include <utility>

#include "common/loop/descriptors.h"
#include "etcd/errors.h"

namespace gatehouse::member {

namespace {

constexpr uint64_t kRetryMs = 50;
constexpr uint64_t kAttemptMs = 2'000;
// Questions under way; clients that ask more wait for nothing.
constexpr size_t kMaxCalls = 4096;

// As many connections as etcd keeps to a peer.
constexpr int kMaxAttempts = 1024;
constexpr size_t kMinDials = 16;
// Beyond this many connections, another is opened only if the queue would take longer than this.
constexpr size_t kFewConnections = 3;
constexpr uint64_t kQueueUs = 100'000;

size_t attempts_allowed() {
  const loop::DescriptorCeilings ceilings = loop::descriptor_ceilings();
  return static_cast<size_t>(
      std::clamp((ceilings.sockets - ceilings.overflow) / 8, 1, kMaxAttempts));
}

}  // namespace

struct LeaderCalls::Call {
  Call(LeaderCalls& owner, transport::Question asked, uint64_t deadline, Done then)
      : question(std::move(asked)),
        deadline_ms(deadline),
        done(std::move(then)),
        timer(owner.executor_, [this, &owner] {
          owner.queued_.push_back(this);
          owner.start_queued();
        }) {}

  transport::Question question;
  const uint64_t deadline_ms;
  Done done;
  env::Timer timer;
  std::unique_ptr<transport::Fetch> fetch;
};

LeaderCalls::LeaderCalls(env::Executor& executor, transport::ConnectionPool& pool,
                         membership::Cluster& cluster, const replica::Progress& progress)
    : executor_(executor),
      pool_(pool),
      cluster_(cluster),
      progress_(progress),
      max_attempts_(attempts_allowed()) {}

LeaderCalls::~LeaderCalls() = default;

void LeaderCalls::ask(transport::Question question, uint64_t timeout_ms, Done done) {
  const uint64_t deadline = executor_.now_ms() + (calls_.size() < kMaxCalls ? timeout_ms : 0);
  calls_.push_back(std::make_unique<Call>(*this, std::move(question), deadline, std::move(done)));
  calls_.back()->timer.arm(0);
}

bool LeaderCalls::has_idle_connection(uint64_t member_id) const {
  const auto members = cluster_.members();
  const membership::Member* const member = members->find(member_id);
  return member != nullptr &&
         std::ranges::any_of(member->peer_urls,
                             [this](const std::string& url) { return pool_.has_idle(url); });
}

// A burst must not open a connection for each call: one TLS handshake can cost more than hundreds of
// calls. On a fast network a few connections serve it; on a slow one, their number grows as needed.
bool LeaderCalls::may_attempt() const {
  size_t total = 0;
  for (const auto& [id, calls] : in_flight_) total += calls.attempts;
  if (total >= max_attempts_) return false;
  const uint64_t leader = progress_.leader;
  const auto found = in_flight_.find(leader);
  if (found == in_flight_.end() || has_idle_connection(leader)) return true;
  const auto [attempts, dials] = found->second;
  const bool needed =
      attempts < kFewConnections || queued_.size() * exchange_us_ > attempts * kQueueUs;
  return needed && dials < std::max(kMinDials, attempts / 4);
}

// The estimate rises in steps, so that one call that waited behind a handshake opens no more.
void LeaderCalls::note_exchange(uint64_t took_us) {
  exchange_us_ = std::min(took_us, 3 * exchange_us_ + 100);
}

void LeaderCalls::attempt(Call& call) {
  const uint64_t now = executor_.now_ms();
  if (now >= call.deadline_ms) return finish(call, etcd::errors::kTimedOut.status());
  const uint64_t leader = progress_.leader;
  if (leader == cluster_.local_id()) {
    return finish(call, Status(StatusCode::kAborted, "this member leads"));
  }
  const auto members = cluster_.members();
  const membership::Member* const member = members->find(leader);
  if (member == nullptr) return again(call);
  transport::FetchOptions options;
  // A leader that hangs is soon not the leader any more.
  options.timeout_ms = std::min(call.deadline_ms - now, kAttemptMs);
  call.question.to = {cluster_.id(), leader, cluster_.history_claim(leader)};
  const bool dials = !has_idle_connection(leader);
  ++in_flight_[leader].attempts;
  if (dials) ++in_flight_[leader].dials;
  auto on_fetched = [this, &call, leader, dials,
                     began_us = executor_.now_us()](Result<transport::Fetched> fetched) {
    if (dials) --in_flight_.at(leader).dials;
    if (--in_flight_.at(leader).attempts == 0) in_flight_.erase(leader);
    if (fetched.ok() && !dials) note_exchange(executor_.now_us() - began_us);
    start_queued();
    if (!fetched.ok()) return again(call);
    finish(call, std::move(fetched));
  };
  call.fetch = transport::fetch(executor_, pool_, member->peer_urls, call.question, options,
                                std::move(on_fetched));
}

void LeaderCalls::start_queued() {
  while (!queued_.empty() && may_attempt()) {
    Call& call = *queued_.front();
    queued_.pop_front();
    attempt(call);
  }
}

void LeaderCalls::again(Call& call) { call.timer.arm(kRetryMs); }

void LeaderCalls::finish(Call& call, Result<transport::Fetched> result) {
  const auto it = std::find_if(calls_.begin(), calls_.end(),
                               [&](const auto& each) { return each.get() == &call; });
  std::unique_ptr<Call> over = std::move(*it);
  calls_.erase(it);
  const Done done = std::move(over->done);
  executor_.destroy_later(std::move(over));  // this is a callback of its timer or its fetch
  done(std::move(result));
}

}  // namespace gatehouse::member
