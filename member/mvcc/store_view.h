// StoreView: the View of a published state. Private to the room.
#pragma once

#include <memory>
#include <vector>

#include "member/mvcc/index.h"
#include "member/mvcc/reading.h"
#include "member/mvcc/store.h"

namespace gatehouse::mvcc {

class StoreView final : public View {
 public:
  StoreView(Index::Published index, int64_t revision, int64_t compacted,
            std::unique_ptr<backend::Reader> rows)
      : index_(index.root, index.epoch),
        revision_(revision),
        compacted_(compacted),
        replaced_bytes_(index.replaced_bytes),
        rows_(std::move(rows)) {}

  int64_t revision() const override { return revision_; }
  int64_t compacted() const override { return compacted_; }
  int64_t count(std::string_view key, std::string_view end, int64_t at) const override {
    return count_keys(tree(), {key, end}, moment_of(at, revision_));
  }
  void items(std::string_view key, std::string_view end, int64_t at, int64_t limit,
             std::vector<Item>& out) const override {
    list_keys(tree(), {key, end}, moment_of(at, revision_), limit, out);
  }
  int64_t count_after(std::string_view key, std::string_view end, Revision last) const override {
    return count_keys(tree(), {key, end}, last < end_of(revision_) ? last : kNow);
  }
  void items_after(std::string_view key, std::string_view end, Revision last, int64_t limit,
                   std::vector<Item>& out) const override {
    list_keys(tree(), {key, end}, last < end_of(revision_) ? last : kNow, limit, out);
  }
  uint64_t replaced_bytes() const override { return replaced_bytes_; }
  Result<std::string_view> record(const Item& put) const override;
  Status records(const std::vector<Item>& items,
                 std::vector<std::string_view>& out) const override {
    return fetch(items, /*verify=*/true, out);
  }
  // With known damage, a response should fail before it begins.
  Status unverified_records(const std::vector<Item>& items,
                            std::vector<std::string_view>& out) const override {
    return fetch(items, /*verify=*/!rows_->damage().ok(), out);
  }
  bool newest_records(std::span<const std::string_view> keys,
                      std::span<std::string_view> records) const override;
  bool history_from(Revision first, int64_t last,
                    const std::function<bool(const Row&)>& visit) const override;

  Tree tree() const { return index_.tree(); }
  const backend::Reader& rows() const { return *rows_; }

 private:
  Status fetch(const std::vector<Item>& items, bool verify,
               std::vector<std::string_view>& out) const;

  const IndexSnapshot index_;
  const int64_t revision_;
  const int64_t compacted_;
  const uint64_t replaced_bytes_;
  const std::unique_ptr<backend::Reader> rows_;
};

}  // namespace gatehouse::mvcc
