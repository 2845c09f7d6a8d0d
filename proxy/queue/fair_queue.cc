#include "proxy/queue/fair_queue.h"

#include <algorithm>
#include <functional>

#include "common/base/check.h"

namespace gatehouse::queue {

bool FairQueue::enter(Ticket& ticket, const Demand& demand, std::string_view client,
                      uint64_t deadline_us, uint64_t now_us) {
  CHECK(!ticket.entered());
  const size_t costly_client =
      demand.weight > kMaxSmallWeight ? std::hash<std::string_view>()(client) : 0;
  Slot& slot = slot_for(demand, costly_client);
  slot.costly_client = costly_client;
  slot.used_us = now_us;
  Group* const group = slot.group.get();
  ticket.group_ = group;
  ticket.client_name_ = client;
  ticket.kind_ = demand.kind;
  ticket.weight_ = demand.weight;
  ticket.deadline_us_ = deadline_us;
  ticket.entered_us_ = now_us;
  ticket.round_ = 0;
  if (group->enter(ticket, now_us)) return true;
  if (std::ranges::count(backlogged_, group) == 0) backlogged_.push_back(group);
  return false;
}

FairQueue::Slot& FairQueue::slot_for(const Demand& demand, size_t costly_client) {
  Slots& slots = slots_[static_cast<size_t>(demand.kind)];
  const auto own = std::ranges::find(slots, demand.space, &Slot::space);
  if (own != slots.end() && !own->group->idle()) return *own;

  struct Busy {
    size_t count = 0;
    Slot* lightest = nullptr;
    void add(Slot& slot) {
      if (count++ == 0 || slot.group->calls() < lightest->group->calls()) lightest = &slot;
    }
  };
  Busy all;
  Busy of_client;
  Busy of_region;
  Slot* unused = nullptr;
  for (Slot& slot : slots) {
    if (slot.group->idle()) {
      if (unused == nullptr || slot.used_us < unused->used_us) unused = &slot;
      continue;
    }
    all.add(slot);
    if (costly_client != 0 && slot.costly_client == costly_client) of_client.add(slot);
    if (slot.region == demand.region) of_region.add(slot);
  }
  if (of_client.count >= kGroupsPerClient) return *of_client.lightest;
  if (of_region.count >= kGroupsPerRegion) return *of_region.lightest;
  if (own != slots.end()) return *own;
  if (slots.size() < kGroupsPerKind) {
    return slots.emplace_back(
        Slot{demand.space, demand.region, std::make_unique<Group>(members_, demand.kind)});
  }
  CHECK(unused != nullptr || all.lightest != nullptr);
  if (unused == nullptr) return *all.lightest;
  unused->region = demand.region;
  unused->space = demand.space;
  unused->group->forget_costs();
  return *unused;
}

Ticket* FairQueue::next(uint64_t now_us) {
  for (Group* group : backlogged_) {
    if (Ticket* const ticket = group->next(now_us)) return ticket;
  }
  std::erase_if(backlogged_, [](const Group* group) { return group->turns().empty(); });
  return nullptr;
}

bool FairQueue::may_exceed(Ticket& ticket, size_t limit) {
  CHECK(!ticket.waiting() && !ticket.excess_);
  if (ticket.state_ != Ticket::State::kPlaced) return true;  // it has been delayed since its turn
  if (ticket.group_->excess() == kMaxExcess) return false;
  const size_t light = std::min(limit, kMaxExcess);
  size_t calls = 0;  // including this one
  for (const Slots& slots : slots_) {
    for (const Slot& slot : slots) calls += slot.group->calls_of(ticket.client_name_, light + 1);
    if (calls > light) return false;
  }
  ticket.group_->add_excess(ticket);
  return true;
}

bool FairQueue::is_in_long_line(const Ticket& ticket) {
  constexpr size_t kFewCalls = 128;
  CHECK(ticket.state_ == Ticket::State::kWaiting);
  return ticket.group_->turns().calls() > kFewCalls;
}

void FairQueue::on_progress(Ticket& ticket, uint64_t now_us) {
  if (ticket.state_ == Ticket::State::kPlaced) ticket.group_->on_progress(ticket, now_us);
}

void FairQueue::end(Ticket& ticket, Ending ending, size_t response_bytes, uint64_t now_us) {
  if (!ticket.entered()) return;
  ticket.group_->end(ticket, ending, response_bytes, now_us);
  ticket.state_ = Ticket::State::kOutside;
}

void FairQueue::free_places() {
  for (const Slots& slots : slots_) {
    for (const Slot& slot : slots) slot.group->free_places();
  }
}

bool FairQueue::holds(std::string_view client) const {
  return std::ranges::any_of(backlogged_,
                             [client](const Group* each) { return each->turns().has(client); });
}

std::vector<Backlog> FairQueue::backlogs(uint64_t now_us) const {
  std::vector<Backlog> backlogs;
  for (const Group* group : backlogged_) group->turns().add_backlogs(backlogs, now_us);
  return backlogs;
}

}  // namespace gatehouse::queue
