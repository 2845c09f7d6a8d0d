// What a connection and its requests cost, and what happens when that does not fit.
//
// A health check cannot be recognized before its connection has been accepted. So a connection for
// which there is no lasting room is still served, but only until a newer one needs its memory.
// One that wants to watch changes places with an idle one, so leaked connections exclude nobody.

#include <algorithm>
#include <atomic>
#include <iterator>
#include <optional>

#include "common/base/limit.h"
#include "common/base/standing_memory.h"
#include "common/httpio/server_connection.h"
#include "common/httpio/server_worker.h"

namespace gatehouse::httpio {

using client_memory::fits_below;
using client_memory::Mark;

namespace {

// The sum of fixed_bytes_ over the temporary connections of the process.
std::atomic<size_t> temporary_bytes{0};

}  // namespace

void ServerConnection::add_fixed_memory(size_t bytes) {
  if (options_.refuse == nullptr) return;
  end_temporary();
  fixed_bytes_ += bytes;
  update_memory();
  if (fits_below(Mark::kConnections)) return worker_.keep_temporary_connections();
  begin_temporary();
  worker_.evict_temporary_connections(bytes);
}

void ServerConnection::begin_temporary() {
  temporary_ = worker_.temporary_.insert(worker_.temporary_.end(), this);
  temporary_bytes += fixed_bytes_;
}

void ServerConnection::end_temporary() {
  if (!temporary_) return;
  worker_.temporary_.erase(*temporary_);
  temporary_.reset();
  temporary_bytes -= fixed_bytes_;
}

void ServerConnection::update_memory() {
  if (options_.refuse == nullptr) return;
  if (session_ != nullptr) requests_ = std::min(requests_, session_->active_streams());
  // One request is always included, so that a sequential client does not touch the account.
  memory_.set(fixed_bytes_ + std::max<size_t>(requests_, 1) * kRequestBytes);
}

Status ServerConnection::admit(const http::RequestHead& request) {
  // The account is shared by all threads, so a burst of requests updates it only now and then.
  constexpr size_t kRequestsPerUpdate = 16;
  constexpr size_t kCrowdedRequests = 256;
  if (options_.refuse == nullptr) return Status();
  requests_ = std::min(requests_, session_->active_streams() - 1);
  if (requests_ >= kCrowdedRequests && !client_memory::has_room(0)) return client_memory::refusal();
  if (!fits_below(Mark::kManyWatches)) {
    const std::string_view target = request.path;
    const bool watch = is_watch(target.substr(0, target.find('?')));
    if (watch && temporary_ && worker_.demote_idle_connection()) end_temporary();
    const std::optional<Mark> mark =
        client_memory::mark_for({.watch = watch,
                                 .on_temporary_connection = temporary_.has_value(),
                                 .open_requests = requests_});
    if (mark && !fits_below(*mark)) {
      count_reached(Limit::kWatchers);
      return client_memory::standing_refusal();
    }
  }
  if (++requests_ % kRequestsPerUpdate == 0) update_memory();
  return Status();
}

bool ServerConnection::is_watch(std::string_view path) const {
  return options_.is_watch != nullptr && options_.is_watch(path);
}

void ServerConnection::evict() {
  count_reached(Limit::kConnections);
  const Status why = client_memory::standing_refusal();
  if (worker_.observer_ != nullptr) worker_.observer_->on_no_memory(stream_->peer(), why);
  // A refusal from this turn has not been written yet.
  if (state_ == State::kServing) flush(kWriteBytes);
  close(why);
}

void ServerWorker::keep_temporary_connections() {
  while (!temporary_.empty()) temporary_.front()->end_temporary();
}

bool ServerWorker::demote_idle_connection() {
  constexpr size_t kMaxExamined = 256;
  for (size_t i = 0; i < std::min(connections_.size(), kMaxExamined); ++i) {
    ServerConnection& each = *connections_[next_to_demote_++ % connections_.size()];
    if (each.temporary_ || each.requests_ != 0) continue;
    each.begin_temporary();
    return true;
  }
  return false;
}

void ServerWorker::evict_temporary_connections(size_t bytes) {
  // Whatever the other loops and ports have taken: a flood leaves the metrics port alone.
  constexpr size_t kGuaranteedConnections = 8;
  constexpr size_t kMaxExamined = 64;
  size_t freed = 0;
  while (freed < bytes && temporary_.size() > kGuaranteedConnections &&
         temporary_bytes > client_memory::max_bytes() / 16) {
    // An idle one goes first, unless it is so young that its first request may be on the way.
    const auto old_end = std::next(
        temporary_.begin(), static_cast<ptrdiff_t>(std::min(temporary_.size() / 2, kMaxExamined)));
    const auto idle = std::find_if(temporary_.begin(), old_end, [](const ServerConnection* each) {
      return each->requests_ == 0;
    });
    ServerConnection& victim = idle != old_end ? **idle : *temporary_.front();
    freed += victim.fixed_bytes_;
    victim.evict();
  }
}

}  // namespace gatehouse::httpio
