#include "member/backend/cursor.h"

#include "common/base/check.h"
#include "member/backend/residency.h"

namespace gatehouse::backend {

Cursor::Cursor(const TreeState& state, const BucketRoot& bucket) : state_(state), bucket_(bucket) {}

bool Cursor::descend(PageId id, std::string_view key) {
  const Image& image = state_.image();
  const PageAccess access(image.residency.get());
  for (;;) {
    // The first page has the length of the run.
    if (!access.admit(image.pages(id, 1), /*exact=*/false) ||
        !access.admit(image.run(id, state_.meta().high_water), /*exact=*/false)) {
      status_ = CacheOnly::error();
      return false;
    }
    copies_[depth_].clear();
    status_ = state_.append_run(id, copies_[depth_]);
    if (!status_.ok()) return false;
    const PageView page(copies_[depth_].data());
    if (page.is_leaf()) {
      leaf_ = page;
      return true;
    }
    CHECK(depth_ < kMaxDepth);
    const uint32_t index = page.child_index(key);
    branches_[depth_++] = {page, index};
    id = page.child(index);
  }
}

void Cursor::seek(std::string_view key) {
  valid_ = false;
  if (!bucket_.exists) return;
  depth_ = 0;
  leaf_ = bucket_.inline_leaf;
  if (bucket_.root != 0 && !descend(bucket_.root, key)) return;
  index_ = leaf_.lower_bound(key);
  valid_ = true;
  if (index_ == leaf_.count()) next_leaf();
}

void Cursor::next() {
  if (++index_ == leaf_.count()) next_leaf();
}

void Cursor::next_leaf() {
  while (depth_ > 0) {
    Level& level = branches_[depth_ - 1];
    if (++level.index < level.page.count()) {
      if (!descend(level.page.child(level.index), {})) break;
      index_ = 0;
      if (level.index + 1 < level.page.count()) {
        prefetch(state_.image().page(level.page.child(level.index + 1)).base());
      }
      return;
    }
    --depth_;
  }
  valid_ = false;
}

bool Cursor::skip_shared(Cursor& other) {
  // A leaf without a branch above it may be inline, and has no number then.
  if (depth_ == 0 || other.depth_ == 0) return false;
  if (leaf_.id() != other.leaf_.id() || index_ != other.index_) return false;
  while (depth_ > 0 && other.depth_ > 0 &&
         branches_[depth_ - 1].page.id() == other.branches_[other.depth_ - 1].page.id()) {
    --depth_;
    --other.depth_;
  }
  next_leaf();
  other.next_leaf();
  return true;
}

}  // namespace gatehouse::backend
