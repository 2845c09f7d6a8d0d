// Turns: the waiting calls of one lane, and the order in which they are sent.
//
// Turns go round the directories, and within each directory round the connections.
//
// A connection's calls are sent in order, unless the directory's clients give up calls. Then the
// oldest would be sent just in time to be abandoned too, so calls that have used half of their time
// go last.
//
// Pure: time comes in with each call. One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "proxy/queue/ticket.h"

namespace gatehouse::queue {

class Turns {
 public:
  bool empty() const { return directories_.empty(); }
  // Of the directory of `place`.
  size_t calls_beside(const Place& place) const;
  size_t connections_beside(const Place& place) const;
  // At most so many of the waiting calls would be sent before a new one with this place.
  size_t calls_ahead(const Place& place) const;
  // The oldest waiting call with the same directory and connection, or null.
  Ticket* first_like(const Place& place) const;
  bool has(size_t connection) const;
  // Whether most waiting calls have its directory or its connection.
  bool are_mostly_like(const Place& place) const;

  void add(Ticket& ticket);
  void remove(Ticket& ticket);
  // The call whose turn it is. These two require a waiting call.
  Ticket& first(uint64_t now_us);
  void end_turn();
  // The call may be waiting, or may have been sent.
  void on_given_up(const Ticket& ticket, uint64_t now_us);

  void add_backlogs(std::vector<Backlog>& backlogs, uint64_t now_us) const;

 private:
  // Items that take turns, and are found by a hash.
  template <typename Item>
  class Ring {
   public:
    bool empty() const { return items_.empty(); }
    size_t size() const { return items_.size(); }
    const std::list<Item>& items() const { return items_; }
    Item& front() { return items_.front(); }
    void rotate() { items_.splice(items_.end(), items_, items_.begin()); }
    Item* find(size_t key) const {
      const auto found = index_.find(key);
      return found != index_.end() ? &*found->second : nullptr;
    }
    Item& find_or_add(size_t key) {
      const auto [entry, added] = index_.try_emplace(key);
      if (added) entry->second = items_.emplace(items_.end());
      return *entry->second;
    }
    void erase(size_t key) { items_.erase(index_.extract(key).mapped()); }

   private:
    std::list<Item> items_;
    std::unordered_map<size_t, typename std::list<Item>::iterator> index_;
  };

  using Calls = std::list<Ticket*>;
  struct Directory {
    Ring<Calls> connections;
    size_t calls = 0;
    uint64_t gave_up_us = 0;   // when a client last gave up a call
    uint64_t patience_us = 0;  // how long it had waited

    bool is_stale(const Ticket& ticket, uint64_t now_us) const;
  };

  Ring<Directory> directories_;
};

}  // namespace gatehouse::queue
