#include "member/backend/copy.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "common/codec/crc32c.h"
#include "member/backend/cursor.h"
#include "member/backend/tree_update.h"

namespace gatehouse::backend {
namespace {

constexpr size_t kPieceBytes = 256 << 10;
constexpr uint64_t kUnsyncedBytes = 2 << 20;

// Pages one after the other, from page 2 on.
class Output {
 public:
  Output(env::File& file, size_t page_bytes, bool paced)
      : file_(file), page_bytes_(page_bytes), paced_(paced) {}

  // Room for a run that is not zeroed beyond what the caller writes: returns its first byte.
  Result<char*> add(uint64_t pages, PageId& id) {
    if (!pending_.empty() && pending_.size() + pages * page_bytes_ > kPieceBytes) {
      GATEHOUSE_RETURN_IF_ERROR(flush());
    }
    id = next_;
    next_ += pages;
    const size_t at = pending_.size();
    pending_.resize(at + pages * page_bytes_, '\0');
    return pending_.data() + at;
  }

  Status flush() {
    GATEHOUSE_RETURN_IF_ERROR(file_.write_at(written_, pending_));
    if (paced_) file_.start_writeback(written_, pending_.size());
    written_ += pending_.size();
    pending_.clear();
    if (!paced_ || written_ - synced_ < kUnsyncedBytes) return {};
    synced_ = written_;
    return file_.sync_data();
  }

  PageId next() const { return next_; }
  Seal& seal() { return seal_; }

 private:
  env::File& file_;
  const size_t page_bytes_;
  const bool paced_;
  PageId next_ = 2;
  Seal seal_;
  std::string pending_;
  uint64_t written_ = 2 * page_bytes_;
  uint64_t synced_ = 0;
};

// Builds one tree from pairs in order, each level cut as soon as a page is full.
class Loader {
 public:
  Loader(Output& output, size_t page_bytes) : output_(output), page_bytes_(page_bytes) {}

  Status add(std::string_view key, std::string_view value, uint32_t flags) {
    return add(0, key, value, flags, 0);
  }

  // The value of the bucket for its parent, when it is small enough to lie there; else its root.
  Result<std::string> finish_bucket(uint64_t sequence) {
    std::string value(kBucketBytes, '\0');
    store<uint64_t>(value.data() + 8, sequence);
    if (levels_.size() <= 1) {
      Level leaf = levels_.empty() ? Level() : std::move(levels_.front());
      if (leaf.bytes <= page_bytes_ / 4) {
        value.resize(kBucketBytes + leaf.bytes);
        write_page(0, 0, leaf, value.data() + kBucketBytes, 1);
        return value;
      }
      levels_.assign(1, std::move(leaf));
    }
    const Result<PageId> root = finish();
    GATEHOUSE_RETURN_IF_ERROR(root.status());
    store<uint64_t>(value.data(), *root);
    return value;
  }

  Result<PageId> finish() {
    if (levels_.empty()) levels_.emplace_back();
    for (size_t depth = 0;; ++depth) {
      if (depth + 1 == levels_.size()) {
        // The top: the root, unless it was cut before.
        return write(depth);
      }
      GATEHOUSE_RETURN_IF_ERROR(cut(depth));
    }
  }

 private:
  struct Element {
    size_t key_bytes;
    size_t value_bytes;
    uint32_t flags;
    PageId child;
  };
  struct Level {
    std::vector<Element> elements;
    std::string data;  // their keys and values
    size_t bytes = kHeaderBytes;
  };

  Status add(size_t depth, std::string_view key, std::string_view value, uint32_t flags,
             PageId child) {
    if (depth == levels_.size()) levels_.emplace_back();
    const size_t bytes = kElementBytes + key.size() + value.size();
    const double threshold = static_cast<double>(page_bytes_) * kAppendFill;
    if (levels_[depth].elements.size() >= 2 &&
        static_cast<double>(levels_[depth].bytes + bytes) > threshold) {
      GATEHOUSE_RETURN_IF_ERROR(cut(depth));
    }
    levels_[depth].elements.push_back({key.size(), value.size(), flags, child});
    levels_[depth].data.append(key).append(value);
    levels_[depth].bytes += bytes;
    return Status();
  }

  // Writes what the level has gathered and tells the level above.
  Status cut(size_t depth) {
    const std::string first =
        levels_[depth].data.substr(0, levels_[depth].elements.front().key_bytes);
    const Result<PageId> page = write(depth);
    GATEHOUSE_RETURN_IF_ERROR(page.status());
    levels_[depth].elements.clear();
    levels_[depth].data.clear();
    levels_[depth].bytes = kHeaderBytes;
    return add(depth + 1, first, {}, 0, *page);
  }

  Result<PageId> write(size_t depth) {
    const Level& level = levels_[depth];
    const uint64_t pages = (level.bytes + page_bytes_ - 1) / page_bytes_;
    PageId id = 0;
    const Result<char*> to = output_.add(pages, id);
    GATEHOUSE_RETURN_IF_ERROR(to.status());
    write_page(id, depth, level, *to, pages);
    output_.seal().toggle({id, codec::crc32c({*to, pages * page_bytes_})});
    return id;
  }

