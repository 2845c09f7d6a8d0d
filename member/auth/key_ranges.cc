#include "member/auth/key_ranges.h"

#include <utility>

namespace gatehouse::auth {

namespace {

constexpr std::string_view kFromKey{"\0", 1};

// Below 0, 0 or above, with "" after all others.
int compare(std::string_view a, std::string_view b) {
  if (a.empty() || b.empty()) return static_cast<int>(a.empty()) - static_cast<int>(b.empty());
  return a.compare(b);
}

}  // namespace

void KeyRanges::add(std::string_view key, std::string_view range_end) {
  if (range_end.empty()) {
    insert(std::string(key), std::string(key) + '\0');
  } else {
    insert(std::string(key), range_end == kFromKey ? std::string() : std::string(range_end));
  }
}

bool KeyRanges::allow(std::string_view key, std::string_view range_end) const {
  if (range_end.empty()) return allowed_until(key).has_value();
  return cover({key, range_end == kFromKey ? std::string_view() : range_end});
}

KeyRanges::Side KeyRanges::side(const Interval& request, const Interval& stored) {
  if (compare(request.begin, stored.begin) < 0 && compare(request.end, stored.begin) <= 0) {
    return Side::kLeft;
  }
  return compare(request.begin, stored.end) >= 0 ? Side::kRight : Side::kHit;
}

std::optional<std::string_view> KeyRanges::allowed_until(std::string_view key) const {
  const std::string next = std::string(key) + '\0';
  const Interval point{key, next};
  uint32_t at = root_;
  while (at != kNone && side(point, {nodes_[at].begin, nodes_[at].end}) != Side::kHit) {
    // Where nothing to the left ends after the key, nothing there contains it.
    const uint32_t left = nodes_[at].left;
    at = left != kNone && compare(last_end(left), key) > 0 ? left : nodes_[at].right;
  }
  if (at == kNone) return std::nullopt;
  return nodes_[at].end;
}

bool KeyRanges::cover(const Interval& request) const {
  Covered covered;
  walk(root_, request, covered);
  return covered.any && !covered.gap && compare(covered.begin, request.begin) <= 0 &&
         compare(covered.end, request.end) >= 0;
}

void KeyRanges::walk(uint32_t at, const Interval& request, Covered& covered) const {
  if (at == kNone || covered.gap) return;
  const Node& node = nodes_[at];
  const Side where = side(request, {node.begin, node.end});
  if (where == Side::kRight && side({node.begin, last_end(at)}, request) != Side::kHit) return;
  walk(node.left, request, covered);
  if (where == Side::kLeft) return;
  if (where == Side::kHit && !covered.gap) {
    if (!std::exchange(covered.any, true)) {
      covered.begin = node.begin;
      covered.end = node.end;
    } else if (compare(covered.end, node.begin) < 0) {
      covered.gap = true;
    } else if (compare(node.end, covered.end) > 0) {
      covered.end = node.end;
    }
  }
  walk(node.right, request, covered);
}

void KeyRanges::insert(std::string begin, std::string end) {
  uint32_t parent = kNone;
  bool goes_left = false;
  for (uint32_t at = root_; at != kNone; at = goes_left ? nodes_[at].left : nodes_[at].right) {
    parent = at;
    const int order = compare(begin, nodes_[at].begin);
    goes_left = order < 0 || (order == 0 && compare(end, nodes_[at].end) < 0);
  }
  const uint32_t added = static_cast<uint32_t>(nodes_.size());
  Node& node = nodes_.emplace_back();
  node.begin = std::move(begin);
  node.end = std::move(end);
  node.parent = parent;
  node.greatest = added;
  if (parent == kNone) {
    root_ = added;
  } else {
    (goes_left ? nodes_[parent].left : nodes_[parent].right) = added;
  }
  for (uint32_t at = parent; at != kNone; at = nodes_[at].parent) update(at);
  rebalance(added);
}

// The insertion of Cormen et al., "Introduction to Algorithms", chapter 13: two red nodes in a row
// are coloured or turned away, upwards from the new one.
void KeyRanges::rebalance(uint32_t added) {
  uint32_t at = added;
  while (nodes_[at].parent != kNone && nodes_[nodes_[at].parent].red) {
    uint32_t parent = nodes_[at].parent;
    const uint32_t grandparent = nodes_[parent].parent;  // there is one: the root is black
    const bool left = nodes_[grandparent].left == parent;
    const uint32_t uncle = left ? nodes_[grandparent].right : nodes_[grandparent].left;
    if (uncle != kNone && nodes_[uncle].red) {
      nodes_[parent].red = nodes_[uncle].red = false;
      nodes_[grandparent].red = true;
      at = grandparent;
      continue;
    }
    if (at == (left ? nodes_[parent].right : nodes_[parent].left)) {
      rotate(parent, left);
      at = std::exchange(parent, at);
    }
    nodes_[parent].red = false;
    nodes_[grandparent].red = true;
    rotate(grandparent, !left);
  }
  nodes_[root_].red = false;
}

// The child on the other side takes the node's place.
void KeyRanges::rotate(uint32_t at, bool to_left) {
  Node& node = nodes_[at];
  const uint32_t child = to_left ? node.right : node.left;
  uint32_t& inner = to_left ? nodes_[child].left : nodes_[child].right;
  (to_left ? node.right : node.left) = inner;
  if (inner != kNone) nodes_[inner].parent = at;
  inner = at;
  const uint32_t parent = std::exchange(node.parent, child);
  nodes_[child].parent = parent;
  if (parent == kNone) {
    root_ = child;
  } else {
    (nodes_[parent].left == at ? nodes_[parent].left : nodes_[parent].right) = child;
  }
  update(at);
  update(child);
}

void KeyRanges::update(uint32_t at) {
  Node& node = nodes_[at];
  node.greatest = at;
  for (const uint32_t child : {node.left, node.right}) {
    if (child != kNone && compare(last_end(child), last_end(at)) > 0) {
      node.greatest = nodes_[child].greatest;
    }
  }
}

}  // namespace gatehouse::auth
