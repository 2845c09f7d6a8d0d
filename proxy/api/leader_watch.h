// LeaderWatch: finds out whether the cluster has a leader, without credentials or periodic requests.
// It keeps a Watch stream that has no watchers and requires a leader, which members end without one.
//
// Thread: the upstream's loop.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "common/rpc/client.h"
#include "etcd/client/methods.h"
#include "etcd/errors.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

class LeaderWatch final : private rpc::ClientHandler {
 public:
  // `upstream` outlives it.
  explicit LeaderWatch(upstream::Upstream& upstream) : upstream_(upstream) {}

  // Call it at least once a second. Returns whether members have kept refusing the stream for
  // longer than an election takes.
  bool leaderless() {
    if (!call_) {
      call_ = upstream_.start(client::kWatch.path,
                              {.stream = true, .repeat = upstream::Repeat::kUntilAnswered},
                              {.metadata = {{"hasleader", "true"}}}, *this);
    }
    return refused_lately() && last_refusal_ms_ >= first_refusal_ms_ + kElectionMs;
  }
  void stop() { call_.reset(); }

 private:
  static constexpr uint64_t kElectionMs = 2000;

  bool refused_lately() const {
    return last_refusal_ms_ != 0 && upstream_.executor().now_ms() < last_refusal_ms_ + kElectionMs;
  }

  void on_message(std::string_view /*response*/) override { call_->want_message(); }
  void on_finish(const rpc::CallResult& result) override {
    if (etcd::errors::kNoLeader.matches(result.status)) {
      const uint64_t now_ms = upstream_.executor().now_ms();
      if (!refused_lately()) first_refusal_ms_ = now_ms;
      last_refusal_ms_ = now_ms;
    }
    call_.reset();
  }

  upstream::Upstream& upstream_;
  std::unique_ptr<rpc::ClientCall> call_;
  uint64_t first_refusal_ms_ = 0;
  uint64_t last_refusal_ms_ = 0;
};

}  // namespace gatehouse::proxy::api
