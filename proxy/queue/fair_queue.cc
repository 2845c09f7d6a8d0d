#include "proxy/queue/fair_queue.h"

#include <algorithm>
#include <map>
#include <unordered_map>
#include <utility>

#include "common/base/check.h"

namespace gatehouse::queue {

class Group {
 public:
  static constexpr size_t kSparePlaces = 2;
  // With more waiting clients, the spare places would only go to some of them.
  static constexpr size_t kMaxClientsForSpares = 8;
  static constexpr size_t kMaxPassedOver = 256;  // bounds the work for one call
  static constexpr uint32_t kMaxSmallWeight = 4;
  static constexpr uint64_t kMinSilenceUs = 1'000'000;

  explicit Group(const FairQueue::Members& members) : members_(members) {}

  bool has_waiting() const { return !turns_.empty(); }
  size_t waiting() const { return waiting_; }

  bool enter(Ticket& ticket, size_t space, std::string_view client, uint64_t now_us) {
    // What has been learned about the cost of calls does not hold for another space.
    if (idle() && std::exchange(space_, space) != space) {
      window_ = {};
      response_weight_ = ticket.kind_ == Kind::kList ? kUnknownWeight : 1;
    }
    window_.set_round_trip(members_.round_trip_us);
    if (idle() && ticket.kind_ == Kind::kWrite && ticket.weight_ > kMaxSmallWeight) {
      window_.expect_uploads();
    }
    advance(now_us);
    const bool fits = !has_waiting() && has_room(ticket, now_us);
    if (!fits) window_.on_full();
    ticket.spare_ = !fits && spares_ < kSparePlaces && turns_.size() < kMaxClientsForSpares &&
                    !clients_.contains(client);
    fits || ticket.spare_ ? place(ticket, now_us) : wait(ticket, client);
    return !ticket.waiting();
  }

  Ticket* next(uint64_t now_us) {
    advance(now_us);
    while (has_waiting()) {
      Ticket& first = *turns_.front().calls.front();
      if (is_too_late(first, now_us)) {
        stop_waiting(first);
        first.state_ = Ticket::State::kTooLate;
        continue;
      }
      if (!has_room(first, now_us)) {
        window_.on_full();
        break;
      }
      Ticket& ticket = choose(now_us);
      end_turn();
      stop_waiting(ticket);
      place(ticket, now_us);
      ticket.bulk_ = true;
      return &ticket;
    }
    return nullptr;
  }

  void on_progress(Ticket& ticket, uint64_t now_us) {
    ticket.active_us_ = now_us;
    placed_.splice(placed_.end(), placed_, ticket.entry_);
  }

  void end(Ticket& ticket, Ending ending, size_t response_bytes, uint64_t now_us) {
    if (ticket.waiting() || ending == Ending::kAbandoned) {
      gave_up_us_ = now_us;
      patience_us_ = now_us - ticket.entered_us_;
    }
    if (ticket.state_ == Ticket::State::kWaiting) stop_waiting(ticket);
    if (!ticket.waiting()) end_sent(ticket, ending, response_bytes, now_us);
    if (idle()) window_.on_idle();
  }

  size_t calls_of(std::string_view client, size_t at_most) const {
    size_t calls = 0;
    for (auto each = placed_.begin(); each != placed_.end() && calls < at_most; ++each) {
      calls += (*each)->client_name_ == client ? 1 : 0;
    }
    return calls;
  }

  bool has_excess_room() const { return excess_ < FairQueue::kMaxExcess; }
  void add_excess(Ticket& ticket) {
    ticket.excess_ = true;
    ++excess_;
  }

  void free_places() {
    while (!placed_.empty()) unplace(*placed_.front());
    free_abandoned_before(UINT64_MAX);
    window_.on_idle();
  }

  void add_backlogs(std::vector<FairQueue::Backlog>& backlogs, uint64_t now_us) const {
    for (const Ticket::Client& client : turns_) {
      const Ticket& first = *client.calls.front();
      backlogs.push_back(
          {client.name, first.kind_, client.calls.size(), now_us - first.entered_us_});
    }
  }

 private:
  struct Abandoned {
    uint32_t weight;
    uint64_t active_us;
    bool spare;
  };

  bool idle() const { return sent_ == 0 && abandoned_.empty() && !has_waiting(); }

  bool has_room(const Ticket& ticket, uint64_t now_us) const {
    if (in_flight_ == 0 || in_flight_ + ticket.weight_ <= window_.limit()) return true;
    // Only the answer to a later call frees the places of abandoned ones, so one passes now and then.
    return awaited_ == 0 && now_us >= placed_us_ + 4 * window_.allowed_latency_us();
  }

  // A call that has hardly waited is sent in any case, as it would be on a direct connection.
  bool is_too_late(const Ticket& ticket, uint64_t now_us) const {
    const uint64_t latency_us =
        members_.round_trip_us +
        std::clamp(window_.delay_us(), window_.allowed_us(), 4 * window_.allowed_us());
    return now_us > ticket.entered_us_ + latency_us &&
           now_us + 2 * latency_us > ticket.deadline_us_;
  }

