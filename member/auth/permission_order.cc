#include "member/auth/permission_order.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

namespace gatehouse::auth {

namespace {

// Pattern-defeating quicksort (Orson Peters, https://arxiv.org/abs/2106.05123) with the choices
// that Go has made since 1.19: which pivot, how much insertion, which "random" swaps. Each of them
// shows in where equal keys end up.
class GoSort {
 public:
  explicit GoSort(std::vector<std::string_view> keys) : keys_(std::move(keys)) {
    for (size_t i = 0; i < keys_.size(); ++i) order_.push_back(i);
    sort(0, size(), static_cast<int>(std::bit_width(keys_.size())));
  }

  // Which of the given keys comes first, second, …
  const std::vector<size_t>& order() const { return order_; }

 private:
  using Index = int64_t;
  static constexpr Index kInsertionSorted = 12;
  static constexpr Index kLong = 50;

  Index size() const { return static_cast<Index>(keys_.size()); }
  bool less(Index a, Index b) const {
    return keys_[order_[static_cast<size_t>(a)]] < keys_[order_[static_cast<size_t>(b)]];
  }
  void swap(Index a, Index b) {
    std::swap(order_[static_cast<size_t>(a)], order_[static_cast<size_t>(b)]);
  }

  void sort(Index begin, Index end, int bad_pivots_left) {
    bool balanced = true;
    bool in_order = true;
    while (end - begin > kInsertionSorted) {
      if (bad_pivots_left == 0) return heap_sort(begin, end);
      if (!balanced) {
        scatter(begin, end);
        --bad_pivots_left;
      }
      int swaps = 0;
      Index pivot = choose_pivot(begin, end, swaps);
      if (swaps == kAllSwapped) {
        for (Index a = begin, b = end - 1; a < b; ++a, --b) swap(a, b);
        pivot = begin + end - 1 - pivot;
        swaps = 0;
      }
      if (balanced && in_order && swaps == 0 && mend(begin, end)) return;
      // All is at least what lies before `begin`; where the pivot is no more, it is the least.
      if (begin > 0 && !less(begin - 1, pivot)) {
        begin = split_equal(begin, end, pivot);
        continue;
      }
      const Index middle = split(begin, end, pivot, in_order);
      const Index left = middle - begin;
      const Index right = end - middle;
      balanced = std::min(left, right) >= (end - begin) / 8;
      if (left < right) {
        sort(begin, middle, bad_pivots_left);
        begin = middle + 1;
      } else {
        sort(middle + 1, end, bad_pivots_left);
        end = middle;
      }
    }
    for (Index i = begin + 1; i < end; ++i) sink(i, begin);
  }

  // Moves an element towards the front while it is less than the one before.
  void sink(Index at, Index begin) {
    for (; at > begin && less(at, at - 1); --at) swap(at, at - 1);
  }

  // Puts right a few neighbours that are out of order. True when all is sorted then.
  bool mend(Index begin, Index end) {
    Index i = begin + 1;
    for (int step = 0; step < 5; ++step) {
      while (i < end && !less(i, i - 1)) ++i;
      if (i == end) return true;
      if (end - begin < kLong) return false;
      swap(i, i - 1);
      if (i - begin >= 2) sink(i - 1, 0);
      if (end - i >= 2) {
        for (Index j = i + 1; j < end && less(j, j - 1); ++j) swap(j, j - 1);
      }
    }
    return false;
  }

  // What is less than the pivot goes before it, the rest after. Returns where the pivot is then.
  Index split(Index begin, Index end, Index pivot, bool& was_split) {
    swap(begin, pivot);
    Index i = begin + 1;
    Index j = end - 1;
    for (was_split = true;; was_split = false) {
      while (i <= j && less(i, begin)) ++i;
      while (i <= j && !less(j, begin)) --j;
      if (i > j) break;
      swap(i++, j--);
    }
    swap(j, begin);
    return j;
  }

  // What equals the pivot goes before what is greater. Returns where that begins.
  Index split_equal(Index begin, Index end, Index pivot) {
    swap(begin, pivot);
    Index i = begin + 1;
    Index j = end - 1;
    for (;;) {
      while (i <= j && !less(begin, i)) ++i;
      while (i <= j && less(begin, j)) --j;
      if (i > j) return i;
      swap(i++, j--);
    }
  }

  // Breaks a pattern that made for a bad pivot.
  void scatter(Index begin, Index end) {
    const Index length = end - begin;
    uint64_t random = static_cast<uint64_t>(length);
    const uint64_t mask = (uint64_t{1} << std::bit_width(static_cast<uint64_t>(length))) - 1;
    const Index middle = begin + length / 4 * 2;
    for (Index i = middle - 1; i <= middle + 1; ++i) {
      random ^= random << 13;
      random ^= random >> 7;
      random ^= random << 17;
      Index other = static_cast<Index>(random & mask);
      if (other >= length) other -= length;
      swap(i, begin + other);
    }
  }

  // The median of three, in long ranges of three medians. `swaps` counts the pairs that were out of
  // order: none in a sorted range, all in a reversed one.
  static constexpr int kAllSwapped = 12;
  Index choose_pivot(Index begin, Index end, int& swaps) const {
    const Index quarter = (end - begin) / 4;
    Index at[3] = {begin + quarter, begin + quarter * 2, begin + quarter * 3};
    if (end - begin >= kLong) {
      for (Index& each : at) each = median(each - 1, each, each + 1, swaps);
    }
    return median(at[0], at[1], at[2], swaps);
  }
  Index median(Index a, Index b, Index c, int& swaps) const {
    const auto put_in_order = [&](Index& x, Index& y) {
      if (!less(y, x)) return;
      std::swap(x, y);
      ++swaps;
    };
    put_in_order(a, b);
    put_in_order(b, c);
    put_in_order(a, b);
    return b;
  }

  void heap_sort(Index begin, Index end) {
    const Index length = end - begin;
    for (Index root = (length - 1) / 2; root >= 0; --root) sift(begin, root, length);
    for (Index last = length - 1; last >= 0; --last) {
      swap(begin, begin + last);
      sift(begin, 0, last);
    }
  }
  void sift(Index begin, Index root, Index length) {
    for (Index child = 2 * root + 1; child < length; child = 2 * root + 1) {
      if (child + 1 < length && less(begin + child, begin + child + 1)) ++child;
      if (!less(begin + root, begin + child)) return;
      swap(begin + root, begin + child);
      root = child;
    }
  }

  std::vector<std::string_view> keys_;
  std::vector<size_t> order_;
};

}  // namespace

void sort_by_key(google::protobuf::RepeatedPtrField<authpb::Permission>& permissions) {
  std::vector<std::string_view> keys;
  for (const authpb::Permission& each : permissions) keys.push_back(each.key());
  const GoSort sorted(std::move(keys));
  google::protobuf::RepeatedPtrField<authpb::Permission> result;
  result.Reserve(permissions.size());
  for (const size_t each : sorted.order()) {
    result.Add()->Swap(permissions.Mutable(static_cast<int>(each)));
  }
  permissions.Swap(&result);
}

}  // namespace gatehouse::auth
