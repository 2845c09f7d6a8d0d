// KeyTree: the keys of one lease in byte order, as an intrusive treap.
//
// A node's priority is a hash of its address, so the tree costs two pointers per key and no choice
// of keys can unbalance it. Operations take O(log n) expected time. Not thread-safe.
#pragma once

#include <cstdint>
#include <string_view>

namespace gatehouse::lease {

// `Node` is a map entry with a stable address: `first` is the key, and `second` has the pointers
// `left` and `right`.
template <typename Node>
class KeyTree {
 public:
  // The key must not be in the tree.
  void insert(Node& node) {
    Node** link = &root_;
    while (*link != nullptr && priority(*link) > priority(&node)) link = towards(**link, node);
    Node* rest = *link;
    *link = &node;
    Node** lower = &node.second.left;
    Node** higher = &node.second.right;
    while (rest != nullptr) {
      Node** const next = towards(*rest, node);
      Node**& side = next == &rest->second.right ? lower : higher;
      *side = rest;
      side = next;
      rest = *next;
    }
    *lower = *higher = nullptr;
  }

  // The node must be in the tree.
  void erase(Node& node) {
    Node** link = &root_;
    while (*link != &node) link = towards(**link, node);
    Node* lower = node.second.left;
    Node* higher = node.second.right;
    while (lower != nullptr && higher != nullptr) {
      if (priority(lower) > priority(higher)) {
        *link = lower;
        link = &lower->second.right;
        lower = *link;
      } else {
        *link = higher;
        link = &higher->second.left;
        higher = *link;
      }
    }
    *link = lower != nullptr ? lower : higher;
  }

  // The first node whose key is not less than `key`, or null. Adds the nodes visited to `visited`.
  const Node* lower_bound(std::string_view key, uint64_t& visited) const {
    const Node* found = nullptr;
    for (const Node* at = root_; at != nullptr; ++visited) {
      if (at->first >= key) found = at;
      at = found == at ? at->second.left : at->second.right;
    }
    return found;
  }

  // In order, until `visit` returns false.
  template <typename Visit>
  void for_each(const Visit& visit) const {
    walk(root_, visit);
  }

 private:
  static uint64_t priority(const Node* node) {
    constexpr uint64_t kGoldenRatio = 0x9E3779B97F4A7C15;
    const uint64_t mixed = reinterpret_cast<uintptr_t>(node) * kGoldenRatio;
    return (mixed ^ (mixed >> 32)) * kGoldenRatio;
  }

  static Node** towards(Node& from, const Node& to) {
    return to.first < from.first ? &from.second.left : &from.second.right;
  }

  template <typename Visit>
  static bool walk(Node* at, const Visit& visit) {
    return at == nullptr ||
           (walk(at->second.left, visit) && visit(*at) && walk(at->second.right, visit));
  }

  Node* root_ = nullptr;
};

}  // namespace gatehouse::lease
