#include "proxy/queue/turns.h"

#include <algorithm>
#include <string>

#include "common/base/check.h"

namespace gatehouse::queue {

void Turns::add(Ticket& ticket) {
  auto known = clients_.find(ticket.client_name_);
  if (known == clients_.end()) {
    const auto added = newcomers_.insert(newcomers_.end(), {std::string(ticket.client_name_), {}});
    known = clients_.emplace(added->name, added).first;
  }
  ticket.client_ = known->second;
  ticket.entry_ = ticket.client_->calls.insert(ticket.client_->calls.end(), &ticket);
  ++calls_;
}

void Turns::remove(Ticket& ticket) {
  --calls_;
  ticket.client_->calls.erase(ticket.entry_);
  if (!ticket.client_->calls.empty()) return;
  clients_.erase(ticket.client_->name);
  (ticket.client_->had_turn ? regulars_ : newcomers_).erase(ticket.client_);
}

Ticket& Turns::take(uint64_t now_us) {
  Ticket& ticket = choose(now_us);
  end_turn(/*served=*/true);
  remove(ticket);
  return ticket;
}

void Turns::on_given_up(const Ticket& ticket, uint64_t now_us) {
  gave_up_us_ = now_us;
  patience_us_ = now_us - ticket.entered_us_;
}

void Turns::add_backlogs(std::vector<Backlog>& backlogs, uint64_t now_us) const {
  for (const Line* each : {&regulars_, &newcomers_}) {
    for (const Ticket::Client& client : *each) {
      const Ticket& oldest = *client.calls.front();
      backlogs.push_back(
          {client.name, oldest.kind_, client.calls.size(), now_us - oldest.entered_us_});
    }
  }
}

Turns::Line& Turns::line() {
  CHECK(!empty());
  if (newcomers_.empty() || regulars_.empty()) return newcomers_.empty() ? regulars_ : newcomers_;
  constexpr size_t kNewcomerWeight = 4;
  const bool due = newcomer_turns_ * regulars_.size() < kNewcomerWeight * newcomers_.size();
  return due ? newcomers_ : regulars_;
}

// Passes over the clients that have only stale calls.
Ticket& Turns::choose(uint64_t now_us) {
  constexpr size_t kMaxPassedOver = 256;  // bounds the work for one call
  for (size_t passed = 0; passed < std::min(clients(), kMaxPassedOver); ++passed) {
    const std::list<Ticket*>& calls = line().front().calls;
    if (!is_stale(*calls.front(), now_us)) return *calls.front();
    if (!is_stale(*calls.back(), now_us)) return *calls.back();
    end_turn(/*served=*/false);
  }
  return *line().front().calls.back();
}

// A call without a deadline is assumed to be as patient as the last that was given up, until it has
// proved otherwise.
bool Turns::is_stale(const Ticket& ticket, uint64_t now_us) const {
  if (now_us > gave_up_us_ + patience_us_) return false;
  const uint64_t waited_us = now_us - ticket.entered_us_;
  if (ticket.deadline_us_ != UINT64_MAX) return now_us + waited_us > ticket.deadline_us_;
  return waited_us > patience_us_ / 2 && waited_us < patience_us_ * 5 / 4;
}

void Turns::end_turn(bool served) {
  Line& current = line();
  newcomer_turns_ = &current == &newcomers_ ? newcomer_turns_ + 1 : 0;
  if (served) current.front().had_turn = true;
  Line& next = served ? regulars_ : current;
  next.splice(next.end(), current, current.begin());
}

}  // namespace gatehouse::queue
