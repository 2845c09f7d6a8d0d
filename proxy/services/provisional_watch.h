// ProvisionalWatch: guards an anonymous watcher that was created on a mirror while no member could
// confirm that authentication is off. The watcher gets the history that the mirror had when it lost
// the members, which serializable reads show as well, and nothing newer. At the first newer event
// it has to move to a member, which decides whether it may continue.
//
// Thread: the watcher's loop.
#pragma once

#include <cstdint>
#include <string_view>

#include "common/env/executor.h"
#include "proxy/mirror/mirror.h"
#include "proxy/mirror/watch_group.h"

namespace gatehouse::services {

class ProvisionalWatch final : public mirror::WatchOwner {
 public:
  enum class State : uint8_t {
    kWaiting,
    kNeedsMember,  // an event is held back; the watcher has kept its position
    kLostEvents,   // a response was withheld after the position had advanced: end the stream
  };

  // `on_change` is armed when the state changes. All references outlive it.
  ProvisionalWatch(mirror::WatchOwner& stream, const mirror::Mirror& mirror, env::Timer& on_change)
      : stream_(stream),
        mirror_(mirror),
        on_change_(on_change),
        revision_(mirror.store.revision()) {}

  State state() const { return state_; }

  bool can_send() const override {
    const bool frozen = mirror_.cut_off_since_ms() != 0 && mirror_.store.revision() == revision_;
    if (state_ == State::kWaiting && !frozen) change(State::kNeedsMember);
    return state_ == State::kWaiting && stream_.can_send();
  }

  void send(std::string_view response) override {
    // Another thread feeds the mirror, which may have advanced since can_send().
    if (mirror_.store.revision() != revision_) change(State::kLostEvents);
    if (state_ != State::kLostEvents) stream_.send(response);
  }

  void on_left(mirror::Watcher& watcher) override { stream_.on_left(watcher); }

 private:
  void change(State state) const {
    state_ = state;
    if (!on_change_.armed()) on_change_.arm(0);
  }

  mirror::WatchOwner& stream_;
  const mirror::Mirror& mirror_;
  env::Timer& on_change_;
  const int64_t revision_;
  mutable State state_ = State::kWaiting;
};

}  // namespace gatehouse::services
