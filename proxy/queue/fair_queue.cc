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
  static constexpr uint64_t kMinSilenceUs = 1'000'000;

  explicit Group(const FairQueue::Members& members) : members_(members) {}

  bool has_waiting() const { return !turns_.empty(); }

  bool enter(Ticket& ticket, size_t space, std::string_view client, uint64_t now_us) {
    // What has been learned about the cost of calls does not hold for another space.
    if (idle() && std::exchange(space_, space) != space) {
      window_ = {};
      response_weight_ = ticket.kind_ == Kind::kList ? kUnknownWeight : 1;
    }
    window_.set_round_trip(members_.round_trip_us);
    advance(now_us);
    const bool fits = !has_waiting() && has_room(ticket);
    if (!fits) window_.on_full();
    ticket.spare_ = !fits && spares_ < kSparePlaces && turns_.size() < kMaxClientsForSpares &&
                    !clients_.contains(client);
    fits || ticket.spare_ ? place(ticket, now_us) : wait(ticket, client, now_us);
    return !ticket.waiting();
  }

  Ticket* next(uint64_t now_us) {
    advance(now_us);
    while (has_waiting()) {
      Ticket& ticket = *turns_.front().calls.front();
      const bool too_late = is_too_late(ticket, now_us);
      if (!too_late && !has_room(ticket)) {
        window_.on_full();
        break;
      }
      if (!too_late) turns_.splice(turns_.end(), turns_, turns_.begin());
      stop_waiting(ticket);
      if (too_late) {
        ticket.state_ = Ticket::State::kTooLate;
        continue;
      }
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
    if (ticket.state_ == Ticket::State::kWaiting) stop_waiting(ticket);
    if (!ticket.waiting()) end_sent(ticket, ending, response_bytes, now_us);
    if (idle()) window_.on_idle();
  }

  void free_places() {
    while (!placed_.empty()) unplace(*placed_.front());
    free_abandoned_before(UINT64_MAX);
    window_.on_idle();
  }

  void add_backlogs(std::vector<FairQueue::Backlog>& backlogs, uint64_t now_us) const {
    for (const Ticket::Client& client : turns_) {
      const Ticket& first = *client.calls.front();
      backlogs.push_back({client.name, first.kind_, client.calls.size(), now_us - first.since_us_});
    }
  }

 private:
  struct Abandoned {
    uint32_t weight;
    uint64_t active_us;
  };

  bool idle() const { return sent_ == 0 && abandoned_.empty() && !has_waiting(); }

  // Only the answer to a later call frees the places of abandoned ones, so one always passes.
  bool has_room(const Ticket& ticket) const {
    return placed_.size() == spares_ || in_flight_ + ticket.weight_ <= window_.limit();
  }

  // A call that has hardly waited is sent in any case, as it would be on a direct connection.
  bool is_too_late(const Ticket& ticket, uint64_t now_us) const {
    const uint64_t latency_us =
        members_.round_trip_us +
        std::clamp(window_.delay_us(), window_.allowed_us(), 4 * window_.allowed_us());
    return now_us > ticket.since_us_ + latency_us && now_us + 2 * latency_us > ticket.deadline_us_;
  }

  void advance(uint64_t now_us) {
    const uint64_t silence_us =
        std::max(kMinSilenceUs, 2 * (members_.round_trip_us + window_.allowed_us()));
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

  void wait(Ticket& ticket, std::string_view client, uint64_t now_us) {
    auto known = clients_.find(client);
    if (known == clients_.end()) {
      const auto added = turns_.insert(turns_.end(), {std::string(client), {}});
      known = clients_.emplace(added->name, added).first;
    }
    ticket.state_ = Ticket::State::kWaiting;
    ticket.since_us_ = now_us;
    ticket.client_ = known->second;
    ticket.entry_ = ticket.client_->calls.insert(ticket.client_->calls.end(), &ticket);
  }

  void stop_waiting(Ticket& ticket) {
    ticket.client_->calls.erase(ticket.entry_);
    if (!ticket.client_->calls.empty()) return;
    clients_.erase(ticket.client_->name);
    turns_.erase(ticket.client_);
  }

  void place(Ticket& ticket, uint64_t now_us) {
    const bool large = (ticket.kind_ == Kind::kWrite && ticket.weight_ > Window::kMinSize) ||
                       response_weight_ > Window::kMinSize;
    // A write must not overtake one that its client has given up on, which may be in a socket.
    const bool must_follow = ticket.kind_ == Kind::kWrite && !abandoned_.empty();
    ticket.bulk_ = large || must_follow || (!ticket.spare_ && in_flight_ > Window::kMinSize);
    ticket.state_ = Ticket::State::kPlaced;
    ticket.since_us_ = ticket.active_us_ = now_us;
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
    ticket.round_ = window_.on_sent(in_flight_, ticket.weight_, now_us);
    in_flight_ += ticket.weight_;
  }

  void unplace(Ticket& ticket) {
    ticket.state_ = Ticket::State::kUnplaced;
    unused_entries_.splice(unused_entries_.begin(), placed_, ticket.entry_);
    ticket.spare_ ? --spares_ : in_flight_ -= ticket.weight_;
  }

  void end_sent(Ticket& ticket, Ending ending, size_t response_bytes, uint64_t now_us) {
    const bool had_place = ticket.state_ == Ticket::State::kPlaced;
    if (had_place) unplace(ticket);
    --sent_;
    const uint64_t latency_us = now_us - ticket.since_us_;
    const uint64_t delay_us = latency_us - std::min(latency_us, members_.round_trip_us);
    if (ending == Ending::kAnswered) {
      answered_sequence_ = std::max(answered_sequence_, ticket.sequence_);
      answered_us_ = now_us;
      free_abandoned_before(answered_sequence_);
      response_weight_ = weight_of(response_bytes);
    } else if (ending == Ending::kAbandoned && had_place && ticket.sequence_ > answered_sequence_) {
      abandoned_.emplace(ticket.sequence_, Abandoned{ticket.weight_, ticket.active_us_});
      in_flight_ += ticket.weight_;
    }
    // The time until a client gave up is a lower bound. It shows overload if it is long, and the
    // members were working meanwhile.
    const bool working = std::max(answered_us_, members_.working_us) > now_us - latency_us / 2;
    if (ending == Ending::kAnswered ||
        (ending == Ending::kAbandoned && working && delay_us > window_.allowed_us())) {
      window_.on_answer(ticket.round_, {delay_us, ticket.weight_, response_bytes});
    } else {
      window_.on_no_answer(ticket.round_);
    }
  }

  void free_abandoned_before(uint64_t sequence) {
    while (!abandoned_.empty() && abandoned_.begin()->first < sequence) {
      in_flight_ -= abandoned_.begin()->second.weight;
      abandoned_.erase(abandoned_.begin());
    }
  }

  const FairQueue::Members& members_;
  Window window_;
  size_t space_ = SIZE_MAX;
  uint32_t response_weight_ = 1;  // of the last response

  std::list<Ticket::Client> turns_;  // the clients with waiting calls, in the order of their turns
  std::unordered_map<std::string_view, std::list<Ticket::Client>::iterator> clients_;

  std::list<Ticket*> placed_;                // the one that has been silent the longest is first
  std::list<Ticket*> unused_entries_;        // so that sending a call allocates nothing
  std::map<uint64_t, Abandoned> abandoned_;  // by sequence
  uint64_t in_flight_ = 0;                   // the weight of both, without the spare places
  size_t spares_ = 0;
  size_t sent_ = 0;  // calls that have not ended, with or without a place
  uint64_t last_sequence_ = 0;
  uint64_t answered_sequence_ = 0;
  uint64_t answered_us_ = 0;
};

FairQueue::FairQueue() = default;
FairQueue::~FairQueue() = default;

bool FairQueue::enter(Ticket& ticket, const Demand& demand, std::string_view client,
                      uint64_t deadline_us, uint64_t now_us) {
  CHECK(!ticket.entered());
  std::unique_ptr<Group>& group =
      groups_[static_cast<size_t>(demand.kind) * kGroupsPerKind + demand.space % kGroupsPerKind];
  if (!group) group = std::make_unique<Group>(members_);
  ticket.group_ = group.get();
  ticket.kind_ = demand.kind;
  ticket.weight_ = demand.weight;
  ticket.deadline_us_ = deadline_us;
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
