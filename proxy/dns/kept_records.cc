#include "proxy/dns/kept_records.h"

#include <utility>

#include "proto/rpc.pb.h"

namespace gatehouse::dns {

KeptRecords::KeptRecords(env::Executor& executor, kept::Host& host, std::function<void()> on_change)
    : executor_(executor),
      instances_(
          host, [this](const std::string& key) { return live_.find(key) != nullptr; },
          [this, on_change = std::move(on_change)] {
            on_change();
            if (instances_.settled()) wake();
          }) {}

bool KeptRecords::use(const std::vector<std::string>& paths, bool may_wait) {
  using Use = kept::KeptInstances::Use;
  may_wait = may_wait && executor_.now_ms() < started_ms_ + kStartMs && waiters() < kMaxWaiters;
  bool waits = false;
  for (const std::string& path : paths) {
    instances_.use(path, may_wait ? Use::kAwaited : Use::kOnce);
    waits = waits || (may_wait && instances_.pending(path));
  }
  return waits;
}

void KeptRecords::wait(UniqueFunction<void()> ready) {
  waiters_.push_back(std::move(ready));
  if (!timer_.armed()) timer_.arm(kMaxWaitMs);
}

void KeptRecords::wake() {
  timer_.cancel();
  for (auto& ready : std::exchange(waiters_, {})) ready();
}

mirror::Tree KeptRecords::merge(const mirror::Tree& live) {
  live_.diff(live, [&](const mirror::Entry& entry, bool added) {
    if (added) return instances_.on_put(entry.key());
    if (live.find(entry.key()) == nullptr) instances_.on_deleted(entry.key(), entry.value());
  });
  live_ = live;
  mirror::Tree all = live;
  const mirror::Tree before = std::exchange(added_, {});
  instances_.visit([&](const std::string& key, const std::string& value) {
    mirror::EntryRef entry = before.get(key);
    if (!entry || entry->value() != value) {
      mvccpb::KeyValue pair;
      pair.set_key(key);
      pair.set_value(value);
      entry = mirror::EntryRef::parse(pair.SerializeAsString());
    }
    added_.put(entry);
    all.put(std::move(entry));
  });
  return all;
}

}  // namespace gatehouse::dns
