// ProvisionalWatch: guards an anonymous watcher that was created on a mirror while no member could
// confirm that authentication is off. The mirror sends it no events. At the first one it moves,
// with its position, to a member, which decides whether it may continue.
//
// Thread: the watcher's loop.
#pragma once

#include <memory>
#include <string_view>

#include "common/base/check.h"
#include "common/env/executor.h"
#include "proxy/mirror/watch_group.h"

namespace gatehouse::proxy::api {

class ProvisionalWatch final : public mirror::WatchOwner {
 public:
  // `on_event` is armed when needs_member() becomes true. Both outlive it.
  ProvisionalWatch(mirror::WatchOwner& stream, env::Timer& on_event)
      : stream_(stream), on_event_(on_event) {}

  bool needs_member() const { return needs_member_; }

  // The group asks only when it has something for the watcher, and must not be called back here.
  bool can_send() const override {
    needs_member_ = true;
    if (!on_event_.armed()) on_event_.arm(0);
    return false;
  }
  void send(std::string_view) override { CHECK_MSG(false, "an event for an unconfirmed watcher"); }
  void send_large(std::unique_ptr<mirror::LargeResponse>) override { send({}); }
  void on_idle(mirror::Watcher& watcher) override { stream_.on_idle(watcher); }
  void on_left(mirror::Watcher& watcher) override { stream_.on_left(watcher); }

 private:
  mirror::WatchOwner& stream_;
  env::Timer& on_event_;
  mutable bool needs_member_ = false;
};

}  // namespace gatehouse::proxy::api
