// RateSearch: finds the highest rate that a cluster sustains, to within a tenth.
#pragma once

#include <cmath>
#include <cstdint>
#include <optional>

namespace gatehouse::bench::kubernetes {

class RateSearch {
 public:
  static constexpr uint64_t kLowestRate = 50;

  explicit RateSearch(uint64_t first_rate) : first_(first_rate) {}

  // The rate to try, or nothing at the end of the search.
  std::optional<uint64_t> next() const {
    if (failed_ == 0) return sustained_ == 0 ? first_ : 2 * sustained_;
    if (sustained_ == 0)
      return failed_ / 2 < kLowestRate ? std::nullopt : std::optional(failed_ / 2);
    if (failed_ <= sustained_ + sustained_ / 10 + 1) return std::nullopt;
    return std::llround(std::sqrt(static_cast<double>(sustained_ * failed_)));
  }
  void record(uint64_t rate, bool sustained) { (sustained ? sustained_ : failed_) = rate; }

  // 0 if no rate was sustained.
  uint64_t highest() const { return sustained_; }

 private:
  uint64_t first_;
  uint64_t sustained_ = 0;
  uint64_t failed_ = 0;
};

}  // namespace gatehouse::bench::kubernetes
