#include "proxy/mirror/census.h"

#include <algorithm>
#include <utility>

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

Census::Candidate Census::Tally::candidate(const std::string& directory, bool watched) const {
  // A share of s leaves 2s - 1 of the votes.
  return {directory, votes >= count / 2 ? leader : std::string(), count, watched};
}

size_t Census::count(const KeyRange& range, Tally Directory::*tally) {
  const bool empty = !range.point() && !range.open() && range.end <= range.key;
  if (empty || range.key.size() > kMaxKeyBytes) return 0;
  const std::string_view name = directory_of(range);
  const MutexLock lock(mutex_);
  auto found = directories_.find(name);
  if (found == directories_.end()) {
    if (directories_.size() >= kMaxDirectories) return 0;
    found = directories_.emplace(name, Directory()).first;
  }
  (found->second.*tally).add(range.point() ? range.key : std::string_view());
  return static_cast<size_t>((found->second.*tally).count);
}

std::vector<Census::Candidate> Census::candidates(double reads, double watchers) const {
  std::vector<Candidate> found;
  {
    const MutexLock lock(mutex_);
    for (const auto& [name, directory] : directories_) {
      if (directory.reads.count >= reads) {
        found.push_back(directory.reads.candidate(name, false));
      } else if (directory.watchers.count >= watchers) {
        found.push_back(directory.watchers.candidate(name, true));
      }
    }
  }
  std::sort(found.begin(), found.end(), [](const Candidate& a, const Candidate& b) {
    return a.watched != b.watched ? b.watched : a.count > b.count;
  });
  return found;
}

void Census::forget(std::string_view directory) {
  const MutexLock lock(mutex_);
  const auto found = directories_.find(directory);
  if (found != directories_.end()) directories_.erase(found);
}

void Census::fade() {
  const MutexLock lock(mutex_);
  for (auto it = directories_.begin(); it != directories_.end();) {
    Directory& directory = it->second;
    for (auto [tally, left] : {std::pair(&directory.reads, kReadsLeft),
                               std::pair(&directory.watchers, kWatchersLeft)}) {
      tally->count *= left;
      tally->votes *= left;
    }
    const bool gone = directory.reads.count < 1 && directory.watchers.count < 0.9;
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