  // While clients give up calls, one that has used half of its time may waste its place. A call without a
  // deadline is assumed to be as patient as the last that gave up, until it has proved otherwise.
  bool is_stale(const Ticket& ticket, uint64_t now_us) const {
    if (now_us > gave_up_us_ + patience_us_) return false;
    const uint64_t waited_us = now_us - ticket.entered_us_;
    if (ticket.deadline_us_ != UINT64_MAX) return now_us + waited_us > ticket.deadline_us_;
    return waited_us > patience_us_ / 2 && waited_us < patience_us_ * 5 / 4;
  }

  // Returns a call of the client whose turn it is, after passing over those that have only stale ones.
  Ticket& choose(uint64_t now_us) {
    for (size_t passed = 0; passed < std::min(turns_.size(), kMaxPassedOver); ++passed) {
      const std::list<Ticket*>& calls = turns_.front().calls;
      if (!is_stale(*calls.front(), now_us)) return *calls.front();
      if (!is_stale(*calls.back(), now_us)) return *calls.back();
      end_turn();
    }
    return *turns_.front().calls.back();
  }

  void end_turn() { turns_.splice(turns_.end(), turns_, turns_.begin()); }

  void advance(uint64_t now_us) {
    const uint64_t silence_us = std::max(kMinSilenceUs, 2 * window_.allowed_latency_us());
    // While answers arrive in order, a call is not silent, but behind the others.
    const bool all_silent = answered_us_ + silence_us <= now_us;
    while (!placed_.empty() && placed_.front()->active_us_ + silence_us <= now_us &&
           (all_silent || placed_.front()->sequence_ < answered_sequence_)) {
      unplace(*placed_.front());
      window_.on_silent();
    }
    while (all_silent && !abandoned_.empty() &&
           abandoned_.begin()->second.active_us + silence_us <= now_us) {
      free_abandoned_before(abandoned_.begin()->first + 1);
    }
    window_.advance(in_flight_, now_us);
  }

  void wait(Ticket& ticket, std::string_view client) {
    auto known = clients_.find(client);
    if (known == clients_.end()) {
      const auto added = turns_.insert(turns_.end(), {std::string(client), {}});
      known = clients_.emplace(added->name, added).first;
    }
    ticket.state_ = Ticket::State::kWaiting;
    ++waiting_;
    ticket.client_ = known->second;
    ticket.entry_ = ticket.client_->calls.insert(ticket.client_->calls.end(), &ticket);
  }

  void stop_waiting(Ticket& ticket) {
    --waiting_;
    ticket.client_->calls.erase(ticket.entry_);
    if (!ticket.client_->calls.empty()) return;
    clients_.erase(ticket.client_->name);
    turns_.erase(ticket.client_);
  }

  void place(Ticket& ticket, uint64_t now_us) {
    const bool large = (ticket.kind_ == Kind::kWrite && ticket.weight_ > Window::kMinSize) ||
                       response_weight_ > Window::kMinSize;
    ticket.bulk_ = large || (!ticket.spare_ && in_flight_ > Window::kMinSize);
    ticket.state_ = Ticket::State::kPlaced;
    ticket.sent_us_ = ticket.active_us_ = now_us;
    ticket.sequence_ = ++last_sequence_;
    ++sent_;
    if (unused_entries_.empty()) unused_entries_.emplace_back();
    ticket.entry_ = unused_entries_.begin();
    *ticket.entry_ = &ticket;
    placed_.splice(placed_.end(), unused_entries_, ticket.entry_);
    if (ticket.spare_) {
      ++spares_;
      return;
    }
    ++awaited_;
    placed_us_ = now_us;
    ticket.round_ = window_.on_sent(in_flight_, ticket.weight_, has_waiting(), now_us);
    in_flight_ += ticket.weight_;
  }

  void release(uint32_t weight, bool spare) { spare ? --spares_ : in_flight_ -= weight; }

  void unplace(Ticket& ticket) {
    ticket.state_ = Ticket::State::kUnplaced;
    unused_entries_.splice(unused_entries_.begin(), placed_, ticket.entry_);
    release(ticket.weight_, ticket.spare_);
    if (!ticket.spare_) --awaited_;
    if (std::exchange(ticket.excess_, false)) --excess_;
  }

