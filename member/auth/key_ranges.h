// KeyRanges: the ranges of keys that one user may read, or write, merged over the user's roles.
//
//   [a,c) + [c,e)     cover  [b,d)
//   d     + [d\0,f)   cover  [d,e)
//   k                 covers [k,k\0), not all from k on
//
// A request for an empty or inverted range ([b,a), [k,k)) finds nothing, but whether it is allowed
// decides whether the rest of its transaction happens: all members of a cluster must agree. etcd's
// answer falls out of the shape of its interval tree, so this is the same tree: a red-black tree by
// (begin, end), equal ones to the right, each node with the greatest end below it. The answer
// depends on the order of the add() calls, which is that of the stored roles and permissions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gatehouse::auth {

class KeyRanges {
 public:
  // As requests spell ranges; `range_end` "": the one key, "\0": all from `key` on.
  void add(std::string_view key, std::string_view range_end);
  bool allow(std::string_view key, std::string_view range_end) const;
  // The end of a range that contains the key, "" if that range is open-ended. Valid until add().
  std::optional<std::string_view> allowed_until(std::string_view key) const;

 private:
  static constexpr uint32_t kNone = UINT32_MAX;

  // [begin, end), where "" is greater than every key.
  struct Interval {
    std::string_view begin;
    std::string_view end;
  };
  struct Node {
    std::string begin;
    std::string end;
    uint32_t parent = kNone;
    uint32_t left = kNone;
    uint32_t right = kNone;
    uint32_t greatest = kNone;  // the node at or below this one that ends last
    bool red = true;
  };
  // What a walk has met so far.
  struct Covered {
    bool any = false;
    bool gap = false;
    std::string_view begin;
    std::string_view end;
  };
  enum class Side : uint8_t { kLeft, kHit, kRight };

  static Side side(const Interval& request, const Interval& stored);
  bool cover(const Interval& request) const;
  void walk(uint32_t at, const Interval& request, Covered& covered) const;

  void insert(std::string begin, std::string end);
  void rebalance(uint32_t added);
  void rotate(uint32_t at, bool to_left);
  void update(uint32_t at);
  std::string_view last_end(uint32_t at) const { return nodes_[nodes_[at].greatest].end; }

  std::vector<Node> nodes_;
  uint32_t root_ = kNone;
};

}  // namespace gatehouse::auth
