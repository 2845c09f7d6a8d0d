#include "member/backend/view.h"

#include <array>
#include <string>

#include "member/backend/finder.h"

namespace gatehouse::backend {
namespace {

// What a buffer says of a bucket, in order: its skip list over its append list.
class BufferCursor {
 public:
  BufferCursor(const WriteBuffer& buffer, Bucket bucket, Moment moment)
      : list_(buffer.changes(bucket), moment.changes),
        appended_(buffer.appended()),
        count_(bucket == Bucket::kKey ? moment.appended : 0) {}

  void seek(std::string_view key) {
    list_.seek(key);
    index_ = appended_.lower_bound(key, count_);
    row_ = 0;
    const LazyRows* rows = index_ < count_ ? appended_.at(index_).rows() : nullptr;
    for (size_t last = rows != nullptr ? rows->size() - 1 : 0; row_ < last;) {
      const size_t middle = row_ + (last - row_) / 2;
      rows->encode(middle, lazy_key_, lazy_value_);
      if (compare_keys(lazy_key_, key) < 0) {
        row_ = middle + 1;
      } else {
        last = middle;
      }
    }
    choose();
  }
  bool valid() const { return valid_; }
  std::string_view key() const { return key_; }
  std::string_view value() const {
    if (lazy()) return lazy_value_;
    return from_list_ ? list_.value() : appended_.at(index_).value();
  }
  // If so, key() and value() are valid only until next().
  bool lazy() const { return !from_list_ && rows_ != nullptr; }
  bool removed() const { return from_list_ && list_.removed(); }

  void next() {
    if ((both_ || !from_list_) && (rows_ == nullptr || ++row_ == rows_->size())) {
      ++index_;
      row_ = 0;
    }
    if (from_list_) list_.next();
    choose();
  }

 private:
  void choose() {
    const bool has_list = list_.valid();
    const bool has_appended = index_ < count_;
    valid_ = has_list || has_appended;
    if (!valid_) return;
    if (has_appended) {
      rows_ = appended_.at(index_).rows();
      if (rows_ != nullptr) rows_->encode(row_, lazy_key_, lazy_value_);
      key_ = rows_ != nullptr ? lazy_key_ : appended_.at(index_).key();
    }
    int order = has_list ? -1 : 1;
    if (has_list && has_appended) order = compare_keys(list_.key(), key_);
    both_ = order == 0;
    from_list_ = order <= 0;
    if (from_list_) key_ = list_.key();
  }

