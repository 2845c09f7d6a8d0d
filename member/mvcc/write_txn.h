// The transaction of the store's writer. Private to the room.
#pragma once

#include <string>
#include <vector>

#include "member/mvcc/store_impl.h"

namespace gatehouse::mvcc {

class MvccStore::Txn final : public WriteTxn {
 public:
  explicit Txn(MvccStore& store);
  ~Txn() override { CHECK_MSG(!store_.in_txn_ || finished_, "a transaction was not finished"); }

  int64_t revision() const override { return changed() ? next_revision() : store_.revision_; }
  int64_t compacted() const override { return store_.compacted_; }
  int64_t count(std::string_view key, std::string_view end, int64_t at) const override {
    return count_keys(store_.index_->tree(), {key, end}, moment_of(at, revision()));
  }
  void items(std::string_view key, std::string_view end, int64_t at, int64_t limit,
             std::vector<Item>& out) const override {
    list_keys(store_.index_->tree(), {key, end}, moment_of(at, revision()), limit, out);
  }
  Result<std::string_view> record(const Item& put) const override {
    return store_.current_.record(put);
  }

  int64_t next_revision() const override { return store_.revision_ + 1; }
  bool changed() const override { return changes_ > 0; }
  Revision last_change() const override {
    return changed() ? Revision{next_revision(), changes_ - 1} : end_of(store_.revision_);
  }
  void put(std::string_view key, std::string_view value, int64_t lease) override;
  int64_t delete_range(std::string_view key, std::string_view end) override;
  void finish() override;

 private:
  // Beyond this, deletions are copied neither into the backend's buffer nor for watchers.
  static constexpr size_t kMaxCopiedBytes = size_t{256} * 1024;
  static constexpr size_t kKeysPerStep = 1024;

  bool large() const { return deleted_bytes_ > kMaxCopiedBytes; }
  void delete_key(std::string_view key);
  void flush_deletions();

  MvccStore& store_;
  int64_t changes_ = 0;
  size_t deleted_bytes_ = 0;
  std::vector<const KeyVersion*> deletions_;  // not yet given to the backend
  bool finished_ = false;
};

}  // namespace gatehouse::mvcc