  static void write_page(PageId id, size_t depth, const Level& level, char* to, uint64_t pages) {
    const auto count = static_cast<uint32_t>(level.elements.size());
    write_header(to, id, depth == 0 ? kLeafPage : kBranchPage, count,
                 static_cast<uint32_t>(pages - 1));
    char* head = to + kHeaderBytes;
    char* data = head + size_t{kElementBytes} * count;
    std::ranges::copy(level.data, data);
    for (const Element& element : level.elements) {
      const auto pos = static_cast<uint32_t>(data - head);
      const auto key_bytes = static_cast<uint32_t>(element.key_bytes);
      if (depth == 0) {
        store<uint32_t>(head, element.flags);
        store<uint32_t>(head + 4, pos);
        store<uint32_t>(head + 8, key_bytes);
        store<uint32_t>(head + 12, static_cast<uint32_t>(element.value_bytes));
      } else {
        store<uint32_t>(head, pos);
        store<uint32_t>(head + 4, key_bytes);
        store<uint64_t>(head + 8, element.child);
      }
      data += element.key_bytes + element.value_bytes;
      head += kElementBytes;
    }
  }

  Output& output_;
  const size_t page_bytes_;
  std::vector<Level> levels_;
};

}  // namespace

StateBytes::StateBytes(std::shared_ptr<const TreeState> state) : state_(std::move(state)) {
  Meta meta = state_->meta();
  total_ = meta.high_water * state_->image().page_bytes;
  buffer_ = state_->checksums().seal.meta_page(0, meta);
  if (meta.txid > 0) --meta.txid;
  buffer_ += state_->checksums().seal.meta_page(1, meta);
}

Result<std::string_view> StateBytes::next() {
  GATEHOUSE_RETURN_IF_ERROR(state_->checksums().damage->get());
  const Meta& meta = state_->meta();
  if (returned_ > 0 && buffer_.size() - returned_ < kPieceBytes) {
    buffer_.erase(0, std::exchange(returned_, 0));
    while (next_ < meta.high_water && buffer_.size() < kPieceBytes) {
      const size_t before = buffer_.size();
      if (state_->checksums().starts[next_]) {
        GATEHOUSE_RETURN_IF_ERROR(state_->append_run(next_, buffer_));
      } else {
        buffer_.append(meta.page_bytes, '\0');
      }
      next_ += (buffer_.size() - before) / meta.page_bytes;
    }
  }
  const std::string_view piece = std::string_view(buffer_).substr(returned_, kPieceBytes);
  returned_ += piece.size();
  return piece;
}

Status stream_state(std::shared_ptr<const TreeState> state,
                    const std::function<Status(uint64_t total, std::string_view piece)>& sink) {
  StateBytes bytes(std::move(state));
  for (;;) {
    const Result<std::string_view> piece = bytes.next();
    if (!piece.ok() || piece->empty()) return piece.status();
    GATEHOUSE_RETURN_IF_ERROR(sink(bytes.total(), *piece));
  }
}

Status copy_compactly(const TreeState& state, env::File& to, bool paced) {
  const size_t page_bytes = state.image().page_bytes;
  Output output(to, page_bytes, paced);
  Loader roots(output, page_bytes);
  output.seal().adopted = state.checksums().seal.adopted;
  output.seal().history_mark = state.checksums().seal.history_mark;
  Cursor buckets(state, state.all_buckets());
  for (buckets.seek({}); buckets.valid(); buckets.next()) {
    Loader loader(output, page_bytes);
    const BucketRoot bucket = decode_bucket(buckets.value());
    Cursor pairs(state, bucket);
    for (pairs.seek({}); pairs.valid(); pairs.next()) {
      GATEHOUSE_RETURN_IF_ERROR(loader.add(pairs.key(), pairs.value(), pairs.flags()));
    }
    GATEHOUSE_RETURN_IF_ERROR(pairs.status());
    Result<std::string> value = loader.finish_bucket(bucket.sequence);
    GATEHOUSE_RETURN_IF_ERROR(value.status());
    GATEHOUSE_RETURN_IF_ERROR(roots.add(buckets.key(), *value, kPairIsBucket));
  }
  GATEHOUSE_RETURN_IF_ERROR(buckets.status());
  const Result<PageId> root = roots.finish();
  GATEHOUSE_RETURN_IF_ERROR(root.status());
  GATEHOUSE_RETURN_IF_ERROR(output.flush());

  Meta meta = state.meta();
  meta.root = *root;
  meta.freelist = kNoFreelist;
  meta.high_water = output.next();
  // The older first: each page gets the number that its next commit expects there.
  meta.txid = std::max<TxId>(meta.txid, 1);
  for (TxId back : {1, 0}) {
    Meta one = meta;
    one.txid = meta.txid - back;
    const PageId id = one.txid % 2;
    GATEHOUSE_RETURN_IF_ERROR(to.write_at(id * page_bytes, output.seal().meta_page(id, one)));
  }
  return Status();
}

}  // namespace gatehouse::backend
