#include "member/backend/seal.h"

#include <algorithm>

#include "common/codec/crc32c.h"

namespace gatehouse::backend {
namespace {

constexpr uint32_t kSealMagic = 0x31534847;  // "GHS1"
constexpr size_t kSealAt = kHeaderBytes + kMetaBytes;
constexpr size_t kSealFlagsAt = kSealAt + 4;
constexpr size_t kDigestAt = kSealAt + 8;
constexpr size_t kSealCrcAt = kSealAt + 16;
constexpr size_t kOwnCrcAt = kSealAt + 20;
constexpr size_t kCellsAt = kSealAt + 24;
constexpr size_t kFirstSectorEnd = 512;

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

// Excludes the meta, which distinguishes such an edit from damage to the seal.
uint32_t own_crc(const char* page) { return codec::crc32c({page + kSealAt, kOwnCrcAt - kSealAt}); }

// Other programs write zeros after the meta. A crash may leave an older seal in later sectors, and
// a few flipped bits do not make one.
bool has_trace_of_seal(std::string_view page) {
  constexpr int kMaxStrayBytes = 3;
  return std::ranges::count_if(page.substr(kSealCrcAt, kFirstSectorEnd - kSealCrcAt),
                               [](char byte) { return byte != 0; }) > kMaxStrayBytes;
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
  store<uint32_t>(page + kSealFlagsAt, history_mark << 1 | (adopted ? 1 : 0));
  store<uint64_t>(page + kDigestAt, digest_);
  store<uint32_t>(page + kSealCrcAt, seal_crc(page));
  store<uint32_t>(page + kOwnCrcAt, own_crc(page));
  std::memcpy(page + kCellsAt, cells_.data(), sizeof(cells_));
  return bytes;
}

std::optional<Seal> Seal::decode(std::string_view page) {
  Seal seal;
  std::memcpy(seal.cells_.data(), page.data() + kCellsAt, sizeof(seal.cells_));
  // Each table adds up to the digest. The second one shares no sector with the head.
  uint64_t from_cells = 0;
  for (size_t i = kTableCells; i < 2 * kTableCells; ++i) from_cells ^= seal.cells_[i];
  const auto stored = load<uint64_t>(page.data() + kDigestAt);
  std::string copy(page.substr(0, kCellsAt));
  char* const head = copy.data();
  for (const uint64_t digest : {stored, from_cells}) {
    if (load<uint32_t>(head + kSealAt) != kSealMagic) break;
    store<uint64_t>(head + kDigestAt, digest);
    if (load<uint32_t>(head + kSealCrcAt) == seal_crc(head)) {
      const auto flags = load<uint32_t>(head + kSealFlagsAt);
      seal.adopted = (flags & 1) != 0;
      seal.history_mark = flags >> 1;
      seal.digest_ = digest;
      return seal;
    }
    if (load<uint32_t>(head + kOwnCrcAt) == own_crc(head)) return std::nullopt;  // another meta's
  }
  if (!has_trace_of_seal(page)) return std::nullopt;
  seal.adopted = true;  // the flags are unknown
  seal.digest_ = from_cells;
  seal.doubtful_digest_ = stored;
  return seal;
}

std::optional<Seal> Seal::find(std::string_view meta_pages, const Meta& meta) {
  if (meta.page_bytes < kDefaultPageBytes) return std::nullopt;
  for (; meta_pages.size() >= meta.page_bytes; meta_pages.remove_prefix(meta.page_bytes)) {
    std::string why;
    if (decode_meta(meta_pages.data() + kHeaderBytes, why) != meta) continue;
    if (std::optional<Seal> seal = decode(meta_pages)) return seal;
  }
  return std::nullopt;
}

}  // namespace gatehouse::backend
