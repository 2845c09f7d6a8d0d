#include "member/backend/seal.h"

#include <algorithm>

#include "common/codec/crc32c.h"

namespace gatehouse::backend {
namespace {

constexpr uint32_t kSealMagic = 0x31534847;  // "GHS1"
constexpr size_t kSealAt = kHeaderBytes + kMetaBytes;
constexpr size_t kAdoptedAt = kSealAt + 4;
constexpr size_t kDigestAt = kSealAt + 8;
constexpr size_t kSealCrcAt = kSealAt + 16;
constexpr size_t kCellsAt = kSealAt + 24;

constexpr uint64_t kMultiplier = 0x9E3779B97F4A7C15;
constexpr uint64_t kInverse = 0xF1DE83E19937733D;
static_assert(kMultiplier * kInverse == 1);

// CRCs are linear, so without this the same change to two pages would cancel out. kInverse undoes
// kMultiplier.
uint64_t scramble(uint64_t bits, uint64_t multiplier) {
  for (int round = 0; round < 3; ++round) bits = (bits ^ bits >> 32) * multiplier;
  return bits ^ bits >> 32;
}

// Includes the meta, so that a tool that edits it in place invalidates the seal.
uint32_t seal_crc(const char* page) {
  return codec::crc32c({page + kHeaderBytes, kSealCrcAt - kHeaderBytes});
}

}  // namespace

size_t Seal::cell_of(uint64_t item, size_t table) {
  return table * kTableCells + (item >> (16 * table) & 0xFFFF) % kTableCells;
}

void Seal::toggle(RunChecksum run) {
  const uint64_t item = scramble(run.first << 32 | run.crc, kMultiplier);
  digest_ ^= item;
  for (size_t table = 0; table < kTables; ++table) cells_[cell_of(item, table)] ^= item;
}

std::optional<std::vector<RunChecksum>> Seal::difference(const Seal& other,
                                                         PageId high_water) const {
  Seal rest = *this;
  rest.digest_ ^= other.digest_;
  for (size_t i = 0; i < cells_.size(); ++i) rest.cells_[i] ^= other.cells_[i];
  std::vector<RunChecksum> runs;
  // A cell that holds a single run reveals it, and removing that run may isolate others.
  for (bool found = true; found && runs.size() < cells_.size();) {
    found = false;
    for (size_t i = 0; i < cells_.size() && rest.digest_ != 0; ++i) {
      const uint64_t bits = scramble(rest.cells_[i], kInverse);
      const RunChecksum run{bits >> 32, static_cast<uint32_t>(bits)};
      if (run.first < 2 || run.first >= high_water) continue;
      if (cell_of(rest.cells_[i], i / kTableCells) != i) continue;
      rest.toggle(run);
      runs.push_back(run);
      found = true;
    }
  }
  if (rest.digest_ != 0) return std::nullopt;
  std::ranges::sort(runs, {}, &RunChecksum::first);
  return runs;
}

std::string Seal::meta_page(PageId id, const Meta& meta) const {
  static_assert(kCellsAt + sizeof(cells_) <= kDefaultPageBytes);
  std::string bytes(meta.page_bytes, '\0');
  char* const page = bytes.data();
  write_header(page, id, kMetaPage, 0, 0);
  encode_meta(meta, page + kHeaderBytes);
  if (meta.page_bytes < kDefaultPageBytes) return bytes;
  store<uint32_t>(page + kSealAt, kSealMagic);
  store<uint32_t>(page + kAdoptedAt, adopted ? 1 : 0);
  store<uint64_t>(page + kDigestAt, digest_);
  store<uint32_t>(page + kSealCrcAt, seal_crc(page));
  std::memcpy(page + kCellsAt, cells_.data(), sizeof(cells_));
  return bytes;
}

std::optional<Seal> Seal::find(std::string_view meta_pages, const Meta& meta) {
  if (meta.page_bytes < kDefaultPageBytes) return std::nullopt;
  for (; meta_pages.size() >= meta.page_bytes; meta_pages.remove_prefix(meta.page_bytes)) {
    const char* const page = meta_pages.data();
    std::string why;
    if (decode_meta(page + kHeaderBytes, why) != meta ||
        load<uint32_t>(page + kSealAt) != kSealMagic ||
        load<uint32_t>(page + kSealCrcAt) != seal_crc(page)) {
      continue;
    }
    Seal seal;
    seal.adopted = load<uint32_t>(page + kAdoptedAt) != 0;
    seal.digest_ = load<uint64_t>(page + kDigestAt);
    std::memcpy(seal.cells_.data(), page + kCellsAt, sizeof(seal.cells_));
    return seal;
  }
  return std::nullopt;
}

}  // namespace gatehouse::backend
