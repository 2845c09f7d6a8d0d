#include "proxy/dns/kept_records.h"

#include <utility>

#include "proto/rpc.pb.h"

namespace gatehouse::dns {

KeptRecords::KeptRecords(kept::Host& host, std::function<void()> on_change)
    : instances_(
          host, [this](const std::string& key) { return live_.find(key) != nullptr; },
          std::move(on_change)) {}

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
