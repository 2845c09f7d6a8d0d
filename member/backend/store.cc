#include "member/backend/store.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <utility>

#include "common/base/check.h"
#include "common/env/replace_file.h"
#include "member/backend/cursor.h"
#include "member/backend/residency.h"
#include "member/backend/validate.h"

namespace gatehouse::backend {
namespace {

constexpr uint64_t kGrowBytes = 16 << 20;  // beyond what is needed, so that few commits extend
constexpr size_t kStepBytes = size_t{256} * 1024;
constexpr size_t kMaxSteps = 16;  // each leaves the disk idle for a moment

Result<BucketValues> read_buckets(const TreeState& state) {
  BucketValues values;
  Cursor cursor(state, state.all_buckets());
  for (cursor.seek({}); cursor.valid(); cursor.next()) {
    for (size_t i = 0; i < kBucketCount; ++i) {
      if (cursor.key() == bucket_name(static_cast<Bucket>(i))) values[i] = cursor.value();
    }
  }
  GATEHOUSE_RETURN_IF_ERROR(cursor.status());
  return values;
}

}  // namespace

Result<std::shared_ptr<env::Mapping>> map_file(const env::File& file, uint64_t bytes,
                                               size_t initial) {
  constexpr uint64_t kSmallest = 32 << 10;
  constexpr uint64_t kStep = uint64_t{1} << 30;
  uint64_t size = std::bit_ceil(std::max(bytes, kSmallest));
  if (size > kStep) size = (bytes + kStep - 1) / kStep * kStep;
  Result<std::unique_ptr<env::Mapping>> mapping = file.map(std::max<uint64_t>(size, initial));
  // The reserve only saves later mappings, and the address space may be limited.
  if (!mapping.ok() && initial > size) mapping = file.map(size);
  GATEHOUSE_RETURN_IF_ERROR(mapping.status());
  return std::shared_ptr<env::Mapping>(std::move(*mapping));
}

std::string new_file_bytes() {
  constexpr PageId kFreelist = 2;
  constexpr PageId kRoot = 3;
  constexpr uint64_t kPages = 4;
  std::string bytes(kPages * kDefaultPageBytes, '\0');
  for (PageId id = 0; id < 2; ++id) {
    char* page = bytes.data() + id * kDefaultPageBytes;
    write_header(page, id, kMetaPage, 0, 0);
    encode_meta({kDefaultPageBytes, kRoot, kFreelist, kPages, id}, page + kHeaderBytes);
  }
  write_header(bytes.data() + kFreelist * kDefaultPageBytes, kFreelist, kFreelistPage, 0, 0);
  write_header(bytes.data() + kRoot * kDefaultPageBytes, kRoot, kLeafPage, 0, 0);
  return bytes;
}

Status fill_new_file(env::File& file, bool no_sync) {
  GATEHOUSE_RETURN_IF_ERROR(file.truncate(0));
  GATEHOUSE_RETURN_IF_ERROR(file.write_at(0, new_file_bytes()));
  return no_sync ? Status() : file.sync_data();
}

Status create_file(env::FileSystem& files, const std::string& path, bool no_sync) {
  const std::string temporary = path + ".tmp.new";
  Result<std::unique_ptr<env::File>> file = files.open(temporary, env::OpenMode::kCreate);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  // Two processes that start at once: the second finds the file made, under either name.
  const Status locked = (*file)->try_lock(env::File::LockKind::kFlock);
  if (!locked.ok()) return locked.code() == StatusCode::kFailedPrecondition ? Status() : locked;
  const Result<bool> made = files.exists(path);
  GATEHOUSE_RETURN_IF_ERROR(made.status());
  if (*made) return Status();
  GATEHOUSE_RETURN_IF_ERROR(fill_new_file(**file, no_sync));
  return no_sync ? files.rename(temporary, path) : env::rename_durably(files, temporary, path);
}

Result<std::unique_ptr<Store>> Store::open(std::unique_ptr<env::File> file,
                                           const StoreOptions& options) {
  const Result<Meta> meta = read_meta(*file);
  GATEHOUSE_RETURN_IF_ERROR(meta.status());
  const Result<uint64_t> size = file->size();
  GATEHOUSE_RETURN_IF_ERROR(size.status());
  Image image;
  image.page_bytes = meta->page_bytes;
  Result<std::shared_ptr<env::Mapping>> mapping = map_file(*file, *size, options.initial_map_bytes);
  GATEHOUSE_RETURN_IF_ERROR(mapping.status());
  image.mapping = std::move(*mapping);
  image.residency = std::make_shared<Residency>(*image.mapping);
  image.file = std::move(file);

  std::vector<bool> reached;
  Problems problems(image.file->path());
  Checksums checksums = validate(image, *meta, Rules::kMember, reached, problems);
  GATEHOUSE_RETURN_IF_ERROR(problems.first());

  std::unique_ptr<Store> store(new Store(image, options));
  store->file_bytes_ = *size;
  store->history_mark_ = checksums.seal.history_mark;
  // Found by the walk, whether or not the file has a list: the list of a file that was damaged or
  // written by others is not to be trusted with what may be overwritten.
  for (PageId id = 2; id < meta->high_water;) {
    if (reached[id]) {
      ++id;
      continue;
    }
    const PageId first = id;
    while (id < meta->high_water && !reached[id]) ++id;
    store->freelist_.add(first, id - first);
  }
  Result<BucketValues> buckets = read_buckets(TreeState(image, *meta, checksums, {}, store->live_));
  GATEHOUSE_RETURN_IF_ERROR(buckets.status());
  store->state_ = std::make_shared<TreeState>(std::move(image), *meta, std::move(checksums),
                                              *std::move(buckets), store->live_);
  return store;
}

Status Store::make_buckets() {
  for (size_t i = 0; i < kBucketCount; ++i) {
    if (!state_->bucket(static_cast<Bucket>(i)).exists) return commit({});
  }
  return Status();
}

BucketValues Store::update_trees(const Batch& batch, TreeUpdate& update, Meta& meta) {
  BucketValues values = base().bucket_values();
  std::vector<Change> roots;
  for (size_t i = 0; i < kBucketCount; ++i) {
    const auto bucket = static_cast<Bucket>(i);
    const BucketRoot& root = base().bucket(bucket);
    if (batch[i].empty() && root.exists) continue;
    const double fill = bucket == Bucket::kKey ? kAppendFill : kFill;
    const std::string_view value = update.update_bucket(root, batch[i], fill);
    values[i] = value;
    roots.push_back({bucket_name(bucket), value, false, kPairIsBucket});
  }
  std::sort(roots.begin(), roots.end(),
            [](const Change& a, const Change& b) { return a.key < b.key; });
  meta.root = update.update_root(meta.root, roots);
  return values;
}

// The pages of the freelist run, or nothing when it is not persisted.
std::string Store::update_freelist(TreeUpdate& update, Meta& meta) {
  if (!options_.persist_freelist) return {};
  const uint64_t pages =
      freelist_run_pages(freelist_.free_pages() + freelist_.pending_pages(), image_.page_bytes);
  meta.freelist = update.allocate(pages);
  return encode_freelist(meta.freelist, freelist_.all(), image_.page_bytes, pages);
}

Status Store::apply(const Batch& batch, bool last) {
  Meta meta = base().meta();
  if (staged_ == nullptr) {
    // A page freed by commit T is used by states below T.
    freelist_.release(live_->oldest(meta.txid));
    ++meta.txid;
    times_ = {};
  }
  const auto start = std::chrono::steady_clock::now();
  TreeUpdate update(base(), freelist_, meta.high_water);
  BucketValues buckets = update_trees(batch, update, meta);
  if (meta.freelist != kNoFreelist) update.release(meta.freelist);
  GATEHOUSE_RETURN_IF_ERROR(update.status());
  for (const auto& [first, pages] : update.freed()) freelist_.add_pending(meta.txid, first, pages);
  meta.freelist = kNoFreelist;
  const std::string freelist = last ? update_freelist(update, meta) : std::string();
  if (!freelist.empty()) update.dirty().push_back({meta.freelist, freelist});
  Checksums checksums = base().checksums();
  checksums.resize(meta.high_water);
  for (const auto& [first, pages] : update.freed()) checksums.remove(first);
  for (const DirtyRun& run : update.dirty()) checksums.add(run.first, run.bytes);
  if (confirmed_) checksums.seal.adopted = false;
  checksums.seal.history_mark = history_mark_;
  const auto spilled = std::chrono::steady_clock::now();
  GATEHOUSE_RETURN_IF_ERROR(write_pages(update, meta));
  if (last) GATEHOUSE_RETURN_IF_ERROR(write_meta(meta, checksums.seal));
  times_.spill += spilled - start;
  times_.write += std::chrono::steady_clock::now() - spilled;

  if (meta.high_water * image_.page_bytes > image_.mapping->size()) {
    Result<std::shared_ptr<env::Mapping>> mapping =
        map_file(*image_.file, std::max(file_bytes_, 2 * image_.mapping->size()), 0);
    GATEHOUSE_RETURN_IF_ERROR(mapping.status());
    image_.mapping = std::move(*mapping);
    image_.residency = std::make_shared<Residency>(*image_.mapping);
  }
  staged_ =
      std::make_shared<TreeState>(image_, meta, std::move(checksums), std::move(buckets), live_);
  if (last) state_ = std::exchange(staged_, nullptr);
  return Status();
}

Status Store::grow(PageId high_water) {
  const uint64_t needed = (high_water + 1) * image_.page_bytes;
  if (needed <= file_bytes_) return Status();
  GATEHOUSE_RETURN_IF_ERROR(image_.file->truncate(needed + kGrowBytes));
  file_bytes_ = needed + kGrowBytes;
  return Status();
}

Status Store::write_pages(TreeUpdate& update, const Meta& meta) {
  GATEHOUSE_RETURN_IF_ERROR(grow(meta.high_water));
  std::vector<DirtyRun>& runs = update.dirty();
  std::sort(runs.begin(), runs.end(),
            [](const DirtyRun& a, const DirtyRun& b) { return a.first < b.first; });
  return write_runs(runs);
}

Status Store::write_meta(const Meta& meta, const Seal& seal) {
  GATEHOUSE_RETURN_IF_ERROR(sync());
  const PageId id = meta.txid % 2;
  meta_page_ = seal.meta_page(id, meta);
  GATEHOUSE_RETURN_IF_ERROR(image_.file->write_at(id * image_.page_bytes, meta_page_));
  return sync();
}

Status Store::clear_history_mark(uint32_t keep) {
  if (history_mark_ == 0 || history_mark_ == keep) return {};
  history_mark_ = 0;
  Checksums checksums = state_->checksums();
  checksums.seal.history_mark = 0;
  state_ = std::make_shared<TreeState>(image_, state_->meta(), std::move(checksums),
                                       state_->bucket_values(), live_);
  meta_page_.clear();
  // Both pages, because a start may fall back to the older one. The metas do not change.
  for (PageId id = 0; id < 2; ++id) {
    std::string why;
    const std::optional<Meta> meta = decode_meta(image_.page(id).base() + kHeaderBytes, why);
    if (!meta) continue;
    std::optional<Seal> seal = Seal::find(image_.pages(id, 1), *meta);
    if (!seal || seal->history_mark == 0) continue;
    seal->history_mark = 0;
    GATEHOUSE_RETURN_IF_ERROR(
        image_.file->write_at(id * image_.page_bytes, seal->meta_page(id, *meta)));
  }
  return sync();
}

Status Store::restore_meta_page() {
  if (meta_page_.empty()) return {};
  const PageId id = PageView(meta_page_.data()).id();
  if (image_.pages(id, 1) == meta_page_) return {};
  GATEHOUSE_RETURN_IF_ERROR(image_.file->write_at(id * image_.page_bytes, meta_page_));
  return sync();
}

// In steps: a sync of the write-ahead log waits for what the disk was given before it. Neighbouring
// runs go down in one write.
Status Store::write_runs(std::span<const DirtyRun> runs) {
  size_t all = 0;
  for (const DirtyRun& run : runs) all += run.bytes.size();
  const size_t step = options_.no_sync ? SIZE_MAX : std::max(kStepBytes, all / kMaxSteps);
  size_t in_step = 0;
  std::vector<std::string_view> pieces;
  for (size_t i = 0; i < runs.size();) {
    if (in_step >= step) {
      GATEHOUSE_RETURN_IF_ERROR(image_.file->write_back());
      in_step = 0;
    }
    const PageId first = runs[i].first;
    PageId next = first;
    pieces.clear();
    for (; i < runs.size() && runs[i].first == next && in_step < step; ++i) {
      pieces.push_back(runs[i].bytes);
      next += runs[i].bytes.size() / image_.page_bytes;
      in_step += runs[i].bytes.size();
    }
    GATEHOUSE_RETURN_IF_ERROR(image_.file->write_pieces_at(first * image_.page_bytes, pieces));
  }
  return Status();
}

Status Store::sync() { return options_.no_sync ? Status() : image_.file->sync_data(); }

}  // namespace gatehouse::backend
