#include "proxy/host/dns/kept_records.h"

#include <algorithm>
#include <utility>

#include "proto/rpc.pb.h"

namespace gatehouse::dns {

KeptRecords::KeptRecords(env::Executor& executor, sources::KeptContext& host,
                         std::function<void()> on_change)
    : executor_(executor),
      instances_(
          host, [this](const std::string& key) { return live_.find(key) != nullptr; },
          [this, on_change = std::move(on_change)] {
            on_change();
            wake_due();
          }) {}

bool KeptRecords::use(const std::vector<std::string>& paths, bool may_wait) {
  using Use = sources::KeptInstances::Use;
  may_wait = may_wait && waiters() < kMaxWaiters;
  awaited_.clear();
  for (const std::string& path : paths) {
    instances_.use(path, may_wait ? Use::kAwaited : Use::kOnce);
    if (may_wait && instances_.pending(path)) awaited_.push_back(path);
  }
  return !awaited_.empty();
}

void KeptRecords::wait(UniqueFunction<void()> ready) {
  waiters_.push_back({std::move(awaited_), executor_.now_ms() + kMaxWaitMs, std::move(ready)});
  if (!timer_.armed()) timer_.arm(kMaxWaitMs);
}

void KeptRecords::wake() {
  timer_.cancel();
  for (Waiter& waiter : std::exchange(waiters_, {})) waiter.ready();
}

void KeptRecords::wake_due() {
  const uint64_t now = executor_.now_ms();
  const auto is_pending = [this](const std::string& path) { return instances_.pending(path); };
  std::vector<Waiter> due;
  for (Waiter& waiter : std::exchange(waiters_, {})) {
    const bool waits = now < waiter.until_ms && std::ranges::any_of(waiter.paths, is_pending);
    (waits ? waiters_ : due).push_back(std::move(waiter));
  }
  waiters_.empty() ? timer_.cancel() : timer_.arm(waiters_.front().until_ms - now);
  for (Waiter& waiter : due) waiter.ready();
}

keys::Tree KeptRecords::merge(const keys::Tree& live) {
  live_.diff(live, [&](const keys::Entry& entry, bool added) {
    if (added) return instances_.on_put(entry.key());
    if (live.find(entry.key()) == nullptr) instances_.on_deleted(entry.key(), entry.value());
  });
  live_ = live;
  keys::Tree all = live;
  const keys::Tree before = std::exchange(added_, {});
  instances_.visit([&](const std::string& key, const std::string& value) {
    keys::EntryRef entry = before.get(key);
    if (!entry || entry->value() != value) {
      mvccpb::KeyValue pair;
      pair.set_key(key);
      pair.set_value(value);
      entry = keys::EntryRef::parse(pair.SerializeAsString());
    }
    added_.put(entry);
    all.put(std::move(entry));
  });
  return all;
}

}  // namespace gatehouse::dns
