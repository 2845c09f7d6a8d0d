// Lane: the calls of one kind and size. They share a limit (limit.h), and wait for it in turns
// (turns.h).
//
// A call is *light* if its connection has no other call in flight, and only a few others are light
// or come from waiting connections of its directory. A light call may exceed the limit.
//
// A call keeps its place until a member has answered it. If its client leaves first, the member may
// still be working on it, so the place stays taken until a later call is answered. Any place is
// freed once its call has been silent for a second, because a stall is not overload.
//
// Only FairQueue uses it; see there for the contracts. Pure; one thread at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <unordered_map>
#include <vector>

#include "proxy/queue/limit.h"
#include "proxy/queue/ticket.h"
#include "proxy/queue/turns.h"

namespace gatehouse::queue {

class Lane {
 public:
  // So many calls, or so much work, may be in flight whatever the limit. It is too little to delay
  // anybody, and enough for an ordinary client while others delay the members.
  static constexpr size_t kMinCalls = 2;
  static constexpr uint64_t kMinWeight = 32;
  static constexpr size_t kMaxLightPerDirectory = 4;
  static constexpr size_t kMaxLight = 8;
  static constexpr uint64_t kSilenceUs = 1'000'000;
  // Of lists and logins, while the members are short of CPU time. They are then still running.
  static constexpr uint64_t kStarvedSilenceUs = 8'000'000;

  enum class Size : uint8_t { kAny, kLarge };

  explicit Lane(Kind kind, Size size = Size::kAny)
      : kind_(kind),
        large_(size == Size::kLarge),
        limit_(kind == Kind::kWrite ? Limit::kOfWrites : Limit::kOfReads) {}

  const Turns& turns() const { return turns_; }
  void set_round_trip(uint64_t round_trip_us) { limit_.set_round_trip(round_trip_us); }
  void set_starved(bool starved) { starved_ = starved; }

  bool enter(Ticket& ticket, uint64_t now_us);
  Ticket* next(uint64_t now_us);
  void on_progress(Ticket& ticket, uint64_t now_us);
  void end(Ticket& ticket, Ending ending, size_t response_bytes, uint64_t now_us);
  void free_places();

 private:
  using Counts = std::unordered_map<size_t, size_t>;  // has no zeros

  struct Load {
    size_t calls = 0;
    uint64_t weight = 0;

    Load with(uint32_t more) const { return {.calls = calls + 1, .weight = weight + more}; }
    Load without(uint32_t less) const { return {.calls = calls - 1, .weight = weight - less}; }
    bool is_minimal() const { return calls <= kMinCalls || weight <= kMinWeight; }
  };

  bool has_unknown_cost() const { return kind_ == Kind::kList || kind_ == Kind::kLogin; }
  bool has_room(uint32_t weight, uint64_t now_us);
  bool is_light(const Place& place) const;
  void send(Ticket& ticket, bool spare, uint64_t now_us);
  void on_answer(const Ticket& ticket, bool failed, size_t response_bytes, uint64_t now_us);
  void take(const Place& place);
  void release(const Place& place);
  void unplace(Ticket& ticket);
  void free_abandoned_before(uint64_t sequence, std::optional<size_t> connection = std::nullopt);
  void free_silent_places(uint64_t now_us);

  const Kind kind_;
  const bool large_;
  bool starved_ = false;
  Limit limit_;
  Turns turns_;

  std::list<Ticket*> placed_;            // the one that has been silent the longest is first
  std::list<Ticket*> unused_entries_;    // for placed_
  std::map<uint64_t, Place> abandoned_;  // by sequence
  uint64_t last_sequence_ = 0;
  uint64_t answered_sequence_ = 0;
  Load unanswered_;                // calls in flight that are not spare, with or without a place
  uint64_t crowded_sequence_ = 0;  // of the last call that took them beyond the minimum
  uint64_t beyond_credit_sequence_ = 0;  // and beyond the first credit

  Counts by_connection_;  // of placed_
  // These also count the abandoned places. The first leaves out the spare ones.
  Load in_flight_;
  Counts light_by_directory_;
  size_t light_ = 0;

  // Spare places that have just been freed. Their connections may be light again.
  std::vector<Place> freed_spares_;
  // Hashes of a connection and a directory whose last response was large. A collision forgets one.
  std::array<size_t, 256> large_responses_ = {};
};

}  // namespace gatehouse::queue
