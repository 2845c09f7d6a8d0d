// ShrinkPoll: notices that keys have been deleted from a range that is too large to be mirrored.
// It only counts them, because a whole fleet may be waiting for the same range.
//
// Thread: the upstream's loop. Destroy before the upstream.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "common/rpc/typed.h"
#include "etcd/client/methods.h"
#include "etcd/key_range.h"
#include "proto/rpc.pb.h"
#include "proxy/mirror/caller.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

class ShrinkPoll {
 public:
  static constexpr uint64_t kIntervalMs = 2000;

  // `on_shrunk` is called once, from a later turn, when there are fewer keys than at the first
  // answer or, if `eager`, than at any earlier one. It may destroy the poll.
  ShrinkPoll(upstream::Upstream& upstream, Caller caller, const etcd::KeyRange& range, bool eager,
             std::function<void()> on_shrunk)
      : upstream_(upstream),
        caller_(std::move(caller)),
        eager_(eager),
        on_shrunk_(std::move(on_shrunk)) {
    request_.set_key(std::string(range.key));
    request_.set_range_end(std::string(range.end));
    request_.set_count_only(true);
    request_.set_serializable(true);
    count();
  }

 private:
  void count() {
    timer_.arm(kIntervalMs);
    call_ = caller_.call(upstream_, client::kRange.path, {}, rpc::serialize_message(request_),
                         [this](const rpc::CallResult& result, std::string_view response) {
                           etcdserverpb::RangeResponse range;
                           if (!result.status.ok() || !rpc::parse_message(response, range).ok())
                             return;
                           if (limit_ < 0 || eager_) limit_ = std::max(limit_, range.count());
                           if (range.count() >= limit_) return;
                           timer_.cancel();
                           std::exchange(on_shrunk_, nullptr)();
                         });
  }

  upstream::Upstream& upstream_;
  const Caller caller_;
  const bool eager_;
  std::function<void()> on_shrunk_;
  etcdserverpb::RangeRequest request_;
  int64_t limit_ = -1;
  std::unique_ptr<rpc::ClientCall> call_;
  env::Timer timer_{upstream_.executor(), [this] { count(); }};
};

}  // namespace gatehouse::mirror
