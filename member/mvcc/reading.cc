#include "member/mvcc/reading.h"

#include <algorithm>

namespace gatehouse::mvcc {
namespace {

// What the key was at the moment; null when it was not there.
const KeyVersion* living_at(const KeyVersion* newest, Revision moment) {
  if (newest == nullptr) return nullptr;
  const KeyVersion* version = newest->at(moment.main);
  while (version != nullptr && version->modified() > moment) version = version->older();
  return version != nullptr && !version->deleted() ? version : nullptr;
}

}  // namespace

int64_t count_keys(const Tree& tree, const KeyRange& range, Revision moment) {
  if (moment == kNow) return tree.count(range);
  if (range.point()) return living_at(tree.find(range.key), moment) != nullptr ? 1 : 0;
  int64_t count = 0;
  tree.walk(range, [&](const KeyVersion& newest) {
    count += living_at(&newest, moment) != nullptr;
    return true;
  });
  return count;
}

void list_keys(const Tree& tree, const KeyRange& range, Revision moment, int64_t limit,
               std::vector<Item>& out) {
  if (range.point()) {
    const KeyVersion* version = living_at(tree.find(range.key), moment);
    if (version != nullptr) out.push_back(item_of(*version));
    return;
  }
  int64_t left = limit > 0 ? limit : INT64_MAX;
  if (moment == kNow) {
    if (out.empty()) out.reserve(static_cast<size_t>(std::min(left, tree.count(range))));
    tree.walk_living(range, [&](const KeyVersion& newest) {
      out.emplace_back() = item_of(newest);
      return --left > 0;
    });
  } else {
    tree.walk(range, [&](const KeyVersion& newest) {
      const KeyVersion* version = living_at(&newest, moment);
      if (version == nullptr) return true;
      out.push_back(item_of(*version));
      return --left > 0;
    });
  }
}

namespace {

// Unless it is a deletion before `revision`.
bool outlives(const KeyVersion* kept, Revision version, int64_t revision) {
  return kept != nullptr && kept->modified() == version &&
         !(kept->deleted() && kept->main() < revision);
}

const KeyVersion* hashed_version(const KeyVersion& newest, int64_t revision) {
  const KeyVersion* kept = newest.at(revision);
  const KeyVersion* earlier = kept;
  for (; earlier != nullptr && earlier->main() == revision; earlier = earlier->older()) {
    if (earlier->deleted()) kept = earlier;
  }
  return kept;
}

}  // namespace

bool survives(const Tree& tree, std::string_view key, Revision version, int64_t revision) {
  const KeyVersion* newest = tree.find(key);
  return newest != nullptr && outlives(newest->at(revision), version, revision);
}

bool is_hashed(const Tree& tree, std::string_view key, Revision version, int64_t revision) {
  const KeyVersion* newest = tree.find(key);
  return newest != nullptr && outlives(hashed_version(*newest, revision), version, revision);
}

bool any_is_hashed(const Tree& tree, int64_t revision, bool only_living) {
  bool found = false;
  tree.walk(kAllKeys, [&](const KeyVersion& newest) {
    const KeyVersion* kept = hashed_version(newest, revision);
    if (kept == nullptr) return true;
    found = !kept->deleted() || (!only_living && kept->main() == revision);
    return !found;
  });
  return found;
}

}  // namespace gatehouse::mvcc
