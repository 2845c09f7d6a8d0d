#include "member/backend/salvage.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/codec/crc32c.h"
#include "member/backend/validate.h"

namespace gatehouse::backend {
namespace {

class Salvager {
 public:
  Salvager(const Image& image, const Meta& meta, PageId file_pages)
      : image_(image), meta_(meta), end_(std::min(meta.high_water, file_pages)), unread_(end_) {}

  std::optional<Remains> run() {
    if (!find_intact_runs() || !take(meta_.root) || !page(meta_.root).is_leaf())
      return std::nullopt;
    const UntrustedPage buckets = page(meta_.root);
    for (uint32_t i = 0; i < buckets.count(); ++i) read_bucket(buckets.key(i), buckets.value(i));
    read_orphans();
    for (std::vector<Change>& rows : remains_.rows) std::ranges::sort(rows, {}, &Change::key);
    remains_.image = image_;
    return std::move(remains_);
  }

 private:
  static constexpr int kMaxLevels = 32;

  bool in_file(PageId id) const { return id >= 2 && id < end_; }
  UntrustedPage page(PageId id) const { return UntrustedPage(image_.run(id, end_)); }
  uint32_t crc_of(PageId id) const { return codec::crc32c(image_.run(id, end_)); }

  // Guesses the commit's runs by following every pointer, and lets the seal correct the guess.
  bool find_intact_runs() {
    const std::optional<Seal> stored = Seal::find(image_.pages(0, 2), meta_);
    if (!stored) return find_unsealed_runs();
    Seal guessed;
    for (std::vector<PageId> queue{meta_.freelist, meta_.root}; !queue.empty();) {
      const PageId id = queue.back();
      queue.pop_back();
      if (!in_file(id) || unread_[id]) continue;
      unread_[id] = true;
      guessed.toggle({id, crc_of(id)});
      const UntrustedPage parent = page(id);
      for (uint32_t i = 0; id != meta_.freelist && i < parent.count(); ++i) {
        if (!parent.is_leaf()) {
          queue.push_back(parent.child(i));
        } else if (id == meta_.root && parent.value(i).size() >= kBucketBytes) {
          queue.push_back(decode_bucket(parent.value(i)).root);
        }
      }
    }
    const auto wrong = stored->difference(guessed, meta_.high_water);
    if (!wrong) return false;
    for (const RunChecksum& run : *wrong) {
      if (in_file(run.first) && run.crc == crc_of(run.first)) unread_[run.first].flip();
    }
    return true;
  }

  bool find_unsealed_runs() {
    if (end_ < meta_.high_water) return false;
    std::vector<bool> reached;
    Problems problems(image_.file->path());
    unread_ = validate(image_, meta_, Rules::kMember, reached, problems).starts;
    remains_.sealed = false;
    return problems.empty();
  }

  bool take(PageId id) {
    if (!in_file(id) || !unread_[id]) return false;
    unread_[id] = false;
    return true;
  }

  std::vector<Change>& rows_of(Bucket bucket) { return remains_.rows[static_cast<size_t>(bucket)]; }

  static void read_leaf(const UntrustedPage& leaf, std::vector<Change>& out) {
    for (uint32_t i = 0; leaf.is_leaf() && i < leaf.count(); ++i) {
      const std::string_view key = leaf.key(i);
      if (!key.empty() && key.size() <= kMaxKeyBytes) out.push_back({key, leaf.value(i)});
    }
  }

  void read_bucket(std::string_view name, std::string_view value) {
    for (size_t i = 0; i < kBucketCount; ++i) {
      const auto bucket = static_cast<Bucket>(i);
      if (name != bucket_name(bucket) || value.size() < kBucketBytes) continue;
      if (const PageId root = decode_bucket(value).root; root != 0) {
        read_tree({bucket, root, {}, {}, {}}, 0);
      } else if (value.size() >= kBucketBytes + kHeaderBytes) {
        read_leaf(UntrustedPage(value.substr(kBucketBytes)), rows_of(bucket));
      }
    }
  }

  static bool covers(const Remains::Gap& gap, std::string_view key) {
    return key >= gap.low && (gap.high.empty() || key < gap.high);
  }

  void read_tree(Remains::Gap place, int level) {
    if (level > kMaxLevels || !take(place.page)) {
      if (in_file(place.page)) read_leaf(page(place.page), place.legible);
      std::erase_if(place.legible, [&](const Change& row) { return !covers(place, row.key); });
      remains_.gaps.push_back(std::move(place));
      return;
    }
    const UntrustedPage node = page(place.page);
    read_leaf(node, rows_of(place.bucket));
    for (uint32_t i = 0; !node.is_leaf() && i < node.count(); ++i) {
      const std::string_view high = i + 1 < node.count() ? node.separator(i + 1) : place.high;
      read_tree({place.bucket, node.child(i), node.separator(i), high, {}}, level + 1);
    }
  }

  // Intact leaves below a damaged branch, if only one gap can contain them.
  void read_orphans() {
    for (PageId id = 2; id < end_; ++id) {
      if (!unread_[id] || !page(id).is_leaf() || page(id).count() == 0) continue;
      const auto fits = [&](const Remains::Gap& gap) { return covers(gap, page(id).key(0)); };
      if (std::ranges::count_if(remains_.gaps, fits) != 1) continue;
      Remains::Gap& gap = *std::ranges::find_if(remains_.gaps, fits);
      gap.legible.clear();  // it was no leaf
      read_leaf(page(id), rows_of(gap.bucket));
    }
  }

  const Image& image_;
  const Meta meta_;
  const PageId end_;          // below the high-water mark if the file was truncated
  std::vector<bool> unread_;  // by page: an intact run of the commit that was not visited yet
  Remains remains_;
};

}  // namespace

Result<Remains> salvage(env::FileSystem& files, const std::string& path) {
  Result<std::unique_ptr<env::File>> file = files.open(path, env::OpenMode::kRead);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  const Result<Meta> last = read_newest_meta(**file);
  GATEHOUSE_RETURN_IF_ERROR(last.status());
  const Result<uint64_t> size = (*file)->size();
  GATEHOUSE_RETURN_IF_ERROR(size.status());
  const PageId pages = *size / last->page_bytes;
  if (pages < 2) return read_meta(**file).status();
  Result<std::shared_ptr<env::Mapping>> mapping = map_file(**file, *size, 0);
  GATEHOUSE_RETURN_IF_ERROR(mapping.status());
  const Image image{std::move(*file), std::move(*mapping), last->page_bytes};
  std::optional<Remains> remains = Salvager(image, *last, pages).run();
  for (PageId id = 0; id < 2 && !remains; ++id) {
    std::string why;
    const std::optional<Meta> meta = decode_meta(image.page(id).base() + kHeaderBytes, why);
    if (meta && meta->txid < last->txid && meta->page_bytes == last->page_bytes &&
        meta->high_water <= last->high_water) {
      remains = Salvager(image, *meta, pages).run();
      // Without a seal, nothing shows whether the older commit shares the damaged pages.
      if (remains && !remains->sealed) remains.reset();
    }
  }
  if (remains) return *std::move(remains);
  GATEHOUSE_RETURN_IF_ERROR(read_meta(*image.file).status());
  return Status(StatusCode::kDataLoss, path + ": has no checksums, or too much damage to locate");
}

}  // namespace gatehouse::backend
