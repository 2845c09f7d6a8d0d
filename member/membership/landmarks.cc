#include "member/membership/landmarks.h"

#include <algorithm>

#include "common/codec/crc32c.h"
#include "common/codec/fixed.h"

namespace gatehouse::membership {
namespace {

constexpr size_t kMaxLandmarks = 768;  // 256 terms
constexpr size_t kLandmarkBytes = 2 * sizeof(uint64_t) + sizeof(uint32_t);

// Terms never decrease along a log.
uint64_t first_contradicted(const Landmarks& earlier, const Landmarks& later) {
  for (const auto& [index, mark] : earlier) {
    const auto next = later.lower_bound(index);
    if (next == later.end()) break;
    const Landmark& other = next->second;
    const bool comparable = next->first == index && mark.checksum != 0 && other.checksum != 0;
    if (other.term < mark.term || (comparable && mark != other)) return next->first;
  }
  return 0;
}

}  // namespace

bool LandmarkSampler::observe(uint64_t index, uint64_t term, std::string_view data,
                              Landmarks& landmarks) {
  if (term <= 1) return false;  // each founder writes these entries itself
  if (term != term_) {
    if (term_ != 0) landmarks.try_emplace(index - 1, Landmark{term_});
    term_ = term;
    sample_until_ = index + 1;
  }
  if (index > sample_until_) return false;
  landmarks[index] = {term, data.empty() ? 0 : codec::crc32c(data, 0)};
  while (landmarks.size() > kMaxLandmarks) landmarks.erase(landmarks.begin());
  return true;
}

uint64_t find_fork(const Landmarks& a, const Landmarks& b) {
  return std::max(first_contradicted(a, b), first_contradicted(b, a));
}

std::string encode_landmarks(const Landmarks& landmarks) {
  std::string out;
  for (const auto& [index, mark] : landmarks) {
    codec::append_big_endian(out, index);
    codec::append_big_endian(out, mark.term);
    codec::append_big_endian(out, mark.checksum);
  }
  return out;
}

Landmarks decode_landmarks(std::string_view bytes) {
  Landmarks landmarks;
  if (bytes.size() % kLandmarkBytes != 0 || bytes.size() > kMaxLandmarks * kLandmarkBytes)
    return landmarks;
  for (; !bytes.empty(); bytes.remove_prefix(kLandmarkBytes)) {
    const char* at = bytes.data();
    landmarks[codec::load_big_endian<uint64_t>(at)] = {
        codec::load_big_endian<uint64_t>(at + sizeof(uint64_t)),
        codec::load_big_endian<uint32_t>(at + 2 * sizeof(uint64_t))};
  }
  return landmarks;
}

}  // namespace gatehouse::membership
