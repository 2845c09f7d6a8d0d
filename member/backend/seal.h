// Seal: the checksums of all runs of one commit, folded into the unused part of its meta page
// (format.md). It is an invertible Bloom lookup table (Goodrich and Mitzenmacher, 2011): a commit
// updates it in time proportional to its own size, and the difference of two seals lists the runs
// in which they differ.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "member/backend/page.h"

namespace gatehouse::backend {

struct RunChecksum {
  PageId first = 0;
  uint32_t crc = 0;  // CRC-32C of all its pages
};

class Seal {
 public:
  // Adds the run, or removes it if it is included.
  void toggle(RunChecksum run);
  bool same_runs(const Seal& other) const {
    return digest_ == other.digest_ || doubtful_digest_ == other.digest_;
  }
  // The runs that only one of the two includes. Nothing if there are more than about 300, or if a
  // table was torn.
  std::optional<std::vector<RunChecksum>> difference(const Seal& other, PageId high_water) const;

  // A whole meta page. Pages below 4 KiB have no room for the seal.
  std::string meta_page(PageId id, const Meta& meta) const;
  // `meta_pages` is the first two pages of a file. Nothing if `meta` was written without a seal.
  // A damaged seal is recovered from its cells, so that it still exposes damaged pages.
  static std::optional<Seal> find(std::string_view meta_pages, const Meta& meta);

  // The data descends from a file without a seal.
  bool adopted = false;
  uint32_t history_mark = 0;  // see history_mark.h

 private:
  static constexpr size_t kTables = 4;
  static constexpr size_t kTableCells = 120;

  static size_t cell_of(uint64_t item, size_t table);
  static std::optional<Seal> decode(std::string_view page);

  uint64_t digest_ = 0;
  std::optional<uint64_t> doubtful_digest_;  // of a damaged head; digest_ is then from the cells
  std::array<uint64_t, kTables * kTableCells> cells_{};
};

}  // namespace gatehouse::backend
