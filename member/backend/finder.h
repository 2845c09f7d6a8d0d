// Finder: lookups of exact keys in one tree. The state must outlive its use. For one thread.
//
// What a lookup costs is cache misses in its leaf. So the branches alone say which leaf it is and
// about where in it the key lies, and find_all() has the misses of several keys under way at once.
//
// It verifies nothing. In a damaged tree it terminates safely, but its answer may be wrong.
// After a miss (cache_only.h) it finds nothing, and cannot be resumed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "member/backend/image.h"
#include "member/backend/residency.h"

namespace gatehouse::backend {

class Finder {
 public:
  Finder() = default;  // of nothing
  Finder(const TreeState& state, Bucket bucket, const PageAccess& access);

  // Prepares for another read. False if that needs a new Finder.
  bool resume(const PageAccess& access);

  bool find(std::string_view key, std::string_view& value);
  // Fills in `found` and `value` of each. At most Lookup::kBatch.
  void find_all(std::span<Lookup* const> lookups);

 private:
  // The page below which all keys of [low, high) are. An empty bound is none.
  struct Subtree {
    UntrustedPage page;
    std::string_view low;
    std::string_view high;

    bool covers(std::string_view key) const;
    uint32_t likely_index(std::string_view key) const;
  };

  // These return an empty leaf if the page, or the rest of its run, is not admitted.
  UntrustedPage open(PageId id);
  UntrustedPage open_overflow(UntrustedPage page);
  UntrustedPage miss();
  bool is_mapped_run(UntrustedPage page) const { return page.has_overflow() && !inline_; }

  void descend(Subtree& subtree, std::string_view key);
  const Subtree& locate(std::string_view key);
  bool search(UntrustedPage page, uint32_t& index, std::string_view key, std::string_view& value);

  const TreeState* state_ = nullptr;
  PageAccess first_access_;  // which admitted root_
  PageAccess access_;
  bool inline_ = false;  // the bucket is not in the mapping
  bool missed_ = false;
  PageId last_opened_ = 0;
  size_t nearby_pages_ = 0;  // opened in a row
  UntrustedPage root_;
  size_t height_ = 0;  // branches above the first leaf
  Subtree parent_;     // of leaf_
  Subtree leaf_;       // of the last key
};

}  // namespace gatehouse::backend
