#include "proxy/mirror/census.h"

#include <algorithm>
#include <iterator>

namespace gatehouse::mirror {

void Census::Tally::add(std::string_view key) {
  ++count;
  if (key == leader) {
    ++votes;
  } else if (votes >= 1) {
    --votes;
  } else {
    leader.assign(key);
    votes = 1;
  }
}

std::optional<Census::Evidence> Census::count(const KeyRange& range, size_t bytes, uint64_t now_ms,
                                              int64_t revision) {
  if (range.empty() || range.key.size() > kMaxKeyBytes) return std::nullopt;
  const std::string_view name = directory_of(range);
  const MutexLock lock(mutex_);
  auto found = directories_.find(name);
  if (found == directories_.end()) {
    if (directories_.size() >= kMaxDirectories) return std::nullopt;
    found = directories_.emplace(name, Tally()).first;
  }
  Tally& tally = found->second;
  if (revision > tally.revision) {
    tally.revision = revision;
    return std::nullopt;
  }
  tally.add(range.point() ? range.key : std::string_view());
  tally.bytes += static_cast<double>(bytes);
  if (tally.count < kMinCount || tally.bytes < kMinBytes || now_ms < tally.report_ms) {
    return std::nullopt;
  }
  tally.report_ms = now_ms + kReportMs;
  // A share of s leaves 2s - 1 of the votes.
  const bool one_key = !tally.leader.empty() && tally.votes >= tally.count / 2;
  return Evidence{{one_key ? tally.leader : found->first, one_key},
                  tally.count,
                  static_cast<size_t>(tally.bytes)};
}

void Census::forget(const KeyRange& range) {
  const MutexLock lock(mutex_);
  const auto found = directories_.find(directory_of(range));
  if (found != directories_.end()) directories_.erase(found);
}

void Census::fade() {
  const MutexLock lock(mutex_);
  const bool full = directories_.size() >= kMaxDirectories;
  for (auto it = directories_.begin(); it != directories_.end();) {
    Tally& tally = it->second;
    tally.count /= 2;
    tally.votes /= 2;
    tally.bytes *= 0.977;
    const bool gone = tally.count < 1 && (full || tally.bytes < kMinBytes / 4);
    it = gone ? directories_.erase(it) : std::next(it);
  }
}

std::string_view directory_of(const KeyRange& range) {
  const std::string_view key = range.key;
  if (range.point()) return key.substr(0, key.rfind('/') + 1);  // "" where there is none
  if (range.open()) return {};
  const auto [mine, other] =
      std::mismatch(key.begin(), key.end(), range.end.begin(), range.end.end());
  const auto common = static_cast<size_t>(mine - key.begin());
  // ["/a/b", "/a/c"): the last character differs by one, and nothing follows in the end.
  const bool next = mine != key.end() && other + 1 == range.end.end() &&
                    static_cast<unsigned char>(*other) == static_cast<unsigned char>(*mine) + 1;
  return key.substr(0, common + (next ? 1 : 0));
}

}  // namespace gatehouse::mirror
