// TombstoneRows: the rows of a large deletion until they are committed. They are encoded from the
// index, so each takes one pointer. Private to this directory.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "etcd/key_value.h"
#include "member/backend/backend.h"
#include "member/mvcc/index.h"

namespace gatehouse::mvcc {

class TombstoneRows final : public backend::LazyRows {
 public:
  // `deletions` are in `index`, in the order of their revisions. They stay valid even if the index
  // is compacted or destroyed.
  TombstoneRows(const Index& index, std::vector<const KeyVersion*> deletions)
      : epoch_(index.epoch()), deletions_(std::move(deletions)) {
    epoch_->hold();
  }
  ~TombstoneRows() override { Epoch::release(epoch_); }
  TombstoneRows(const TombstoneRows&) = delete;
  TombstoneRows& operator=(const TombstoneRows&) = delete;

  size_t size() const override { return deletions_.size(); }
  void encode(size_t index, std::string& key, std::string& value) const override {
    key = schema::RevisionKey(deletions_[index]->modified(), /*tombstone=*/true).view();
    value.clear();
    etcd::append_key_value(value, {.key = deletions_[index]->key()});
  }

 private:
  Epoch* const epoch_;
  const std::vector<const KeyVersion*> deletions_;
};

}  // namespace gatehouse::mvcc
