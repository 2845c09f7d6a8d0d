#include "member/backend/finder.h"

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

#include "common/base/check.h"

namespace gatehouse::backend {
namespace {

// Where schema::RevisionKey has its numbers. For other keys the guess is merely worse.
constexpr size_t kMainOffset = 0;
constexpr size_t kSubOffset = 9;
// More than validate() accepts. A damaged branch can form a cycle.
constexpr size_t kMaxHeight = 40;

uint64_t counter_at(size_t offset, std::string_view key) {
  if (key.size() < offset + sizeof(uint64_t)) return 0;
  return std::byteswap(load<uint64_t>(key.data() + offset));
}

}  // namespace

bool Finder::Subtree::covers(std::string_view key) const {
  return compare_keys(low, key) <= 0 && (high.empty() || compare_keys(key, high) < 0);
}

// Exact for revisions without gaps.
uint32_t Finder::Subtree::likely_index(std::string_view key) const {
  const bool one_main = counter_at(kMainOffset, low) == counter_at(kMainOffset, high);
  const size_t offset = one_main ? kSubOffset : kMainOffset;
  const uint64_t first = counter_at(offset, low);
  const uint64_t end = counter_at(offset, high);
  const uint64_t wanted = counter_at(offset, key);
  if (wanted <= first || wanted >= end || end - first > UINT32_MAX) return 0;
  return static_cast<uint32_t>((wanted - first) * page.count() / (end - first));
}

Finder::Finder(const TreeState& state, Bucket bucket, const PageAccess& access)
    : first_access_(access), access_(access) {
  const BucketRoot& tree = state.bucket(bucket);
  if (!tree.exists) return;
  state_ = &state;
  inline_ = tree.root == 0;
  const std::string_view value = state.bucket_values()[static_cast<size_t>(bucket)];
  root_ = tree.root != 0 ? open(tree.root) : UntrustedPage(value.substr(kBucketBytes));
  for (leaf_.page = root_; !leaf_.page.is_leaf() && height_ < kMaxHeight; ++height_) {
    parent_ = leaf_;
    descend(leaf_, {});
  }
}

bool Finder::resume(const PageAccess& access) {
  access_ = access;
  return !missed_ && access.continues(first_access_);
}

UntrustedPage Finder::open(PageId id) {
  // The kernel's read-around speeds up a sequential read, but multiplies the cost of a random one.
  constexpr PageId kNearby = 16;
  constexpr size_t kSequentialPages = 4;
  const PageId last = std::exchange(last_opened_, id);
  nearby_pages_ = std::max(id, last) - std::min(id, last) <= kNearby ? nearby_pages_ + 1 : 0;
  const UntrustedPage page = state_->untrusted_page(id);
  const bool exact = nearby_pages_ < kSequentialPages;
  return access_.admit({page.base(), state_->image().page_bytes}, exact) ? page : miss();
}

UntrustedPage Finder::open_overflow(UntrustedPage page) {
  if (!is_mapped_run(page)) return page;
  return access_.admit(page.run(state_->image().page_bytes), /*exact=*/true) ? page : miss();
}

UntrustedPage Finder::miss() {
  static const auto kEmptyLeaf = [] {
    std::array<char, kHeaderBytes> header{};
    write_header(header.data(), 0, kLeafPage, 0, 0);
    return header;
  }();
  missed_ = true;
  return UntrustedPage({kEmptyLeaf.data(), kEmptyLeaf.size()});
}

// One level, without touching the child.
void Finder::descend(Subtree& subtree, std::string_view key) {
  const UntrustedPage branch = subtree.page;
  const uint32_t last = std::max(branch.count(), 1U) - 1;
  uint32_t index = subtree.likely_index(key);
  if ((index > 0 && compare_keys(key, branch.separator(index)) < 0) ||
      (index < last && compare_keys(key, branch.separator(index + 1)) >= 0)) {
    index = branch.child_index(key);
  }
  if (index > 0) subtree.low = branch.separator(index);
  if (index < last) subtree.high = branch.separator(index + 1);
  subtree.page = open(branch.child(index));
}

const Finder::Subtree& Finder::locate(std::string_view key) {
  if (leaf_.covers(key)) return leaf_;
  if (!parent_.covers(key)) {
    parent_ = {root_, {}, {}};
    for (size_t level = 1; level < height_ && !parent_.page.is_leaf(); ++level) {
      descend(parent_, key);
    }
  }
  leaf_ = parent_;
  if (!leaf_.page.is_leaf()) descend(leaf_, key);
  return leaf_;
}

// Tries the pair at `index` first, and leaves in it where the key belongs.
bool Finder::search(UntrustedPage page, uint32_t& index, std::string_view key,
                    std::string_view& value) {
  // The format does not promise that all leaves are equally deep.
  for (size_t depth = 0; !page.is_leaf(); ++depth) {
    if (depth == kMaxHeight) return false;
    page = open_overflow(open(page.child(page.child_index(key))));
  }
  if (is_mapped_run(page)) access_.await(page.run(state_->image().page_bytes));
  const auto is_there = [&] {
    return index < page.count() && compare_keys(page.key(index), key) == 0;
  };
  if (!is_there()) {
    index = page.lower_bound(key);
    if (!is_there()) return false;
  }
  value = page.value(index);
  return true;
}

bool Finder::find(std::string_view key, std::string_view& value) {
  if (state_ == nullptr) return false;
  const Subtree& leaf = locate(key);
  prefetch(leaf.page.base());
  uint32_t index = leaf.likely_index(key);
  return search(open_overflow(leaf.page), index, key, value);
}

void Finder::find_all(std::span<Lookup* const> lookups) {
  CHECK(lookups.size() <= Lookup::kBatch);
  if (state_ == nullptr) return;
  std::array<Subtree, Lookup::kBatch> leaves;
  std::array<uint32_t, Lookup::kBatch> indexes{};
  // Keys that were written in order are neighbours.
  const auto follows = [&](size_t i) {
    return i > 0 && leaves[i].page.base() == leaves[i - 1].page.base();
  };
  for (size_t i = 0; i < lookups.size(); ++i) {
    leaves[i] = locate(lookups[i]->key);
    if (!follows(i)) prefetch(leaves[i].page.base());
  }
  for (size_t i = 0; i < lookups.size(); ++i) {
    const UntrustedPage page = leaves[i].page = open_overflow(leaves[i].page);
    indexes[i] = follows(i) ? indexes[i - 1] + 1 : leaves[i].likely_index(lookups[i]->key);
    if (page.is_leaf() && indexes[i] < page.count()) prefetch(page.key(indexes[i]).data());
  }
  for (size_t i = 0; i < lookups.size(); ++i) {
    if (follows(i)) indexes[i] = indexes[i - 1] + 1;
    lookups[i]->found = search(leaves[i].page, indexes[i], lookups[i]->key, lookups[i]->value);
  }
}

}  // namespace gatehouse::backend
