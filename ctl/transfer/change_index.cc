#include "ctl/transfer/change_index.h"

#include <algorithm>

#include "ctl/transfer/value_text.h"

namespace gatehouse::ctl {
namespace {

constexpr size_t kDirectoriesPerTotal = 3;
constexpr size_t kIndexNodeBytes = 128;

uint64_t hash_key_state(const mvccpb::KeyValue& pair) {
  return std::max<uint64_t>(
      1, std::hash<std::string>()(pair.value()) ^ static_cast<uint64_t>(pair.lease()));
}

void choose_undo_target(Undo& undo) {
  const std::string& prefix = undo.selected.prefix;
  undo.target = prefix.substr(0, prefix.find('\0'));  // no argument holds a NUL
  undo.is_prefix = undo.selected.keys > 1 || undo.target != prefix;
}

}  // namespace

void ChangeIndex::add(const KeyChange& change) {
  if (!complete()) return;
  const mvccpb::Event& event = change.event;
  const Step step{change.revision(), change.time_ms,
                  event.has_prev_kv() ? hash_key_state(event.prev_kv()) : 0,
                  change.operation() == KeyChange::kDelete ? 0 : hash_key_state(event.kv()),
                  change.operation()};
  if (step.revision == previous_.revision && step.operation != previous_.operation)
    mixed_revisions_.push_back(step.revision);
  previous_ = step;
  Steps& steps = keys_[event.kv().key()];
  bytes_ += sizeof(Step) + (steps.empty() ? kIndexNodeBytes + event.kv().key().size() : 0);
  steps.push_back(step);
  if (!complete()) keys_.clear();
}

std::vector<Undo> ChangeIndex::totals() const {
  std::vector<Undo> all;
  for (size_t kind = 0; kind < Burst::kMixed; ++kind) {
    Undo total = select(kind, "", [kind](const Step& step) { return step.operation == kind; });
    if (total.changes > 0) all.push_back(std::move(total));
  }
  if (all.size() > 1) all.push_back(select(Burst::kMixed, "", [](const Step&) { return true; }));
  return all;
}

std::vector<Undo> ChangeIndex::directories(const Undo& total) const {
  const size_t kind = total.selected.kind;
  const Selector selects = [kind](const Step& step) { return step.operation == kind; };
  std::map<std::string_view, uint64_t> counts;
  for (const auto& [key, steps] : keys_) {
    const size_t slash = key.find('/', total.selected.prefix.size());
    if (slash != std::string::npos && std::ranges::any_of(steps, selects))
      ++counts[std::string_view(key).substr(0, slash + 1)];
  }
  std::vector<Undo> parts;
  while (parts.size() < kDirectoriesPerTotal && !counts.empty()) {
    const auto largest =
        std::ranges::max_element(counts, {}, [](const auto& each) { return each.second; });
    if (largest->second == 1) break;
    parts.push_back(select(kind, std::string(largest->first), selects));
    counts.erase(largest);
  }
  return parts;
}

Undo ChangeIndex::undo_of(const Burst& burst) const {
  if (!complete()) {
    Undo undo{.selected = burst, .changes = burst.keys, .base = burst.revisions.last};
    choose_undo_target(undo);
    return undo;
  }
  return select(burst.kind, burst.prefix, [&](const Step& step) {
    if (step.revision < burst.revisions.first || step.revision > burst.revisions.last) return false;
    const bool mixed = std::ranges::binary_search(mixed_revisions_, step.revision);
    return burst.kind == (mixed ? Burst::kMixed : step.operation);
  });
}

Undo ChangeIndex::select(size_t kind, const std::string& prefix, const Selector& selects) const {
  Undo undo{.selected = {.kind = kind, .revisions = {INT64_MAX, 0}}};
  Burst& all = undo.selected;
  for (const auto& [key, steps] : keys_) {
    if (!key.starts_with(prefix) || std::ranges::none_of(steps, selects)) continue;
    if (all.keys++ == 0) all.prefix = key;
    all.prefix.resize(common_prefix_size(all.prefix, key));
    bool in_effect = false;
    for (const Step& step : steps) {
      // A job that ran again has rewritten its values. With an earlier base, they would be skipped.
      in_effect = selects(step) || (in_effect && step.before == step.after);
      if (in_effect) undo.base = std::max(undo.base, step.revision);
      if (!selects(step)) continue;
      ++undo.changes;
      all.revisions.last = std::max(all.revisions.last, step.revision);
      if (step.revision >= all.revisions.first) continue;
      all.revisions.first = step.revision;
      all.first_ms = step.time_ms;
      undo.first_key = key;
    }
  }
  choose_undo_target(undo);
  // rollback refuses a prefix that ends in the middle of a directory's name.
  bool has_sibling = false;
  bool has_directory = false;
  for (const auto& [key, steps] : keys_) {
    if (!undo.is_prefix || !key.starts_with(undo.target)) continue;
    has_sibling = has_sibling || continues_name(undo.target, key);
    has_directory = has_directory || key.find('/', undo.target.size()) != std::string::npos;
  }
  while (has_sibling && has_directory && !ends_at_separator(undo.target)) undo.target.pop_back();
  const Selector none = [](const Step&) { return false; };
  for (const auto& [key, steps] : keys_) {
    if (undo.is_prefix ? key.starts_with(undo.target) : key == undo.target)
      add_effect(key, steps, key.starts_with(prefix) ? selects : none, undo);
  }
  return undo;
}

void ChangeIndex::add_effect(const std::string& key, const Steps& steps, const Selector& selects,
                             Undo& undo) {
  const auto first =
      std::ranges::lower_bound(steps, undo.selected.revisions.first, {}, &Step::revision);
  const auto later = std::ranges::upper_bound(steps, undo.base, {}, &Step::revision);
  if (first >= later) return;
  const uint64_t wanted = first->before;
  const uint64_t at_base = std::prev(later)->after;
  const uint64_t current = steps.back().after;
  const bool selected = std::any_of(first, later, selects);
  // The planner cannot tell that an absent key was created and deleted again.
  if (later != steps.end() && (at_base != 0 || current != 0)) {
    if (wanted != current && (selected || wanted != at_base)) undo.skipped.push_back(key);
    return;
  }
  if (wanted != at_base) ++(wanted == 0 ? undo.deletes : undo.restores);
  const auto is_other = [&](const Step& step) {
    return step.before != step.after && !selects(step);
  };
  if ((selected || wanted != at_base) && std::any_of(first, later, is_other))
    undo.others.push_back(key);
}

}  // namespace gatehouse::ctl
