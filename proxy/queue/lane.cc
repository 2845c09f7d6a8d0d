#include "proxy/queue/lane.h"

#include <algorithm>

#include "common/base/check.h"

namespace gatehouse::queue {
namespace {

// A response of this size takes noticeable time on a slow link.
constexpr size_t kBulkBytes = size_t{8} << 10;

size_t sender_of(const Place& place) { return place.connection ^ place.directory; }

void count_down(std::unordered_map<size_t, size_t>& counts, size_t key) {
  const auto found = counts.find(key);
  CHECK(found != counts.end());
  if (--found->second == 0) counts.erase(found);
}

}  // namespace

bool Lane::enter(Ticket& ticket, uint64_t now_us) {
  free_silent_places(now_us);
  const bool fits = turns_.empty() && has_room(ticket.place_.weight, now_us);
  // A call does not overtake those that its connection has sent before.
  if (fits || (is_light(ticket.place_) && turns_.first_like(ticket.place_) == nullptr)) {
    send(ticket, /*spare=*/!fits, now_us);
    return true;
  }
  ticket.state_ = Ticket::State::kWaiting;
  turns_.add(ticket);
  return false;
}

Ticket* Lane::next(uint64_t now_us) {
  free_silent_places(now_us);
  while (!freed_spares_.empty()) {
    Ticket* const heir = turns_.first_like(freed_spares_.back());
    freed_spares_.pop_back();
    if (heir == nullptr || !is_light(heir->place_)) continue;
    turns_.remove(*heir);
    send(*heir, /*spare=*/true, now_us);
    return heir;
  }
  if (turns_.empty() || !has_room(1, now_us)) return nullptr;
  Ticket& ticket = turns_.first(now_us);
  if (!has_room(ticket.place_.weight, now_us)) return nullptr;
  turns_.end_turn();
  turns_.remove(ticket);
  send(ticket, /*spare=*/false, now_us);
  ticket.bulk_ = true;
  return &ticket;
}

void Lane::on_progress(Ticket& ticket, uint64_t now_us) {
  ticket.place_.active_us = now_us;
  placed_.splice(placed_.end(), placed_, ticket.entry_);
}

void Lane::end(Ticket& ticket, Ending ending, size_t response_bytes, uint64_t now_us) {
  if (ticket.waiting() || ending == Ending::kAbandoned) turns_.on_given_up(ticket, now_us);
  if (ticket.waiting()) return turns_.remove(ticket);

  const Place& place = ticket.place_;
  const bool had_place = ticket.state_ == Ticket::State::kPlaced;
  if (had_place) unplace(ticket);
  if (!place.spare) unanswered_ = unanswered_.without(place.weight);
  if (ending == Ending::kAbandoned && had_place && ticket.sequence_ > answered_sequence_) {
    abandoned_.emplace(ticket.sequence_, place);
    take(place);
  }
  const bool answered = ending == Ending::kAnswered || ending == Ending::kFailed;
  if (answered || response_bytes > kBulkBytes) {
    size_t& last = large_responses_[sender_of(place) % large_responses_.size()];
    last = response_bytes > kBulkBytes ? sender_of(place) : 0;
  }
  if (!place.spare) {
    if (answered) on_answer(ticket, ending == Ending::kFailed, response_bytes, now_us);
    return;
  }
  // A light call may cost far less than those of other connections, so it says nothing about them.
  if (answered) free_abandoned_before(ticket.sequence_, place.connection);
  if (!turns_.empty()) freed_spares_.push_back(place);
}

void Lane::free_places() {
  while (!placed_.empty()) unplace(*placed_.front());
  free_abandoned_before(UINT64_MAX);
  limit_.restore_credit();
}

bool Lane::has_room(uint32_t weight, uint64_t now_us) {
  const Load load = in_flight_.with(weight);
  return load.is_minimal() || load.weight <= limit_.get(now_us);
}

bool Lane::is_light(const Place& place) const {
  if (light_ == kMaxLight || by_connection_.contains(place.connection)) return false;
  const auto found = light_by_directory_.find(place.directory);
  const size_t light = found != light_by_directory_.end() ? found->second : 0;
  return light + turns_.connections_beside(place) < kMaxLightPerDirectory;
}

void Lane::send(Ticket& ticket, bool spare, uint64_t now_us) {
  Place& place = ticket.place_;
  place.light = spare || is_light(place);
  place.spare = spare;
  place.active_us = ticket.sent_us_ = now_us;
  ticket.state_ = Ticket::State::kPlaced;
  ticket.sequence_ = ++last_sequence_;
  if (!spare) unanswered_ = unanswered_.with(place.weight);
  ticket.in_burst_ = !spare && !unanswered_.is_minimal();
  if (ticket.in_burst_) crowded_sequence_ = ticket.sequence_;
  if (unanswered_.weight > Limit::kCredit) beyond_credit_sequence_ = ticket.sequence_;
  ticket.bulk_ =
      large_ || large_responses_[sender_of(place) % large_responses_.size()] == sender_of(place);
  if (unused_entries_.empty()) unused_entries_.emplace_back();
  ticket.entry_ = unused_entries_.begin();
  *ticket.entry_ = &ticket;
  placed_.splice(placed_.end(), unused_entries_, ticket.entry_);
  ++by_connection_[place.connection];
  take(place);
}

void Lane::on_answer(const Ticket& ticket, bool failed, size_t response_bytes, uint64_t now_us) {
  answered_sequence_ = std::max(answered_sequence_, ticket.sequence_);
  free_abandoned_before(answered_sequence_);
  // A few lists that fill neither the link nor the members' CPUs have waited for something else, such
  // as the disk or the leader.
  const bool harmless = kind_ == Kind::kList && response_bytes <= kBulkBytes && !starved_ &&
                        ticket.sequence_ > beyond_credit_sequence_;
  const Place& place = ticket.place_;
  const bool like_waiting =
      limit_.has_credit() && ticket.in_burst_ && turns_.are_mostly_like(place);
  limit_.on_answer({.weight = place.weight,
                    .latency_us = now_us - ticket.sent_us_,
                    .alone = ticket.sequence_ > crowded_sequence_,
                    .failed = failed,
                    .like_waiting = like_waiting,
                    .harmless = harmless,
                    .calls_remain = unanswered_.calls > 0,
                    .calls_wait = !turns_.empty()},
                   now_us);
}

void Lane::take(const Place& place) {
  if (place.light) {
    ++light_by_directory_[place.directory];
    ++light_;
  }
  if (!place.spare) in_flight_ = in_flight_.with(place.weight);
}

void Lane::release(const Place& place) {
  if (place.light) {
    count_down(light_by_directory_, place.directory);
    --light_;
  }
  if (!place.spare) in_flight_ = in_flight_.without(place.weight);
}

void Lane::unplace(Ticket& ticket) {
  ticket.state_ = Ticket::State::kUnplaced;
  unused_entries_.splice(unused_entries_.begin(), placed_, ticket.entry_);
  count_down(by_connection_, ticket.place_.connection);
  release(ticket.place_);
}

void Lane::free_abandoned_before(uint64_t sequence, std::optional<size_t> connection) {
  for (auto each = abandoned_.begin(); each != abandoned_.end() && each->first < sequence;) {
    if (connection && connection != each->second.connection) {
      ++each;
      continue;
    }
    release(each->second);
    each = abandoned_.erase(each);
  }
}

void Lane::free_silent_places(uint64_t now_us) {
  const uint64_t silence_us = has_unknown_cost() && starved_ ? kStarvedSilenceUs : kSilenceUs;
  const auto is_silent = [&](const Place& place) { return place.active_us + silence_us <= now_us; };
  while (!placed_.empty() && is_silent(placed_.front()->place_)) {
    // Large writes are probably behind those of other hosts, and another burst would add to them.
    if (large_) limit_.end_credit();
    unplace(*placed_.front());
  }
  while (!abandoned_.empty() && is_silent(abandoned_.begin()->second)) {
    free_abandoned_before(abandoned_.begin()->first + 1);
    // Lists and logins run side by side, so under overload all may be abandoned before one is late.
    if (has_unknown_cost() && !turns_.empty()) limit_.end_credit();
  }
}

}  // namespace gatehouse::queue
