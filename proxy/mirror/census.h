// Census: what members are asked for again and again: the candidates for mirrors. Counted where a
// member had to answer, so that an answer from a mirror costs nothing here.
//
// Keys are counted by their directory, which is all up to the last '/': a thousand siblings that are
// read now and then are one candidate, not a thousand. Beside each count stands the one key that
// has most of it, if any has (the vote of Boyer and Moore): then that key alone is worth a mirror.
//
// Bounded: beyond kMaxDirectories no new one is counted until others have faded. What is read often
// comes early after each fading; what is read once is gone with the next.
//
// Thread: any.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "proxy/mirror/tree.h"

namespace gatehouse::mirror {

class Census {
 public:
  static constexpr size_t kMaxDirectories = 512;
  static constexpr size_t kMaxKeyBytes = 1024;  // longer ones are not counted
  // What is left by fade(): of reads, which come and go, and of watchers, who stay.
  static constexpr double kReadsLeft = 0.5;
  static constexpr double kWatchersLeft = 0.98;

  // Returns the directory's count; 0 if it is not counted.
  size_t count_read(const KeyRange& range) { return count(range, &Directory::reads); }
  void count_watcher(const KeyRange& range) { count(range, &Directory::watchers); }

  struct Candidate {
    std::string directory;  // a prefix; "" is the whole key space
    std::string key;        // with three quarters of the count or more; "": none
    double count = 0;
    bool watched = false;  // counted are watchers, not reads
  };
  // With at least so many reads or watchers; the most read first, then the most watched.
  std::vector<Candidate> candidates(double reads, double watchers) const;

  void forget(std::string_view directory);
  void fade();

 private:
  struct Tally {
    void add(std::string_view key);  // "": all of the directory
    Candidate candidate(const std::string& directory, bool watched) const;

    double count = 0;
    std::string leader;
    double votes = 0;
  };
  struct Directory {
    Tally reads;
    Tally watchers;
  };

  size_t count(const KeyRange& range, Tally Directory::*tally);

  mutable Mutex mutex_;
  std::map<std::string, Directory, std::less<>> directories_ GUARDED_BY(mutex_);
};

// The longest prefix that all keys of the range have; of a single key its directory.
std::string_view directory_of(const KeyRange& range);

}  // namespace gatehouse::mirror