  SkipList::Iterator list_;
  const AppendList& appended_;
  const uint32_t count_;
  uint32_t index_ = 0;
  const LazyRows* rows_ = nullptr;  // of the record at index_
  size_t row_ = 0;
  std::string lazy_key_;
  std::string lazy_value_;
  std::string_view key_;
  bool valid_ = false;
  bool from_list_ = false;
  bool both_ = false;
};

// Where this thread read last: runs of reads mostly stay in one bucket of one state and near each
// other. The serial says whether the state is still the one that the finder is in; the finder is
// not touched when it is not, for that state may be gone.
struct LastRead {
  uint64_t serial = 0;
  Bucket bucket = Bucket::kMeta;
  Finder finder;
};
thread_local LastRead t_last_read;

Finder& finder_of(const TreeState& tree, Bucket bucket) {
  LastRead& last = t_last_read;
  const PageAccess access(tree.image().residency.get());
  if (last.serial != tree.serial() || last.bucket != bucket || !last.finder.resume(access)) {
    last = {tree.serial(), bucket, Finder(tree, bucket, access)};
  }
  return last.finder;
}

bool before(std::string_view key, std::string_view end) {
  return end.empty() || compare_keys(key, end) < 0;
}

}  // namespace

ViewReader::ViewReader(std::shared_ptr<const View> view, Moment moment)
    : view_(std::move(view)), active_(moment) {
  if (view_->sealed != nullptr) sealed_ = view_->sealed->moment();
}

Known ViewReader::get_buffered(Bucket bucket, std::string_view key, std::string_view& value) const {
  const Known known = view_->active->get(bucket, key, active_, value);
  if (known != Known::kNothing || view_->sealed == nullptr) return known;
  return view_->sealed->get(bucket, key, sealed_, value);
}

bool ViewReader::get(Bucket bucket, std::string_view key, std::string_view& value) const {
  const Known known = get_buffered(bucket, key, value);
  if (known != Known::kNothing) return known == Known::kValue;
  const TreeState& tree = *view_->tree;
  if (bucket != Bucket::kKey) {
    Cursor path(tree, tree.bucket(bucket));
    path.seek(key);
    if (!path.valid()) return false;
  }
  return finder_of(tree, bucket).find(key, value);
}

void ViewReader::get_all(Bucket bucket, std::span<Lookup> lookups) const {
  if (bucket != Bucket::kKey) {
    for (Lookup& lookup : lookups) lookup.found = get(bucket, lookup.key, lookup.value);
    return;
  }
  std::array<Lookup*, Lookup::kBatch> in_tree{};
  size_t count = 0;
  for (Lookup& lookup : lookups) {
    const Known known = get_buffered(bucket, lookup.key, lookup.value);
    lookup.found = known == Known::kValue;
    if (known == Known::kNothing) in_tree.at(count++) = &lookup;
  }
  if (count > 0) finder_of(*view_->tree, bucket).find_all({in_tree.data(), count});
}

bool ViewReader::scan(Bucket bucket, std::string_view begin, std::string_view end,
                      const Reader::Visit& visit) const {
  // Of newer to older. The tree has at most one version of each key, a buffer, too.
  BufferCursor active(*view_->active, bucket, active_);
  active.seek(begin);
  BufferCursor sealed(view_->sealed != nullptr ? *view_->sealed : *view_->active, bucket, sealed_);
  if (view_->sealed != nullptr) sealed.seek(begin);
  Cursor tree(*view_->tree, view_->tree->bucket(bucket));
  tree.seek(begin);

  while (active.valid() || sealed.valid()) {
    if (!tree.status().ok()) return false;
    // The lowest key, and of those who have it the newest.
    std::string_view key;
    bool found = false;
    const auto offer = [&](bool valid, const auto& source) {
      if (!valid || (found && compare_keys(source.key(), key) >= 0)) return;
      key = source.key();
      found = true;
    };
    offer(active.valid(), active);
    offer(sealed.valid(), sealed);
    if (tree.valid() && compare_keys(tree.key(), key) < 0) {
      if (!before(tree.key(), end) || !visit(tree.key(), tree.value())) return true;
      tree.next();
      continue;
    }
    if (!before(key, end)) return true;
    const bool in_active = active.valid() && active.key() == key;
    const bool in_sealed = sealed.valid() && sealed.key() == key;
    const BufferCursor& newest = in_active ? active : sealed;
    if (!newest.removed() && !visit(key, newest.value())) return true;
    if (tree.valid() && tree.key() == key) tree.next();
    if (in_active) active.next();
    if (in_sealed) sealed.next();
  }
  for (; tree.valid() && before(tree.key(), end); tree.next()) {
    if (!visit(tree.key(), tree.value())) return true;
  }
  return tree.status().ok();
}

CountedReader::CountedReader(std::shared_ptr<const View> view,
                             std::shared_ptr<std::atomic<size_t>> count)
    : reader_(view, view->active->moment()), count_(std::move(count)) {
  count_->fetch_add(1, std::memory_order_relaxed);
}

Status commit_buffer(const WriteBuffer& buffer, Store& store) {
  constexpr size_t kStageBytes = size_t{1} << 20;
  Arena encoded;
  const auto keep = [&encoded](std::string_view bytes) {
    char* copy = encoded.allocate(bytes.size());
    return std::string_view(copy, bytes.copy(copy, bytes.size()));
  };
  Batch batch;
  for (size_t i = 0; i < kBucketCount; ++i) {
    const auto bucket = static_cast<Bucket>(i);
    if (bucket == Bucket::kKey) batch[i].reserve(buffer.moment().appended);
    BufferCursor cursor(buffer, bucket, buffer.moment());
    for (cursor.seek({}); cursor.valid(); cursor.next()) {
      if (!cursor.lazy()) {
        batch[i].push_back({cursor.key(), cursor.removed() ? std::string_view() : cursor.value(),
                            cursor.removed(), 0});
        continue;
      }
      if (encoded.bytes() >= kStageBytes) {
        GATEHOUSE_RETURN_IF_ERROR(store.stage(batch));
        for (std::vector<Change>& changes : batch) changes.clear();
        encoded = Arena();
      }
      batch[i].push_back({keep(cursor.key()), keep(cursor.value())});
    }
  }
  return store.commit(batch);
}

}  // namespace gatehouse::backend
