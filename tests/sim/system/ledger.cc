#include "tests/sim/system/ledger.h"

#include <algorithm>
#include <map>
#include <span>
#include <utility>

#include "common/base/check.h"
#include "etcd/key_value.h"

namespace gatehouse::system_sim {

size_t Epoch::position_after(int64_t revision) const {
  const auto older = [revision](const Change& change) { return change.revision <= revision; };
  return static_cast<size_t>(std::partition_point(changes.begin(), changes.end(), older) -
                             changes.begin());
}

size_t Epoch::find(std::string_view prefix, size_t from) const {
  while (from < changes.size() && !changes[from].key.starts_with(prefix)) ++from;
  return from;
}

const Change* Epoch::next(std::string_view prefix, int64_t revision) const {
  const size_t position = find(prefix, position_after(revision));
  return position < changes.size() ? &changes[position] : nullptr;
}

const Change* Epoch::last(std::string_view key) const {
  const auto found = std::find_if(changes.rbegin(), changes.rend(),
                                  [key](const Change& change) { return change.key == key; });
  return found == changes.rend() ? nullptr : &*found;
}

std::string Epoch::range(std::string_view prefix, int64_t revision) const {
  std::map<std::string_view, std::string_view> records;
  for (const Change& change : changes) {
    if (change.revision > revision) break;
    if (change.key.starts_with(prefix)) records[change.key] = change.record;
  }
  std::string all;
  for (const auto& [key, record] : records) all += record;
  return all;
}

bool Epoch::matches(const mvcc::View& view) const {
  Ledger ledger;
  ledger.extend(view, 0);
  const Epoch& own = ledger.current();
  const auto uncompacted = [&](const Epoch& epoch) {
    return std::span(epoch.changes)
        .first(epoch.position_after(view.revision()))
        .subspan(epoch.position_after(view.compacted()));
  };
  const auto same = [](const Change& a, const Change& b) {
    return a.revision == b.revision && a.key == b.key && a.record == b.record;
  };
  return view.revision() <= revision() &&
         own.range("", view.compacted()) == range("", view.compacted()) &&
         std::ranges::equal(uncompacted(own), uncompacted(*this), same);
}

namespace {

// The changes of one revision, from the index, which reaches the intact rows of a damaged page.
// Deletions take the free positions in key order.
std::vector<Change> changes_in_index(const mvcc::View& view, int64_t revision, uint64_t now_ms) {
  const std::string zero(1, '\0');
  std::vector<Change> changes;
  std::vector<mvcc::Item> items;
  view.items(zero, zero, revision - 1, 0, items);
  for (const mvcc::Item& item : items) {
    if (view.count(item.key, {}, revision) == 0)
      changes.push_back({revision, std::string(item.key), "", now_ms});
  }
  items.clear();
  view.items(zero, zero, revision, 0, items);
  std::erase_if(items, [&](const mvcc::Item& item) { return item.modified.main != revision; });
  std::ranges::sort(items, {}, &mvcc::Item::modified);
  for (const mvcc::Item& item : items) {
    changes.insert(changes.begin() + item.modified.sub,
                   {revision, std::string(item.key), std::string(*view.record(item)), now_ms});
  }
  return changes;
}

}  // namespace

void Ledger::extend(const mvcc::View& view, uint64_t now_ms) {
  Epoch& newest = epochs_.back();
  if (view.revision() <= newest.revision()) return;
  const size_t known = newest.changes.size();
  const bool intact =
      view.history(newest.revision() + 1, view.revision(), [&](const mvcc::View::Row& row) {
        etcd::KeyValue pair;
        const bool parsed = etcd::parse_key_value(row.record, pair);
        CHECK(parsed);
        if (pair.key.empty()) return true;  // the marker of a bump
        newest.changes.push_back({row.revision.main, std::string(pair.key),
                                  std::string(row.tombstone ? "" : row.record), now_ms});
        return true;
      });
  if (intact) return;
  newest.changes.resize(known);
  for (int64_t revision = newest.revision() + 1; revision <= view.revision(); ++revision) {
    for (Change& change : changes_in_index(view, revision, now_ms))
      newest.changes.push_back(std::move(change));
  }
}

void Ledger::restore(int64_t revision, int64_t bump) {
  Epoch restored = current();
  restored.changes.resize(restored.position_after(revision));
  restored.first_revision = revision + bump;
  epochs_.push_back(std::move(restored));
}

}  // namespace gatehouse::system_sim