  void end_sent(Ticket& ticket, Ending ending, size_t response_bytes, uint64_t now_us) {
    const bool had_place = ticket.state_ == Ticket::State::kPlaced;
    if (had_place) unplace(ticket);
    --sent_;
    const uint64_t latency_us = now_us - ticket.sent_us_;
    const uint64_t delay_us = latency_us - std::min(latency_us, members_.round_trip_us);
    if (ending == Ending::kAnswered) {
      answered_sequence_ = std::max(answered_sequence_, ticket.sequence_);
      answered_us_ = now_us;
      free_abandoned_before(answered_sequence_);
      response_weight_ = weight_of(response_bytes);
    } else if (ending == Ending::kAbandoned && had_place && ticket.sequence_ > answered_sequence_) {
      abandoned_.emplace(ticket.sequence_,
                         Abandoned{ticket.weight_, ticket.active_us_, ticket.spare_});
      ticket.spare_ ? ++spares_ : in_flight_ += ticket.weight_;
    }
    // The time until a client gave up is a lower bound. It shows overload if it is long, and the
    // members were working meanwhile.
    const bool working = std::max(answered_us_, members_.working_us) > now_us - latency_us / 2;
    if (ending == Ending::kAnswered ||
        (ending == Ending::kAbandoned && working && delay_us > window_.allowed_us())) {
      window_.on_answer(ticket.round_,
                        {delay_us, ticket.weight_, response_bytes, ending == Ending::kAbandoned});
    } else {
      window_.on_no_answer(ticket.round_);
    }
  }

  void free_abandoned_before(uint64_t sequence) {
    while (!abandoned_.empty() && abandoned_.begin()->first < sequence) {
      release(abandoned_.begin()->second.weight, abandoned_.begin()->second.spare);
      abandoned_.erase(abandoned_.begin());
    }
  }

  const FairQueue::Members& members_;
  Window window_;
  size_t space_ = SIZE_MAX;
  uint32_t response_weight_ = 1;  // of the last response

  std::list<Ticket::Client> turns_;  // the clients with waiting calls, in the order of their turns
  std::unordered_map<std::string_view, std::list<Ticket::Client>::iterator> clients_;
  size_t waiting_ = 0;
  uint64_t gave_up_us_ = 0;   // when a client last gave up a call
  uint64_t patience_us_ = 0;  // how long it had waited

  std::list<Ticket*> placed_;                // the one that has been silent the longest is first
  std::list<Ticket*> unused_entries_;        // so that sending a call allocates nothing
  std::map<uint64_t, Abandoned> abandoned_;  // by sequence
  uint64_t in_flight_ = 0;                   // the weight of both, without the spare places
  size_t spares_ = 0;
  size_t awaited_ = 0;      // placed calls, without the spare places
  uint64_t placed_us_ = 0;  // when the last of them was sent
  size_t excess_ = 0;       // placed calls that have exceeded the operator's limit
  size_t sent_ = 0;         // calls that have not ended, with or without a place
  uint64_t last_sequence_ = 0;
  uint64_t answered_sequence_ = 0;
  uint64_t answered_us_ = 0;
};

bool Ticket::in_long_line() const {
  constexpr size_t kFewCalls = 128;
  CHECK(state_ == State::kWaiting);
  return group_->waiting() > kFewCalls;
}

FairQueue::FairQueue() = default;
FairQueue::~FairQueue() = default;

bool FairQueue::enter(Ticket& ticket, const Demand& demand, std::string_view client,
                      uint64_t deadline_us, uint64_t now_us) {
  CHECK(!ticket.entered());
  std::unique_ptr<Group>& group =
      groups_[static_cast<size_t>(demand.kind) * kGroupsPerKind + demand.space % kGroupsPerKind];
  if (!group) group = std::make_unique<Group>(members_);
  ticket.group_ = group.get();
  ticket.client_name_ = client;
  ticket.kind_ = demand.kind;
  ticket.weight_ = demand.weight;
  ticket.deadline_us_ = deadline_us;
  ticket.entered_us_ = now_us;
  ticket.round_ = 0;
  if (group->enter(ticket, demand.space, client, now_us)) return true;
  if (std::ranges::count(backlogged_, group.get()) == 0) backlogged_.push_back(group.get());
  return false;
}

Ticket* FairQueue::next(uint64_t now_us) {
  for (Group* group : backlogged_) {
    if (Ticket* const ticket = group->next(now_us)) return ticket;
  }
  std::erase_if(backlogged_, [](const Group* group) { return !group->has_waiting(); });
  return nullptr;
}

bool FairQueue::may_exceed(Ticket& ticket, size_t limit) {
  CHECK(ticket.state_ == Ticket::State::kPlaced && !ticket.excess_);
  if (!ticket.group_->has_excess_room()) return false;
  const size_t light = std::min(limit, kMaxExcess);
  size_t calls = 0;  // including this one
  for (const auto& group : groups_) {
    if (group) calls += group->calls_of(ticket.client_name_, light + 1);
    if (calls > light) return false;
  }
  ticket.group_->add_excess(ticket);
  return true;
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
  for (const auto& group : groups_) {
    if (group) group->free_places();
  }
}

std::vector<FairQueue::Backlog> FairQueue::backlogs(uint64_t now_us) const {
  std::vector<Backlog> backlogs;
  for (const Group* group : backlogged_) group->add_backlogs(backlogs, now_us);
  return backlogs;
}

}  // namespace gatehouse::queue
