#include "proxy/queue/turns.h"

#include <algorithm>

#include "common/base/check.h"

namespace gatehouse::queue {

size_t Turns::calls_beside(const Place& place) const {
  const Directory* const directory = directories_.find(place.directory);
  return directory != nullptr ? directory->calls : 0;
}

size_t Turns::connections_beside(const Place& place) const {
  const Directory* const directory = directories_.find(place.directory);
  return directory != nullptr ? directory->connections.size() : 0;
}

size_t Turns::calls_ahead(const Place& place) const {
  const Directory* const directory = directories_.find(place.directory);
  if (directory == nullptr) return directories_.size();
  const Calls* const own = directory->connections.find(place.connection);
  const size_t connections = directory->connections.size();
  const size_t turns = own != nullptr ? (own->size() + 1) * connections : connections + 1;
  return turns * directories_.size() - 1;
}

Ticket* Turns::first_like(const Place& place) const {
  const Directory* const directory = directories_.find(place.directory);
  if (directory == nullptr) return nullptr;
  const Calls* const calls = directory->connections.find(place.connection);
  return calls != nullptr ? calls->front() : nullptr;
}

bool Turns::has(size_t connection) const {
  return std::ranges::any_of(directories_.items(), [connection](const Directory& each) {
    return each.connections.find(connection) != nullptr;
  });
}

bool Turns::are_mostly_like(const Place& place) const {
  const Directory* const own = directories_.find(place.directory);
  size_t all = 0;
  size_t like = 0;
  for (const Directory& each : directories_.items()) {
    all += each.calls;
    if (&each == own) {
      like += each.calls;
    } else if (const Calls* const calls = each.connections.find(place.connection)) {
      like += calls->size();
    }
  }
  return 2 * like > all;
}

void Turns::add(Ticket& ticket) {
  Directory& directory = directories_.find_or_add(ticket.place_.directory);
  Calls& calls = directory.connections.find_or_add(ticket.place_.connection);
  ticket.entry_ = calls.insert(calls.end(), &ticket);
  ++directory.calls;
}

void Turns::remove(Ticket& ticket) {
  Directory* const directory = directories_.find(ticket.place_.directory);
  CHECK(directory != nullptr);
  Calls* const calls = directory->connections.find(ticket.place_.connection);
  CHECK(calls != nullptr);
  calls->erase(ticket.entry_);
  if (calls->empty()) directory->connections.erase(ticket.place_.connection);
  if (--directory->calls == 0) directories_.erase(ticket.place_.directory);
}

// Passes over the connections that have only stale calls.
Ticket& Turns::first(uint64_t now_us) {
  constexpr size_t kMaxPassedOver = 256;  // bounds the work for one call
  CHECK(!empty());
  Directory& directory = directories_.front();
  Ring<Calls>& connections = directory.connections;
  for (size_t passed = 0; passed < std::min(connections.size(), kMaxPassedOver); ++passed) {
    const Calls& calls = connections.front();
    if (!directory.is_stale(*calls.front(), now_us)) return *calls.front();
    if (!directory.is_stale(*calls.back(), now_us)) return *calls.back();
    connections.rotate();
  }
  return *connections.front().back();
}

void Turns::end_turn() {
  directories_.front().connections.rotate();
  directories_.rotate();
}

void Turns::on_given_up(const Ticket& ticket, uint64_t now_us) {
  Directory* const directory = directories_.find(ticket.place_.directory);
  if (directory == nullptr) return;
  directory->gave_up_us = now_us;
  directory->patience_us = now_us - ticket.entered_us_;
}

void Turns::add_backlogs(std::vector<Backlog>& backlogs, uint64_t now_us) const {
  std::unordered_map<size_t, size_t> rows;  // by connection
  for (const Directory& directory : directories_.items()) {
    for (const Calls& calls : directory.connections.items()) {
      const Ticket& oldest = *calls.front();
      const auto [row, added] = rows.try_emplace(oldest.place_.connection, backlogs.size());
      if (added) backlogs.push_back({oldest.client_, oldest.kind_, 0, 0});
      Backlog& backlog = backlogs[row->second];
      backlog.calls += calls.size();
      backlog.longest_wait_us = std::max(backlog.longest_wait_us, now_us - oldest.entered_us_);
    }
  }
}

// A call without a deadline is assumed to be as patient as the last that was given up, until it has
// proved otherwise.
bool Turns::Directory::is_stale(const Ticket& ticket, uint64_t now_us) const {
  if (now_us > gave_up_us + patience_us) return false;
  const uint64_t waited_us = now_us - ticket.entered_us_;
  if (ticket.deadline_us_ != UINT64_MAX) return now_us + waited_us > ticket.deadline_us_;
  return waited_us > patience_us / 2 && waited_us < patience_us * 5 / 4;
}

}  // namespace gatehouse::queue
