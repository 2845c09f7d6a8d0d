// Landmarks: samples of the committed log that outlive its compaction. A majority that has lost
// entries must elect a leader before it writes others, so two logs can only part where a term
// begins in one of them. Missing landmarks prove nothing. Pure; any thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace gatehouse::membership {

struct Landmark {
  uint64_t term = 0;
  uint32_t checksum = 0;  // of the entry's data; 0: unknown
  friend bool operator==(const Landmark&, const Landmark&) = default;
};
using Landmarks = std::map<uint64_t, Landmark>;  // by index

// Samples the last entry of each term and the first two. Both logs may use the same term number,
// and its first entry is empty, but the second has a unique request ID.
class LandmarkSampler {
 public:
  // `term` is that of the entry before the first observed one; 0: unknown.
  explicit LandmarkSampler(uint64_t term = 0) : term_(term) {}

  // Takes consecutive committed entries. True if it added to `landmarks`, whose size it bounds.
  bool observe(uint64_t index, uint64_t term, std::string_view data, Landmarks& landmarks);

 private:
  uint64_t term_;
  uint64_t sample_until_ = 0;
};

// An index by which the two logs are proven to differ, or 0.
uint64_t find_fork(const Landmarks& a, const Landmarks& b);

std::string encode_landmarks(const Landmarks& landmarks);
// Empty if the bytes are malformed.
Landmarks decode_landmarks(std::string_view bytes);

}  // namespace gatehouse::membership
