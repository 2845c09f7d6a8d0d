#include "proxy/queue/group.h"

#include <algorithm>
#include <utility>

namespace gatehouse::queue {
namespace {

constexpr size_t kSparePlaces = 2;
// With more waiting clients, the spare places would only go to some of them.
constexpr size_t kMaxClientsForSpares = 8;
constexpr uint64_t kMinSilenceUs = 1'000'000;
constexpr uint64_t kStarvedSilenceUs = 8'000'000;
// The hosts of one application would otherwise take each other's uploads for a slow disk.
constexpr uint64_t kMaxUploadBaseUs = 600'000;

}  // namespace

void Group::forget_costs() {
  window_ = {};
  response_weight_ = 1;
}

bool Group::enter(Ticket& ticket, uint64_t now_us) {
  window_.set_round_trip(members_.round_trip_us);
  if (idle()) {
    window_.begin_burst(first_burst(ticket));
    window_.set_max_base(is_upload(ticket) ? kMaxUploadBaseUs : UINT64_MAX);
  }
  advance(now_us);
  const bool fits = turns_.empty() && has_room(ticket, now_us);
  if (!fits) window_.on_full();
  // Identical logins leave the queue together, so a flood of them would pass for light clients.
  const bool has_spares = kind_ != Kind::kLogin && (window_.has_measured() || !starts_small());
  ticket.spare_ = !fits && has_spares && spares_ < kSparePlaces &&
                  turns_.clients() < kMaxClientsForSpares && !turns_.has(ticket.client_name_);
  if (fits || ticket.spare_) {
    ticket.bulk_ = is_bulk(ticket);
    place(ticket, now_us);
    return true;
  }
  ticket.state_ = Ticket::State::kWaiting;
  turns_.add(ticket);
  return false;
}

Ticket* Group::next(uint64_t now_us) {
  advance(now_us);
  while (!turns_.empty()) {
    Ticket& first = turns_.first();
    if (is_too_late(first, now_us)) {
      turns_.remove(first);
      first.state_ = Ticket::State::kTooLate;
      continue;
    }
    if (should_rest(now_us)) break;
    if (!has_room(first, now_us)) {
      window_.on_full();
      break;
    }
    Ticket& ticket = turns_.take(now_us);
    ticket.bulk_ = true;
    place(ticket, now_us);
    return &ticket;
  }
  return nullptr;
}

void Group::on_progress(Ticket& ticket, uint64_t now_us) {
  ticket.active_us_ = now_us;
  placed_.splice(placed_.end(), placed_, ticket.entry_);
}

void Group::end(Ticket& ticket, Ending ending, size_t response_bytes, uint64_t now_us) {
  if (ticket.waiting() || ending == Ending::kAbandoned) turns_.on_given_up(ticket, now_us);
  if (ticket.state_ == Ticket::State::kWaiting) turns_.remove(ticket);
  if (!ticket.waiting()) end_sent(ticket, ending, response_bytes, now_us);
  if (idle()) window_.on_idle();
}

void Group::free_places() {
  while (!placed_.empty()) unplace(*placed_.front());
  free_abandoned_before(UINT64_MAX);
  window_.on_idle();
  window_.begin_burst(Window::kInitialSize);
}

size_t Group::calls_of(std::string_view client, size_t at_most) const {
  size_t calls = 0;
  for (auto each = placed_.begin(); each != placed_.end() && calls < at_most; ++each) {
    calls += (*each)->client_name_ == client ? 1 : 0;
  }
  return calls;
}

void Group::add_excess(Ticket& ticket) {
  ticket.excess_ = true;
  ++excess_;
}

bool Group::is_upload(const Ticket& ticket) {
  return ticket.kind_ == Kind::kWrite && ticket.weight_ > kMaxSmallWeight;
}

// Many hosts may begin at once, and each of their windows adds to the first burst. Next to the members,
// the further round trip costs nothing.
bool Group::starts_small() const { return kind_ == Kind::kList && members_.are_near(); }

uint64_t Group::first_burst(const Ticket& ticket) const {
  // Over a slow link, everything else would wait for a megabyte of uploads. The members may also
  // replicate them as one batch, so that all of them are late.
  if (is_upload(ticket)) return Window::kInitialSize / (members_.are_near() ? 16 : 8);
  if (kind_ == Kind::kLogin) return kUnknownWeight;
  return starts_small() ? Window::kInitialSize / 2 : Window::kInitialSize;
}

bool Group::may_starve_members() const {
  constexpr uint64_t kSlowProbeUs = 200'000;
  return members_.probe_delay_us > kSlowProbeUs && (kind_ == Kind::kList || kind_ == Kind::kLogin);
}

// Even one call of each host can be too many. Calls that are no slower than a probe are not the cause.
bool Group::should_rest(uint64_t now_us) const {
  constexpr uint64_t kSlowUs = 100'000;
  constexpr uint64_t kMaxRestUs = 4'000'000;
  return may_starve_members() && window_.delay_us() > members_.probe_delay_us * 5 / 4 + kSlowUs &&
         now_us < answered_us_ + std::min(4 * window_.delay_us(), kMaxRestUs);
}

// The members apply writes in order, so another one would only wait there instead of here. The window
// reacts a whole round later, by which time many hosts can have sent seconds of work.
bool Group::is_backed_up(uint64_t now_us) const {
  constexpr uint64_t kMinOverdueUs = 100'000;
  if (kind_ != Kind::kWrite || in_flight_ <= Window::kMinSize || placed_.empty()) return false;
  const uint64_t overdue_us =
      members_.round_trip_us + std::max(kMinOverdueUs, window_.allowed_us() * 5 / 4);
  const uint64_t oldest_us = placed_.front()->sent_us_;
  // A quick answer to a later write shows that only the oldest is stuck.
  return now_us > oldest_us + overdue_us && answered_sent_us_ < oldest_us + overdue_us / 2;
}

bool Group::has_room(const Ticket& ticket, uint64_t now_us) const {
  if (is_backed_up(now_us)) return false;
  if (in_flight_ == 0 || in_flight_ + ticket.weight_ <= window_.limit()) return true;
  // Only the answer to a later call frees the places of abandoned ones, so one passes now and then.
  return awaited_ == 0 &&
         now_us >= placed_us_ + (may_starve_members() ? kStarvedSilenceUs
                                                      : 4 * window_.allowed_latency_us());
}

// A call that has hardly waited is sent in any case, as it would be on a direct connection.
bool Group::is_too_late(const Ticket& ticket, uint64_t now_us) const {
  const uint64_t latency_us =
      members_.round_trip_us + std::min(window_.delay_us(), 4 * window_.allowed_us());
  return now_us > ticket.entered_us_ + std::max(latency_us, Window::kTargetUs) &&
         now_us + latency_us > ticket.deadline_us_;
}

// A lone list is taken for small until a response shows otherwise. Behind the bulk of others, it
// might never be answered.
bool Group::is_bulk(const Ticket& ticket) const {
  if (ticket.kind_ == Kind::kWrite && ticket.weight_ > Window::kMinSize) return true;
  if (response_weight_ > Window::kMinSize) return true;
  const bool size_is_known = ticket.kind_ != Kind::kList || window_.has_measured();
  return in_flight_ > Window::kMinSize && !(ticket.spare_ && size_is_known);
}

void Group::advance(uint64_t now_us) {
  // The logins of many hosts can starve the members before a probe has shown it.
  const bool starved = may_starve_members() || kind_ == Kind::kLogin;
  const uint64_t silence_us =
      std::max(starved ? kStarvedSilenceUs : kMinSilenceUs, 2 * window_.allowed_latency_us());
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

void Group::place(Ticket& ticket, uint64_t now_us) {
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
  ticket.round_ = window_.on_sent(in_flight_, ticket.weight_, !turns_.empty(), now_us);
  in_flight_ += ticket.weight_;
}

void Group::unplace(Ticket& ticket) {
  ticket.state_ = Ticket::State::kUnplaced;
  unused_entries_.splice(unused_entries_.begin(), placed_, ticket.entry_);
  release(ticket.weight_, ticket.spare_);
  if (!ticket.spare_) --awaited_;
  if (std::exchange(ticket.excess_, false)) --excess_;
}

void Group::end_sent(Ticket& ticket, Ending ending, size_t response_bytes, uint64_t now_us) {
  const bool had_place = ticket.state_ == Ticket::State::kPlaced;
  if (had_place) unplace(ticket);
  --sent_;
  const uint64_t latency_us = now_us - ticket.sent_us_;
  const uint64_t delay_us = latency_us - std::min(latency_us, members_.round_trip_us);
  if (ending == Ending::kAnswered) {
    answered_sequence_ = std::max(answered_sequence_, ticket.sequence_);
    answered_us_ = now_us;
    answered_sent_us_ = std::max(answered_sent_us_, ticket.sent_us_);
    free_abandoned_before(answered_sequence_);
  } else if (ending == Ending::kAbandoned && had_place && ticket.sequence_ > answered_sequence_) {
    abandoned_.emplace(ticket.sequence_,
                       Abandoned{ticket.weight_, ticket.active_us_, ticket.spare_});
    ticket.spare_ ? ++spares_ : in_flight_ += ticket.weight_;
  }
  if (ending == Ending::kAnswered || weight_of(response_bytes) > response_weight_) {
    response_weight_ = weight_of(response_bytes);
  }
  // The time until a client gave up is a lower bound. It shows overload if it is long, and the
  // members were working meanwhile.
  const bool working =
      may_starve_members() || std::max(answered_us_, members_.working_us) > now_us - latency_us / 2;
  if (ending == Ending::kAnswered ||
      (ending == Ending::kAbandoned && working && delay_us > window_.allowed_us())) {
    // The login of an unknown user is refused at once.
    window_.on_answer(ticket.round_, {.delay_us = delay_us,
                                      .weight = ticket.weight_,
                                      .response_bytes = response_bytes,
                                      .abandoned = ending == Ending::kAbandoned,
                                      .typical = kind_ != Kind::kLogin});
  } else {
    window_.on_no_answer(ticket.round_);
  }
}

void Group::free_abandoned_before(uint64_t sequence) {
  while (!abandoned_.empty() && abandoned_.begin()->first < sequence) {
    release(abandoned_.begin()->second.weight, abandoned_.begin()->second.spare);
    abandoned_.erase(abandoned_.begin());
  }
}

}  // namespace gatehouse::queue
