#include "proxy/api/resumption.h"

#include <string>
#include <string_view>
#include <utility>

#include "etcd/errors.h"
#include "etcd/stream_loss.h"

namespace gatehouse::proxy::api {

namespace {

bool is_leaderless(const Status& status) { return etcd::errors::kNoLeader.matches(status); }

}  // namespace

Resumption::Resumption(const rpc::ServerCall& client, upstream::Upstream& upstream,
                       UniqueFunction<void()> open,
                       UniqueFunction<void(const rpc::CallResult& result)> fail)
    : client_(client),
      upstream_(upstream),
      wants_leader_(rpc::find(client.metadata(), "hasleader") == "true"),
      fail_(std::move(fail)),
      open_timer_(upstream.executor(), std::move(open)),
      patience_timer_(upstream.executor(), [this] { on_patience_over(); }) {}

void Resumption::on_opened() {
  open_timer_.cancel();
  opened_ms_ = upstream_.executor().now_ms();
}

void Resumption::forget_end() {
  end_.reset();
  patience_timer_.cancel();
}

bool Resumption::on_end(const rpc::CallResult& result) {
  if (!etcd::is_stream_loss(result.status)) return false;
  // Its member had none for a while, and no other has one.
  const bool leaderless = end_ && is_leaderless(end_->status) && is_leaderless(result.status);
  if (leaderless && !outlasts_election(client_, upstream_)) return false;
  if (!end_) patience_timer_.arm(wants_leader_ ? kLeaderlessMs : kPatienceMs);
  end_ = result;
  const uint64_t now = upstream_.executor().now_ms();
  const uint64_t due = opened_ms_ + kPauseMs;
  open_timer_.arm(due > now ? due - now : 0);
  return true;
}

void Resumption::cancel() {
  open_timer_.cancel();
  forget_end();
}

void Resumption::on_patience_over() {
  // Thousands of streams take a while to resume. A silent member would end this one's attempt.
  const bool resuming =
      !open_timer_.armed() && end_->executed != rpc::Executed::kYes && upstream_.usable();
  if (resuming || outlasts_outage(client_, upstream_)) return patience_timer_.arm(kPauseMs);
  rpc::CallResult result = *end_;
  cancel();
  if (wants_leader_) result = {etcd::errors::kNoLeader.status(), {}, rpc::Executed::kMaybe};
  fail_(result);
}

}  // namespace gatehouse::proxy::api
