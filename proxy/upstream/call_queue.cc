#include "proxy/upstream/call_queue.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace gatehouse::upstream {

using queue::FairQueue;

CallQueue::CallQueue(env::Executor& executor, log::Logger logger, const Metrics& metrics)
    : executor_(executor), logger_(std::move(logger)), metrics_(metrics) {}

bool CallQueue::enter(Entry& entry, const queue::Demand& demand, std::string_view client,
                      std::optional<uint64_t> deadline_ms) {
  constexpr uint64_t kFarMs = uint64_t{24} * 60 * 60 * 1000;
  const uint64_t now = now_us();
  const uint64_t now_ms = executor_.now_ms();
  const uint64_t left_ms = std::max(deadline_ms.value_or(UINT64_MAX), now_ms) - now_ms;
  const uint64_t deadline_us = left_ms < kFarMs ? now + left_ms * 1000 : UINT64_MAX;
  if (queue_.enter(entry, demand, client, deadline_us, now)) return true;
  metrics_.queued_calls[static_cast<size_t>(demand.kind)].add();
  if (!poll_timer_.armed()) poll_timer_.arm(FairQueue::kPollMs);
  return false;
}

void CallQueue::end(Entry& entry, queue::Ending ending, size_t response_bytes) {
  if (!entry.entered()) return;
  const uint64_t now = now_us();
  if (entry.waiting()) end_wait(entry, now);
  FairQueue::end(entry, ending, response_bytes, now);
  if (queue_.has_waiting()) executor_.at_turn_end(*this);
}

void CallQueue::end_wait(const Entry& entry, uint64_t now_us) {
  metrics_.queued_calls[static_cast<size_t>(entry.kind())].sub();
  metrics_.queue_wait.observe(std::chrono::microseconds(now_us - entry.entered_us()));
}

void CallQueue::on_turn_end() {
  const uint64_t now = now_us();
  while (queue::Ticket* const ticket = queue_.next(now)) {
    auto& entry = static_cast<Entry&>(*ticket);
    end_wait(entry, now);
    entry.on_turn();
  }
}

void CallQueue::poll() {
  if (!queue_.has_waiting()) return;
  poll_timer_.arm(FairQueue::kPollMs);
  executor_.at_turn_end(*this);
  const std::vector<queue::Backlog> all = backlogs();
  const auto heaviest = std::ranges::max_element(all, {}, &queue::Backlog::calls);
  if (heaviest == all.end() || heaviest->longest_wait_us < kLogAfterUs) return;
  LOG_WARN_LIMITED(logger_, "holding a client's requests to keep the members responsive",
                   {"client", heaviest->client}, {"kind", queue::name_of(heaviest->kind)},
                   {"calls", heaviest->calls},
                   {"waited", std::chrono::microseconds(heaviest->longest_wait_us)},
                   {"held-clients", all.size()});
}

void CallQueue::on_members(const Members& members) {
  if (members.round_trip_ms != UINT64_MAX) queue_.set_round_trip(members.round_trip_ms * 1000);
  constexpr uint64_t kUnansweredMs = 2000;
  const uint64_t delay_ms = members.probe_ms - std::min(members.round_trip_ms, members.probe_ms);
  queue_.set_probe_delay(1000 * (members.probe_ms == UINT64_MAX ? kUnansweredMs : delay_ms));
  if (members.term == 0) return;  // no member has reported
  // Writes that went to the former leader must not keep new ones from the next.
  if (term_ != 0 && members.term > term_) {
    queue_.free_places();
    executor_.at_turn_end(*this);
  }
  term_ = members.term;
}

void CallQueue::describe(debug::Part& part) const {
  for (const queue::Backlog& backlog : backlogs()) {
    if (!part.item()) continue;
    part.add("client", backlog.client)
        .add("kind", queue::name_of(backlog.kind))
        .add("calls", backlog.calls)
        .add("waited_ms", backlog.longest_wait_us / 1000);
  }
}

}  // namespace gatehouse::upstream
