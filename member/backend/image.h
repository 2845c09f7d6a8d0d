// The mapped file, and the state of the tree at one commit.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/file_system.h"
#include "member/backend/backend.h"
#include "member/backend/page.h"
#include "member/backend/seal.h"
#include "member/backend/untrusted_page.h"

namespace gatehouse::backend {

class Residency;

// The bytes of the file. Shared by the states read through it; closes the file with the last.
struct Image {
  std::shared_ptr<env::File> file;
  std::shared_ptr<env::Mapping> mapping;
  size_t page_bytes = kDefaultPageBytes;
  std::shared_ptr<Residency> residency = nullptr;  // of `mapping`, if event loops read it

  PageView page(PageId id) const {
    return PageView(reinterpret_cast<const char*>(mapping->data()) + id * page_bytes);
  }
  std::string_view pages(PageId first, uint64_t count) const {
    return {page(first).base(), count * page_bytes};
  }
  // The run that the page's header describes; only that page if the run would pass `high_water`.
  std::string_view run(PageId id, PageId high_water) const {
    const uint64_t count = uint64_t{page(id).overflow()} + 1;
    return pages(id, count <= high_water - id ? count : 1);
  }
  // The same file through a temporary mapping, for reading pages that no client has asked for. They
  // neither stay in the resident set nor count as recently used when the kernel needs memory.
  Image for_scan(PageId high_water) const;
};

// The first damage found in a file. Any thread.
class FirstDamage {
 public:
  void report(const Status& error) {
    const MutexLock lock(mutex_);
    if (!found_.exchange(true)) error_ = error;
  }
  Status get() const {
    if (!found_) return {};
    const MutexLock lock(mutex_);
    return error_;
  }

 private:
  std::atomic<bool> found_{false};
  mutable Mutex mutex_;
  Status error_ GUARDED_BY(mutex_);
};

// The runs that one commit uses, with their checksums.
struct Checksums {
  // Makes room for the pages below `high_water`.
  void resize(PageId high_water);
  void add(PageId first, std::string_view run);
  void remove(PageId first);

  std::vector<bool> starts;  // by page: a run starts here
  // By first page. Shared with later commits, which write only the entries of free pages.
  std::shared_ptr<std::vector<uint32_t>> crcs = std::make_shared<std::vector<uint32_t>>();
  Seal seal;
  std::shared_ptr<FirstDamage> damage = std::make_shared<FirstDamage>();
};

// Which states are still being read, so that their pages are not used again.
class LiveStates {
 public:
  void add(TxId txid) {
    const MutexLock lock(mutex_);
    live_.insert(txid);
  }
  void remove(TxId txid) {
    const MutexLock lock(mutex_);
    live_.erase(live_.find(txid));
  }
  // The lowest, at most `txid`.
  TxId oldest(TxId txid) const {
    const MutexLock lock(mutex_);
    return live_.empty() ? txid : std::min(txid, *live_.begin());
  }

 private:
  mutable Mutex mutex_;
  std::multiset<TxId> live_ GUARDED_BY(mutex_);
};

// Where a bucket's tree is.
struct BucketRoot {
  bool exists = false;
  uint64_t sequence = 0;
  PageId root = 0;       // 0: inline
  PageView inline_leaf;  // in the decoded value
};

BucketRoot decode_bucket(std::string_view value);

// The values of the member's buckets in the tree of buckets; empty for a missing one.
using BucketValues = std::array<std::string, kBucketCount>;

// One commit's tree; never changes. Its pages stay as they are for as long as it lives.
class TreeState {
 public:
  TreeState(Image image, const Meta& meta, Checksums checksums, BucketValues buckets,
            std::shared_ptr<LiveStates> live);
  ~TreeState();
  TreeState(const TreeState&) = delete;
  TreeState& operator=(const TreeState&) = delete;

  const Image& image() const { return image_; }
  const Meta& meta() const { return meta_; }
  // Of no other state in the process, before or after; from 1.
  uint64_t serial() const { return serial_; }
  const BucketRoot& bucket(Bucket bucket) const { return buckets_[static_cast<size_t>(bucket)]; }
  const BucketValues& bucket_values() const { return values_; }
  // The tree of all buckets, including those that are not the member's.
  BucketRoot all_buckets() const { return {.exists = true, .root = meta_.root}; }
  const Checksums& checksums() const { return checksums_; }

  // Any `id` is safe; an invalid one yields the last page.
  UntrustedPage untrusted_page(PageId id) const {
    const size_t at = std::min(id, meta_.high_water - 1) * image_.page_bytes;
    return UntrustedPage({bytes_.data() + at, bytes_.size() - at});
  }

  // These take the first page of one of this state's runs, and record any damage that they find.
  // Verifies the run in `image`, which is of the same file, and returns its size.
  Result<size_t> verify_run(const Image& image, PageId id) const;
  // Appends the run to `out` and verifies that copy, which cannot change afterwards.
  Status append_run(PageId id, std::string& out) const;

 private:
  Status check(PageId id, std::string_view run) const;

  const Image image_;
  const Meta meta_;
  const std::string_view bytes_;  // up to the high-water mark
  const Checksums checksums_;
  const BucketValues values_;
  const uint64_t serial_;
  const std::shared_ptr<LiveStates> live_;
  std::array<BucketRoot, kBucketCount> buckets_;
};

}  // namespace gatehouse::backend
