#include "proxy/api/misses.h"

#include <optional>
#include <utility>

#include "common/base/check.h"
#include "common/codec/varint.h"
#include "common/rpc/response_writer.h"
#include "etcd/client/methods.h"
#include "etcd/go_client.h"
#include "etcd/usage/forwarded.h"

namespace gatehouse::proxy::api {

struct Flight {
  std::string key;
  std::string request;
  rpc::Metadata metadata;
  client_memory::OptionalHold memory;  // of a large response that is shared
  std::unique_ptr<MemberCall> call;
  std::list<Misses::Waiter*> now;   // of the call under way
  std::list<Misses::Waiter*> next;  // of the one after it
  int64_t seen_revision = 0;        // when the call began
  std::optional<env::Timer> gathering;
};

namespace {

void append_part(std::string& key, std::string_view part) {
  codec::append_varint(key, part.size());
  key.append(part);
}

}  // namespace

Misses::Misses(upstream::Upstream& upstream, UpstreamLimits limits)
    : upstream_(upstream), limits_(limits) {}

Misses::~Misses() { CHECK(flights_.empty()); }

bool Misses::ask(rpc::Metadata metadata, std::string_view request, bool may_join, Waiter& waiter) {
  // How long a call is held depends on its deadline, and for a Go client on its earlier attempts.
  if (waiter.wait_for_ready() && upstream_.holds_calls() &&
      (waiter.deadline_ms() || etcd::is_from_go_client(metadata))) {
    return join(unique_key(), std::move(metadata), request, may_join, waiter, waiter.deadline_ms());
  }
  std::string key = waiter.accepts_large() ? "L" : "W";
  key += waiter.wait_for_ready() ? 'W' : 'F';
  append_part(key, request);
  for (const auto& [name, value] : metadata) {
    if (name == usage::kForwardedFor) continue;  // a shared read counts for its first client
    append_part(key, name);
    append_part(key, value);
  }
  return join(std::move(key), std::move(metadata), request, may_join, waiter);
}

bool Misses::join(std::string key, rpc::Metadata metadata, std::string_view request, bool may_join,
                  Waiter& waiter, std::optional<uint64_t> deadline_ms) {
  std::unique_ptr<Flight>& slot = flights_[key];
  const bool found = slot != nullptr;
  if (!found) {
    slot = std::make_unique<Flight>();
    slot->key = std::move(key);
    slot->request.assign(request);
    slot->metadata = std::move(metadata);
  }
  Flight& flight = *slot;
  waiter.flight_ = &flight;
  may_join = may_join && waiter.seen_revision() <= flight.seen_revision;
  waiter.list_ = found && !may_join ? &flight.next : &flight.now;
  const bool shared = !waiter.list_->empty();
  waiter.place_ = waiter.list_->insert(waiter.list_->end(), &waiter);
  if (!flight.call) {
    start(flight, deadline_ms);
  } else if (!shared) {
    flight.gathering.emplace(upstream_.executor(), [this, &flight] { start_next_early(flight); });
    flight.gathering->arm(kGatherMs);
  }
  return shared;
}

void Misses::start(Flight& flight, std::optional<uint64_t> deadline_ms) {
  if (flight.now.empty()) {
    for (Waiter* waiter : flight.next) waiter->list_ = &flight.now;
    flight.now.splice(flight.now.end(), flight.next);
  }
  flight.seen_revision = flight.now.front()->seen_revision();
  rpc::CallOptions options;
  options.metadata = flight.metadata;
  options.max_receive_bytes = limits_.max_receive_bytes;
  options.wait_for_ready = flight.now.front()->wait_for_ready();
  options.deadline_ms = deadline_ms;
  MemberCall::Large large;
  if (flight.now.front()->accepts_large()) {
    large = [this, &flight](const MemberCall::Answer& first, size_t size) {
      on_large(flight, first, size);
    };
  }
  flight.memory.reset();
  flight.call = std::make_unique<MemberCall>(
      upstream_, client::kRange.path, upstream::Repeat::kUntilAnswered, std::move(options),
      flight.request, [this, &flight](MemberCall::Answer& answer) { on_answer(flight, answer); },
      std::move(large));
}

void Misses::cancel(Waiter& waiter) {
  if (waiter.list_ == nullptr) return;
  waiter.list_->erase(waiter.place_);
  waiter.list_ = nullptr;
  if (waiter.flight_ == nullptr) return;  // answered, and not told yet
  Flight& flight = *waiter.flight_;
  if (!flight.now.empty()) return;
  if (flight.next.empty()) {
    flights_.erase(flights_.find(flight.key));
  } else if (flight.call) {
    flight.call.reset();
    start(flight);
  }
}

void Misses::start_next(Flight& flight) {
  if (!flight.next.empty()) return start(flight);
  flights_.erase(flights_.find(flight.key));
}

void Misses::start_next_early(Flight& flight) {
  if (flight.next.empty()) return;
  auto earlier = flights_.extract(flight.key);
  const std::string key = std::exchange(flight.key, unique_key());
  earlier.key() = flight.key;
  flights_.insert(std::move(earlier));
  for (Waiter* waiter : std::exchange(flight.next, {})) {
    join(key, flight.metadata, flight.request, /*may_join=*/true, *waiter);
  }
}

void Misses::on_large(Flight& flight, const MemberCall::Answer& first, size_t size) {
  if (flight.now.size() > 1) {
    flight.memory = client_memory::try_hold(size);
    if (flight.memory != nullptr) return;
  }
  Waiter& waiter = *flight.now.front();
  flight.now.pop_front();
  waiter.list_ = nullptr;
  for (Waiter* other : std::exchange(flight.now, {})) {
    join(unique_key(), flight.metadata, flight.request, true, *other);
  }
  std::unique_ptr<MemberCall> call = std::move(flight.call);
  call->allow_resume({&upstream_, flight.metadata, flight.request});
  start_next(flight);
  if (!first.initial.empty()) waiter.on_metadata(first.initial);
  waiter.on_relay(std::move(call), first.response);
}

void Misses::on_answer(Flight& flight, MemberCall::Answer& answer) {
  const std::unique_ptr<MemberCall> call = std::move(flight.call);  // ends with this function
  std::list<Waiter*> told;
  for (Waiter* waiter : flight.now) {
    waiter->list_ = &told;
    waiter->flight_ = nullptr;
  }
  told.splice(told.end(), flight.now);
  SharedResponse shared;
  if (flight.memory != nullptr && answer.result.status.ok()) {
    shared = {flight.memory, rpc::share_response(std::exchange(answer.response, {})),
              answer.result.trailing};
  }
  start_next(flight);
  while (!told.empty()) {
    Waiter& waiter = *told.front();
    told.pop_front();
    waiter.list_ = nullptr;
    if (!answer.initial.empty()) waiter.on_metadata(answer.initial);
    shared.bytes ? waiter.on_shared(shared) : waiter.on_answer(answer.result, answer.response);
  }
}

}  // namespace gatehouse::proxy::api
