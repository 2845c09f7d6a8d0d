#include "member/backend/image.h"

#include <sys/mman.h>

#include <atomic>

#include "common/base/check.h"
#include "common/codec/crc32c.h"

namespace gatehouse::backend {
namespace {

uint64_t next_serial() {
  static std::atomic<uint64_t> last{0};
  return last.fetch_add(1, std::memory_order_relaxed) + 1;
}

}  // namespace

Image Image::for_scan(PageId high_water) const {
  Result<std::unique_ptr<env::Mapping>> own = file->map(high_water * page_bytes);
  if (!own.ok()) return *this;  // the address space may be limited
  void* const begin = const_cast<std::byte*>((*own)->data());
  // This fails for locked memory. With --memory-mlock, the database is meant to stay resident.
  if (::msync(begin, page_bytes, MS_ASYNC | MS_INVALIDATE) != 0) return *this;
  ::madvise(begin, (*own)->size(), MADV_SEQUENTIAL);
  return {file, std::move(*own), page_bytes};
}

BucketRoot decode_bucket(std::string_view value) {
  BucketRoot bucket;
  bucket.exists = true;
  bucket.root = load<uint64_t>(value.data());
  bucket.sequence = load<uint64_t>(value.data() + 8);
  if (bucket.root == 0) bucket.inline_leaf = PageView(value.data() + kBucketBytes);
  return bucket;
}

Status damage_error(std::string_view what) {
  return Status(StatusCode::kDataLoss, std::string(kDamagePrefix).append(what));
}

bool is_damage(const Status& status) {
  return status.code() == StatusCode::kDataLoss &&
         status.message().find(kDamagePrefix) != std::string::npos;
}

void Checksums::resize(PageId high_water) {
  starts.resize(high_water);
  if (high_water <= crcs->size()) return;
  auto larger = std::make_shared<std::vector<uint32_t>>(high_water + high_water / 8);
  std::ranges::copy(*crcs, larger->begin());
  crcs = std::move(larger);
}

void Checksums::add(PageId first, std::string_view run) {
  CHECK(!starts[first]);
  starts[first] = true;
  (*crcs)[first] = codec::crc32c(run);
  seal.toggle({first, (*crcs)[first]});
}

void Checksums::remove(PageId first) {
  CHECK(starts[first]);
  starts[first] = false;
  seal.toggle({first, (*crcs)[first]});
}

TreeState::TreeState(Image image, const Meta& meta, Checksums checksums, BucketValues buckets,
                     std::shared_ptr<LiveStates> live)
    : image_(std::move(image)),
      meta_(meta),
      bytes_(image_.pages(0, meta.high_water)),
      checksums_(std::move(checksums)),
      values_(std::move(buckets)),
      serial_(next_serial()),
      live_(std::move(live)) {
  live_->add(meta_.txid);
  for (size_t i = 0; i < kBucketCount; ++i) {
    if (!values_[i].empty()) buckets_[i] = decode_bucket(values_[i]);
  }
}

TreeState::~TreeState() { live_->remove(meta_.txid); }

Status TreeState::check(PageId id, std::string_view run) const {
  if (codec::crc32c(run) == (*checksums_.crcs)[id]) return {};
  Status error =
      damage_error("page " + std::to_string(id) + " at offset " +
                   std::to_string(id * image_.page_bytes) + " does not match its checksum");
  checksums_.damage->report(error);
  return error;
}

Result<size_t> TreeState::verify_run(const Image& image, PageId id) const {
  const std::string_view run = image.run(id, meta_.high_water);
  GATEHOUSE_RETURN_IF_ERROR(check(id, run));
  return run.size();
}

Status TreeState::append_run(PageId id, std::string& out) const {
  // A damaged header must not make it allocate gigabytes.
  constexpr size_t kPlausibleBytes = size_t{8} << 20;
  CHECK(id < meta_.high_water && checksums_.starts[id]);
  const std::string_view run = image_.run(id, meta_.high_water);
  if (run.size() > kPlausibleBytes) GATEHOUSE_RETURN_IF_ERROR(check(id, run));
  out += run;
  return check(id, std::string_view(out).substr(out.size() - run.size()));
}

}  // namespace gatehouse::backend
