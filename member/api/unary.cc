#include "member/api/unary.h"

#include <algorithm>

#include "common/base/limit.h"
#include "common/base/request_memory.h"
#include "member/api/long_read.h"
#include "member/api/response_cost.h"
#include "member/backend/cache_only.h"

namespace gatehouse::api {

void Unary::on_message(std::string_view message) {
  too_large_ = message.size() > client_memory::max_request_bytes();
  if (!too_large_) request_.assign(message);
}

void Unary::on_half_close() {
  if (too_large_) {
    count_reached(Limit::kRequestBytes);
    return fail(client_memory::request_too_large());
  }
  const Status allowed = context_.callers.check(call_, access_);
  allowed.ok() ? run() : fail(allowed);
}

bool Unary::wait_for_memory(size_t cost, UniqueFunction<void()> resume) {
  if (memory_ != nullptr || !needs_reservation(context_, cost)) return false;
  auto reservation = context_.limits.sort_budget->reserve(requester_of(call_, caller_), cost,
                                                          call_.executor(), std::move(resume));
  if (reservation.ok()) {
    memory_ = *std::move(reservation);
  } else {
    fail(reservation.status());
  }
  return true;
}

void Unary::propose_write(apply::Kind kind, size_t extra_bytes) {
  constexpr size_t kLargeWriteBytes = size_t{32} * 1024;
  const std::shared_ptr<rpc::MemoryBudget>& budget = context_.limits.write_budget;
  const size_t bytes = request_.size() + extra_bytes;
  if (bytes <= kLargeWriteBytes || budget == nullptr) return propose(kind, request_);
  if (const Status identified = identify(); !identified.ok()) return fail(identified);
  const uint64_t deadline_ms = call_.executor().now_ms() + context_.lane.timeout_ms();
  auto reservation = budget->reserve(
      requester_of(call_, caller_), bytes, call_.executor(), [this, kind, deadline_ms] {
        call_.executor().now_ms() < deadline_ms ? propose(kind, request_)
                                                : fail(etcd::errors::kTimedOut.status());
      });
  if (!reservation.ok()) return fail(etcd::errors::kTooManyRequests.status());
  write_turn_ = std::make_shared<WriteTurn>(WriteTurn{budget, *std::move(reservation), this});
}

void Unary::propose_in_turn(const apply::Request& request) {
  auto done = [turn = write_turn_](apply::Outcome outcome) {
    turn->reservation.reset();
    if (turn->call == nullptr) return;
    turn->call->proposal_ = 0;
    turn->call->on_outcome(std::move(outcome));
  };
  proposal_ = context_.lane.propose(request, std::move(done), call_.deadline_ms());
}

Status Unary::for_client(const Status& status) const {
  if (applied_revision_ == 0 || !backend::is_damage(status)) return client_error(context_, status);
  // Never Unavailable, which invites the client to repeat the write.
  return {StatusCode::kDataLoss, status.message() + "; the request was applied at revision " +
                                     std::to_string(applied_revision_) +
                                     ", but its response cannot be read"};
}

void Unary::read_on(env::BackgroundPool& pool, std::function<void()> read,
                    std::function<void()> then) {
  pool.run(
      context_.lane.executor(),
      [read = std::move(read), call = lifetime_.observe()] {
        if (!call.expired()) read();
      },
      lifetime_.guard([then = std::move(then), memory = memory_] { then(); }));
}

void Unary::read_in_background(std::function<void()> read, std::function<void()> then) {
  const auto unfinished = std::make_shared<std::function<void()>>(std::move(read));
  run_in_background(
      [unfinished] {
        if (backend::runs_from_cache(*unfinished)) *unfinished = nullptr;
      },
      [this, unfinished, then = std::move(then)] {
        *unfinished ? list_from_disk(std::move(*unfinished), then) : then();
      });
}

void Unary::answer_kv(apply::Outcome outcome, bool is_txn) {
  if (outcome.pending == nullptr) return answer(outcome.revision, outcome.fields);
  if (proposed_) applied_revision_ = outcome.revision;
  const std::vector<apply::PendingRead>& reads = outcome.pending->reads;
  const bool quick =
      std::ssize(reads) <= kFewKeys &&
      std::ranges::all_of(reads, [](const auto& read) { return read.range_end.empty(); });
  reading_ = std::make_unique<Reading>(*this);
  reading_->plan = std::make_shared<Plan>();
  reading_->plan->outcome = std::move(outcome);
  // Weak, so that a canceled call releases its view without waiting for a thread.
  const auto work = [weak = std::weak_ptr<Plan>(reading_->plan), is_txn] {
    const std::shared_ptr<Plan> plan = weak.lock();
    if (plan == nullptr) return;
    plan->response.emplace(
        KvResponse::plan(plan->outcome.fields, is_txn, *plan->outcome.pending, plan->canceled));
  };
  const auto then = [this] {
    if (reading_ == nullptr) return;
    const std::shared_ptr<Plan> plan = reading_->plan;
    if (!plan->response->ok()) return fail(plan->response->status());
    on_planned(plan->outcome.fields, ***plan->response);
    stream(plan->outcome.revision, std::move(**plan->response));
  };
  if (quick && backend::runs_from_cache(work)) return then();
  // The client is not to blame for this wait, so it gets more than the budget.
  reading_->pin = PinLimit::of_view(context_, max_request_memory_bytes());
  quick ? read_from_disk(work, then) : read_in_background(work, then);
}

void Unary::check_pin() {
  KvResponse* const response = reading_->response;
  if (response != nullptr) {
    if (response->refresh(context_.views.get())) {
      reading_->pin.reset();
      return reading_->timer.arm(PinLimit::kRefreshMs);
    }
    if (!reading_->loading) {
      if (response->try_copy_rest()) return;
      load_if_waiting();
    }
  }
  if (!reading_->pin) reading_->pin = PinLimit::of_view(context_);
  const Status status = reading_->pin->check();
  if (status.ok()) return reading_->timer.arm(PinLimit::kCheckMs);
  abandon();
  fail(status);
}

void Unary::stream(int64_t revision, std::unique_ptr<KvResponse> fields) {
  if (fields->size() <= rpc::max_built_bytes()) {
    std::string whole;
    whole.reserve(HeaderWriter::kMaxBytes + fields->size());
    context_.header.append(whole, revision);
    fields->read_all(whole);
    return fields->status().ok() ? respond(whole) : fail(fields->status());
  }
  memory_.reset();
  reading_ = std::make_unique<Reading>(*this);
  reading_->response = fields.get();
  rpc::ResponseWriter::Response response{{}, std::move(fields), nullptr};
  context_.header.append(response.head, revision);
  response_bytes_ = response.head.size() + response.source->size();
  writer_ = std::make_unique<rpc::ResponseWriter>(
      call_, std::move(response), [this](const Status& status) { finish(for_client(status)); });
  write();
}

void Unary::write() {
  if (writer_ == nullptr || reading_ == nullptr || reading_->loading || !call_.can_send()) return;
  writer_->write();
  load_if_waiting();
}

void Unary::load_if_waiting() {
  if (reading_ == nullptr || !reading_->response->waiting()) return;
  reading_->loading = true;
  read_from_disk(reading_->response->take_loader(), [this] {
    reading_->loading = false;
    write();
  });
}

}  // namespace gatehouse::api
