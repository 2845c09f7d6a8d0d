#include "proxy/queue/fair_queue.h"

#include <algorithm>
#include <functional>

#include "common/base/check.h"

namespace gatehouse::queue {
namespace {

// So that the first bursts of twenty hosts take the members only a few seconds.
constexpr uint32_t kMinLargeWeight = 32;

size_t hash_of(std::string_view client) { return std::hash<std::string_view>()(client); }

}  // namespace

bool FairQueue::enter(Ticket& ticket, const Demand& demand, std::string_view client,
                      uint64_t deadline_us, uint64_t now_us) {
  CHECK(!ticket.entered());
  const bool large_write = demand.kind == Kind::kWrite && demand.weight > kMaxSmallWeight;
  ticket.lane_ = &lanes_[large_write ? kKindCount : static_cast<size_t>(demand.kind)];
  ticket.client_ = client;
  ticket.kind_ = demand.kind;
  ticket.place_ = {.connection = hash_of(client),
                   .directory = demand.directory,
                   .weight = std::max(demand.weight, large_write ? kMinLargeWeight : 0)};
  ticket.deadline_us_ = deadline_us;
  ticket.entered_us_ = now_us;
  return ticket.lane_->enter(ticket, now_us);
}

Ticket* FairQueue::next(uint64_t now_us) {
  for (Lane& lane : lanes_) {
    if (Ticket* const ticket = lane.next(now_us)) return ticket;
  }
  return nullptr;
}

bool FairQueue::is_in_long_line(const Ticket& ticket) {
  constexpr size_t kFewCalls = 128;
  CHECK(ticket.waiting());
  return ticket.lane_->turns().calls_beside(ticket.place_) > kFewCalls;
}

void FairQueue::on_progress(Ticket& ticket, uint64_t now_us) {
  if (ticket.state_ == Ticket::State::kPlaced) ticket.lane_->on_progress(ticket, now_us);
}

void FairQueue::end(Ticket& ticket, Ending ending, size_t response_bytes, uint64_t now_us) {
  if (!ticket.entered()) return;
  ticket.lane_->end(ticket, ending, response_bytes, now_us);
  ticket.state_ = Ticket::State::kOutside;
}

void FairQueue::free_places() {
  for (Lane& lane : lanes_) lane.free_places();
}

void FairQueue::set_round_trip(uint64_t round_trip_us) {
  for (Lane& lane : lanes_) lane.set_round_trip(round_trip_us);
}

void FairQueue::set_probe_delay(uint64_t delay_us) {
  constexpr uint64_t kSlowProbeUs = 200'000;
  for (Lane& lane : lanes_) lane.set_starved(delay_us > kSlowProbeUs);
}

bool FairQueue::has_waiting() const {
  return std::ranges::any_of(lanes_, [](const Lane& lane) { return !lane.turns().empty(); });
}

bool FairQueue::holds(std::string_view client) const {
  const size_t connection = hash_of(client);
  return std::ranges::any_of(
      lanes_, [connection](const Lane& lane) { return lane.turns().has(connection); });
}

std::vector<Backlog> FairQueue::backlogs(uint64_t now_us) const {
  std::vector<Backlog> backlogs;
  for (const Lane& lane : lanes_) lane.turns().add_backlogs(backlogs, now_us);
  return backlogs;
}

}  // namespace gatehouse::queue
