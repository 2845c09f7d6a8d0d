#include "member/mvcc/tree.h"

namespace gatehouse::mvcc {

const KeyVersion* Tree::find(std::string_view key) const {
  const Node* node = root_;
  while (!node->leaf) {
    const Inner* inner = as_inner(node);
    node = inner->children[child_index(*inner, key)];
    prefetch_chunks(node);
  }
  const Leaf& leaf = *as_leaf(node);
  const uint32_t i = find_in(leaf, key);
  return i < leaf.count ? leaf.newest[i] : nullptr;
}

// Step by step for all keys: each step asks for the memory that the next one reads.
void Tree::find_all(std::span<const std::string_view> keys,
                    std::span<const KeyVersion*> newest) const {
  CHECK(keys.size() <= kKeysAtOnce && newest.size() == keys.size());
  std::array<const Node*, kKeysAtOnce> nodes{};
  nodes.fill(root_);
  while (!keys.empty() && !nodes[0]->leaf) {  // all leaves are equally deep
    for (size_t i = 0; i < keys.size(); ++i) {
      const Inner& inner = *as_inner(nodes[i]);
      nodes[i] = inner.children[child_index(inner, keys[i])];
      prefetch_chunks(nodes[i]);
    }
  }
  std::array<uint32_t, kKeysAtOnce> places{};
  for (size_t i = 0; i < keys.size(); ++i) {
    const Leaf& leaf = *as_leaf(nodes[i]);
    places[i] = first_chunk(leaf, 0, chunk_of(keys[i], leaf.skip));
    __builtin_prefetch(leaf.newest + places[i]);
  }
  for (size_t i = 0; i < keys.size(); ++i) {
    const Leaf& leaf = *as_leaf(nodes[i]);
    newest[i] = places[i] < leaf.count ? leaf.newest[places[i]] : nullptr;
    if (newest[i] != nullptr) newest[i]->prefetch();
  }
  for (size_t i = 0; i < keys.size(); ++i) {
    if (newest[i] == nullptr || newest[i]->key() == keys[i]) continue;
    const Leaf& leaf = *as_leaf(nodes[i]);
    const uint32_t place = find_in(leaf, keys[i]);
    newest[i] = place < leaf.count ? leaf.newest[place] : nullptr;
  }
}

int64_t Tree::rank(std::string_view key) const {
  int64_t below = 0;
  const Node* node = root_;
  while (!node->leaf) {
    const Inner* inner = as_inner(node);
    const uint32_t index = child_index(*inner, key);
    for (uint32_t i = 0; i < index; ++i) below += inner->living[i];
    node = inner->children[index];
  }
  const Leaf& leaf = *as_leaf(node);
  return below + std::popcount(leaf.living & bits_below(lower_bound(leaf, key)));
}

int64_t Tree::count(const KeyRange& range) const {
  if (range.point()) {
    const KeyVersion* newest = find(range.key);
    return newest != nullptr && !newest->deleted() ? 1 : 0;
  }
  if (range.empty()) return 0;
  const int64_t below_end = range.open() ? living_keys(root_) : rank(range.end);
  return below_end - rank(range.key);
}

}  // namespace gatehouse::mvcc
